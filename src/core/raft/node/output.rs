//! Collects the effects of a node, and holds back those that must wait until a write is durable.

use quorate_proto::is_witness;
use raft::eraftpb::{Entry, Message, MessageType};

use super::Node;
use crate::{
    Committed, EntryKind, HardState, Leadership, LogPoint, LogWrite, convert, effects::Effects,
    messages,
};

impl Node {
    /// Returns the next effects. After each batch of inputs, call it until it returns `None`.
    pub fn poll(&mut self) -> Option<Effects> {
        self.read_earlier_entries();
        self.release_deferred();
        if self.raw.store().take_postponed_sending() {
            self.send_more();
        }
        self.send_mark();
        let holds_committed = self.holds_committed();
        let is_held = holds_committed && self.only_committed();
        if self.raw.has_ready() && !is_held {
            self.take_ready();
        }
        if !holds_committed {
            self.deliver_unsynced();
        }
        if self.out.is_empty() {
            self.raw.store().end_turn();
            return None;
        }
        Some(std::mem::take(&mut self.out))
    }

    /// Whether [`Self::poll`] has more log entries for followers, even without further inputs.
    pub fn has_more_to_send(&self) -> bool {
        self.raw.store().is_sending_postponed()
    }

    /// Reports that all writes up to this number are durable.
    pub fn persisted(&mut self, number: u64) {
        while self
            .unsynced
            .front()
            .is_some_and(|&waiting| waiting <= number)
        {
            self.unsynced.pop_front();
        }
        self.disk.stalled_ticks = 0;
        self.raw.mut_store().persisted(number);
        self.shrink_window();
        self.on_persist(number);
        while let Some((_, message)) = self
            .held_messages
            .pop_front_if(|(write, _)| *write <= number)
        {
            self.send(message);
        }
        while let Some((_, entries)) = self
            .held_entries
            .pop_front_if(|(write, _)| *write <= number)
        {
            self.out.committed.extend(entries);
        }
        self.advance_applied();
    }

    /// Reports a durable write to the `raft` crate, which may then commit its entries.
    fn on_persist(&mut self, number: u64) {
        if !self.is_removed_leader() {
            self.raw.on_persist_ready(number);
        }
    }

    /// Whether the `raft` crate has nothing to report but committed entries.
    fn only_committed(&self) -> bool {
        let raft = &self.raw.raft;
        let has_output = !raft.msgs.is_empty() || !raft.read_states.is_empty();
        let has_write = !raft.raft_log.unstable_entries().is_empty()
            || self.raw.snap().is_some()
            || self.current_hard_state() != self.hard_state;
        let leader_changed =
            raft.leader_id != self.leadership.leader || self.is_leader() != self.leadership.is_self;
        !has_output && !has_write && !leader_changed
    }

    fn current_hard_state(&self) -> HardState {
        let raft = &self.raw.raft;
        HardState {
            term: raft.term,
            vote: raft.vote,
            commit: raft.raft_log.committed,
        }
    }

    /// Turns the next batch of output of the `raft` crate, which it calls a "ready", into effects.
    fn take_ready(&mut self) {
        let mut ready = self.next_ready();
        let number = ready.number();
        self.disk.last_ready = number;
        let hard_state = self.current_hard_state();
        self.hard_state.assert_allows(hard_state);
        let term_or_vote_changed =
            hard_state.term != self.hard_state.term || hard_state.vote != self.hard_state.vote;
        let has_committed = hard_state.commit > self.hard_state.commit;
        self.hard_state = hard_state;
        self.update_leadership(ready.ss().is_some());

        for read in ready.take_read_states() {
            self.out
                .reads
                .extend(self.read_ready(&read.request_ctx, read.index));
        }
        let committed = self.take_committed(ready.take_committed_entries());
        let entries = ready.take_entries();
        let metadata = ready.snapshot().get_metadata();
        let snapshot = (metadata.index > 0).then_some(LogPoint {
            index: metadata.index,
            term: metadata.term,
        });

        // The commit of a membership change is durable before the change takes effect, so that a
        // restart never goes back behind it.
        let changes_membership = committed
            .iter()
            .any(|entry| entry.kind == EntryKind::ConfChange);
        let log_changed = !entries.is_empty() || snapshot.is_some();
        if term_or_vote_changed {
            self.vote_write = number;
            self.vote_ticks = 0;
        }
        if term_or_vote_changed || log_changed || changes_membership {
            self.write(number, entries, snapshot);
        }

        let mut immediate = self.limit_probes(ready.take_messages());
        if has_committed {
            self.mark_commit_notices(&mut immediate);
        }
        let after_sync = ready.take_persisted_messages();
        self.raw.advance_append_async(ready);
        for message in immediate {
            self.send(message);
        }
        let mut held = Vec::new();
        for mut message in after_sync {
            // A rejection promises nothing. It normally waits only to stay in order.
            let is_urgent_rejection = message.reject && self.disk.lags();
            if self.unsynced.is_empty() {
                self.send(message);
            } else if is_urgent_rejection || messages::needs_no_sync(message.get_msg_type()) {
                self.repeat_receipt(&mut message);
                self.send(message);
            } else {
                if let Some(receipt) = self.receipt_for(&message) {
                    self.send(receipt);
                }
                held.push(message);
            }
        }
        self.release_or_hold(number, held, committed, changes_membership);
    }

