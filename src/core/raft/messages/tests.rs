//! Tests of the conversion and validation of messages.

use super::*;
use crate::{MembershipChange, convert::log_kind};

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
