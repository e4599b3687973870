//! Proposals, changes of membership and read-index rounds, of this member and of its followers.

use bytes::Bytes;
use quorate_proto::peer as wire;
use raft::eraftpb::{Entry, EntryType, Message, MessageType};

use super::Node;
use crate::{MembershipChange, ProposeError, ReadReady, conf_change, read_context};

impl Node {
    /// Proposes entries: all are accepted, or none. A follower forwards them as etcd does: they
    /// may be committed in any later term, and so must never be proposed again.
    ///
    /// # Errors
    /// - [`ProposeError::NoLeader`]: this member knows no leader.
    /// - [`ProposeError::Transferring`]: this member is transferring its leadership.
    /// - [`ProposeError::Backlog`]: Raft drops the proposal, usually because too many bytes are
    ///   uncommitted. Or this leader is [overloaded](Self::set_overloaded), or its followers are.
    pub fn propose(&mut self, batch: &[Bytes]) -> Result<(), ProposeError> {
        if batch.is_empty() {
            return Ok(());
        }
        if self.is_leader() && self.must_slow_down() {
            return Err(ProposeError::Backlog);
        }
        let entries = batch
            .iter()
            .map(|data| Entry {
                data: data.clone(),
                ..Default::default()
            })
            .collect();
        self.propose_entries(entries)?;
        if self.is_leader() {
            self.apply_lag.count_proposed(batch);
        }
        Ok(())
    }

    /// Sends numbered proposals to the leader, bound to the current term. That leader appends each
    /// at most once, and never after one with a higher number. No other leader appends them.
    ///
    /// So they may be sent again in this term. Numbers must ascend for as long as this node runs.
    /// The caller checks that another member leads, and that it does not run etcd.
    pub fn forward(&mut self, proposals: impl Iterator<Item = (u64, Bytes)>) {
        let raft = &self.raw.raft;
        let entries = proposals.map(|(number, data)| wire::Entry {
            index: number,
            data,
            ..Default::default()
        });
        self.out.send.push(wire::Message {
            r#type: MessageType::MsgPropose as i32,
            from: self.options.id,
            to: raft.leader_id,
            term: raft.term,
            context: Bytes::copy_from_slice(&self.options.start_nonce.to_be_bytes()),
            entries: entries.collect(),
            ..Default::default()
        });
    }

    /// Returns those proposals of a follower that may be appended.
    pub(super) fn take_forwarded(&mut self, mut message: Message) -> Vec<Bytes> {
        let mut entries = message.take_entries().into_vec();
        if let Ok(nonce) = message.context[..].try_into().map(u64::from_be_bytes) {
            if !self.is_leader() || message.term != self.raw.raft.term {
                return Vec::new();
            }
            let numbers = &mut self.forwarded_proposals;
            entries.retain(|entry| numbers.accept(message.from, nonce, entry.index));
        }
        entries.into_iter().map(|entry| entry.data).collect()
    }

    /// Whether `message` repeats a request for a read index, or was overtaken by a later one.
    /// Late responses to the round of the first copy would confirm the reads before the second.
    pub(super) fn is_repeated_read(&mut self, message: &Message) -> bool {
        if message.get_msg_type() != MessageType::MsgReadIndex || !self.is_leader() {
            return false;
        }
        read_context::parts(&message.entries[0].data).is_some_and(|[_, nonce, request]| {
            !self.forwarded_reads.accept(message.from, nonce, request)
        })
    }

    /// Proposes a membership change. The state machine gets `context` as the data of the entry.
    ///
    /// # Errors
    /// [`ProposeError::ChangePending`] on a leader whose previous change is not applied yet.
    /// Otherwise the errors of [`Self::propose`].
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
    /// ascend.
    pub fn read_index(&mut self, request: u64) {
        let context = read_context::encode(self.options.id, self.options.start_nonce, request);
        let entry = Entry {
            data: context,
            ..Default::default()
        };
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgReadIndex);
        // The field `term` must stay empty in a forwarded request. See `shortcuts`.
        message.log_term = self.raw.raft.term;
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
