//! gRPC reflection: describes the services and messages to tools such as grpcurl.

use std::{convert::Infallible, future::Future, pin::Pin, sync::Arc};

use http::{Request, Response};
use tonic::{body::Body, codegen::Service};

use crate::listener::call_metrics::RequestBody;

type ResponseFuture = Pin<Box<dyn Future<Output = Result<Response<Body>, Infallible>> + Send>>;
type Call = Arc<dyn Fn(Request<Body>) -> ResponseFuture + Send + Sync>;

/// Serves the reflection service in versions `v1` and `v1alpha`.
#[derive(Clone)]
pub(crate) struct ReflectionService {
    v1: Call,
    v1alpha: Call,
}

impl ReflectionService {
    /// Describes the client API.
    ///
    /// # Panics
    /// If the compiled-in descriptors are damaged, which a test excludes.
    pub(crate) fn new() -> Self {
        let builder = || {
            tonic_reflection::server::Builder::configure()
                .register_encoded_file_descriptor_set(quorate_proto::PUBLIC_DESCRIPTORS)
                .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
        };
        const VALID: &str = "the descriptors were made by the compiler";
        let v1 = builder().build_v1().expect(VALID);
        let v1alpha = builder().build_v1alpha().expect(VALID);
        Self {
            v1: Arc::new(move |request| Box::pin(v1.clone().call(request))),
            v1alpha: Arc::new(move |request| Box::pin(v1alpha.clone().call(request))),
        }
    }

    /// Serves one call.
    pub(crate) fn call(&self, request: Request<RequestBody>) -> ResponseFuture {
        let is_alpha = request.uri().path().starts_with("/grpc.reflection.v1alpha.");
        let call = if is_alpha { &self.v1alpha } else { &self.v1 };
        call(request.map(Body::new))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptors_are_valid() {
        ReflectionService::new();
    }
}
