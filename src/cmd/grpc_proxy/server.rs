//! A port of the proxy: TLS, HTTP, and the split between gRPC calls and pages.

use std::{
    convert::Infallible,
    sync::{Arc, atomic::Ordering},
};

use futures_util::future::BoxFuture;
use http::{Request, Response, Version, header::CONTENT_TYPE};
use hyper::{body::Incoming, service::service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorate_core::client_port::{ClientStream, Protocol};
use quorate_net::{
    accept::{Accepted, Offer, RejectionLog, protocol_violation, remote_name},
    http_limits::{http1_server, http2_server},
    tls::{
        ServerTls, Stream,
        accept::{HALF_OPEN_MAX, HANDSHAKE_TIMEOUT, Handshakes},
    },
};
use tokio::{sync::Notify, time::timeout};
use tonic::body::Body;

use super::{calls, pages, proxy::Proxy};
use crate::cmd::support::proxy::listener::Listener;

/// What a port serves.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Services {
    All,
    Pages,
}

pub(crate) struct Port {
    proxy: Arc<Proxy>,
    is_full: Arc<Notify>,
    handshakes: Arc<Handshakes>,
    rejections: RejectionLog,
    services: Services,
}

impl Port {
    pub(crate) async fn run(
        proxy: &Arc<Proxy>,
        listener: Listener,
        tls: Option<Arc<ServerTls>>,
        services: Services,
    ) -> anyhow::Result<()> {
        let port = Arc::new(Self {
            proxy: Arc::clone(proxy),
            is_full: Arc::clone(&listener.is_full),
            handshakes: Handshakes::new(HALF_OPEN_MAX, HANDSHAKE_TIMEOUT),
            rejections: RejectionLog::default(),
            services,
        });
        listener
            .run_with_tls(tls, &|accepted| Box::pin(Arc::clone(&port).serve(accepted)))
            .await
    }

    async fn serve(self: Arc<Self>, accepted: Accepted) -> anyhow::Result<()> {
        let remote = remote_name(accepted.remote);
        let (protocol, stream) = self.open(accepted).await?;
        let flags = &self.proxy.flags;
        let port = Arc::clone(&self);
        let io = TokioIo::new(stream);
        let service = service_fn(move |request| port.answer(request));
        let ended = match protocol {
            // Every page is answered within seconds, so a client that is gone need not be noticed.
            Protocol::Http1 => {
                let mut serving = std::pin::pin!(
                    http1_server()
                        .half_close(true)
                        .serve_connection(io, service)
                );
                tokio::select! {
                    biased;
                    ended = &mut serving => ended,
                    () = self.is_full.notified() => {
                        serving.as_mut().graceful_shutdown();
                        serving.await
                    }
                }
            }
            Protocol::Http2 => {
                let streams_max = Some(flags.max_concurrent_streams).filter(|limit| *limit > 0);
                let http2 = http2_server(
                    TokioExecutor::new(),
                    streams_max,
                    flags.grpc_keepalive_interval,
                    flags.grpc_keepalive_timeout,
                );
                http2.serve_connection(io, service).await
            }
        };
        if let Some(violation) = ended
            .as_ref()
            .err()
            .and_then(|error| protocol_violation(error))
        {
            self.proxy.violations.fetch_add(1, Ordering::Relaxed);
            self.rejections.log_closed(&remote, &violation);
        }
        Ok(ended?)
    }

    /// Does the TLS handshake if the port has TLS, and detects the protocol.
    async fn open(&self, accepted: Accepted) -> anyhow::Result<(Protocol, ClientStream<Stream>)> {
        let mut half_open = self.handshakes.begin();
        let stream = accepted
            .handshake(&self.handshakes, &mut half_open, Offer::Both)
            .await?;
        Ok(timeout(HANDSHAKE_TIMEOUT, ClientStream::open(stream)).await??)
    }

    fn answer(
        &self,
        request: Request<Incoming>,
    ) -> BoxFuture<'static, Result<Response<Body>, Infallible>> {
        let proxy = Arc::clone(&self.proxy);
        let is_grpc = request
            .headers()
            .get(CONTENT_TYPE)
            .is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"));
        if is_grpc && request.version() == Version::HTTP_2 && self.services == Services::All {
            Box::pin(async move { Ok(calls::answer(proxy, request.map(Body::new)).await) })
        } else {
            Box::pin(async move { Ok(pages::answer(&proxy, &request.into_parts().0).await) })
        }
    }
}
