//! Connects, and waits for the first HTTP/2 frame of the server, as Go's gRPC clients do.
//!
//! A starting member accepts connections, and may close them unread. A write on such a connection
//! would have an unknown result, and could not be repeated.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    task::{Context, Poll, ready},
};

use futures_util::future::BoxFuture;
use http::Uri;
use hyper_util::rt::TokioIo;
use quorate_net::tls::{
    Stream,
    connect::{Connector, root_cause},
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::oneshot,
};
use tonic::transport::{Channel, Endpoint};
use tower_service::Service;

const NO_PREFACE: &str = "the server does not answer in HTTP/2";
/// The position of the type in a frame, and the type with which a server begins.
/// Source: RFC 9113, sections 3.4 and 4.1.
const TYPE_AT: usize = 3;
const SETTINGS: u8 = 4;

/// Receives the result of the first read.
type FirstRead = oneshot::Sender<Result<(), String>>;

/// Returns a channel, and a future that completes when its server has answered in HTTP/2. Until then
/// the channel must carry no write.
///
/// # Errors
/// Both steps return the reason why the channel is of no use.
pub(super) async fn connect(
    settings: Endpoint,
    connector: Connector,
) -> Result<(Channel, impl Future<Output = Result<(), String>>), String> {
    let (first_read, result) = oneshot::channel();
    let connector = ObservedConnector {
        connector,
        first_read: Some(first_read),
    };
    let connected = settings.connect_with_connector(connector).await;
    let channel = connected.map_err(|error| root_cause(&error).to_string())?;
    Ok((channel, async { result.await.map_err(|_| NO_PREFACE)? }))
}

/// Observes the first connection of a channel.
struct ObservedConnector {
    connector: Connector,
    first_read: Option<FirstRead>,
}

impl Service<Uri> for ObservedConnector {
    type Response = TokioIo<ObservedStream>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let connector = self.connector.clone();
        let first_read = self.first_read.take();
        Box::pin(async move {
            let stream = connector.connect().await?;
            Ok(TokioIo::new(ObservedStream { stream, first_read }))
        })
    }
}

struct ObservedStream {
    stream: Stream,
    first_read: Option<FirstRead>,
}

impl AsyncRead for ObservedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let start = buf.filled().len();
        let read = ready!(Pin::new(&mut self.stream).poll_read(cx, buf));
        if let Some(first_read) = self.first_read.take() {
            let bytes = &buf.filled()[start..];
            let may_be_settings = bytes.get(TYPE_AT).is_none_or(|kind| *kind == SETTINGS);
            // The dial may have been given up.
            let _ = first_read.send(match &read {
                Ok(()) if !bytes.is_empty() && may_be_settings => Ok(()),
                Ok(()) => Err(NO_PREFACE.to_owned()),
                Err(error) => Err(format!("{NO_PREFACE}: {error}")),
            });
        }
        Poll::Ready(read)
    }
}

impl AsyncWrite for ObservedStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
