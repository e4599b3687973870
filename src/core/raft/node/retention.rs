//! Decides how much of the log is kept after its entries were flushed to the backend.

use super::Node;
use crate::{AppliedState, LogPoint};

/// The log is kept for a follower until it has been silent for this many election timeouts.
const LOG_KEPT_FOR_ELECTIONS: usize = 3;

/// The arguments of the last [`Node::flushed`], while a follower lacks entries of that state.
#[derive(Clone, Copy, Debug)]
pub(super) struct PostponedCut {
    flushed: u64,
    keep: u64,
}

impl Node {
    /// Reports that `state` is durable in the backend, and truncates the log up to it. The last
    /// `keep` entries stay, and those that a lagging follower needs. A sole member keeps none.
    pub fn flushed(&mut self, state: AppliedState, keep: u64) {
        if self.install.is_some() {
            return;
        }
        let index = state.index;
        self.raw.mut_store().set_durable_state(state);
        self.cut_log(index, keep);
    }

    /// Truncates the log that was kept for a follower, if that no longer needs it. In a quiet
    /// cluster, no flush would do that.
    pub(super) fn tick_retention(&mut self) {
        if self.install.is_none()
            && let Some(PostponedCut { flushed, keep }) = self.postponed_cut
        {
            self.cut_log(flushed, keep);
        }
    }

    /// Truncates the log as far as the state up to `index` and the followers allow.
    fn cut_log(&mut self, index: u64, keep: u64) {
        let slowest = self.slowest_follower_index();
        let is_postponed = slowest.is_some_and(|slowest| slowest < index);
        self.postponed_cut = is_postponed.then_some(PostponedCut {
            flushed: index,
            keep,
        });
        let Some(cut_index) = self.cut_index(index, keep) else {
            return;
        };
        assert!(
            cut_index <= index,
            "the log is cut only below what the state file has"
        );
        let term = self
            .raw
            .raft
            .raft_log
            .term(cut_index)
            .expect("an entry between the start of the log and the applied index is there");
        let point = LogPoint {
            index: cut_index,
            term,
        };
        self.raw.mut_store().cut(point);
        self.log_growth.cut(point.index);
        self.cut = Some(point);
    }

    /// Returns the last index to remove from the log, or `None` if a cut is not worthwhile yet.
    fn cut_index(&self, flushed: u64, keep: u64) -> Option<u64> {
        let raft = &self.raw.raft;
        let has_others = raft.prs().iter().any(|(&id, _)| id != self.options.id);
        // A cut at this index brings the log down to its size limit.
        let cut_for_size = self
            .log_growth
            .index_within(self.options.kept_bytes_max)
            .min(flushed);
        let mut cut = if has_others {
            flushed.saturating_sub(keep).max(cut_for_size)
        } else {
            flushed
        };
        if let Some(slowest) = self.slowest_follower_index() {
            let oldest_kept = self.log_growth.index_within(self.catch_up_bytes);
            cut = cut.min(slowest.max(oldest_kept));
        }
        cut = cut.min(raft.raft_log.applied).min(self.returned);

        let start = self.raw.store().start().index;
        let is_too_large = cut_for_size > start;
        let entries_min = if is_too_large {
            1
        } else {
            self.options.cut_entries_min
        };
        (cut >= start + entries_min).then_some(cut)
    }

    /// Returns the lowest index that a recently active follower has, or will have with the snapshot
    /// that it is receiving. `None` if this member does not lead or has no such follower.
    fn slowest_follower_index(&self) -> Option<u64> {
        if !self.is_leader() {
            return None;
        }
        let ticks = LOG_KEPT_FOR_ELECTIONS * self.options.election_ticks;
        let is_active = |id| id != self.options.id && self.last_contact.is_within(id, ticks);
        self.raw
            .raft
            .prs()
            .iter()
            .filter(|(id, _)| is_active(**id))
            .map(|(_, progress)| progress.matched.max(progress.pending_snapshot))
            .min()
    }
}
