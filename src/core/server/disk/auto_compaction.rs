//! Automatic compaction on the leader, by time or by number of revisions.
//!
//! By time, no wall clock may make history seem older than it is:
//!
//! | the leader has run | the age of a revision comes from |
//! |---|---|
//! | for the whole retention | its own samples of the revision, by its monotonic clock |
//! | for less | the recorded times without their jumps, if the cluster records times |

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

use quorate_config::AutoCompaction;
use quorate_proto::etcdserverpb::CompactionRequest;
use quorate_state::{apply::Command, refusal::Refusal};

use crate::{handle::ServerHandle, rounds::Rounds};

/// How often the number of revisions is checked. Source: etcd 3.7,
/// `server/etcdserver/api/v3compactor/revision.go`.
const REVISION_INTERVAL: Duration = Duration::from_secs(300);
/// Samples between two compactions. Source: etcd 3.7,
/// `server/etcdserver/api/v3compactor/periodic.go`.
const SAMPLES_PER_INTERVAL: u32 = 10;
/// Compactions by time are at most this far apart.
const INTERVAL_MAX: Duration = Duration::from_secs(3600);
/// Rounds are at most this far apart, so that a leader that often restarts still compacts.
const ROUND_MAX: Duration = Duration::from_secs(10);

/// Returns the time between two rounds. `None` without automatic compaction.
pub fn round_interval(server: &ServerHandle) -> Option<Duration> {
    Some(match server.config.auto_compaction? {
        AutoCompaction::Periodic(period) => sample_interval(period).min(ROUND_MAX),
        AutoCompaction::Revision(_) => REVISION_INTERVAL,
    })
}

/// Compacts as configured. Other members sample revisions too, but only the leader compacts.
///
/// By time, as in etcd 3.7, a compaction happens every `min(period, 1 h)`, to the revision that was
/// current `period` ago.
pub async fn compact_automatically(server: &ServerHandle, rounds: Rounds) {
    match server.config.auto_compaction {
        Some(AutoCompaction::Periodic(period)) => by_time(server, rounds, period).await,
        Some(AutoCompaction::Revision(keep)) => by_revision(server, rounds, keep).await,
        None => {}
    }
}

fn sample_interval(period: Duration) -> Duration {
    (period.min(INTERVAL_MAX) / SAMPLES_PER_INTERVAL).max(Duration::from_millis(1))
}

/// Keeps the history of the last `period`.
async fn by_time(server: &ServerHandle, rounds: Rounds, period: Duration) {
    let mut samples = Samples {
        period,
        taken: VecDeque::new(),
    };
    let mut next_compaction = server.clock.now();
    loop {
        let current = server.state.store.current_revision();
        let now = server.clock.now();
        let sampled = samples.update(now, current);
        let compacted = server.state.store.compact_revision();
        if server.is_leader()
            && compacted < current
            && now >= next_compaction
            && let Some(target) = sampled.or_else(|| recorded_before(server, period))
            && target > compacted
            && compact(server, target).await
        {
            next_compaction = now + period.min(INTERVAL_MAX);
        }
        rounds.wait().await;
    }
}

/// The revisions that this process has seen within the last `period`, and one before it. A year has
/// 87,600 of them.
struct Samples {
    period: Duration,
    taken: VecDeque<(Instant, i64)>,
}

impl Samples {
    /// Takes a sample if one is due. Returns the newest revision that was sampled `period` ago.
    fn update(&mut self, now: Instant, current: i64) -> Option<i64> {
        let is_due = |(at, _): &(Instant, i64)| now - *at >= sample_interval(self.period);
        if self.taken.back().is_none_or(is_due) {
            self.taken.push_back((now, current));
        }
        let old = self
            .taken
            .partition_point(|(at, _)| now - *at >= self.period);
        self.taken.drain(..old.checked_sub(1)?);
        self.taken.front().map(|(_, revision)| *revision)
    }
}

/// Returns the newest revision that is `period` old by the recorded times.
fn recorded_before(server: &ServerHandle, period: Duration) -> Option<i64> {
    let age_millis = u64::try_from(period.as_millis()).ok()?;
    let origins = &server.state.origins;
    let found = origins.find_by_age(age_millis, server.cluster_millis());
    found.unwrap_or_else(|error| {
        (server.on_fault)(error.to_string());
        None
    })
}

