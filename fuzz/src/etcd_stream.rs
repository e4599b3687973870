//! Decodes both streams of etcd's peer protocol, with the entries in their messages.

use prost::Message as _;
use quorate_core::internals::{StreamDecoder, StreamKind, message_type::APPEND};
use quorate_proto::{
    etcdserverpb::PutRequest,
    peer::{Entry, Message},
};
use quorate_state::apply::{Command, Proposal};

/// Returns a stream of each kind. The fields of these messages have the same numbers in etcd.
pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let framed = |bytes: Vec<u8>| [(bytes.len() as u64).to_be_bytes().to_vec(), bytes].concat();
    let put = Command::Put(PutRequest {
        key: "key".into(),
        ..PutRequest::default()
    });
    let entry = Entry {
        index: 4,
        term: 2,
        data: Proposal::new(1, put).encode(),
        ..Entry::default()
    };
    let append = Message {
        r#type: APPEND,
        from: 2,
        to: 1,
        term: 2,
        index: 3,
        entries: vec![entry.clone()],
        ..Message::default()
    };
    let whole = framed(append.encode_to_vec());
    let continued = [
        &1u64.to_be_bytes()[..],
        &framed(Entry { index: 5, ..entry }.encode_to_vec()),
        &4u64.to_be_bytes(),
    ]
    .concat();
    vec![[&[2][..], &whole, &[0, 1], &continued].concat(), whole]
}

/// Returns whether the input has a message.
pub(crate) fn check(input: &[u8]) -> bool {
    let found = [StreamKind::Message, StreamKind::Append].map(|kind| {
        let decode = |size: usize| {
            let mut decoder = StreamDecoder::new(kind, 2, 1);
            input
                .chunks(size)
                .map(|bytes| decoder.add(bytes))
                .collect::<Result<Vec<_>, _>>()
                .map(|messages| messages.concat())
        };
        let messages = decode(usize::MAX);
        assert_eq!(messages, decode(7));
        messages.is_ok_and(|messages| !messages.is_empty())
    });
    found.contains(&true)
}

#[test]
fn seeds_reach_the_entries_of_each_kind_of_frame() {
    let indexes = |kind, seed: &[u8]| -> Vec<u64> {
        let messages = StreamDecoder::new(kind, 2, 1).add(seed).unwrap();
        let entries = messages.into_iter().flat_map(|message| message.entries);
        entries
            .filter(|entry| Proposal::decode(entry.data.clone()).is_ok())
            .map(|entry| entry.index)
            .collect()
    };
    assert_eq!(indexes(StreamKind::Append, &seeds()[0]), [4, 5]);
    assert_eq!(indexes(StreamKind::Message, &seeds()[1]), [4]);
}
