//! How a removed member announces its removal to the others.
//!
//! At first only the leader knows that the change is committed. No member has the commit index on
//! disk before the change is applied. If the removed member exited too early, the others would
//! still count its vote. The last one of two members would wait for that vote forever.
//!
//! So the removed member keeps running for a while (see `core/server/members/removal.rs`) and
//! responds like any member. As a leader it announces the commit index with its heartbeats.
//! Otherwise it sends vote requests that it can't win: the `raft` crate takes the commit index from
//! them. Members that already know of the removal refuse its connections.

use quorate_proto::peer as wire;
use raft::eraftpb::MessageType;

/// Decides when a removed member sends its next notice.
#[derive(Debug, Default)]
pub(super) struct RemovalNotice {
    was_removed: bool,
    /// Ticks since the last notice.
    waited: usize,
}

impl RemovalNotice {
    /// Records that the removal of this member is applied here.
    pub(crate) fn set_removed(&mut self) {
        self.was_removed = true;
    }

    /// Advances the time by one tick without leadership. Returns whether a notice is due: every
    /// `election_ticks` ticks.
    pub(crate) fn tick(&mut self, election_ticks: usize) -> bool {
        if self.was_removed {
            self.waited += 1;
        }
        let is_due = self.waited >= election_ticks;
        if is_due {
            self.waited = 0;
        }
        is_due
    }
}

/// Returns the notice that a removed member sends to each other member, without a recipient.
/// `commit` is the commit index and its term.
pub(super) fn notice(id: u64, term: u64, commit: (u64, u64)) -> wire::Message {
    let (commit, commit_term) = commit;
    wire::Message {
        r#type: MessageType::MsgRequestPreVote as i32,
        from: id,
        term,
        commit,
        commit_term,
        // A request with an empty log gets no vote.
        index: 0,
        log_term: 0,
        ..wire::Message::default()
    }
}