/// Keeps the last `keep` revisions.
async fn by_revision(server: &ServerHandle, rounds: Rounds, keep: i64) {
    let mut compacted = 0;
    loop {
        rounds.wait().await;
        let target = server.state.store.current_revision() - keep;
        let is_due = server.is_leader() && target > 0 && target != compacted;
        if is_due && compact(server, target).await {
            compacted = target;
        }
    }
}

/// Returns whether history below `revision` is compacted. A failed compaction is retried in the
/// next round.
async fn compact(server: &ServerHandle, revision: i64) -> bool {
    let request = CompactionRequest {
        revision,
        physical: false,
    };
    match server.propose(Command::Compact(request)).await {
        Ok(Ok(_)) => {
            tracing::info!(revision, "completed auto compaction");
            true
        }
        Ok(Err(Refusal::Compacted)) => true,
        Ok(Err(refusal)) => {
            tracing::warn!(revision, %refusal, "failed auto compaction");
            false
        }
        Err(error) => {
            tracing::warn!(revision, %error, "failed auto compaction");
            false
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use futures_util::FutureExt;
    use quorate_runtime::clock::{self, Clock};
    use quorate_state::{
        apply::{Proposal, Reply},
        mvcc::{WriteTxn, WriterDisk},
    };
    use quorate_testing::SimulatedClock;

    use super::*;
    use crate::{
        consensus::mailbox::Inbox,
        rounds::{Period, Role},
        testing::isolated_parts,
    };

    const MINUTE: Duration = Duration::from_secs(60);

    /// Runs the compactor on a leader that writes one revision each minute: revision 2 in the first
    /// minute, 3 in the second. Returns the minute and the revision of each compaction.
    fn compactions(mode: AutoCompaction, minutes: u32) -> Vec<(u32, i64)> {
        let start = clock::now();
        let simulated = Arc::new(SimulatedClock::new(start, 0));
        let mut parts = isolated_parts(MINUTE, Clock::Custom(simulated.clone()));
        parts.config.auto_compaction = Some(mode);
        let server = ServerHandle::new(parts);
        let rounds = Rounds::new(&server, Role::Member, Period::Setting("", round_interval));
        let mut running = Box::pin(compact_automatically(&server, rounds.unwrap()));
        let mut run = || assert!(running.as_mut().now_or_never().is_none(), "it never ends");
        run();
        let mut disk = WriterDisk::default();
        let mut done = Vec::new();
        for minute in 1..=minutes {
            let mut txn = WriteTxn::begin(&server.state.store, &mut disk);
            txn.put(&"k".into(), b"v", 0, None);
            txn.end();
            simulated.set(start + minute * MINUTE, 0);
            run();
            let mut inbox = Inbox::default();
            server.node.mailbox.take(&mut inbox);
            for data in inbox.proposals {
                let Proposal {
                    id,
                    command: Command::Compact(request),
                    ..
                } = Proposal::decode(data).unwrap()
                else {
                    panic!("it only compacts");
                };
                done.push((minute, request.revision));
                let reply = Reply::Compacted {
                    revision: server.state.store.current_revision(),
                };
                server
                    .admission
                    .pending_requests
                    .answer(std::iter::once((id, Ok(Ok(reply)))));
                run();
            }
        }
        done
    }

    #[test]
    fn compaction_by_revision_keeps_the_newest_revisions() {
        assert_eq!(
            compactions(AutoCompaction::Revision(10), 20),
            [(10, 1), (15, 6), (20, 11)]
        );
    }

    /// The cluster records no times, as in etcd mode.
    #[test]
    fn compaction_by_time_keeps_the_history_of_the_period() {
        let hours = |hours: u32| AutoCompaction::Periodic(60 * hours * MINUTE);
        assert_eq!(compactions(hours(1), 120), [(60, 1), (120, 61)]);
        assert_eq!(compactions(hours(10), 660), [(600, 1), (660, 61)]);
    }
}
