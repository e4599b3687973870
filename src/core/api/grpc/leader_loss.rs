//! Ends streams when this member has been cut off from its leader for long.
//!
//! This applies to all kinds of streams with the metadata `hasleader: true`. Their clients can then
//! continue at another member. That costs them more than a repeated request does: Kubernetes lists
//! all objects again. So the streams end no earlier than in etcd.

use quorate_listener::grpc::{response_body::GrpcBody, response_body::trailers};
use std::{
    future::Future,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use bytes::Bytes;
use http::Response;
use http_body::{Body as HttpBody, Frame};
use quorate_server::api_error::ApiError;
use tokio::{sync::watch, time::timeout};
use tonic::{Status, body::Body};

/// A member has lost its leader when it has been cut off for this many election timeouts. That is
/// five after the fault. etcd 3.7 needs three to five (`server/etcdserver/api/v3rpc/interceptor.go`).
const LOST_AFTER_ELECTIONS: u32 = 3;

/// Notifies streams of the loss of the leader. The value is whether it is lost.
#[derive(Clone)]
pub struct LeaderLoss(watch::Receiver<bool>);

impl LeaderLoss {
    /// Returns the notifier, and the job that follows `cut_off` for it until the member has stopped.
    pub fn new(
        mut cut_off: watch::Receiver<bool>,
        election_timeout: Duration,
    ) -> (Self, impl Future<Output = ()>) {
        let (is_lost, receiver) = watch::channel(false);
        let limit = election_timeout * LOST_AFTER_ELECTIONS;
        let job = async move {
            while becomes(&mut cut_off, true).await {
                match timeout(limit, becomes(&mut cut_off, false)).await {
                    Ok(true) => continue,
                    Ok(false) => return,
                    Err(_elapsed) => is_lost.send_replace(true),
                };
                if !becomes(&mut cut_off, false).await {
                    return;
                }
                is_lost.send_replace(false);
            }
        };
        (Self(receiver), job)
    }

    /// Returns the response. If it is a stream, it will end with an error when the leader is lost.
    pub(crate) fn end_on_loss(&self, response: Response<GrpcBody>) -> Response<GrpcBody> {
        response.map(|body| match body {
            GrpcBody::Tonic(inner) => GrpcBody::Tonic(self.end_body_on_loss(inner)),
            body @ GrpcBody::Unary(_) => body,
        })
    }

    fn end_body_on_loss(&self, inner: Body) -> Body {
        let mut is_lost = self.0.clone();
        let lost = Box::pin(async move {
            // The sender is dropped when the server stops. That ends the stream automatically.
            if !becomes(&mut is_lost, true).await {
                std::future::pending::<()>().await;
            }
        });
        Body::new(LeaderBoundBody {
            inner: Some(inner),
            lost,
        })
    }
}

/// Waits until `flag` has this value. Returns `false` if its sender is dropped first.
async fn becomes(flag: &mut watch::Receiver<bool>, value: bool) -> bool {
    flag.wait_for(|now| *now == value).await.is_ok()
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

    /// Regression: after two seconds without a quorum, Kubernetes listed all objects again.
    #[tokio::test]
    async fn leader_is_lost_only_some_time_after_the_cut() {
        let cut_off = watch::Sender::new(true);
        let (loss, job) = LeaderLoss::new(cut_off.subscribe(), Duration::from_secs(3600));
        assert!(job.now_or_never().is_none());
        assert!(!*loss.0.borrow());

        let (mut loss, job) = LeaderLoss::new(cut_off.subscribe(), Duration::from_millis(1));
        let job = tokio::spawn(job);
        for is_cut_off in [true, false, true] {
            cut_off.send_replace(is_cut_off);
            loss.0
                .wait_for(|is_lost| *is_lost == is_cut_off)
                .await
                .unwrap();
        }
        drop(cut_off);
        job.await.unwrap();
    }

    /// Regression: clients lost their leases because their member had no leader and they were not
    /// notified.
    #[tokio::test]
    async fn stream_ends_when_the_leader_is_lost() {
        let is_lost = watch::Sender::new(false);
        let loss = LeaderLoss(is_lost.subscribe());
        for _ in 0..2 {
            let mut body = loss.end_body_on_loss(stream());
            assert!(body.frame().await.unwrap().unwrap().is_data());
            assert!(body.frame().now_or_never().is_none(), "there is a leader");
            is_lost.send_replace(true);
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
            is_lost.send_replace(false);
        }
    }
}
