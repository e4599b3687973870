//! Makes a leader that can commit nothing give way to the other voters.
//!
//! A voter that hears a leader ignores all candidates. So a leader that only sends heartbeats can
//! keep a healthy quorum from electing another one. It steps down in two cases:
//!
//! - It hears no quorum. The `raft` crate checks that once in each election timeout.
//! - Its disk has stalled, and the voters that it reaches are too few to commit without that disk.
//!
//! It then tells the other voters, so that they need not wait for a further election timeout.

use quorate_proto::is_witness;
use raft::{
    Progress,
    eraftpb::{Message, MessageType},
};

use super::Node;
use crate::{LogWrite, last_contact::LastContact};

/// A voter is silent if it has not responded for more than this many ticks.
const SILENT_TICKS: usize = 3;

/// What a leader needs to find out whether it should step down.
#[derive(Default)]
pub(super) struct Resignation {
    ticks_until_disk_test: usize,
    /// When each member last asked for a pre-vote, which shows that it does not hear this leader.
    pre_votes: LastContact,
}

impl Node {
    /// Gives up the leadership without choosing a successor. This is safe at any time.
    pub fn step_down(&mut self) {
        if self.is_leader() {
            let term = self.raw.raft.term;
            self.raw.raft.become_follower(term, 0);
            self.announce_resignation();
        }
    }

    /// Steps down if commits need this leader's stalled disk, and another leader could do better.
    ///
    /// Only a write shows a stall, and no client may reach this member. So it tests an idle disk.
    pub(super) fn tick_resignation(&mut self) {
        let state = &mut self.resignation;
        state.ticks_until_disk_test = state.ticks_until_disk_test.saturating_sub(1);
        state.pre_votes.tick();
        if !self.is_leader() || !self.may_keep_others_from_committing() {
            return;
        }
        if self.has_disk_stalled() {
            tracing::warn!("the disk of the raft log has stalled; this leader steps down");
            self.step_down();
        } else if self.unsynced.is_empty() && self.resignation.ticks_until_disk_test == 0 {
            self.resignation.ticks_until_disk_test = self.patience_ticks();
            self.test_disk();
        }
    }

    /// Writes the hard state again. An entry would also test the disk, but would make a silent member
    /// stale. No write waits, so the number of the last batch of output is free.
    fn test_disk(&mut self) {
        let number = self.disk.last_ready;
        self.unsynced.push_back(number);
        self.out.write = Some(LogWrite {
            number,
            hard_state: Some(self.hard_state),
            ..LogWrite::default()
        });
    }

    /// Records a request for a pre-vote.
    ///
    /// A leader that has stepped down counts as stopped until its next message. Otherwise its
    /// successor would wait for it before it relies on the witness.
    pub(super) fn note_pre_vote(&mut self, request: &Message) {
        let sender = request.from;
        let is_resignation = sender == self.raw.raft.leader_id && request.index == 0;
        if is_resignation {
            self.last_contact.record_stop(sender);
        } else if self.is_leader() && self.raw.raft.prs().get(sender).is_some() {
            self.resignation.pre_votes.record(sender);
        }
    }

    /// Tells the voters that this member no longer leads.
    ///
    /// They take any request of their leader for a pre-vote as that news. This one claims an empty
    /// log, so no voter grants it, and no candidate withdraws for it.
    pub(super) fn announce_resignation(&mut self) {
        let raft = &self.raw.raft;
        let term = raft.term + 1;
        let voters = raft.prs().conf().voters().ids();
        let mut others: Vec<u64> = voters.iter().filter(|id| *id != self.options.id).collect();
        others.sort_unstable();
        for to in others {
            self.send(Message {
                msg_type: MessageType::MsgRequestPreVote,
                from: self.options.id,
                to,
                term,
                ..Message::default()
            });
        }
    }

    /// Whether this leader needs its own disk for a commit, although the other voters might be a
    /// quorum without it.
    ///
    /// A silent voter may work, because only its link to this member may have failed. A full voter
    /// that responds and stores nothing does not. So a leader stays if most disks stall, and still
    /// serves reads and leases.
    fn may_keep_others_from_committing(&self) -> bool {
        let raft = &self.raw.raft;
        let log = &raft.raft_log;
        let voters = raft.prs().conf().voters().ids();
        let quorum = voters.iter().count() / 2 + 1;
        let has_committed_recently = log.committed > self.succession.earlier_commit();
        let has_stored =
            |it: &Progress| it.matched > log.committed || it.matched == log.last_index();
        let (mut working, mut silent) = (0, 0);
        for id in voters.iter().filter(|id| *id != self.options.id) {
            let stores = has_committed_recently || raft.prs().get(id).is_some_and(has_stored);
            let campaigns = self.resignation.pre_votes.is_within(id, SILENT_TICKS);
            if campaigns || !self.last_contact.is_running(id, SILENT_TICKS) {
                silent += 1;
            } else if stores || is_witness(id) {
                working += 1;
            }
        }
        working < quorum && working + silent >= quorum
    }
}
