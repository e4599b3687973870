//! Converts between the types of the `raft` crate and ours: peer messages, log entries,
//! configurations.
//!
//! Messages from other members are validated here, because the crate trusts its input. The checks
//! cover the kind of a message, its sizes, and the number and order of its entries. Bytes are
//! shared, never copied.

use std::collections::BTreeSet;

use quorate_proto::peer as wire;
use raft::{
    StateRole,
    eraftpb::{ConfState, Entry, EntryType, Message, MessageType, Snapshot},
};

use super::{
    AppliedState, Committed, Configuration, EntryKind, MembershipChange, Role, conf_change,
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
    #[error("index {0} is higher than any log reaches")]
    Index(u64),
}

/// Converts a message to its wire form. An append is split so that each part has about
/// `append_bytes_max` at most: the `raft` crate merges appends to a member without a limit.
pub(super) fn to_wire(mut message: Message, append_bytes_max: u64, out: &mut Vec<wire::Message>) {
    let entries: Vec<Entry> = message.take_entries().into();
    // After a rejection, the `raft` crate may add earlier entries to a waiting append that has none
    // (`try_batching` in raft 0.7). etcd does not check that, and would acknowledge entries that it
    // lacks. Raft sends them again.
    let is_misplaced = |first: &Entry| first.index != message.index + 1;
    if message.get_msg_type() == MessageType::MsgAppend && entries.first().is_some_and(is_misplaced)
    {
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
    };
    let may_split = message.get_msg_type() == MessageType::MsgAppend;
    let mut bytes = 0;
    for entry in entries {
        let weight = (entry.data.len() + entry.context.len()).max(1) as u64;
        if may_split && bytes + weight > append_bytes_max && !head.entries.is_empty() {
            let last = head.entries.last().expect("just seen");
            let next_start = (last.index, last.term);
            let entries = std::mem::take(&mut head.entries);
            out.push(wire::Message {
                entries,
                ..head.clone()
            });
            (head.index, head.log_term) = next_start;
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
    if message.to != me {
        return Err(InvalidMessage::NotForUs(message.to));
    }
    if message.from == 0 || (message.from == me && kind != MessageType::MsgTransferLeader) {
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

    let mut taken = Message::default();
    taken.set_msg_type(kind);
    taken.to = message.to;
    taken.from = message.from;
    taken.term = message.term;
    taken.log_term = message.log_term;
    taken.index = message.index;
    taken.commit = message.commit;
    taken.commit_term = message.commit_term;
    taken.request_snapshot = message.request_snapshot;
    taken.reject = message.reject;
    taken.reject_hint = message.reject_hint;
    taken.context = message.context;
    taken.priority = message.priority;
    match (message.snapshot, kind) {
        (Some(snapshot), MessageType::MsgSnapshot) => {
            taken.set_snapshot(from_wire_snapshot(&snapshot, message.term)?);
        }
        (None, MessageType::MsgSnapshot) | (Some(_), _) => return Err(InvalidMessage::Snapshot),
        (None, _) => {}
    }
    let mut entries = Vec::with_capacity(count);
    let mut index = message.index;
    let mut term = message.log_term;
    for entry in message.entries {
        let bad = InvalidMessage::Entry {
            index: entry.index,
            term: entry.term,
        };
        if kind == MessageType::MsgAppend {
            // Only a forged message overflows here.
            index = index.checked_add(1).ok_or(InvalidMessage::Entry {
                index: entry.index,
                term: entry.term,
            })?;
            if entry.index != index || entry.term < term || entry.term > message.term {
                return Err(bad);
            }
            term = entry.term;
        }
        entries.push(from_wire_entry(entry).map_err(|_| bad)?);
    }
    taken.set_entries(entries.into());
    Ok(taken)
}

/// Accepts message kinds that are sent between members. The other kinds are internal to a member.
fn kind(number: i32) -> Result<MessageType, InvalidMessage> {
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

/// Converts a log entry to the type of the `raft` crate.
pub(super) fn to_raft_entry(entry: LogEntry) -> Entry {
    let mut taken = Entry::default();
    taken.set_entry_type(match entry.kind {
        LogKind::Proposal => EntryType::EntryNormal,
        LogKind::ConfChange => EntryType::EntryConfChange,
    });
    taken.term = entry.term;
    taken.index = entry.index;
    taken.data = entry.data;
    taken.context = entry.context;
    taken
}

fn log_kind(kind: EntryType) -> LogKind {
    match kind {
        EntryType::EntryNormal => LogKind::Proposal,
        EntryType::EntryConfChange => LogKind::ConfChange,
        EntryType::EntryConfChangeV2 => {
            unreachable!("joint changes are neither proposed nor taken from other members")
        }
    }
}

/// Converts an entry for the log. The bytes are shared.
pub(super) fn log_entry(entry: &Entry) -> LogEntry {
    LogEntry {
        index: entry.index,
        term: entry.term,
        kind: log_kind(entry.get_entry_type()),
        data: entry.data.clone(),
        context: entry.context.clone(),
    }
}

/// Converts an entry for the state machine. Also returns the membership change, if it is one.
pub(super) fn committed(entry: Entry) -> (Committed, Option<MembershipChange>) {
    let index = entry.index;
    let term = entry.term;
    match log_kind(entry.get_entry_type()) {
        LogKind::Proposal => (
            Committed {
                index,
                term,
                kind: EntryKind::Proposal,
                data: entry.data,
            },
            None,
        ),
        LogKind::ConfChange => {
            let change = conf_change::decode(&entry.data)
                .expect("changes are checked before they enter a log");
            (
                Committed {
                    index,
                    term,
                    kind: EntryKind::ConfChange,
                    data: entry.context,
                },
                Some(change),
            )
        }
    }
}

pub(super) fn conf_state(configuration: &Configuration) -> ConfState {
    let mut state = ConfState::default();
    state.set_voters(configuration.voters.clone());
    state.set_learners(configuration.learners.clone());
    state.set_voters_outgoing(configuration.voters_outgoing.clone());
    state.set_learners_next(configuration.learners_next.clone());
    state.auto_leave = configuration.auto_leave;
    state
}

/// Converts a configuration. The ids are sorted, because the `raft` crate lists them in any order.
pub(super) fn configuration(state: &ConfState) -> Configuration {
    let sorted = |ids: &[u64]| {
        let mut ids = ids.to_vec();
        ids.sort_unstable();
        ids
    };
    Configuration {
        voters: sorted(state.get_voters()),
        learners: sorted(state.get_learners()),
        voters_outgoing: sorted(state.get_voters_outgoing()),
        learners_next: sorted(state.get_learners_next()),
        auto_leave: state.auto_leave,
    }
}

/// Returns the metadata of a snapshot. Its data is sent separately.
pub(super) fn snapshot(state: &AppliedState) -> Snapshot {
    let mut snapshot = Snapshot::default();
    let metadata = snapshot.mut_metadata();
    metadata.index = state.index;
    metadata.term = state.term;
    metadata.set_conf_state(conf_state(&state.configuration));
    snapshot
}

fn wire_snapshot(snapshot: &Snapshot) -> wire::Snapshot {
    let metadata = snapshot.get_metadata();
    let configuration = configuration(metadata.get_conf_state());
    AppliedState {
        index: metadata.index,
        term: metadata.term,
        configuration,
    }
    .into()
}

fn from_wire_snapshot(
    taken: &wire::Snapshot,
    message_term: u64,
) -> Result<Snapshot, InvalidMessage> {
    let lists = [
        &taken.voters,
        &taken.learners,
        &taken.voters_outgoing,
        &taken.learners_next,
    ];
    let fits = lists
        .iter()
        .all(|list| list.len() <= MEMBERS_MAX && !list.contains(&0));
    // Each member has one role, and joint configurations are not used.
    let members: BTreeSet<_> = taken.voters.iter().chain(&taken.learners).collect();
    let is_simple =
        members.len() == lists.iter().map(|list| list.len()).sum::<usize>() && !taken.auto_leave;
    if !fits
        || !is_simple
        || taken.index == 0
        || taken.term == 0
        || taken.term > message_term
        || taken.voters.is_empty()
    {
        return Err(InvalidMessage::Snapshot);
    }
    Ok(snapshot(&AppliedState::from(taken.clone())))
}

pub(super) fn role(role: StateRole) -> Role {
    match role {
        StateRole::Follower => Role::Follower,
        StateRole::PreCandidate => Role::PreCandidate,
        StateRole::Candidate => Role::Candidate,
        StateRole::Leader => Role::Leader,
    }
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
mod tests {
    use super::*;

    fn append(entries: Vec<(u64, u64, usize)>) -> Message {
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgAppend);
        message.from = 1;
        message.to = 2;
        message.term = 9;
        message.index = 10;
        message.log_term = 3;
        let entries: Vec<_> = entries
            .into_iter()
            .map(|(index, term, bytes)| {
                to_raft_entry(LogEntry {
                    index,
                    term,
                    kind: LogKind::Proposal,
                    data: vec![7; bytes].into(),
                    context: bytes::Bytes::new(),
                })
            })
            .collect();
        message.set_entries(entries.into());
        message
    }

    fn wired(message: Message) -> Vec<wire::Message> {
        let mut out = Vec::new();
        to_wire(message, APPEND_BYTES_MAX, &mut out);
        out
    }

    #[test]
    fn a_message_survives_the_wire() {
        let message = append(vec![(11, 3, 5), (12, 9, 0)]);
        assert_eq!(
            from_wire(wired(message.clone()).remove(0), 2).unwrap(),
            message
        );
    }

    #[test]
    fn a_large_append_is_split_into_appends_that_follow_one_another() {
        let half = APPEND_BYTES_MAX as usize / 2;
        let parts = wired(append(vec![
            (11, 3, half),
            (12, 4, half),
            (13, 4, half),
            (14, 9, 3 * half),
            (15, 9, 1),
        ]));
        let shape: Vec<_> = parts
            .iter()
            .map(|part| (part.index, part.log_term, part.entries.len()))
            .collect();
        assert_eq!(shape, [(10, 3, 2), (12, 4, 1), (13, 4, 1), (14, 9, 1)]);
        assert!(parts.into_iter().all(|part| from_wire(part, 2).is_ok()));
    }

    #[test]
    fn invalid_messages_are_rejected() {
        let good = wired(append(vec![(11, 3, 1)])).remove(0);
        let refused = |change: &dyn Fn(&mut wire::Message)| {
            let mut message = good.clone();
            change(&mut message);
            from_wire(message, 2).unwrap_err()
        };
        assert_eq!(
            refused(&|m| m.r#type = MessageType::MsgHup as i32),
            InvalidMessage::Kind(0)
        );
        assert_eq!(refused(&|m| m.r#type = 99), InvalidMessage::Kind(99));
        assert_eq!(refused(&|m| m.to = 3), InvalidMessage::NotForUs(3));
        assert_eq!(refused(&|m| m.from = 0), InvalidMessage::InvalidSender);
        assert_eq!(
            refused(&|m| m.entries[0].index = 12),
            InvalidMessage::Entry { index: 12, term: 3 }
        );
        assert_eq!(
            refused(&|m| m.entries[0].term = 10),
            InvalidMessage::Entry {
                index: 11,
                term: 10
            }
        );
        assert_eq!(
            refused(&|m| m.entries[0].r#type = 5),
            InvalidMessage::Entry { index: 11, term: 3 }
        );
        assert_eq!(
            refused(&|m| m.r#type = MessageType::MsgSnapshot as i32),
            InvalidMessage::Entries {
                kind: 7,
                entries: 1
            }
        );
        let empty_proposal = |m: &mut wire::Message| {
            m.r#type = MessageType::MsgPropose as i32;
            m.entries.clear();
        };
        assert_eq!(
            refused(&empty_proposal),
            InvalidMessage::Entries {
                kind: 2,
                entries: 0
            }
        );
        assert_eq!(
            refused(&|m| m.context = vec![0; 300].into()),
            InvalidMessage::Context(300)
        );
    }

    #[test]
    fn a_snapshot_with_a_joint_configuration_is_rejected() {
        let simple = wire::Snapshot {
            index: 5,
            term: 1,
            voters: vec![1, 2],
            learners: vec![4],
            ..Default::default()
        };
        assert!(from_wire_snapshot(&simple, 1).is_ok());
        let joint = wire::Snapshot {
            voters_outgoing: vec![1, 2, 3],
            ..simple
        };
        assert_eq!(from_wire_snapshot(&joint, 1), Err(InvalidMessage::Snapshot));
    }

    #[test]
    fn an_index_overflow_is_rejected() {
        let mut forged = wired(append(vec![(11, 3, 1)])).remove(0);
        forged.index = u64::MAX;
        forged.entries[0].index = 0;
        assert!(matches!(
            from_wire(forged, 2),
            Err(InvalidMessage::Entry { .. })
        ));
    }

    #[test]
    fn mangled_messages_never_panic() {
        use prost::Message as _;
        let change = conf_change::encode(MembershipChange::AddVoter(3));
        let mut good: Vec<_> = wired(append(vec![(11, 3, 4), (12, 9, 0)]))
            .iter()
            .map(|message| message.encode_to_vec())
            .collect();
        for kind in 0..20 {
            let entries = vec![wire::Entry {
                r#type: kind % 2,
                index: 11,
                term: 9,
                data: change.clone(),
                ..Default::default()
            }];
            let mut message = wire::Message {
                r#type: kind,
                from: 1,
                to: 2,
                term: 9,
                index: 10,
                entries,
                ..Default::default()
            };
            good.push(message.encode_to_vec());
            message.entries = Vec::new();
            message.snapshot = Some(wire::Snapshot::default());
            good.push(message.encode_to_vec());
        }
        quorate_testing::mangle::never_panics(&good, |bytes| {
            let Ok(Ok(taken)) = wire::Message::decode(bytes).map(|message| from_wire(message, 2))
            else {
                return;
            };
            assert!(taken.to == 2 && taken.from != 0);
            for entry in taken.get_entries() {
                // Accepted entries are written to the log, and are not validated again when they
                // are read.
                assert!(
                    log_kind(entry.get_entry_type()) == LogKind::Proposal
                        || conf_change::decode(&entry.data).is_ok()
                );
            }
        });
    }
}