    pub(super) fn send(&mut self, mut message: Message) {
        if is_witness(message.to) && !self.is_for_witness(&message) {
            return;
        }
        self.report_apply_lag(&mut message);
        if message.get_msg_type() == MessageType::MsgTimeoutNow && self.is_leader() {
            // The target has caught up, and gets a whole election timeout to sync its vote.
            self.raw.raft.election_elapsed = 0;
        }
        let history = self.history_for(&message);
        let earlier = self.out.send.len();
        messages::to_wire(message, self.options.append_bytes_max, &mut self.out.send);
        for part in &mut self.out.send[earlier..] {
            part.history.clone_from(&history);
        }
    }

    /// Appends `entries` to the log in memory, and queues the write that makes them and the hard
    /// state durable. `snapshot` is the position of a received snapshot that precedes them.
    fn write(&mut self, number: u64, entries: Vec<Entry>, snapshot: Option<LogPoint>) {
        let write = LogWrite {
            number,
            reset: None,
            entries: entries.iter().map(convert::log_entry).collect(),
            hard_state: Some(self.hard_state),
            cut: self.cut.take(),
            snapshot_index: 0,
        };
        if let Some(point) = snapshot {
            self.raw.mut_store().reset(number, point);
        }
        self.note_entries(&entries);
        self.raw.mut_store().append(number, entries);

        self.unsynced.push_back(number);
        if let Some(point) = snapshot {
            self.begin_install(point, write);
        } else if let Some(install) = &mut self.install {
            install.write.merge(write);
        } else if let Some(earlier) = &mut self.out.write {
            earlier.merge(write);
        } else {
            self.out.write = Some(write);
        }
    }

    /// Releases messages and committed entries, or holds them until the writes they rest on are
    /// durable. Committed entries wait only if they change the membership, or follow waiting ones.
    fn release_or_hold(
        &mut self,
        number: u64,
        messages: Vec<Message>,
        committed: Vec<Committed>,
        changes_membership: bool,
    ) {
        let Some(&last_write) = self.unsynced.back() else {
            self.on_persist(number);
            self.out.committed.extend(committed);
            return;
        };
        if changes_membership {
            self.held_entries.push_back((last_write, committed));
        } else if let Some((_, waiting)) = self.held_entries.back_mut() {
            waiting.extend(committed);
        } else {
            self.out.committed.extend(committed);
        }
        for message in messages {
            // Each read at the leader makes a stalled follower repeat its last acknowledgement.
            let held = (last_write, message);
            if self.held_messages.back() != Some(&held) {
                self.held_messages.push_back(held);
            }
        }
    }

    /// Converts committed entries, and remembers their membership changes until they are applied.
    fn take_committed(&mut self, entries: Vec<Entry>) -> Vec<Committed> {
        let mut taken = Vec::with_capacity(entries.len());
        for entry in entries {
            self.returned = entry.index;
            if entry.index <= self.delivered {
                continue;
            }
            self.delivered = entry.index;
            let (committed, change) = convert::committed(entry);
            if let Some(change) = change {
                self.changes.insert(committed.index, change);
            }
            taken.push(committed);
        }
        taken
    }

    /// Adds the leadership to the effects if it differs from the one that was reported last.
    fn update_leadership(&mut self, role_or_leader_changed: bool) {
        let raft = &self.raw.raft;
        if !role_or_leader_changed && raft.term == self.leadership.term {
            return;
        }
        let leadership = Leadership {
            term: raft.term,
            leader: raft.leader_id,
            is_self: self.is_leader(),
        };
        if leadership.leader != 0 {
            self.is_stale = false;
        }
        if leadership != self.leadership {
            self.leadership = leadership;
            self.out.leadership = Some(leadership);
        }
    }
}
