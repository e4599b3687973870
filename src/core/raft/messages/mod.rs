//! Converts messages between their wire form and the type of the `raft` crate.
//!
//! Messages from other members are validated here, because the crate trusts its input. The checks
//! cover the kind of a message, its sizes, and the number and order of its entries. Bytes are
//! shared, never copied.

use std::collections::BTreeSet;

use quorate_proto::peer as wire;
use raft::eraftpb::{Entry, EntryType, Message, MessageType, Snapshot};

use crate::{
    AppliedState, conf_change,
    convert::{configuration, snapshot, to_raft_entry},
    log_store::{LogEntry, LogKind},
};

/// Limit of entries in a received message.
const ENTRIES_MAX: usize = 1 << 17;
/// Limit of members in a received configuration.
const MEMBERS_MAX: usize = 64;
/// Limit of bytes in the context of a received message.
const CONTEXT_BYTES_MAX: usize = 256;
/// The size limit for the entries of one outgoing append, in bytes. A single entry may be larger.
pub const APPEND_BYTES_MAX: u64 = 1024 * 1024;

/// Why a message from another member is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum InvalidMessage {
    #[error("unknown kind {0} of message")]
    Kind(i32),
    #[error("message for {0}")]
    NotForUs(u64),
    #[error("message without a sender")]
    InvalidSender,
    #[error("{entries} entries in a message of kind {kind}")]
    Entries { kind: i32, entries: usize },
    #[error("entry {index} of term {term} is out of order or of an unknown kind")]
    Entry { index: u64, term: u64 },
    #[error(
        "a snapshot message without a usable snapshot, or a snapshot in another kind of message"
    )]
    Snapshot,
    #[error("a context of {0} bytes, limit {CONTEXT_BYTES_MAX}")]
    Context(usize),
    #[error("term {term} is implausible; this member's term is {own}")]
    Term { term: u64, own: u64 },
    #[error("index {0} is beyond the end of the log")]
    Index(u64),
}

/// Converts a message to its wire form. An append is split so that each part has about
/// `append_bytes_max` at most: the `raft` crate merges appends to a member without a limit.
pub(super) fn to_wire(mut message: Message, append_bytes_max: u64, out: &mut Vec<wire::Message>) {
    let entries: Vec<Entry> = message.take_entries().into();
    // After a rejection, the `raft` crate may add earlier entries to a waiting append that has none
    // (`try_batching` in raft 0.7). etcd does not check that, and would acknowledge entries that it
    // lacks. Raft sends them again.
    let is_append = message.get_msg_type() == MessageType::MsgAppend;
    let is_misplaced = |first: &Entry| first.index != message.index + 1;
    if is_append && entries.first().is_some_and(is_misplaced) {
        return;
    }
    let snapshot = message
        .has_snapshot()
        .then(|| wire_snapshot(message.get_snapshot()));
    let mut head = wire::Message {
        r#type: message.get_msg_type() as i32,
        to: message.to,
        from: message.from,
        term: message.term,
        log_term: message.log_term,
        index: message.index,
        entries: Vec::with_capacity(entries.len()),
        commit: message.commit,
        commit_term: message.commit_term,
        request_snapshot: message.request_snapshot,
        reject: message.reject,
        reject_hint: message.reject_hint,
        context: message.take_context(),
        priority: message.priority,
        snapshot,
        ..wire::Message::default()
    };

    let mut bytes = 0;
    for entry in entries {
        let weight = (entry.data.len() + entry.context.len()).max(1) as u64;
        let must_split = is_append && bytes + weight > append_bytes_max;
        if must_split && let Some(last) = head.entries.last() {
            let last_index = last.index;
            let last_term = last.term;
            let entries = std::mem::take(&mut head.entries);
            out.push(wire::Message {
                entries,
                ..head.clone()
            });
            // The next part continues after the last entry of this one.
            head.index = last_index;
            head.log_term = last_term;
            bytes = 0;
        }
        bytes += weight;
        head.entries.push(wire_entry(entry));
    }
    out.push(head);
}

