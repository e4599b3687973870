//! Measures how far a standby is behind its cluster, in time.
//!
//! A linearizable read ends when this member has all writes that were acknowledged before it began.
//! So the lag is the age of the last such read. It needs no clock of another machine.

use std::time::Duration;

use quorate_proto::is_standby;

use crate::handle::{ServerHandle, UpToDate};

/// The pause between two reads. The lag varies by this much.
const READ_PAUSE: Duration = Duration::from_millis(200);

impl ServerHandle {
    /// When this standby was last known to be up to date. `None` for other members, and until the
    /// standby has caught up after its start.
    pub fn up_to_date(&self) -> Option<UpToDate> {
        *self.quorum.up_to_date.lock()
    }

    /// The time since [`Self::up_to_date`]. Writes that were acknowledged within it may be missing.
    pub fn lag(&self) -> Option<Duration> {
        let since = self.up_to_date()?.at;
        Some(self.clock.now().saturating_duration_since(since))
    }
}

/// Keeps [`ServerHandle::up_to_date`] current on a standby, and returns at once on other members.
pub(crate) async fn run_lag_measurement(server: &ServerHandle) {
    while is_standby(server.identity.member_id) {
        let began = UpToDate {
            at: server.clock.now(),
            unix_millis: server.clock.unix_millis(),
        };
        // A failure shows as a growing lag.
        if server.linearizable().await.is_ok() {
            *server.quorum.up_to_date.lock() = Some(began);
        }
        server.clock.sleep(READ_PAUSE).await;
    }
}
