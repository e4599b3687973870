//! Requests of this member: proposals, changes of membership and read-index rounds.

use bytes::Bytes;
use raft::eraftpb::{Entry, EntryType, Message, MessageType};

use super::Node;
use crate::{MembershipChange, ProposeError, ReadReady, conf_change, read_context};

impl Node {
    /// Proposes entries: all are accepted, or none. A follower forwards them to the leader.
    pub fn propose(&mut self, batch: &[Bytes]) -> Result<(), ProposeError> {
        if batch.is_empty() {
            return Ok(());
        }
        let entries = batch
            .iter()
            .map(|data| Entry {
                data: data.clone(),
                ..Default::default()
            })
            .collect();
        self.propose_entries(entries)
    }

    /// Proposes a membership change. The state machine gets `context` as the data of the entry.
    /// Returns [`ProposeError::ChangePending`] on a leader whose previous change is not applied
    /// yet.
    pub fn propose_change(
        &mut self,
        change: MembershipChange,
        context: Bytes,
    ) -> Result<(), ProposeError> {
        if self.has_pending_change() {
            return Err(ProposeError::ChangePending);
        }
        let mut entry = Entry::default();
        entry.set_entry_type(EntryType::EntryConfChange);
        entry.data = conf_change::encode(change);
        entry.context = context;
        self.propose_entries(vec![entry])
    }

    /// Starts a read-index round; [`crate::Effects::reads`] returns `request` when it ends. A
    /// leader change or a lost message aborts it silently. Retry with another number: numbers must
    /// not repeat.
    pub fn read_index(&mut self, request: u64) {
        let context = read_context::encode(self.options.id, self.options.start_nonce, request);
        let entry = Entry {
            data: context,
            ..Default::default()
        };
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgReadIndex);
        message.set_entries(vec![entry].into());
        self.step_checked(message);
    }

    fn propose_entries(&mut self, entries: Vec<Entry>) -> Result<(), ProposeError> {
        if self.raw.raft.leader_id == 0 {
            return Err(ProposeError::NoLeader);
        }
        if self.raw.raft.lead_transferee.is_some() {
            return Err(ProposeError::Transferring);
        }
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgPropose);
        message.from = self.options.id;
        message.set_entries(entries.into());
        self.raw
            .raft
            .step(message)
            .map_err(|_| ProposeError::Backlog)
    }

    /// Returns the finished read-index round, unless another member or an earlier run began it.
    pub(super) fn read_ready(&self, context: &[u8], index: u64) -> Option<ReadReady> {
        let request = read_context::decode(context, self.options.id, self.options.start_nonce)?;
        Some(ReadReady { request, index })
    }
}
