//! Ends streams when this member is cut off from its leader.
//!
//! This applies to streams with the metadata `hasleader: true`. Their clients, for example those
//! that renew leases, can then continue at another member. This holds for all kinds of streams.

use std::{
    future::Future,
    pin::Pin,
    task::{Context, Poll},
};

use bytes::Bytes;
use http::Response;
use http_body::{Body as HttpBody, Frame};
use tokio::sync::watch;
use tonic::{Status, body::Body};

use super::{error::ApiError, framing::trailers, response_body::GrpcBody};

/// Notifies streams of the loss of the leader. The value is whether this member is cut off.
#[derive(Clone)]
pub(crate) struct LeaderLoss(pub watch::Receiver<bool>);

impl LeaderLoss {
    /// Returns the response. If it is a stream, it will end with an error when the leader is lost.
    pub(crate) fn end_on_loss(&self, response: Response<GrpcBody>) -> Response<GrpcBody> {
        response.map(|body| match body {
            GrpcBody::Tonic(inner) => GrpcBody::Tonic(self.end_body_on_loss(inner)),
            body @ GrpcBody::Unary(_) => body,
        })
    }

    fn end_body_on_loss(&self, inner: Body) -> Body {
        let mut cut_off = self.0.clone();
        let lost = Box::pin(async move {
            // The sender is dropped when the server stops. That ends the stream automatically.
            if cut_off.wait_for(|is_cut_off| *is_cut_off).await.is_err() {
                std::future::pending::<()>().await;
            }
        });
        Body::new(LeaderBoundBody {
            inner: Some(inner),
            lost,
        })
    }
}

/// The body of a stream that ends when the leader is lost.
struct LeaderBoundBody {
    /// `None` after the loss. Dropping the body ends the stream's work.
    inner: Option<Body>,
    lost: Pin<Box<dyn Future<Output = ()> + Send>>,
}

impl HttpBody for LeaderBoundBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let Some(inner) = &mut self.inner else {
            return Poll::Ready(None);
        };
        if let Poll::Ready(frame) = Pin::new(inner).poll_frame(cx) {
            return Poll::Ready(frame);
        }
        if self.lost.as_mut().poll(cx).is_pending() {
            return Poll::Pending;
        }
        self.inner = None;
        Poll::Ready(Some(
            trailers(Err(ApiError::NoLeader.into())).map(Frame::trailers),
        ))
    }

    fn is_end_stream(&self) -> bool {
        self.inner.as_ref().is_none_or(HttpBody::is_end_stream)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use http_body_util::{BodyExt, StreamBody};

    use super::*;

    /// A stream that sends one message and stays open.
    fn stream() -> Body {
        let message =
            tokio_stream::once(Ok::<_, Status>(Frame::data(Bytes::from_static(b"message"))));
        Body::new(StreamBody::new(tokio_stream::StreamExt::chain(
            message,
            tokio_stream::pending(),
        )))
    }

    /// Regression: clients lost their leases because their member had no leader and they were not
    /// notified.
    #[tokio::test]
    async fn stream_ends_when_the_member_is_cut_off() {
        let cut_off = watch::Sender::new(false);
        let loss = LeaderLoss(cut_off.subscribe());
        for _ in 0..2 {
            let mut body = loss.end_body_on_loss(stream());
            assert!(body.frame().await.unwrap().unwrap().is_data());
            assert!(body.frame().now_or_never().is_none(), "there is a leader");
            cut_off.send_replace(true);
            let trailers = body
                .frame()
                .await
                .unwrap()
                .unwrap()
                .into_trailers()
                .unwrap();
            let status = Status::from_header_map(&trailers).unwrap();
            assert_eq!(
                (status.code(), status.message()),
                (tonic::Code::Unavailable, "etcdserver: no leader")
            );
            assert!(body.frame().await.is_none());
            cut_off.send_replace(false);
        }
    }
}
