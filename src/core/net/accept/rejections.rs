//! Logs the connections of clients that a port rejects or closes.

use std::{error::Error, io, iter::successors};

use crate::log_limiter::LogLimiter;

/// Describes the error that ended a connection, if the client violated the protocol or one of its
/// limits. Broken connections do not count.
pub fn protocol_violation(error: &(dyn Error + 'static)) -> Option<String> {
    let causes = || successors(Some(error), |&cause| cause.source());
    let is_violation = if let Some(cause) = causes().find_map(as_io_error) {
        cause.kind() == io::ErrorKind::InvalidData
    } else if let Some(error) = error.downcast_ref::<hyper::Error>() {
        let is_broken = error.is_closed() || error.is_incomplete_message() || error.is_timeout();
        let is_caused_by_server = error.is_canceled() || error.is_user();
        !is_broken && !is_caused_by_server
    } else {
        true
    };
    if !is_violation {
        return None;
    }
    let texts: Vec<_> = causes().map(ToString::to_string).collect();
    Some(texts.join(": "))
}

fn as_io_error<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a io::Error> {
    match error.downcast_ref::<h2::Error>() {
        Some(error) => error.get_io(),
        None => error.downcast_ref(),
    }
}

/// Logs rejected and closed connections, a limited number per second.
pub struct RejectionLog {
    lines: LogLimiter,
}

impl Default for RejectionLog {
    fn default() -> Self {
        Self {
            lines: LogLimiter::for_clients(),
        }
    }
}

impl RejectionLog {
    /// Logs a rejected connection, or counts it if the limit is reached.
    pub fn log(&self, remote: &str, error: &str) {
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
