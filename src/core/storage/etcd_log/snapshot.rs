//! etcd's `.snap` files. Each holds the v2 store as JSON, and the configuration at a position of
//! the log.
//!
//! Source: etcd 3.7, `server/etcdserver/api/snap/snapshotter.go`.

use prost::Message;
use quorate_raft::{AppliedState, LogPoint};

use super::write::ConfState;

/// Returns the name of the file for a position.
pub fn file_name(LogPoint { index, term }: LogPoint) -> String {
    format!("{term:016x}-{index:016x}.snap")
}

/// Returns the contents of a file.
pub fn encode(applied: &AppliedState, v2_store: Vec<u8>) -> Vec<u8> {
    let data = encode_message(applied, v2_store);
    SnapshotFile {
        crc: crc32c::crc32c(&data),
        data,
    }
    .encode_to_vec()
}

/// Returns a `raftpb.Snapshot`, as files and Raft messages contain it.
pub fn encode_message(applied: &AppliedState, v2_store: Vec<u8>) -> Vec<u8> {
    let configuration = Some(ConfState::of(&applied.configuration));
    let metadata = Some(SnapshotMetadata {
        configuration,
        index: applied.index,
        term: applied.term,
    });
    Snapshot { v2_store, metadata }.encode_to_vec()
}

/// The reverse of [`encode_message`]. `None` if it is malformed.
pub fn decode_message(message: &[u8]) -> Option<(AppliedState, Vec<u8>)> {
    let Snapshot { v2_store, metadata } = Snapshot::decode(message).ok()?;
    let SnapshotMetadata {
        configuration,
        index,
        term,
    } = metadata?;
    Some((
        AppliedState {
            index,
            term,
            configuration: configuration?.into_configuration(),
            ..AppliedState::default()
        },
        v2_store,
    ))
}

/// Returns the v2 store of a file, or `None` if the file is damaged.
pub fn v2_store(file: &[u8]) -> Option<Vec<u8>> {
    let file = SnapshotFile::decode(file)
        .ok()
        .filter(|file| !file.data.is_empty() && file.crc == crc32c::crc32c(&file.data))?;
    Some(Snapshot::decode(&*file.data).ok()?.v2_store)
}

#[derive(Clone, PartialEq, Eq, Message)]
struct SnapshotFile {
    #[prost(uint32, tag = "1")]
    crc: u32,
    #[prost(bytes = "vec", tag = "2")]
    data: Vec<u8>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Snapshot {
    #[prost(bytes = "vec", tag = "1")]
    v2_store: Vec<u8>,
    #[prost(message, optional, tag = "2")]
    metadata: Option<SnapshotMetadata>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct SnapshotMetadata {
    #[prost(message, optional, tag = "1")]
    configuration: Option<ConfState>,
    #[prost(uint64, tag = "2")]
    index: u64,
    #[prost(uint64, tag = "3")]
    term: u64,
}
