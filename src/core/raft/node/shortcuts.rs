//! Leaves out messages that tell their receiver nothing new. On a quiet cluster each message wakes
//! two threads, which is most of the cost of a request.
//!
//! - **Commit notices** are appends without entries that only announce a new commit index. A
//!   follower does not acknowledge them, because it acknowledges the entries themselves.
//! - **A follower's read** needs no round of heartbeats if that follower and the leader are a
//!   quorum. The request has the follower's term, at a time after the read began. That is all that
//!   its response to a heartbeat would prove (section 6.4 of Ongaro's dissertation).
//! - **Learners** get no heartbeats for reads, because their responses complete no quorum.
//!
//! etcd ignores the marks of the first two, and then the messages are sent as usual.

use bytes::Bytes;
use raft::{
    ProgressState,
    eraftpb::{Message, MessageType},
};

use super::Node;

/// The context of a commit notice.
const NOTICE: &[u8] = b"c";

impl Node {
    /// Marks the commit notices among the messages of a leader whose commit index has just risen.
    ///
    /// Other appends without entries need their response: a probe, and the append with which a
    /// leader asks for a lost acknowledgement after each heartbeat.
    pub(super) fn mark_commit_notices(&self, messages: &mut [Message]) {
        for message in messages {
            let follower = self.raw.raft.prs().get(message.to);
            if message.get_msg_type() == MessageType::MsgAppend
                && message.entries.is_empty()
                && follower.is_some_and(|follower| follower.state == ProgressState::Replicate)
            {
                message.context = Bytes::from_static(NOTICE);
            }
        }
    }

    /// Removes the acknowledgement of a commit notice, which is behind the first `earlier` unsent
    /// messages. A rejection stays.
    pub(super) fn drop_acknowledgement(&mut self, earlier: usize) {
        let unsent = &mut self.raw.raft.msgs;
        if let Some([response]) = unsent.get(earlier..)
            && response.get_msg_type() == MessageType::MsgAppendResponse
            && !response.reject
        {
            unsent.pop();
        }
    }

    /// Removes the heartbeats to learners that a read has added behind the first `earlier` unsent
    /// messages.
    pub(super) fn drop_heartbeats_to_learners(&mut self, earlier: usize) {
        let raft = &mut self.raw.raft;
        if raft.prs().conf().learners().is_empty() {
            return;
        }
        let mut added = raft.msgs.split_off(earlier);
        added.retain(|message| {
            message.get_msg_type() != MessageType::MsgHeartbeat
                || !raft.prs().conf().learners().contains(&message.to)
        });
        raft.msgs.append(&mut added);
    }

    /// Whether `message` asks this leader for a read index, and its sender completes a quorum for
    /// the current term. The leader must have committed in that term.
    pub(super) fn is_confirmed_read(&self, message: &Message) -> bool {
        let raft = &self.raw.raft;
        let is_of_follower = message.get_msg_type() == MessageType::MsgReadIndex
            && ![0, self.options.id].contains(&message.from);
        if !is_of_follower || !self.is_leader() || message.log_term != raft.term {
            return false;
        }
        let quorum = [self.options.id, message.from].into_iter().collect();
        raft.commit_to_current_term() && raft.prs().has_quorum(&quorum)
    }

    /// Answers a request for which [`Self::is_confirmed_read`] holds.
    pub(super) fn answer_read(&mut self, mut request: Message) {
        let raft = &mut self.raw.raft;
        let mut response = Message {
            from: self.options.id,
            to: request.from,
            term: raft.term,
            index: raft.raft_log.committed,
            entries: request.take_entries(),
            ..Message::default()
        };
        response.set_msg_type(MessageType::MsgReadIndexResp);
        raft.msgs.push(response);
    }
}

pub(super) fn is_commit_notice(message: &Message) -> bool {
    message.get_msg_type() == MessageType::MsgAppend
        && message.entries.is_empty()
        && message.context == NOTICE
}
