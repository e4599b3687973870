//! The interface of the gRPC services.
//!
//! The listener calls them through a trait object. So HTTP/2 is compiled once, in this crate, while
//! the services are compiled on another core.

use futures_util::future::BoxFuture;
use http::{Request, Response};

use super::{request_body::RequestBody, response_body::GrpcBody};

/// The response to a call. A failed call has its status in the header fields.
pub type GrpcFuture = BoxFuture<'static, Result<Response<GrpcBody>, !>>;

/// Answers the gRPC calls of a listener. It must always be ready for a call.
pub trait GrpcHandler: Send + Sync {
    /// Begins a call. The work is done when the future is polled.
    fn handle(&mut self, request: Request<RequestBody>) -> GrpcFuture;

    /// Returns a copy for a new connection, so that connections share no lock.
    fn for_connection(&self) -> Box<dyn GrpcHandler>;
}

/// Refuses all calls, for a member without gRPC services.
pub struct NoServices;

impl GrpcHandler for NoServices {
    fn handle(&mut self, _request: Request<RequestBody>) -> GrpcFuture {
        let refusal = tonic::Status::unimplemented("quorate: this member serves no clients");
        Box::pin(async { Ok(refusal.into_http().map(GrpcBody::Tonic)) })
    }

    fn for_connection(&self) -> Box<dyn GrpcHandler> {
        Box::new(Self)
    }
}

/// Lets one of tonic's services answer all calls, for tests.
#[cfg(any(test, feature = "testing"))]
pub struct TonicHandler<S>(pub S);

#[cfg(any(test, feature = "testing"))]
impl<S> GrpcHandler for TonicHandler<S>
where
    S: tower_service::Service<
            Request<RequestBody>,
            Response = Response<tonic::body::Body>,
            Error = !,
            Future: Send + 'static,
        > + Clone
        + Send
        + Sync
        + 'static,
{
    fn handle(&mut self, request: Request<RequestBody>) -> GrpcFuture {
        let response = self.0.call(request);
        Box::pin(async { Ok(response.await?.map(GrpcBody::Tonic)) })
    }

    fn for_connection(&self) -> Box<dyn GrpcHandler> {
        Box::new(Self(self.0.clone()))
    }
}
