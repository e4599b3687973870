//! Wrong wall clocks, and checks of the times of revisions and of automatic compaction.
//!
//! In each run, times never fall and are equal on all members. While at most one clock is wrong:
//!
//! - With other voters, each time is right. A single member has right times after the correction.
//! - No history is compacted before the retention has passed.

use std::collections::BTreeMap;

use quorate_core::internals::ServerHandle;
use quorate_proto::history::Origin;

use super::Cluster;
use crate::{
    member::WALL_ORIGIN_MILLIS,
    network::Nanos,
    plan::{MILLIS, SECONDS},
};

/// The longest time from the stamp of a proposal until it is applied.
const STAMP_AGE_MAX: Nanos = 8 * SECONDS;
const HOUR_MILLIS: i64 = 3_600_000;

/// When things have happened, in simulated time.
#[derive(Default)]
pub(super) struct TrueTimes {
    /// When each revision was first applied.
    revisions: BTreeMap<i64, Nanos>,
    /// The incarnation of each machine's process, and when it was first seen.
    starts: BTreeMap<usize, (u64, Nanos)>,
    compact_revision: i64,
    /// The machine whose clock goes wrong. A leader remembers the last report of each clock, so a
    /// fault that moved to another machine would be two wrong clocks.
    unreliable: Option<usize>,
}

impl Cluster {
    pub(super) fn set_wall_clock(&mut self, mut at: usize) -> String {
        let jump = if self.plan.checks_times {
            at = *self.times.unreliable.get_or_insert(at);
            self.correct_wall_clocks();
            let hours = self.fault_random.pick(&[0, 3, -3, 90_000, -90_000]);
            hours * HOUR_MILLIS
        } else {
            let most = self.fault_random.pick(&[10, 2_000, 100_000, 86_400_000]);
            self.fault_random.within(0..2 * most).cast_signed() - most.cast_signed()
        };
        self.members[at].time.wall_ahead_millis += jump;
        format!("the wall clock of member {} jumps by {jump} ms", at + 1)
    }

    pub(super) fn correct_wall_clocks(&mut self) {
        for member in &mut self.members {
            member.time.wall_ahead_millis = 0;
        }
    }

    /// Checks the new revisions and the compaction of a member, after one of its steps.
    pub(super) fn check_new_times(&mut self, at: usize) {
        let Some(server) = self.server_at(at).filter(|_| self.plan.checks_times) else {
            return;
        };
        let incarnation = self.members[at].incarnation;
        let start = self.times.starts.entry(at).or_default();
        if start.0 != incarnation {
            *start = (incarnation, self.now);
        }
        let known = self.times.revisions.keys().last().copied().unwrap_or(0);
        for origin in origins_from(&server, known + 1) {
            self.times.revisions.insert(origin.revision, self.now);
            self.check_time(&origin);
        }
        let compact_revision = server.state.store.compact_revision();
        if compact_revision > self.times.compact_revision {
            self.times.compact_revision = compact_revision;
            self.check_compaction(compact_revision);
        }
    }

    /// Checks the time of a revision that is new.
    fn check_time(&mut self, origin: &Origin) {
        // Two new members cannot tell which of them is wrong.
        let has_third_clock = self.plan.members > 1 && self.now > STAMP_AGE_MAX;
        let must_be_right = has_third_clock || self.now > self.healed_since();
        if must_be_right && !is_near(origin, self.now) {
            self.finding(format!("a new revision has a wrong time: {origin:?}"));
        }
    }

    fn check_compaction(&mut self, revision: i64) {
        let retention = self.plan.retention.expect("the scenario compacts");
        let made = self.times.revisions.get(&revision).copied().unwrap_or(0);
        if self.now + STAMP_AGE_MAX < made + retention {
            let age_millis = (self.now - made) / MILLIS;
            self.finding(format!(
                "revision {revision} is compacted after {age_millis} ms"
            ));
        }
        let mut starts = self.times.starts.values();
        if starts.all(|(_, start)| self.now < start + retention) {
            self.trace
                .record(self.now, "compacted by recorded times", &[]);
        }
    }

    /// Compares the origins of members that are up to date.
    pub(super) fn compare_times(&mut self, current: &[usize]) {
        let servers = current.iter().filter_map(|at| self.server_at(*at));
        let lists: Vec<_> = servers.map(|server| origins_from(&server, 0)).collect();
        let Some(first) = lists.first() else { return };
        if lists.iter().any(|list| list != first) {
            self.finding("members that are up to date have different origins".into());
        }
        if !first.is_sorted_by_key(|origin| origin.millis) {
            self.finding(format!("the times of revisions fall: {first:?}"));
        }
    }

    fn server_at(&self, at: usize) -> Option<ServerHandle> {
        Some(self.members[at].process.as_ref()?.assembly.server.clone())
    }
}

fn origins_from(server: &ServerHandle, first: i64) -> Vec<Origin> {
    let origins = &server.state.origins;
    let (Some((oldest, _)), Some((newest, _))) = (origins.oldest(), origins.newest()) else {
        return Vec::new();
    };
    let revisions: Vec<_> = (first.max(oldest)..=newest).collect();
    origins.read(&revisions).expect("memory can be read")
}

fn is_near(origin: &Origin, time: Nanos) -> bool {
    let millis = WALL_ORIGIN_MILLIS.cast_unsigned() + time / MILLIS;
    origin.millis.abs_diff(millis) <= STAMP_AGE_MAX / MILLIS
}
