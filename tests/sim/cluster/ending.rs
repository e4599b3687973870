//! End of a run: repairs all faults, and checks that the cluster recovers.

use quorate_state::{membership::Member, mvcc::hash_kv};
use quorate_verify::history::ObservedHash;

use super::{
    super::{
        applied_log::users_seen,
        network::Nanos,
        plan::{MILLIS, SECONDS},
    },
    Cluster, Event, Phase,
    lost_quorum::RETURN_PAUSE,
};

/// How long requests may still fail after the repair: an election, and requests in progress.
const HEALING: Nanos = 6 * SECONDS;
/// The same with membership changes: requested changes may still take effect, even the removal of
/// the leader.
const HEALING_WITH_CHANGES: Nanos = 10 * SECONDS;
/// How often members that do not run are started.
const CHECK_INTERVAL: Nanos = 300 * MILLIS;
/// How long clients continue after [`HEALING`].
const HEALED_TIME: Nanos = 4 * SECONDS;
/// Longest life of a lease after its last renewal: its TTL, a new leader's grace period, and the
/// interval of expiry checks.
const LEASE_EXPIRY_TIME: Nanos = 17 * SECONDS;
/// How long members may take to reach the same applied index.
const CATCH_UP_TIMEOUT: Nanos = 30 * SECONDS;

pub(super) enum EndingEvent {
    Repair,
    /// Start members that were added and do not run yet.
    RunMembers,
    CallsMustBeAnswered,
    Quiet,
    /// Check that all members have the same state. The run fails at this time.
    AtRest(Nanos),
}

impl Cluster {
    pub(super) fn schedule_ending(&mut self) {
        self.schedule_after(self.plan.fault_time, Event::Ending(EndingEvent::Repair));
    }

    /// Returns the time from which each request must succeed.
    pub(super) fn healed_since(&self) -> Nanos {
        self.plan.fault_time + self.healing()
    }

    fn healing(&self) -> Nanos {
        let healing = if self.operators.is_empty() {
            HEALING
        } else {
            HEALING_WITH_CHANGES
        };
        // Returning members still respond until they learn that they were removed.
        let back = if self.plan.loses_quorum {
            self.plan.members as u64 * RETURN_PAUSE
        } else {
            0
        };
        healing.max(HEALING + back)
    }

    pub(super) fn ending_event(&mut self, event: EndingEvent) {
        match event {
            EndingEvent::Repair => {
                self.trace
                    .log(self.now, || "all faults are repaired".into());
                self.phase = Phase::Healed;
                self.repair_network();
                if self.plan.checks_times {
                    self.correct_wall_clocks();
                }
                for at in 0..self.members.len() {
                    self.disk_slowdown[at] = 1;
                    self.stalled_until[at] = 0;
                    let asleep = self.members[at].asleep_until.saturating_sub(self.now);
                    self.members[at].time.suspended -= asleep;
                    self.members[at].asleep_until = self.now;
                    self.members[at].paused_until = self.members[at].paused_until.min(self.now);
                    // A member that is about to stop would be missing for too long.
                    if self.expects_failure[at] || self.stopping[at] {
                        self.crash(at);
                    }
                    self.start(at);
                }
                if self.awaits_first_witness() {
                    self.finding("the witness was not added to a healthy cluster".into());
                }
                if let Some(at) = self.witness_position() {
                    self.start_witness(at);
                }
                let healing = self.healing();
                self.schedule_after(healing, Event::Ending(EndingEvent::CallsMustBeAnswered));
                self.schedule_after(healing + HEALED_TIME, Event::Ending(EndingEvent::Quiet));
                self.schedule_returns();
                if !self.operators.is_empty() {
                    self.schedule_after(CHECK_INTERVAL, Event::Ending(EndingEvent::RunMembers));
                }
            }
            EndingEvent::RunMembers => {
                self.run_all_members();
                if self.phase == Phase::Healed {
                    self.schedule_after(CHECK_INTERVAL, Event::Ending(EndingEvent::RunMembers));
                }
            }
            EndingEvent::CallsMustBeAnswered => {
                if self
                    .current()
                    .iter()
                    .any(|&at| self.members[at].process.is_none())
                {
                    self.finding("a member does not run, though all faults are repaired".into());
                }
                for done in &self.acknowledged {
                    self.findings.extend(
                        self.recorder
                            .configurations
                            .newest()
                            .check_change(&done.change, done.added),
                    );
                }
            }
            EndingEvent::Quiet => {
                self.phase = Phase::Quiet;
                self.quiet_since = Some(self.now);
                let until = self.now + LEASE_EXPIRY_TIME + CATCH_UP_TIMEOUT;
                self.schedule_after(LEASE_EXPIRY_TIME, Event::Ending(EndingEvent::AtRest(until)));
            }
            EndingEvent::AtRest(until) => self.at_rest(until),
        }
    }

