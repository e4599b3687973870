//! Space for new data: the quota, the disk, and the end of the NOSPACE alarm.
//!
//! | limit | effect | ends |
//! |---|---|---|
//! | quota | NOSPACE alarm: all members refuse new data | when a tenth of the quota is free |
//! | disk | this member refuses new data; other members may have more space | as soon as there is space |

use std::time::Duration;

use quorate_proto::etcdserverpb::alarm_request::AlarmAction;

use crate::server::ServerHandle;
use quorate_state::alarm::AlarmKind;
use quorate_storage::backend::BackendError;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Parts of the quota above which a warning is logged, and below which the alarm ends.
const WARN_ABOVE: f64 = 0.8;
const DISARM_BELOW: f64 = 0.9;
/// An alarm lasts at least this long, so that clients see why their writes failed.
const ALARM_TIME_MIN: Duration = Duration::from_secs(5);
const WARNING_INTERVAL: Duration = Duration::from_secs(300);
/// Bytes on disk for each byte of new data: the log has it too, and pages are not full.
const DISK_BYTES_PER_BYTE: u64 = 3;

/// Whether there is space for a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Space {
    Enough,
    /// It depends on the size that the changes in memory will have on disk.
    UnknownUntilFlush,
    QuotaFull,
    DiskFull,
}

impl ServerHandle {
    /// Checks the space for a write of this size. `uncounted` bytes in use do not count for the quota.
    pub(crate) fn space_for(&self, cost: usize, uncounted: usize) -> Space {
        if cost == 0 {
            return Space::Enough;
        }
        let (cost, in_memory) = (cost as u64, self.store().backend().unflushed_bytes() as u64);
        let of_quota = self.quota().saturating_sub(self.flush().disk_sizes().in_use.saturating_sub(uncounted as u64));
        let of_disk = self.flush().usable_bytes() / DISK_BYTES_PER_BYTE;
        if cost >= of_quota {
            Space::QuotaFull
        } else if cost >= of_disk {
            Space::DiskFull
        } else if cost + in_memory >= of_quota.min(of_disk) {
            Space::UnknownUntilFlush
        } else {
            Space::Enough
        }
    }

    /// The part of the quota that is in use.
    pub(crate) fn quota_used(&self) -> f64 {
        self.flush().disk_sizes().in_use as f64 / self.quota() as f64
    }

    /// Returns the bytes in use that do not count for the quota.
    ///
    /// A compaction keeps the deletes of its revision until the next one, which needs a new revision. If
    /// they counted, a store in which everything was deleted could stay full for ever.
    pub(crate) async fn uncounted_bytes(&self) -> Result<usize, BackendError> {
        let store = self.store().clone();
        // The task is cancelled only when the member stops.
        let estimate = tokio::task::spawn_blocking(move || store.bytes_of_kept_deletes()).await.unwrap_or(Ok(0))?;
        Ok(estimate.min(self.quota() as usize))
    }

    fn quota(&self) -> u64 {
        self.limits().quota_bytes.try_into().unwrap_or(u64::MAX)
    }
}

/// Logs a warning every few minutes while space is short. It never returns.
pub(crate) async fn run_space_warnings(server: ServerHandle) {
    loop {
        server.clock().sleep(CHECK_INTERVAL).await;
        let (in_use, usable) = (server.flush().disk_sizes().in_use, server.flush().usable_bytes());
        if server.quota_used() >= WARN_ABOVE {
            tracing::warn!(
                in_use,
                quota = server.quota(),
                "the database uses more than 80 % of its quota; see `quorate du`, then delete keys and compact, or raise --quota-backend-bytes"
            );
        } else if usable <= in_use / 4 {
            tracing::warn!(in_use, usable, "the disk is nearly full; this member refuses new data when no usable bytes are left");
        } else {
            continue;
        }
        server.clock().sleep(WARNING_INTERVAL).await;
    }
}

/// Disarms this member's NOSPACE alarm when there is space again. It returns only after a fault.
pub(crate) async fn run_nospace_recovery(server: ServerHandle) {
    let (mut raised_for, mut defragmented) = (Duration::ZERO, None);
    loop {
        server.clock().sleep(CHECK_INTERVAL).await;
        let members = alarms_to_check(&server);
        raised_for = if members.is_empty() { Duration::ZERO } else { raised_for + CHECK_INTERVAL };
        if raised_for < ALARM_TIME_MIN {
            continue;
        }
        let compact = server.store().compact_revision();
        server.sweep().completed(compact).await;
        let uncounted = match server.uncounted_bytes().await {
            Ok(bytes) => bytes as f64 / server.quota() as f64,
            Err(error) => return server.report_fault(error.to_string()),
        };
        if server.quota_used() - uncounted < DISARM_BELOW {
            tracing::info!("there is space again; disarming the NOSPACE alarm");
            for member in members {
                server.set_alarm(AlarmKind::NoSpace, AlarmAction::Deactivate, member).await;
            }
            raised_for = Duration::ZERO;
        } else if compact > 0 && defragmented.replace(compact) != Some(compact) {
            // Deletes of scattered keys leave pages half empty, but in use.
            if let Err(error) = server.flush().defragment().await {
                tracing::warn!(error, "no space was gained by a defragmentation");
            }
        }
    }
}

/// Returns the ids of this member's alarm and, on the leader, of the alarms of absent members. Alarms
/// with other ids belong to operators or to a live migration.
fn alarms_to_check(server: &ServerHandle) -> Vec<u64> {
    let mut ids: Vec<_> =
        server.state().alarms.read().iter().filter(|(kind, _)| *kind == AlarmKind::NoSpace).map(|(_, id)| id).collect();
    let members = server.state().members.read();
    let is_absent = |id| members.is_removed(id) || members.get(id).is_some() && server.transport().active_since(id).is_none();
    ids.retain(|id| *id == server.identity().member_id || server.is_leader() && is_absent(*id));
    ids
}
