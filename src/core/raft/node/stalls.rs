//! Keeps a leader that stalls for a little more than the election timeout, if that recurs.
//!
//! Each new leader gives all leases their full TTL. If each such stall caused an election, the lease
//! of a dead client might never end. In etcd, a member keeps its random timeout for a whole term. So
//! its elections end when the timeouts happen to outlast the stalls. Here a member learns instead:
//!
//! 1. A leader is replaced for its silence, and is heard again within two election timeouts.
//! 2. From then on, this member waits that long for a silent leader, and gives no pre-vote earlier.
//! 3. It forgets that when no leader has stalled for [`REMEMBERED_FOR_ELECTIONS`].
//!
//! The winner of each such election hears the old leader again, so a few elections teach enough
//! members. A leader whose process has ended is still replaced at once.

use super::Node;

/// Election timeouts for which a stall is remembered: two hours by default. The leases of Kubernetes'
/// events last one hour, so they end even if the stalls are rarer than this.
const REMEMBERED_FOR_ELECTIONS: usize = 7200;
/// Ticks by which the next stall may be longer than the last one.
const MARGIN_TICKS: usize = 2;

/// What this member knows about brief stalls of its leaders.
#[derive(Default)]
pub(super) struct Stalls {
    /// The leader that was last silent for an election timeout, and its term, until it is heard again.
    silent_leader: Option<(u64, u64)>,
    /// Ticks of silence that a leader is allowed, or 0 for the election timeout.
    tolerated_ticks: usize,
    /// Ticks until `tolerated_ticks` is forgotten.
    remembered: usize,
}

impl Node {
    /// Notes a silent leader, and forgets old stalls.
    pub(super) fn tick_stalls(&mut self) {
        self.stalls.remembered = self.stalls.remembered.saturating_sub(1);
        if self.stalls.remembered == 0 {
            self.stalls.tolerated_ticks = 0;
        }
        let is_silent = self.follows_leader() && self.silent_ticks() >= self.options.election_ticks;
        // Without pre-votes, nothing orders the candidates, so equal timeouts would split the votes.
        if is_silent && self.options.pre_vote {
            self.stalls.silent_leader = Some((self.raw.raft.leader_id, self.raw.raft.term));
        }
    }

    /// Measures a stall if `sender` is the silent leader. The contact must not be recorded yet.
    pub(super) fn measure_stall(&mut self, sender: u64) {
        let stalls = &mut self.stalls;
        let Some((_, term)) = stalls.silent_leader.take_if(|(id, _)| *id == sender) else {
            return;
        };
        let election_ticks = self.options.election_ticks;
        // The `raft` crate allows no longer timeout.
        let ticks_max = 2 * election_ticks - 1;
        let stalled = self.last_contact.ticks_since(sender);
        let Some(stalled) = stalled.filter(|ticks| (election_ticks..=ticks_max).contains(ticks))
        else {
            return;
        };
        // Without an election, the cause may be this member's own network.
        if self.raw.raft.term == term && stalls.tolerated_ticks == 0 {
            return;
        }
        stalls.remembered = REMEMBERED_FOR_ELECTIONS * election_ticks;
        let ticks = (stalled + MARGIN_TICKS).min(ticks_max);
        if ticks > stalls.tolerated_ticks {
            stalls.tolerated_ticks = ticks;
            tracing::warn!(
                member_id = format!("{sender:x}"),
                heartbeat_intervals = ticks,
                "a leader has stalled briefly; this member now waits longer before an election"
            );
        }
    }

    /// Returns the ticks of silence after which this member gives its leader up.
    pub(super) fn leader_timeout(&self) -> usize {
        self.options.election_ticks.max(self.stalls.tolerated_ticks)
    }

    /// Whether this member still waits for a leader that may only stall.
    pub(super) fn tolerates_silence(&self) -> bool {
        self.follows_leader() && self.silent_ticks() < self.stalls.tolerated_ticks
    }
}