    /// Checks that all members list the same members, and that confirmed updates are among them.
    fn compare_lists(&mut self, current: &[usize]) {
        let listed_by = |at: &usize| -> Vec<Member> {
            let process = self.members[*at]
                .process
                .as_ref()
                .expect("all current members run");
            process
                .assembly
                .server
                .state
                .members
                .read()
                .iter()
                .cloned()
                .collect()
        };
        let lists: Vec<_> = current.iter().map(listed_by).collect();
        let Some(first) = lists.first() else { return };
        if let Some(other) = lists.iter().find(|list| *list != first) {
            self.findings.push(format!(
                "members that are up to date list {first:?} and {other:?}"
            ));
        }
        let denied = self.check_updates(first);
        self.findings.extend(denied);
    }

    fn at_rest(&mut self, until: Nanos) {
        let current = self.current();
        let applied_by = |at: &usize| Some(self.members[*at].process.as_ref()?.applied_checked);
        let applied: Vec<u64> = current.iter().filter_map(applied_by).collect();
        let level =
            applied.len() == current.len() && applied.windows(2).all(|pair| pair[0] == pair[1]);
        if !(level && self.all_calls_answered()) {
            if self.now >= until {
                self.finding(format!(
                    "members are not up to date {} s after all faults were repaired: {applied:?}",
                    (self.now - self.plan.fault_time) / SECONDS
                ));
                self.finished = true;
                return;
            }
            return self.schedule_after(100 * MILLIS, Event::Ending(EndingEvent::AtRest(until)));
        }
        self.compare_lists(&current);
        self.compare_origins(&current);
        self.check_quotas(&current);
        self.check_alarms(&current);
        self.compare_times(&current);
        self.check_etcd_mode(&current);
        for at in current {
            let member = &self.members[at];
            if let Some(users) = &mut self.history.users {
                users.seen.extend(users_seen(member));
            }
            let process = member.process.as_ref().expect("all current members run");
            let store = &process.assembly.server.state.store;
            let hash = hash_kv(store, 0)
                .expect("memory can be read")
                .expect("the present is readable");
            self.history.hashes.push(ObservedHash {
                member: member.id,
                revision: hash.revision,
                compact_revision: hash.compact_revision,
                hash: hash.hash,
            });
            let left = process.assembly.server.state.lessor.read().iter().count();
            if left > 0 {
                self.findings.push(format!(
                    "member {} still has {left} leases, although no client renews them",
                    member.id
                ));
            }
        }
        self.finished = true;
    }

    /// Checks that these members have the same origins, and none of a compacted revision.
    fn compare_origins(&mut self, current: &[usize]) {
        let mut first = None;
        for member in current.iter().map(|at| &self.members[*at]) {
            let process = member.process.as_ref().expect("all current members run");
            let state = &process.assembly.server.state;
            let (oldest, _) = state.origins.oldest().unwrap_or((i64::MAX, 0));
            let (newest, _) = state.origins.newest().unwrap_or_default();
            let revisions = Vec::from_iter(oldest..=newest);
            let origins = state.origins.read(&revisions).expect("memory can be read");
            let is_equal = *first.get_or_insert_with(|| origins.clone()) == origins;
            if !is_equal || oldest < state.store.compact_revision() {
                let id = member.id;
                self.findings
                    .push(format!("member {id} has wrong origins of revisions"));
            }
        }
    }
}
