//! Ends streams when this member has lost its leader.
//!
//! This applies to streams with the metadata `hasleader: true`. Their clients, for example those
//! that renew leases, can then continue at another member. This holds for all kinds of streams.

use std::{
    future::Future,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use bytes::Bytes;
use http::Response;
use http_body::{Body as HttpBody, Frame};
use tokio::{
    sync::watch,
    time::{MissedTickBehavior, interval_at},
};
use tonic::{Status, body::Body};

use super::{error::ApiError, framing::trailers, response_body::GrpcBody};
use crate::runtime::{background::spawn_task, clock};

/// Streams end after this number of polls in a row without a leader. Source: etcd 3.7,
/// `server/etcdserver/api/v3rpc/interceptor.go`.
const LEADERLESS_POLLS_MAX: u32 = 3;

/// Notifies streams of the loss of the leader. Clones receive the same notifications.
#[derive(Clone)]
pub(crate) struct LeaderLoss(watch::Receiver<u64>);

impl LeaderLoss {
    /// Starts a task that checks for a leader once per election timeout. It ends when all clones
    /// are dropped.
    pub(crate) fn watch(
        has_leader: impl Fn() -> bool + Send + 'static,
        election_timeout: Duration,
    ) -> Self {
        let (losses, seen) = watch::channel(0);
        spawn_task(async move {
            let mut polls = interval_at((clock::now() + election_timeout).into(), election_timeout);
            polls.set_missed_tick_behavior(MissedTickBehavior::Delay);
            let mut leaderless = 0;
            while !losses.is_closed() {
                polls.tick().await;
                leaderless = if has_leader() { 0 } else { leaderless + 1 };
                if leaderless >= LEADERLESS_POLLS_MAX {
                    losses.send_modify(|count| *count += 1);
                }
            }
        });
        Self(seen)
    }

    /// Returns the response. If it is a stream, it will end with an error when the leader is lost.
    pub(crate) fn end_on_loss(&self, response: Response<GrpcBody>) -> Response<GrpcBody> {
        response.map(|body| match body {
            GrpcBody::Tonic(inner) => GrpcBody::Tonic(self.end_body_on_loss(inner)),
            body @ GrpcBody::Unary(_) => body,
        })
    }

    fn end_body_on_loss(&self, inner: Body) -> Body {
        let mut losses = self.0.clone();
        losses.mark_unchanged();
        let lost = Box::pin(async move {
            // The sender is dropped when the server stops. That ends the stream automatically.
            if losses.changed().await.is_err() {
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
    use std::sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    };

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
    async fn a_stream_ends_when_there_is_no_leader_for_three_election_timeouts() {
        let has_leader = Arc::new(AtomicBool::new(true));
        let polled = Arc::clone(&has_leader);
        let loss = LeaderLoss::watch(
            move || polled.load(Ordering::SeqCst),
            Duration::from_millis(10),
        );
        for _ in 0..2 {
            let mut body = loss.end_body_on_loss(stream());
            assert!(body.frame().await.unwrap().unwrap().is_data());
            let quiet = tokio::time::timeout(Duration::from_millis(100), body.frame()).await;
            assert!(quiet.is_err(), "there is a leader");
            has_leader.store(false, Ordering::SeqCst);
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
            has_leader.store(true, Ordering::SeqCst);
        }
    }
}