/// Validates and converts a message that was received by member `me`.
pub(super) fn from_wire(message: wire::Message, me: u64) -> Result<Message, InvalidMessage> {
    let kind = kind(message.r#type)?;
    check_envelope(&message, kind, me)?;

    let mut converted = Message::default();
    converted.set_msg_type(kind);
    converted.to = message.to;
    converted.from = message.from;
    converted.term = message.term;
    converted.log_term = message.log_term;
    converted.index = message.index;
    converted.commit = message.commit;
    converted.commit_term = message.commit_term;
    converted.request_snapshot = message.request_snapshot;
    converted.reject = message.reject;
    converted.reject_hint = message.reject_hint;
    converted.context = message.context;
    converted.priority = message.priority;

    let needs_snapshot = kind == MessageType::MsgSnapshot;
    if message.snapshot.is_some() != needs_snapshot {
        return Err(InvalidMessage::Snapshot);
    }
    if let Some(snapshot) = &message.snapshot {
        converted.set_snapshot(from_wire_snapshot(snapshot, message.term)?);
    }
    let entries = from_wire_entries(message.entries, &converted)?;
    converted.set_entries(entries.into());
    Ok(converted)
}

/// Checks the recipient, the sender, the size of the context and the number of entries.
pub(super) fn check_envelope(
    message: &wire::Message,
    kind: MessageType,
    me: u64,
) -> Result<(), InvalidMessage> {
    if message.to != me {
        return Err(InvalidMessage::NotForUs(message.to));
    }
    // In a request to transfer leadership, `from` names the successor, not the sender.
    let is_from_self = message.from == me && kind != MessageType::MsgTransferLeader;
    if message.from == 0 || is_from_self {
        return Err(InvalidMessage::InvalidSender);
    }
    if message.context.len() > CONTEXT_BYTES_MAX {
        return Err(InvalidMessage::Context(message.context.len()));
    }
    let count = message.entries.len();
    let count_fits = match kind {
        MessageType::MsgAppend => count <= ENTRIES_MAX,
        MessageType::MsgPropose => (1..=ENTRIES_MAX).contains(&count),
        MessageType::MsgReadIndex | MessageType::MsgReadIndexResp => {
            count == 1 && message.entries[0].data.len() <= CONTEXT_BYTES_MAX
        }
        _ => count == 0,
    };
    if !count_fits {
        return Err(InvalidMessage::Entries {
            kind: message.r#type,
            entries: count,
        });
    }
    Ok(())
}

/// Converts the entries of `message`. In an append, their indexes must be consecutive, and their
/// terms must neither fall nor exceed that of the message.
fn from_wire_entries(
    entries: Vec<wire::Entry>,
    message: &Message,
) -> Result<Vec<Entry>, InvalidMessage> {
    let mut converted = Vec::with_capacity(entries.len());
    let mut previous_index = message.index;
    let mut previous_term = message.log_term;
    for entry in entries {
        let invalid = InvalidMessage::Entry {
            index: entry.index,
            term: entry.term,
        };
        if message.get_msg_type() == MessageType::MsgAppend {
            let is_next = previous_index.checked_add(1) == Some(entry.index);
            let has_valid_term = previous_term <= entry.term && entry.term <= message.term;
            if !is_next || !has_valid_term {
                return Err(invalid);
            }
            previous_index = entry.index;
            previous_term = entry.term;
        }
        converted.push(from_wire_entry(entry).map_err(|_| invalid)?);
    }
    Ok(converted)
}

/// Accepts message kinds that are sent between members. The other kinds are internal to a member.
pub(super) fn kind(number: i32) -> Result<MessageType, InvalidMessage> {
    [
        MessageType::MsgPropose,
        MessageType::MsgAppend,
        MessageType::MsgAppendResponse,
        MessageType::MsgRequestVote,
        MessageType::MsgRequestVoteResponse,
        MessageType::MsgSnapshot,
        MessageType::MsgHeartbeat,
        MessageType::MsgHeartbeatResponse,
        MessageType::MsgTransferLeader,
        MessageType::MsgTimeoutNow,
        MessageType::MsgReadIndex,
        MessageType::MsgReadIndexResp,
        MessageType::MsgRequestPreVote,
        MessageType::MsgRequestPreVoteResponse,
    ]
    .into_iter()
    .find(|kind| *kind as i32 == number)
    .ok_or(InvalidMessage::Kind(number))
}

fn wire_entry(entry: Entry) -> wire::Entry {
    wire::Entry {
        r#type: entry.get_entry_type() as i32,
        term: entry.term,
        index: entry.index,
        data: entry.data,
        context: entry.context,
    }
}

fn from_wire_entry(entry: wire::Entry) -> Result<Entry, String> {
    let kind = LogKind::from_number(entry.r#type).ok_or("unknown kind")?;
    let data = match kind {
        LogKind::Proposal => entry.data,
        // The change is encoded again, so that the `raft` crate decodes only bytes that we wrote.
        LogKind::ConfChange => conf_change::encode(conf_change::decode(&entry.data)?),
    };
    Ok(to_raft_entry(LogEntry {
        index: entry.index,
        term: entry.term,
        kind,
        data,
        context: entry.context,
    }))
}

fn wire_snapshot(snapshot: &Snapshot) -> wire::Snapshot {
    let metadata = snapshot.get_metadata();
    let configuration = configuration(metadata.get_conf_state());
    AppliedState {
        index: metadata.index,
        term: metadata.term,
        configuration,
        ..AppliedState::default()
    }
    .into()
}

/// Validates and converts the position and the configuration of a received snapshot.
fn from_wire_snapshot(
    received: &wire::Snapshot,
    message_term: u64,
) -> Result<Snapshot, InvalidMessage> {
    let lists = [
        &received.voters,
        &received.learners,
        &received.voters_outgoing,
        &received.learners_next,
    ];
    let fits = lists
        .iter()
        .all(|list| list.len() <= MEMBERS_MAX && !list.contains(&0));
    // Each member has one role, and joint configurations are not used.
    let members: BTreeSet<_> = received.voters.iter().chain(&received.learners).collect();
    let listed: usize = lists.iter().map(|list| list.len()).sum();
    let is_simple = members.len() == listed && !received.auto_leave;
    let has_valid_members = fits && is_simple && !received.voters.is_empty();
    let has_valid_position =
        received.index > 0 && received.term > 0 && received.term <= message_term;
    if !has_valid_members || !has_valid_position {
        return Err(InvalidMessage::Snapshot);
    }
    Ok(snapshot(&AppliedState::from(received.clone())))
}

/// Whether a message forwards proposals and no membership change.
pub(super) fn only_forwards_proposals(message: &Message) -> bool {
    let is_proposal = |entry: &Entry| entry.get_entry_type() == EntryType::EntryNormal;
    message.get_msg_type() == MessageType::MsgPropose && message.entries.iter().all(is_proposal)
}

/// Whether a follower may send this message before its writes are durable. Votes and
/// acknowledgements must wait, because a crash could undo what they promise.
pub(super) fn needs_no_sync(kind: MessageType) -> bool {
    matches!(
        kind,
        MessageType::MsgHeartbeatResponse
            | MessageType::MsgPropose
            | MessageType::MsgReadIndex
            | MessageType::MsgTransferLeader
            | MessageType::MsgRequestPreVote
            | MessageType::MsgRequestPreVoteResponse
    )
}

#[cfg(test)]
mod tests;
