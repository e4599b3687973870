//! Bugs that change, repeat or add messages between members.

use quorate_core::internals::message_type;
use quorate_proto::{is_witness, peer as wire};
use quorate_raft::{LogStore, Role};

use super::{
    super::member::{Member, Process},
    Bug,
};

/// Changes a message between members.
pub(crate) fn change_message(bug: Option<Bug>, members: &[Member], message: &mut wire::Message) {
    match (bug, message.r#type) {
        (Some(Bug::VoteForAll), message_type::REQUEST_VOTE_RESPONSE) => message.reject = false,
        (
            Some(Bug::WitnessIgnoresMark),
            message_type::REQUEST_VOTE | message_type::REQUEST_PRE_VOTE,
        ) if is_witness(message.to) => {
            message.log_term = message.term - 1;
            message.index += 10_000;
        }
        (Some(Bug::ProposedTwice | Bug::RetriedWithoutTerm), message_type::PROPOSE) => {
            message.context.clear();
            message.term = 0;
        }
        (Some(Bug::ReceiptCounted), message_type::HEARTBEAT_RESPONSE) if message.index > 0 => {
            message.r#type = message_type::APPEND_RESPONSE;
        }
        (Some(Bug::CommittedOlderTerm), message_type::APPEND) => {
            let is_stored = |member: &&Member, index: u64, term: u64| {
                member
                    .disk
                    .entries(index, index + 1, u64::MAX)
                    .is_ok_and(|found| found[0].term == term)
            };
            let has_quorum = |index, term| {
                members
                    .iter()
                    .filter(|member| is_stored(member, index, term))
                    .count()
                    * 2
                    > members.len()
            };
            let sent = message
                .entries
                .iter()
                .map(|entry| (entry.index, entry.term));
            let replicated = sent
                .chain([(message.index, message.log_term)])
                .filter(|&(index, term)| has_quorum(index, term));
            message.commit = replicated
                .map(|(index, _)| index)
                .max()
                .unwrap_or(0)
                .max(message.commit);
        }
        _ => {}
    }
}

/// Returns whether the network delivers this message twice.
pub(crate) fn repeats_message(bug: Option<Bug>, message: &wire::Message) -> bool {
    bug == Some(Bug::ProposedTwice) && message.r#type == message_type::PROPOSE
}

/// Acknowledges the entries of the current leader that a follower has not synced yet.
pub(crate) fn acknowledge_early(bug: Option<Bug>, process: &Process) {
    if bug != Some(Bug::AcknowledgedBeforeSync) {
        return;
    }
    let Some(last) = process.writes.last_entry() else {
        return;
    };
    let server = &process.assembly.server;
    let status = server.node.status();
    if status.role == Role::Follower && status.term == last.term {
        process.transport.messages.lock().push(wire::Message {
            r#type: message_type::APPEND_RESPONSE,
            from: server.identity.member_id,
            to: status.leader,
            term: last.term,
            index: last.index,
            ..wire::Message::default()
        });
    }
}

/// Sends the witness a heartbeat, if this member has no leader and has not synced its own entries.
pub(crate) fn keep_witness(bug: Option<Bug>, process: &Process) {
    if bug != Some(Bug::StalledLeaderKeepsWitness) {
        return;
    }
    let server = &process.assembly.server;
    let Some(last) = process.writes.last_entry() else {
        return;
    };
    let Some(witness) = server.voter_ids().into_iter().find(|id| is_witness(*id)) else {
        return;
    };
    if server.node.status().leader == 0 {
        let mut messages = process.transport.messages.lock();
        messages.retain(|message| message.to != witness);
        messages.push(wire::Message {
            r#type: message_type::HEARTBEAT,
            from: server.identity.member_id,
            to: witness,
            term: last.term,
            ..wire::Message::default()
        });
    }
}
