//! A port of the proxy: TLS, HTTP, and the split between gRPC calls and pages.

use std::{convert::Infallible, sync::Arc};

use anyhow::anyhow;
use futures_util::future::BoxFuture;
use http::{Request, Response, header::CONTENT_TYPE};
use hyper::{body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto::Builder,
};
use tonic::body::Body;

use super::{calls, pages, proxy::Proxy};
use crate::cmd::support::proxy::listener::Listener;
use quorate_core::security::tls::{
    ServerTls, Socket, Stream,
    accept::{HALF_OPEN_MAX, HANDSHAKE_TIMEOUT, Handshakes},
};
use quorate_core::{AnyAuthority, CANCELLED_CALLS_MAX};

/// What a port serves.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Services {
    All,
    Pages,
}

pub(crate) struct Port {
    proxy: Arc<Proxy>,
    tls: Option<Arc<ServerTls>>,
    handshakes: Arc<Handshakes>,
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
            tls,
            handshakes: Handshakes::new(HALF_OPEN_MAX, HANDSHAKE_TIMEOUT),
            services,
        });
        listener.run(&|socket| Box::pin(Arc::clone(&port).serve(socket))).await
    }

    async fn serve(self: Arc<Self>, socket: Socket) -> anyhow::Result<()> {
        let stream = self.open(socket).await?;
        let flags = &self.proxy.flags;
        let pings = !flags.grpc_keepalive_interval.is_zero() && !flags.grpc_keepalive_timeout.is_zero();
        let mut http = Builder::new(TokioExecutor::new());
        http.http1().timer(TokioTimer::new());
        http.http2()
            .timer(TokioTimer::new())
            .max_concurrent_streams(Some(flags.max_concurrent_streams).filter(|limit| *limit > 0))
            .max_pending_accept_reset_streams(CANCELLED_CALLS_MAX)
            .keep_alive_interval(pings.then_some(flags.grpc_keepalive_interval))
            .keep_alive_timeout(flags.grpc_keepalive_timeout);
        let service = service_fn(move |request| self.answer(request));
        http.serve_connection(TokioIo::new(AnyAuthority::new(stream)), service).await.map_err(|error| anyhow!(error))
    }

    async fn open(&self, socket: Socket) -> anyhow::Result<Stream> {
        if let Some(tls) = &self.tls {
            let opened = self.handshakes.open(&mut self.handshakes.begin(), socket, false, || tls.both()).await;
            return opened.map_err(|error| anyhow!("{error}"));
        }
        if let Socket::Tcp(stream) = &socket {
            tokio::time::timeout(HANDSHAKE_TIMEOUT, stream.peek(&mut [0])).await??;
        }
        Ok(Stream::Plain(socket))
    }

    fn answer(&self, request: Request<Incoming>) -> BoxFuture<'static, Result<Response<Body>, Infallible>> {
        let proxy = Arc::clone(&self.proxy);
        let is_grpc = request.headers().get(CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"));
        if is_grpc && self.services == Services::All {
            Box::pin(async move { Ok(calls::answer(proxy, request.map(Body::new)).await) })
        } else {
            Box::pin(async move { Ok(pages::answer(&proxy, request.uri().path()).await) })
        }
    }
}
