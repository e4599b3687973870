//! Lets a model checker recognize a state of a node that it has seen before.

use std::hash::{Hash, Hasher};

use super::Node;

impl Node {
    /// Hashes all that decides the behaviour of a node which gets no ticks, reads, snapshots or
    /// changes of membership. The caller adds the log, and the writes that are not synced.
    pub fn fingerprint(&self, hasher: &mut impl Hasher) {
        let raft = &self.raw.raft;
        let log = &raft.raft_log;
        (raft.term, raft.vote, raft.leader_id, raft.state as u8).hash(hasher);
        (log.committed, log.persisted, log.applied).hash(hasher);
        (self.delivered, self.returned, self.applied).hash(hasher);
        let mut votes: Vec<_> = raft.prs().votes().iter().collect();
        votes.sort_unstable();
        votes.hash(hasher);
        if self.is_leader() {
            let mut followers: Vec<_> = raft.prs().iter().collect();
            followers.sort_unstable_by_key(|(id, _)| **id);
            for (_, it) in followers {
                (it.matched, it.next_idx, it.state as u8, it.paused).hash(hasher);
            }
            self.probes.hash(hasher);
        }
        for (_, it) in &self.held_messages {
            (
                it.get_msg_type() as i32,
                it.to,
                it.term,
                it.index,
                it.reject,
            )
                .hash(hasher);
        }
        (&self.succession, &self.forwarded_proposals).hash(hasher);
        if raft
            .prs()
            .iter()
            .any(|(id, _)| quorate_proto::is_witness(*id))
        {
            (&self.marks, &self.last_contact).hash(hasher);
        }
    }
}
