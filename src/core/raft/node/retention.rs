//! Decides how much of the log is kept after its entries were flushed to the backend.

use raft::StateRole;

use super::{AppliedState, LogPoint, Node};

/// The log is kept for a follower until it has been silent for this many election timeouts.
const LOG_KEPT_FOR_ELECTIONS: usize = 3;
/// At most this many bytes of log are kept for a follower that is catching up. If none were kept, a
/// follower that has received a snapshot would need the next one at once.
const LOG_KEPT_BYTES_MAX: u64 = 2 * 1024 * 1024 * 1024;

impl Node {
    /// Reports that `state` is durable in the backend, and truncates the log up to it. The last
    /// `keep` entries stay, and those that a lagging follower needs. A sole member keeps none.
    pub fn flushed(&mut self, state: AppliedState, keep: u64) {
        if self.install.is_some() {
            return;
        }
        let index = state.index;
        self.raw.mut_store().set_durable_state(state);
        let raft = &self.raw.raft;
        let others = raft.prs().iter().any(|(&id, _)| id != self.options.id);
        let too_large = self
            .log_growth
            .index_within(self.options.kept_bytes_max)
            .min(index);
        let mut to = if others {
            index.saturating_sub(keep).max(too_large)
        } else {
            index
        };
        if raft.state == StateRole::Leader {
            let lately = |id| {
                self.last_contact
                    .is_within(id, LOG_KEPT_FOR_ELECTIONS * self.options.election_ticks)
            };
            let needed = raft
                .prs()
                .iter()
                .filter(|(id, _)| **id != self.options.id && lately(**id));
            let lowest = needed
                .map(|(_, progress)| progress.matched.max(progress.pending_snapshot))
                .min()
                .unwrap_or(to);
            to = to.min(lowest.max(self.log_growth.index_within(LOG_KEPT_BYTES_MAX)));
        }
        to = to.min(raft.raft_log.applied);
        let start = self.raw.store().start().index;
        let entries_min = if too_large > start {
            1
        } else {
            self.options.cut_entries_min
        };
        if to < start + entries_min {
            return;
        }
        let term = raft
            .raft_log
            .term(to)
            .expect("an entry between the start of the log and the applied index is there");
        let point = LogPoint { index: to, term };
        self.raw.mut_store().cut(point);
        self.log_growth.cut(point.index);
        self.cut = Some(point);
    }
}
