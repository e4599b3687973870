//! The content of etcd's log, and the messages in which it is stored.

use bytes::Bytes;
use prost::Message;
use quorate_raft::{HardState, LogPoint};

/// What a log adds to a database.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdLog {
    pub member_id: u64,
    pub cluster_id: u64,
    pub hard_state: HardState,
    /// The last snapshot that the member has taken or received.
    pub snapshot: LogPoint,
    /// The last entry of the database, or the snapshot if that is newer.
    pub start: LogPoint,
    /// The entries after `start`, in order and without gaps.
    pub entries: Vec<EtcdEntry>,
    /// The changes of members and the v2 requests after `snapshot`, up to `start`. etcd 3.4 and 3.5
    /// apply them again at each start.
    pub replayed: Vec<EtcdEntry>,
}

/// An entry of etcd's Raft log.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct EtcdEntry {
    /// 0 for a request, otherwise a change of membership.
    #[prost(uint64, tag = "1")]
    pub kind: u64,
    #[prost(uint64, tag = "2")]
    pub term: u64,
    #[prost(uint64, tag = "3")]
    pub index: u64,
    #[prost(bytes = "bytes", tag = "4")]
    pub data: Bytes,
}

impl EtcdEntry {
    /// The kind of an entry with a request.
    pub const REQUEST: u64 = 0;
    /// The kind of an entry that changes the membership.
    pub const CONF_CHANGE: u64 = 1;

    pub(super) fn may_change_v2_store(&self) -> bool {
        /// The request by which Quorate and etcd 3.6 publish their name. etcd 3.5 sends a v2
        /// request instead.
        #[derive(Message)]
        struct Attributes {
            #[prost(message, optional, tag = "1301")]
            set: Option<()>,
        }
        let sets_attributes =
            || Attributes::decode(&self.data[..]).is_ok_and(|request| request.set.is_some());
        let is_v2_request = self.data.first() == Some(&V2_REQUEST);
        self.kind != Self::REQUEST || is_v2_request || sets_attributes()
    }
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Record {
    #[prost(uint64, tag = "1")]
    pub kind: u64,
    #[prost(uint32, tag = "2")]
    pub crc: u32,
    #[prost(bytes = "bytes", tag = "3")]
    pub data: Bytes,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct SnapshotRecord {
    #[prost(uint64, tag = "1")]
    pub index: u64,
    #[prost(uint64, tag = "2")]
    pub term: u64,
    /// The encoded list of voters.
    #[prost(bytes = "vec", tag = "3")]
    pub configuration: Vec<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct HardStateRecord {
    #[prost(uint64, tag = "1")]
    pub term: u64,
    #[prost(uint64, tag = "2")]
    pub vote: u64,
    #[prost(uint64, tag = "3")]
    pub commit: u64,
}

/// The ids of the member and its cluster.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct Metadata {
    #[prost(uint64, tag = "1")]
    pub member_id: u64,
    #[prost(uint64, tag = "2")]
    pub cluster_id: u64,
}

/// The first byte of a v2 request, which begins with its id. No other request does.
const V2_REQUEST: u8 = 0x08;

pub(super) const METADATA: u64 = 1;
pub(super) const ENTRY: u64 = 2;
pub(super) const HARD_STATE: u64 = 3;
pub(super) const CRC: u64 = 4;
pub(super) const SNAPSHOT: u64 = 5;
