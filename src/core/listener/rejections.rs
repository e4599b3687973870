//! Logs rejected connections, a limited number of lines per second.
//!
//! Without the limit, a client that sends invalid data could fill the disk.

use std::{
    error::Error,
    io,
    iter::successors,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use crate::runtime::clock;

/// Lines in each [`PERIOD`].
const LINES_MAX: u32 = 10;
const PERIOD: Duration = Duration::from_secs(1);

/// Describes the error that ended a connection, if the client violated the protocol or one of its
/// limits. Broken connections do not count.
pub fn protocol_violation(error: &(dyn Error + 'static)) -> Option<String> {
    let causes = || successors(Some(error), |&cause| cause.source());
    let of_system = causes().find_map(|cause| {
        cause
            .downcast_ref::<io::Error>()
            .or_else(|| cause.downcast_ref::<h2::Error>()?.get_io())
    });
    let is_violation = match (of_system, error.downcast_ref::<hyper::Error>()) {
        (Some(cause), _) => cause.kind() == io::ErrorKind::InvalidData,
        (None, Some(error)) => {
            !(error.is_closed()
                || error.is_incomplete_message()
                || error.is_canceled()
                || error.is_timeout()
                || error.is_user())
        }
        (None, None) => true,
    };
    is_violation.then(|| {
        causes()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(": ")
    })
}

/// Limits log lines for events that clients can cause.
#[derive(Default)]
pub(crate) struct LogLimit(Mutex<LogWindow>);

impl LogLimit {
    /// Returns `None` if the limit is reached, else the number of lines suppressed since the last
    /// one.
    pub(crate) fn admit(&self) -> Option<u64> {
        self.0.lock().admit(clock::now())
    }
}

/// Logs rejected and closed connections.
#[derive(Default)]
pub struct RejectionLog {
    lines: LogLimit,
}

#[derive(Default)]
struct LogWindow {
    since: Option<Instant>,
    lines: u32,
    left_out: u64,
}

impl RejectionLog {
    /// Logs a rejected connection, or counts it if the limit is reached.
    pub(crate) fn log(&self, remote: &str, error: &str) {
        if self.admit() {
            tracing::warn!(
                "remote-addr" = remote,
                error,
                "rejected connection on client endpoint"
            );
        }
    }

    /// Logs that the server closed an accepted connection. The same limit applies.
    pub fn log_closed(&self, remote: &str, reason: &str) {
        if self.admit() {
            tracing::warn!(
                "remote-addr" = remote,
                reason,
                "closed connection on client endpoint"
            );
        }
    }

    fn admit(&self) -> bool {
        let Some(left_out) = self.lines.admit() else {
            return false;
        };
        if left_out > 0 {
            tracing::warn!(
                connections = left_out,
                "rejected more connections on client endpoint than are listed"
            );
        }
        true
    }
}

impl LogWindow {
    /// Same as [`LogLimit::admit`], at a given time.
    fn admit(&mut self, now: Instant) -> Option<u64> {
        if self
            .since
            .is_none_or(|since| now.duration_since(since) >= PERIOD)
        {
            self.since = Some(now);
            self.lines = 0;
        }
        if self.lines == LINES_MAX {
            self.left_out += 1;
            return None;
        }
        self.lines += 1;
        Some(std::mem::take(&mut self.left_out))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suppressed_lines_are_counted_in_the_next_line() {
        let begin = Instant::now();
        let mut recent = LogWindow::default();
        for _ in 0..LINES_MAX {
            assert_eq!(recent.admit(begin), Some(0));
        }
        for _ in 0..500 {
            assert_eq!(recent.admit(begin + PERIOD / 2), None);
        }
        assert_eq!(recent.admit(begin + PERIOD), Some(500));
        assert_eq!(recent.admit(begin + PERIOD), Some(0));
    }
}
