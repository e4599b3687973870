//! Keeps a planned stop from making a member stale, in a cluster with a witness.
//!
//! Each leader begins its term with an entry, and the witness then refuses all members that lack it.
//! So a change of leader could make a stopped member stale, although no client has written.
//!
//! 1. A member stops only when it has stored an entry of its leader's term.
//! 2. A leader does not hand over if its stop costs the quorum anyway.
//! 3. A member that is elected while it stops sends no mark for its first entry alone.

use quorate_proto::is_witness;

use super::Node;

impl Node {
    /// Reports that this member was told to stop. It still serves its open requests.
    pub fn begin_leaving(&mut self) {
        self.is_leaving = true;
    }

    /// Whether this member would be stale if it stopped now, because of its leader's first entry.
    pub fn awaits_first_entry(&self) -> bool {
        let raft = &self.raw.raft;
        let log = &raft.raft_log;
        let is_waiting = self.follows_leader() && raft.promotable() && self.has_witness();
        is_waiting && !log.match_term(log.persisted, raft.term)
    }

    /// Whether a successor of this leaving member would add its entry, and then lose the quorum.
    pub(super) fn leaves_no_quorum(&self) -> bool {
        if !self.is_leaving || !self.has_witness() {
            return false;
        }
        let voters = self.raw.raft.prs().conf().voters().ids();
        let stays = |id: &u64| {
            let ticks = self.options.election_ticks;
            *id != self.options.id && self.last_contact.is_running(*id, ticks)
        };
        2 * voters.iter().filter(stays).count() <= voters.iter().count()
    }

    /// Whether this leader is leaving, and has nothing to commit but its first entry.
    pub(super) fn leaves_without_proposals(&self) -> bool {
        let raft = &self.raw.raft;
        let log = &raft.raft_log;
        self.is_leaving && !log.match_term(log.last_index() - 1, raft.term)
    }

    fn has_witness(&self) -> bool {
        self.raw.raft.prs().iter().any(|(id, _)| is_witness(*id))
    }
}
