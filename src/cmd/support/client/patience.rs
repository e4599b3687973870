//! Lets a command with its own time limit wait for a cluster that does not serve yet.

use std::time::Duration;

use quorate_client::{Error, rpc_error};
use tokio::time::{Instant, sleep};

use crate::cmd::support::error::note;

const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// The time for which a command repeats its first request.
pub(crate) struct Patience {
    began: Instant,
    limit: Duration,
    has_reported: bool,
}

impl Patience {
    /// Starts the time. Without a limit, no request is repeated.
    pub(crate) fn new(limit: Option<Duration>) -> Self {
        Self {
            began: Instant::now(),
            limit: limit.unwrap_or_default(),
            has_reported: false,
        }
    }

    /// Pauses before the next attempt.
    ///
    /// # Errors
    /// Returns `error` if the time has passed, or waiting does not help.
    pub(crate) async fn pause_after(&mut self, error: Error) -> Result<(), Error> {
        let may_pass = matches!(error, Error::Deadline { .. })
            || error.status().is_some_and(rpc_error::is_unavailable);
        let left = self.limit.saturating_sub(self.began.elapsed());
        if !may_pass || left.is_zero() {
            return Err(error);
        }
        if !std::mem::replace(&mut self.has_reported, true) {
            note(format_args!("Waiting until the cluster answers: {error}"));
        }
        sleep(RETRY_PAUSE.min(left)).await;
        Ok(())
    }
}
