//! The time limit of calls.

use std::{
    future::{Future, poll_fn},
    pin::Pin,
    task::{Poll, ready},
    time::Duration,
};

use tokio::time::{Instant, Sleep};

use crate::connection::failure::Failure;

/// A time limit for a series of waits that share one timer. Setting a timer for each wait would be
/// slow. So the timer is moved to the end of the current wait only when it expires.
pub(crate) struct TimeLimit {
    limit: Duration,
    timer: Pin<Box<Sleep>>,
}

impl TimeLimit {
    pub(crate) fn new(limit: Duration) -> TimeLimit {
        TimeLimit {
            limit,
            timer: Box::pin(tokio::time::sleep(limit)),
        }
    }

    /// Awaits `wait` within the limit. The caller pins it, because moving a future copies its
    /// state.
    pub(crate) async fn apply<T>(
        &mut self,
        mut wait: Pin<&mut impl Future<Output = T>>,
    ) -> Result<T, Failure> {
        let deadline = Instant::now() + self.limit;
        poll_fn(|cx| {
            if let Poll::Ready(done) = wait.as_mut().poll(cx) {
                return Poll::Ready(Ok(done));
            }
            loop {
                ready!(self.timer.as_mut().poll(cx));
                if Instant::now() >= deadline {
                    return Poll::Ready(Err(Failure::Timeout(self.limit)));
                }
                self.timer.as_mut().reset(deadline);
            }
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use super::*;

    #[tokio::test]
    async fn every_wait_gets_the_full_time_limit() {
        let limit = Duration::from_millis(200);
        let mut time_limit = TimeLimit::new(limit);
        for _ in 0..4 {
            assert!(
                time_limit
                    .apply(pin!(tokio::time::sleep(limit / 3)))
                    .await
                    .is_ok()
            );
        }
        let began = Instant::now();
        assert_eq!(
            time_limit.apply(pin!(std::future::pending::<()>())).await,
            Err(Failure::Timeout(limit))
        );
        assert!(began.elapsed() >= limit);
    }
}
