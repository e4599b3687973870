//! Messages from other members: each is validated, and then processed, deferred or ignored.

use bytes::Bytes;
use quorate_proto::{is_witness, peer as wire};
use raft::eraftpb::{Message, MessageType};

use super::{Node, shortcuts::is_commit_notice};
use crate::{deferred_messages::Deferral, message_checks, messages, messages::InvalidMessage};

impl Node {
    /// Processes a message from another member. An invalid one is logged and dropped. Returns the
    /// proposals that it forwards; the caller passes them to [`Self::propose`] in this order.
    /// Those from [`Self::forward`] must be dropped once this member no longer leads in this term.
    pub fn step(&mut self, message: wire::Message) -> Vec<Bytes> {
        if !self.shares_history_with(&message) {
            return Vec::new();
        }
        self.measure_stall(message.from);
        let raft = &self.raw.raft;
        let is_from_leader = message.from != 0 && message.from == raft.leader_id;
        if is_from_leader || raft.prs().get(message.from).is_some() {
            self.last_contact.record(message.from);
        }
        if self.is_leader() {
            let last_index = raft.raft_log.last_index();
            let report = message_checks::report_of_missing_entry(&message, raft.term, last_index);
            self.out.send.extend(report);
        }
        match self.check_and_convert(message) {
            Ok(message) if messages::only_forwards_proposals(&message) => {
                return self.take_forwarded(message);
            }
            Ok(message) if self.is_repeated_read(&message) => {}
            Ok(message) => self.step_checked(message),
            Err(bad) => tracing::warn!("dropped a message from a peer: {bad}"),
        }
        Vec::new()
    }

    /// Validates a message and converts it for the `raft` crate.
    ///
    /// # Panics
    /// If the message proves that this member's log does not belong with that of its leader.
    fn check_and_convert(&self, message: wire::Message) -> Result<Message, InvalidMessage> {
        let own_term = self.raw.raft.term;
        let log = &self.raw.raft.raft_log;
        let last_index = log.last_index();
        message_checks::check(&message, own_term, last_index, self.unix_millis)?;
        message_checks::assert_log_is_complete(&message, own_term, last_index);
        if message.index == log.committed {
            message_checks::assert_leader_has(&message, own_term, log.commit_info());
        }
        messages::from_wire(message, self.options.id)
    }

    /// Passes a valid message to the `raft` crate, unless it must be deferred or ignored.
    pub(super) fn step_checked(&mut self, message: Message) {
        let Some(message) = self.deferred.defer(message, self.deferral()) else {
            return;
        };
        if self.must_ignore(&message) || self.is_outdated_rejection(&message) {
            return;
        }
        self.search_if_deposed(&message);
        let must_yield = self.order_candidates(&message);
        if must_yield {
            return;
        }
        if self.is_confirmed_read(&message) {
            return self.answer_read(message);
        }
        self.keep_transfer_alive(&message);
        self.take_receipt(&message);
        self.note_staleness(&message);
        self.note_apply_lag(&message);
        self.drop_obsolete_probes(&message);
        if message.get_msg_type() == MessageType::MsgTimeoutNow {
            return self.begin_campaign(|raw| raw.step(message));
        }
        let timer = self.timer_before_vote(&message);
        let is_notice = is_commit_notice(&message) && message.term == self.raw.raft.term;
        let is_read = message.get_msg_type() == MessageType::MsgReadIndex;
        let asks_for_vote = message.get_msg_type() == MessageType::MsgRequestVote;
        let sender = message.from;
        let unsent = self.raw.raft.msgs.len();
        if let Err(error) = self.raw.step(message) {
            tracing::debug!("the consensus library dropped a message: {error}");
        }
        self.note_first_leader();
        if is_notice {
            self.drop_acknowledgement(unsent);
        }
        if is_read {
            self.drop_heartbeats_to_learners(unsent);
        }
        if asks_for_vote {
            self.end_search_if_voted_for(sender);
        }
        if let Some(timer) = timer {
            self.continue_timer_unless_voted(timer);
        }
    }

    /// Whether this member cannot act on such a message in its present state.
    fn must_ignore(&self, message: &Message) -> bool {
        match message.get_msg_type() {
            _ if self.is_out_of_backlog() => true,
            // These would make a removed leader commit entries or serve reads.
            MessageType::MsgAppendResponse | MessageType::MsgReadIndex => self.is_removed_leader(),
            // Only a leader has a leadership to transfer, and a witness cannot take it.
            MessageType::MsgTransferLeader => !self.is_leader() || is_witness(message.from),
            // These start or advance a campaign. An ignored transfer of leadership times out. A
            // late vote would make this member the leader if it has become the only voter.
            MessageType::MsgTimeoutNow
            | MessageType::MsgRequestPreVoteResponse
            | MessageType::MsgRequestVoteResponse => !self.may_campaign(),
            _ => false,
        }
    }

    /// Whether this leader has yet to commit in its term. Until then it can't know the commit
    /// index.
    pub(crate) fn awaits_first_commit(&self) -> bool {
        self.is_leader() && !self.raw.raft.commit_to_current_term()
    }

    /// Returns which kinds of messages must wait at present.
    fn deferral(&self) -> Deferral {
        let raft = &self.raw.raft;
        let leads = self.is_leader();
        Deferral {
            reads: self.awaits_first_commit(),
            changes: leads && (raft.has_pending_conf() || raft.lead_transferee.is_some()),
        }
    }

    /// Processes the deferred messages that need not wait any longer.
    pub(super) fn release_deferred(&mut self) {
        // The messages keep waiting until there is a leader to which they can be forwarded.
        if self.deferred.is_empty() || self.raw.raft.leader_id == 0 {
            return;
        }
        let leads = self.is_leader();
        for message in self.deferred.release(leads, self.deferral()) {
            self.step_checked(message);
        }
    }
}
