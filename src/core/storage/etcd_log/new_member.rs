//! The first log file and the Raft snapshot of a member of a new etcd cluster.
//!
//! The log has an entry for each member, and a snapshot after them. Without the snapshot, etcd would
//! send only this log to a member that joins later. That member would serve without the data.

use prost::Message;
use serde_json::{Map, Value, json};

use super::{CRC, ENTRY, EtcdEntry, HARD_STATE, METADATA, Record, SNAPSHOT, SnapshotRecord};

/// Name of the first file of a log.
pub const FIRST_FILE: &str = "0000000000000000-0000000000000000.wal";

/// Returns the first file of a new member's log. Its entries add the members of the cluster, each
/// given as its id and its JSON.
pub fn first_etcd_log(member_id: u64, cluster_id: u64, members: &[(u64, Vec<u8>)]) -> Vec<u8> {
    let (mut file, mut crc) = (Vec::new(), 0);
    push(&mut file, &mut crc, CRC, Vec::new());
    push(&mut file, &mut crc, METADATA, Metadata { member_id, cluster_id }.encode_to_vec());
    push(&mut file, &mut crc, SNAPSHOT, SnapshotRecord::default().encode_to_vec());
    for ((id, json), index) in members.iter().zip(1..) {
        let change = ConfChange { member_id: *id, context: json.clone() };
        let entry = EtcdEntry { kind: 1, term: 1, index, data: change.encode_to_vec().into() };
        push(&mut file, &mut crc, ENTRY, entry.encode_to_vec());
    }
    let hard_state = HardState { term: 1, vote: members[0].0, commit: members.len() as u64 };
    push(&mut file, &mut crc, HARD_STATE, hard_state.encode_to_vec());
    let snapshot = SnapshotRecord { index: members.len() as u64, term: 1, configuration: voters(members).encode_to_vec() };
    push(&mut file, &mut crc, SNAPSHOT, snapshot.encode_to_vec());
    file
}

/// Returns the name and the contents of the `.snap` file that belongs to [`first_etcd_log`].
pub fn first_etcd_snapshot(members: &[(u64, Vec<u8>)]) -> (String, Vec<u8>) {
    let (index, term) = (members.len() as u64, 1);
    let metadata = Some(SnapshotMetadata { voters: Some(voters(members)), index, term });
    let data = Snapshot { store: v2_store(members).to_string(), metadata }.encode_to_vec();
    (format!("{term:016x}-{index:016x}.snap"), SnapshotFile { crc: crc32c::crc32c(&data), data }.encode_to_vec())
}

fn voters(members: &[(u64, Vec<u8>)]) -> Voters {
    Voters { ids: members.iter().map(|(id, _)| *id).collect(), auto_leave: Some(false) }
}

/// Returns etcd's v2 store with the members. etcd 3.4 and 3.5 read them from there.
fn v2_store(members: &[(u64, Vec<u8>)]) -> Value {
    let directory = |path: &str, children: Value| json!({"Path": path, "Children": children});
    let members: Map<_, _> = members
        .iter()
        .map(|(id, member)| {
            let path = format!("/0/members/{id:x}");
            // etcd takes the fields that it needs from each file.
            let file = |name| json!({"Path": format!("{path}/{name}"), "Value": String::from_utf8_lossy(member)});
            let files = json!({"attributes": file("attributes"), "raftAttributes": file("raftAttributes")});
            (format!("{id:x}"), directory(&path, files))
        })
        .collect();
    let cluster = directory("/0", json!({"members": directory("/0/members", members.into())}));
    json!({"Root": directory("/", json!({"0": cluster, "1": directory("/1", json!({}))})), "CurrentVersion": 2})
}

/// Appends a frame with a record.
pub(super) fn push(file: &mut Vec<u8>, crc: &mut u32, kind: u64, data: Vec<u8>) {
    *crc = crc32c::crc32c_append(*crc, &data);
    let record = Record { kind, crc: *crc, data: data.into() }.encode_to_vec();
    let padding = record.len().next_multiple_of(8) - record.len();
    let top = if padding == 0 { 0 } else { 0x80 | padding as u64 };
    file.extend_from_slice(&(record.len() as u64 | top << 56).to_le_bytes());
    file.extend_from_slice(&record);
    file.resize(file.len() + padding, 0);
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
struct HardState {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    vote: u64,
    #[prost(uint64, tag = "3")]
    commit: u64,
}

/// The ids of the member and its cluster.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
struct Metadata {
    #[prost(uint64, tag = "1")]
    member_id: u64,
    #[prost(uint64, tag = "2")]
    cluster_id: u64,
}

/// A change of membership. Type 0, which is left out, adds a member.
#[derive(Clone, PartialEq, Eq, Message)]
struct ConfChange {
    #[prost(uint64, tag = "3")]
    member_id: u64,
    /// The member as JSON.
    #[prost(bytes = "vec", tag = "4")]
    context: Vec<u8>,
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
    #[prost(string, tag = "1")]
    store: String,
    #[prost(message, optional, tag = "2")]
    metadata: Option<SnapshotMetadata>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct SnapshotMetadata {
    #[prost(message, optional, tag = "1")]
    voters: Option<Voters>,
    #[prost(uint64, tag = "2")]
    index: u64,
    #[prost(uint64, tag = "3")]
    term: u64,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Voters {
    #[prost(uint64, repeated, packed = "false", tag = "1")]
    ids: Vec<u64>,
    #[prost(bool, optional, tag = "5")]
    auto_leave: Option<bool>,
}
