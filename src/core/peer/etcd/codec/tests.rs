//! Tests of etcd's messages and frames.

use quorate_proto::etcdserverpb::PutRequest;
use quorate_state::apply::{Command, Proposal};

use super::*;

fn entry(index: u64, command: Command) -> wire::Entry {
    wire::Entry {
        term: 3,
        index,
        data: Proposal::new(index, command).encode(),
        ..Default::default()
    }
}

fn append(index: u64, commit: u64) -> wire::Message {
    let entries = vec![entry(
        index + 1,
        Command::Put(PutRequest {
            key: "k".into(),
            ..PutRequest::default()
        }),
    )];
    wire::Message {
        r#type: APPEND,
        from: 1,
        to: 2,
        term: 3,
        log_term: 3,
        index,
        entries,
        commit,
        ..Default::default()
    }
}

#[test]
fn entries_of_a_message_are_limited() {
    let with = |count| {
        RaftMessage {
            entries: vec![EtcdEntry::default(); count],
            ..RaftMessage::default()
        }
        .encode_to_vec()
    };
    assert!(RaftMessage::read(&with(ENTRIES_MAX)).is_ok());
    assert!(RaftMessage::read(&with(ENTRIES_MAX + 1)).is_err());
}

/// Returns a stream with a whole append, a sign of life, and a frame that continues the append.
fn appends() -> Vec<u8> {
    let [first, second] =
        [append(7, 5), append(8, 6)].map(|message| RaftMessage::of(message).unwrap());
    let number = u64::to_be_bytes;
    let entry = second.entries[0].encode_to_vec();
    [
        &StreamKind::Append.frames([&first])[..],
        &[0, 1],
        &number(1),
        &number(entry.len() as u64),
        &entry,
        &number(6),
    ]
    .concat()
}

#[test]
fn streams_are_decoded_across_any_boundary() {
    let messages = [
        &StreamKind::Message.keep_alive()[..],
        &StreamKind::Message.frames(&RaftMessage::of(append(7, 5))),
    ]
    .concat();
    for (kind, stream, expected) in [
        (
            StreamKind::Append,
            appends(),
            vec![append(7, 5), append(8, 6)],
        ),
        (StreamKind::Message, messages, vec![append(7, 5)]),
    ] {
        for size in 1..=stream.len() {
            let mut decoder = StreamDecoder::new(kind, 1, 2);
            assert_eq!(
                stream
                    .chunks(size)
                    .flat_map(|bytes| decoder.add(bytes).unwrap())
                    .collect::<Vec<_>>(),
                expected
            );
        }
    }
}

#[test]
fn own_operations_are_neither_sent_nor_accepted() {
    let end = entry(8, Command::EndEtcdMode);
    let mut forged = RaftMessage::of(append(7, 5)).unwrap();
    forged.entries[0].data = end.data.clone();
    assert!(forged.received_by(2).unwrap_err().contains("entry 8"));
    assert_eq!(
        RaftMessage::of(wire::Message {
            entries: vec![end],
            ..append(7, 5)
        }),
        None
    );
}

#[test]
fn malformed_streams_are_errors() {
    let add = |to, bytes: &[u8]| StreamDecoder::new(StreamKind::Append, 1, to).add(bytes);
    assert!(add(9, &appends()).unwrap_err().contains("came to 9"));
    assert!(add(2, &[3]).is_err() && add(2, &[2, 1, 0, 0, 0, 0, 0, 0, 0]).is_err());
    quorate_testing::mangle::never_panics(&[appends()], |bytes| drop(add(2, bytes)));
}
