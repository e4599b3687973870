//! The replies that etcdctl's commands print, and the interface of the formats that print them.

use std::io::Write;

use quorate_offline::etcd_files::{FileHash, FileStatus};
use quorate_proto::etcdserverpb::{
    AlarmResponse, DeleteRangeResponse, DowngradeResponse, HashKvResponse, LeaseGrantResponse,
    LeaseKeepAliveResponse, LeaseLeasesResponse, LeaseRevokeResponse, LeaseTimeToLiveResponse,
    MemberAddResponse, MemberListResponse, MemberPromoteResponse, MemberRemoveResponse,
    MemberUpdateResponse, MoveLeaderResponse, PutResponse, RangeResponse, StatusResponse,
    TxnResponse, WatchResponse,
};

use super::{auth::AuthReply, columns::Health};
use crate::PrintError;

#[derive(Clone, Copy, Debug)]
pub enum Reply<'r> {
    Put(&'r PutResponse),
    Get {
        reply: &'r RangeResponse,
        /// Omit the keys.
        values_only: bool,
    },
    Del(&'r DeleteRangeResponse),
    Txn(&'r TxnResponse),
    Watch(&'r WatchResponse),
    LeaseGrant(&'r LeaseGrantResponse),
    LeaseRevoke {
        id: i64,
        reply: &'r LeaseRevokeResponse,
    },
    LeaseKeepAlive(&'r LeaseKeepAliveResponse),
    LeaseTimeToLive {
        reply: &'r LeaseTimeToLiveResponse,
        /// Whether the attached keys were requested.
        keys: bool,
    },
    LeaseList(&'r LeaseLeasesResponse),
    MemberAdd {
        /// The name for the new member's start, and its peer URLs as given.
        name: &'r str,
        peer_urls: &'r str,
        reply: &'r MemberAddResponse,
    },
    /// A member that was added before and has not been started yet.
    MemberAwaitingStart {
        name: &'r str,
        peer_urls: &'r str,
        reply: &'r MemberAddResponse,
    },
    /// A member for which nothing had to be changed.
    MemberUnchanged {
        id: u64,
        /// The relation of the member to the cluster, such as `is not in`.
        text: &'static str,
        reply: &'r MemberListResponse,
    },
    MemberRemove {
        id: u64,
        reply: &'r MemberRemoveResponse,
    },
    MemberUpdate {
        id: u64,
        reply: &'r MemberUpdateResponse,
    },
    MemberPromote {
        id: u64,
        reply: &'r MemberPromoteResponse,
    },
    MemberList(&'r MemberListResponse),
    Health(&'r [Health]),
    Status(&'r [(String, StatusResponse)]),
    HashKv(&'r [(String, HashKvResponse)]),
    MoveLeader {
        from: u64,
        to: u64,
        reply: &'r MoveLeaderResponse,
    },
    Alarm(&'r AlarmResponse),
    Downgrade {
        /// The name of the subcommand.
        step: &'static str,
        reply: &'r DowngradeResponse,
    },
    /// Summary of a backup.
    FileStatus(&'r FileStatus),
    /// HashKV of a backup.
    FileHash(&'r FileHash),
    Auth(AuthReply<'r>),
}

/// One output format.
pub trait Printer {
    /// Writes the reply.
    ///
    /// # Errors
    /// Exit code 4 if this format cannot print the reply; errors of writing.
    fn print(&self, out: &mut dyn Write, reply: Reply<'_>) -> Result<(), PrintError>;
}
