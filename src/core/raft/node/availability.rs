//! Decides whether this member is *cut off*: it cannot serve, and its clients should try another.
//!
//! An election among connected members is short, so requests wait for it.

use super::Node;

/// A member is cut off after this many election timeouts without a leader or a quorum.
const ELECTIONS_WITHOUT_QUORUM: usize = 2;
/// It is also cut off if it hears a quorum, but no leader emerges in this many election timeouts.
const ELECTIONS_WITHOUT_LEADER: usize = 4;

impl Node {
    /// Counts the time since the leader was last heard.
    pub(super) fn tick_availability(&mut self) {
        let has_heard_leader = if self.is_leader() {
            self.has_heard_quorum(1)
        } else {
            self.last_contact.is_within(self.raw.raft.leader_id, 1)
        };
        if has_heard_leader {
            self.ticks_without_leader = Some(0);
        } else if let Some(ticks) = &mut self.ticks_without_leader {
            *ticks += 1;
        }
    }

    /// Ends the wait for the first leader, which may be lost again before the next tick.
    pub(super) fn note_first_leader(&mut self) {
        if self.raw.raft.leader_id != 0 {
            self.ticks_without_leader.get_or_insert(0);
        }
    }

    /// Whether this member cannot serve. A starting member waits for its first leader instead.
    pub(super) fn is_cut_off(&self) -> bool {
        if self.is_blocked_by_disk() {
            return true;
        }
        // A learner never gives up its leader, so the id alone does not show that there is one.
        let leader = self.raw.raft.leader_id;
        if self.is_leader() || self.last_contact.is_within(leader, 1) {
            return false;
        }
        let Some(ticks) = self.ticks_without_leader else {
            return false;
        };
        let quorum_ticks = ELECTIONS_WITHOUT_QUORUM * self.options.election_ticks;
        let lacks_quorum = ticks >= quorum_ticks && !self.has_heard_quorum(quorum_ticks);
        lacks_quorum || ticks >= ELECTIONS_WITHOUT_LEADER * self.options.election_ticks
    }

    /// Whether a majority of the voters, this one included, sent a message in the last `ticks`.
    pub(super) fn has_heard_quorum(&self, ticks: usize) -> bool {
        let voters = self.raw.raft.prs().conf().voters().ids();
        let is_heard = |id: &u64| *id == self.options.id || self.last_contact.is_within(*id, ticks);
        2 * voters.iter().filter(is_heard).count() > voters.iter().count()
    }
}
