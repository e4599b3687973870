//! When the background jobs of a member check for work.
//!
//! A thread that wakes from a long sleep runs on cold caches, which costs far more than the check
//! itself. So all jobs check at the same moments, and only once a second while nothing is due soon.

use std::time::Duration;

use futures_util::future::select;

use super::handle::ServerHandle;

/// The time between two checks of a job that has nothing due soon.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The time between two checks of a job that may have work within [`CHECK_INTERVAL`].
const CHECK_INTERVAL_DUE_SOON: Duration = Duration::from_millis(250);

impl ServerHandle {
    /// Waits for a job's next check: up to a second, or 250 ms if its work `is_due_soon`. A new
    /// term or a change of the members, the alarms or the versions usually ends the wait at once.
    pub async fn next_check(&self, is_due_soon: bool) {
        let interval = if is_due_soon {
            CHECK_INTERVAL_DUE_SOON
        } else {
            CHECK_INTERVAL
        };
        let interval_ended = std::pin::pin!(self.clock.sleep_to_multiple(interval));
        let cluster_changed = std::pin::pin!(self.progress.cluster_changed.notified());
        select(interval_ended, cluster_changed).await;
    }
}
