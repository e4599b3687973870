//! Chooses the pause before a link connects again.

use std::time::Duration;

use super::dial::DialError;
use crate::link_limits::{RETRY_PAUSE_MAX, RETRY_PAUSE_MIN, RETRY_PAUSE_UNREACHABLE};

/// The next pause of one link. It becomes long only while the peer rejects the link. After a fault
/// of the network, a long pause would cause an election.
pub(super) struct Backoff(Duration);

impl Backoff {
    pub(super) fn new() -> Self {
        Self(RETRY_PAUSE_MIN)
    }

    /// Records the loss of a link, however briefly it was up.
    pub(super) fn on_lost(&mut self) {
        self.0 = RETRY_PAUSE_MIN;
    }

    /// Records the loss of a link to a member of etcd.
    pub(super) fn on_lost_to_etcd(&mut self) {
        self.0 = RETRY_PAUSE_UNREACHABLE;
    }

    /// Records a failed attempt to connect.
    pub(super) fn on_failed(&mut self, error: &DialError) {
        if matches!(
            error,
            DialError::Connect { .. } | DialError::TimedOut { .. }
        ) {
            self.0 = self.0.min(RETRY_PAUSE_UNREACHABLE);
        }
    }

    /// Returns the pause, and doubles the following one up to [`RETRY_PAUSE_MAX`].
    pub(super) fn next_pause(&mut self) -> Duration {
        let pause = self.0;
        self.0 = (pause * 2).min(RETRY_PAUSE_MAX);
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the pauses in milliseconds if the same event precedes each of them.
    fn pauses(event: impl Fn(&mut Backoff)) -> [u128; 7] {
        let mut backoff = Backoff::new();
        std::array::from_fn(|_| {
            event(&mut backoff);
            backoff.next_pause().as_millis()
        })
    }

    /// Regression: behind a proxy that reset connections, the pause grew to an election timeout.
    #[test]
    fn pause_stays_short_after_faults_of_the_network() {
        assert_eq!(pauses(Backoff::on_lost), [50; 7]);
        assert_eq!(pauses(Backoff::on_lost_to_etcd), [100; 7]);
        let reset = DialError::Connect {
            url: String::new(),
            reason: "connection reset".into(),
        };
        for error in [reset, DialError::TimedOut { url: String::new() }] {
            let seen = pauses(|backoff| backoff.on_failed(&error));
            assert_eq!(seen, [50, 100, 100, 100, 100, 100, 100], "{error}");
        }
    }

    #[test]
    fn pause_grows_while_the_peer_rejects_the_link() {
        let error = DialError::Refused {
            url: String::new(),
            reason: "unknown member".into(),
        };
        let seen = pauses(|backoff| backoff.on_failed(&error));
        assert_eq!(seen, [50, 100, 200, 400, 800, 1000, 1000]);
    }
}
