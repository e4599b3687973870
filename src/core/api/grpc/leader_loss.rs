//! Ends streams when this member has been cut off from its leader for long.
//!
//! This applies to all kinds of streams with the metadata `hasleader: true`. Their clients can then
//! continue at another member. etcd 3.7 ends them three to five election timeouts after the fault
//! (`server/etcdserver/api/v3rpc/interceptor.go`). Here the time depends on the client; see
//! [`patience`].

use quorate_listener::grpc::{response_body::GrpcBody, response_body::trailers};
use std::{
    future::Future,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use bytes::Bytes;
use http::{HeaderMap, Response};
use http_body::{Body as HttpBody, Frame};
use quorate_server::api_error::ApiError;
use tokio::{sync::watch, time::sleep};
use tonic::{Status, body::Body};

use super::credentials::moves_on;

/// The results of [`patience`]. A member counts as cut off two election timeouts after the fault,
/// so these are the middle and the end of etcd's range.
const PATIENCE_MIN: u32 = 2;
const PATIENCE_MAX: u32 = 3;
/// See [`refusal_delay`].
const REFUSAL_DELAY_MAX: Duration = Duration::from_millis(250);

/// Returns the election timeouts for which a stream stays open at a member that is cut off.
///
/// A late end is usually better, because the quorum may return: after the error, Kubernetes lists
/// all objects again, and Go's client ends its renewals. But jetcd renews at another member only
/// after the error, and must get there before its lease ends. An even earlier error would harm
/// programs that take it for the end of their lease.
pub(crate) fn patience(path: &str, headers: &HeaderMap) -> u32 {
    if path == "/etcdserverpb.Lease/LeaseKeepAlive" && !moves_on(headers) {
        PATIENCE_MIN
    } else {
        PATIENCE_MAX
    }
}

/// Notifies streams of the loss of the leader. The value is the number of whole election timeouts
/// for which this member has been cut off, up to [`PATIENCE_MAX`].
#[derive(Clone)]
pub struct LeaderLoss(watch::Receiver<u32>);

impl LeaderLoss {
    /// Returns the notifier, and the job that follows `cut_off` for it until the member has stopped.
    pub fn new(
        mut cut_off: watch::Receiver<bool>,
        election_timeout: Duration,
    ) -> (Self, impl Future<Output = ()>) {
        let (timeouts, receiver) = watch::channel(0);
        let job = async move {
            while becomes(&mut cut_off, true).await {
                let counting = async {
                    for passed in 1..=PATIENCE_MAX {
                        sleep(election_timeout).await;
                        timeouts.send_replace(passed);
                    }
                    std::future::pending().await
                };
                let is_back = tokio::select! {
                    is_back = becomes(&mut cut_off, false) => is_back,
                    never = counting => never,
                };
                if !is_back {
                    return;
                }
                timeouts.send_replace(0);
            }
        };
        (Self(receiver), job)
    }

    /// Returns the response. If it is a stream, it will end with an error when this member has been
    /// cut off for `patience` election timeouts.
    pub(crate) fn end_on_loss(
        &self,
        response: Response<GrpcBody>,
        patience: u32,
    ) -> Response<GrpcBody> {
        response.map(|body| match body {
            GrpcBody::Tonic(inner) => GrpcBody::Tonic(self.end_body_on_loss(inner, patience)),
            body @ GrpcBody::Unary(_) => body,
        })
    }

    fn end_body_on_loss(&self, inner: Body, patience: u32) -> Body {
        let mut timeouts = self.0.clone();
        // Go's client gets no delay: another error would come first, after which it keeps trying.
        let is_delayed = patience == PATIENCE_MIN && *timeouts.borrow() >= patience;
        let lost = Box::pin(async move {
            if is_delayed {
                sleep(refusal_delay()).await;
            }
            let is_lost = timeouts
                .wait_for(|passed| *passed >= patience)
                .await
                .is_ok();
            // The sender is dropped when the server stops. That ends the stream automatically.
            if !is_lost {
                std::future::pending::<()>().await;
            }
        });
        Body::new(LeaderBoundBody {
            inner: Some(inner),
            lost,
        })
    }
}

/// Returns a random delay for the end of renewals that begin after the loss of the leader.
///
/// jetcd 0.8 opens its next stream after 500 ms, and sends all calls to the members in turn. In
/// step with a program's periodic calls, each of these streams would come to this member again.
#[expect(clippy::disallowed_methods, reason = "no state depends on it")]
fn refusal_delay() -> Duration {
    REFUSAL_DELAY_MAX.mul_f64(rand::random_range(0.0..1.0))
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
        assert_eq!(*loss.0.borrow(), 0);

        let (mut loss, job) = LeaderLoss::new(cut_off.subscribe(), Duration::from_millis(1));
        let job = tokio::spawn(job);
        for is_cut_off in [true, false, true] {
            cut_off.send_replace(is_cut_off);
            let expected = if is_cut_off { PATIENCE_MAX } else { 0 };
            loss.0.wait_for(|passed| *passed == expected).await.unwrap();
        }
        drop(cut_off);
        job.await.unwrap();
    }

    /// Regression: clients lost their leases because their member had no leader and they were not
    /// notified.
    #[tokio::test]
    async fn stream_ends_when_the_leader_is_lost() {
        let timeouts = watch::Sender::new(0);
        let loss = LeaderLoss(timeouts.subscribe());
        for _ in 0..2 {
            let mut body = loss.end_body_on_loss(stream(), PATIENCE_MAX);
            assert!(body.frame().await.unwrap().unwrap().is_data());
            assert!(body.frame().now_or_never().is_none(), "there is a leader");
            timeouts.send_replace(PATIENCE_MAX);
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
            timeouts.send_replace(0);
        }
    }

    /// Regression: jetcd lost leases that it kept with etcd, because it moved on later.
    #[tokio::test]
    async fn renewals_end_first_unless_their_client_is_that_of_go() {
        let other = HeaderMap::new();
        let mut go = HeaderMap::new();
        go.insert("client-api-version", "3.7".parse().unwrap());
        for (path, headers, has_ended) in [
            ("/etcdserverpb.Lease/LeaseKeepAlive", &other, true),
            ("/etcdserverpb.Lease/LeaseKeepAlive", &go, false),
            ("/etcdserverpb.Watch/Watch", &other, false),
        ] {
            let timeouts = watch::Sender::new(0);
            let loss = LeaderLoss(timeouts.subscribe());
            let mut body = loss.end_body_on_loss(stream(), patience(path, headers));
            assert!(body.frame().await.unwrap().unwrap().is_data());
            timeouts.send_replace(2);
            assert_eq!(body.frame().now_or_never().is_some(), has_ended, "{path}");
        }
    }

    /// Regression: with two members, all attempts of jetcd came to the one that was cut off.
    #[tokio::test]
    async fn only_impatient_streams_are_refused_with_a_delay() {
        let timeouts = watch::Sender::new(PATIENCE_MAX);
        let loss = LeaderLoss(timeouts.subscribe());
        let mut body = loss.end_body_on_loss(stream(), PATIENCE_MIN);
        assert!(body.frame().await.unwrap().unwrap().is_data());
        // The runtime of this test fires its timers only while the test waits.
        assert!(body.frame().now_or_never().is_none());
        assert!(body.frame().await.unwrap().unwrap().is_trailers());

        let mut body = loss.end_body_on_loss(stream(), PATIENCE_MAX);
        assert!(body.frame().await.unwrap().unwrap().is_data());
        assert!(body.frame().now_or_never().is_some());
    }
}
