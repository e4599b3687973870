//! Commands: the operations that are replicated, and their encoding in the log.
//!
//! The encoding is that of etcd's `InternalRaftRequest`: a header with the proposal's id, and one
//! operation. Operations that are not in etcd's log have field numbers from 20,000 on. The
//! generated type has forty optional fields, so commands are encoded and decoded here field by
//! field.

use bytes::Bytes;
use prost::{DecodeError, Message};
use quorate_proto::{
    etcdserverpb::{
        AlarmRequest, CompactionRequest, DeleteRangeRequest, LeaseCheckpointRequest,
        LeaseGrantRequest, LeaseRevokeRequest, MemberUpdateRequest, PutRequest, TxnRequest,
        request_op::Request,
    },
    history::Cause,
    membershippb::{
        ClusterMemberAttrSetRequest, ClusterVersionSetRequest, DowngradeInfoSetRequest,
    },
    nested_txn::decode_txn,
    storage::{PreferredLeaders, WriteTreeRequest},
};

use super::super::{
    auth::AuthCommand,
    membership::{Feature, FormatChange},
    tree::{Action, TreeWrite},
};
use crate::{history::Notice, mvcc::RevisionRaise, prefix_quota::PrefixQuotaChange};

/// One operation. Values that must be chosen, such as a lease id or the effective TTL, are set
/// before it is proposed.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    Put(PutRequest),
    DeleteRange(DeleteRangeRequest),
    Txn(TxnRequest),
    Compact(CompactionRequest),
    LeaseGrant(LeaseGrantRequest),
    LeaseRevoke(LeaseRevokeRequest),
    LeaseCheckpoint(LeaseCheckpointRequest),
    Alarm(AlarmRequest),
    ClusterVersion(ClusterVersionSetRequest),
    MemberAttributes(ClusterMemberAttrSetRequest),
    MemberUpdate(MemberUpdateRequest),
    LeaseExpire(LeaseExpiry),
    ClusterOrigin(ClusterOrigin),
    Auth(AuthCommand),
    /// A write of the HTTP keys API.
    Tree(Box<TreeWrite>),
    /// A transaction that also writes directories and TTLs of the HTTP keys API.
    TreeTxn(Box<WriteTreeRequest>),
    Quota(PrefixQuotaChange),
    Downgrade(DowngradeInfoSetRequest),
    Format(FormatChange),
    PreferLeaders(PreferredLeaders),
    RaiseRevision(RevisionRaise),
    Notice(Notice),
    /// An entry of etcd that changes nothing, such as a read of users.
    Nothing,
    /// Ends etcd mode.
    EndEtcdMode,
}

/// Expires a lease, on behalf of the leader of `term`. An entry in another term has no effect: a
/// new leader restarts the time of all leases, and the proposal may reach it from the old one.
#[derive(Clone, PartialEq, prost::Message)]
pub struct LeaseExpiry {
    #[prost(int64, tag = "1")]
    pub id: i64,
    #[prost(uint64, tag = "2")]
    pub term: u64,
}

/// Gives the cluster its origin, unless it has one: a random id, by which members notice that they
/// belong to different clusters with equal ids.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ClusterOrigin {
    #[prost(fixed64, tag = "1")]
    pub id: u64,
}

impl Command {
    /// The name of the operation, for metrics and logs.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Put(_) => "Put",
            Self::DeleteRange(_) => "DeleteRange",
            Self::Txn(_) | Self::TreeTxn(_) => "Txn",
            Self::Compact(_) => "Compaction",
            Self::LeaseGrant(_) => "LeaseGrant",
            Self::LeaseRevoke(_) | Self::LeaseExpire(_) => "LeaseRevoke",
            Self::Alarm(_) => "Alarm",
            Self::LeaseCheckpoint(_) => "LeaseCheckpoint",
            Self::ClusterVersion(_) => "ClusterVersionSet",
            Self::MemberAttributes(_) => "ClusterMemberAttrSet",
            Self::MemberUpdate(_) => "MemberUpdate",
            Self::ClusterOrigin(_) => "ClusterOriginSet",
            Self::Auth(_) => "Auth",
            Self::Tree(_) => "V2",
            Self::Quota(_) => "QuotaSet",
            Self::Downgrade(_) => "DowngradeInfoSet",
            Self::Format(_) => "FormatSet",
            Self::PreferLeaders(_) => "PreferredLeadersSet",
            Self::RaiseRevision(_) => "RevisionRaise",
            Self::Notice(_) => "Notice",
            Self::Nothing => "Nothing",
            Self::EndEtcdMode => "EtcdModeEnd",
        }
    }

    /// The feature that the cluster must have before this command is proposed.
    pub fn feature(&self) -> Option<Feature> {
        match self {
            Self::RaiseRevision(_) => Some(Feature::RevisionRaise),
            Self::Notice(_) => Some(Feature::History),
            _ => None,
        }
    }

    /// Returns why it makes a revision, and the lease that it ends or else 0.
    pub(super) fn cause(&self, is_undo: bool) -> (Cause, i64) {
        match self {
            Self::LeaseExpire(expiry) => (Cause::LeaseExpiry, expiry.id),
            Self::LeaseRevoke(request) => (Cause::LeaseRevocation, request.id),
            Self::Tree(write) if write.action() == Action::Expire => (Cause::NodeExpiry, 0),
            _ if is_undo => (Cause::Undo, 0),
            Self::Txn(_) | Self::TreeTxn(_) => (Cause::Transaction, 0),
            _ => (Cause::Request, 0),
        }
    }

    /// Whether it is a put, or a transaction with one in any branch, at any depth.
    pub(crate) fn has_put(&self) -> bool {
        fn in_txn(txn: &TxnRequest) -> bool {
            txn.success
                .iter()
                .chain(&txn.failure)
                .any(|op| match &op.request {
                    Some(Request::RequestPut(_)) => true,
                    Some(Request::RequestTxn(nested)) => in_txn(nested),
                    _ => false,
                })
        }
        match self {
            Self::Put(_) => true,
            Self::Txn(txn) => in_txn(txn),
            Self::TreeTxn(write) => write.txn.as_ref().is_some_and(in_txn),
            _ => false,
        }
    }

    /// The field number of the operation.
    pub(super) fn tag(&self) -> u32 {
        match self {
            Self::Put(_) => 4,
            Self::DeleteRange(_) => 5,
            Self::Txn(_) => 6,
            Self::Compact(_) => 7,
            Self::LeaseGrant(_) => 8,
            Self::LeaseRevoke(_) => 9,
            Self::Alarm(_) => 10,
            Self::LeaseCheckpoint(_) => 11,
            Self::ClusterVersion(_) => 1300,
            Self::MemberAttributes(_) => 1301,
            Self::MemberUpdate(_) => 20_000,
            Self::LeaseExpire(_) => 20_002,
            Self::ClusterOrigin(_) => 20_005,
            Self::Tree(_) => 20_007,
            Self::Quota(_) => 20_008,
            Self::Format(_) => 20_009,
            Self::EndEtcdMode => 20_010,
            Self::TreeTxn(_) => 20_011,
            Self::PreferLeaders(_) => 20_012,
            Self::RaiseRevision(_) => 20_020,
            Self::Notice(_) => 20_021,
            Self::Nothing => 1013,
            Self::Downgrade(_) => 1302,
            Self::Auth(command) => auth_tag(command),
        }
    }

    /// The size of the encoded operation, in bytes.
    pub fn body_len(&self) -> usize {
        self.body().encoded_len()
    }

    pub(super) fn body(&self) -> &dyn Body {
        match self {
            Self::Put(m) => m,
            Self::DeleteRange(m) => m,
            Self::Txn(m) => m,
            Self::Compact(m) => m,
            Self::LeaseGrant(m) => m,
            Self::LeaseRevoke(m) => m,
            Self::Alarm(m) => m,
            Self::LeaseCheckpoint(m) => m,
            Self::ClusterVersion(m) => m,
            Self::MemberAttributes(m) => m,
            Self::MemberUpdate(m) => m,
            Self::LeaseExpire(m) => m,
            Self::ClusterOrigin(m) => m,
            Self::Tree(m) => m,
            Self::TreeTxn(m) => m,
            Self::Format(m) => m,
            Self::PreferLeaders(m) => m,
            Self::RaiseRevision(m) => m,
            Self::Notice(m) => m,
            Self::Nothing | Self::EndEtcdMode => &(),
            Self::Quota(m) => m,
            Self::Downgrade(m) => m,
            Self::Auth(command) => auth_body(command),
        }
    }

    /// Decodes the operation with this field number. `None` if the number is unknown.
    pub(super) fn decode_body(tag: u32, body: Bytes) -> Result<Option<Self>, DecodeError> {
        Ok(Some(match tag {
            4 => Self::Put(PutRequest::decode(body)?),
            5 => Self::DeleteRange(DeleteRangeRequest::decode(body)?),
            6 => Self::Txn(decode_txn(body)?),
            7 => Self::Compact(CompactionRequest::decode(body)?),
            8 => Self::LeaseGrant(LeaseGrantRequest::decode(body)?),
            9 => Self::LeaseRevoke(LeaseRevokeRequest::decode(body)?),
            10 => Self::Alarm(AlarmRequest::decode(body)?),
            11 => Self::LeaseCheckpoint(LeaseCheckpointRequest::decode(body)?),
            1300 => Self::ClusterVersion(ClusterVersionSetRequest::decode(body)?),
            1301 => Self::MemberAttributes(ClusterMemberAttrSetRequest::decode(body)?),
            20_000 => Self::MemberUpdate(MemberUpdateRequest::decode(body)?),
            20_002 => Self::LeaseExpire(LeaseExpiry::decode(body)?),
            20_005 => Self::ClusterOrigin(ClusterOrigin::decode(body)?),
            // 20,006 was a step of a live migration.
            20_007 => Self::Tree(Message::decode(body)?),
            20_008 => Self::Quota(Message::decode(body)?),
            20_009 => Self::Format(Message::decode(body)?),
            20_010 => Self::EndEtcdMode,
            20_011 => Self::TreeTxn(Message::decode(body)?),
            20_012 => Self::PreferLeaders(Message::decode(body)?),
            // 20,013 and 20,014 are the memory limit and the stamp of a proposal.
            20_020 => Self::RaiseRevision(Message::decode(body)?),
            20_021 => Self::Notice(Message::decode(body)?),
            // A range, reads of users and roles, and an entry for etcd's tests.
            3 | 1013 | 1102 | 1106 | 1107 | 1202 | 9900 => Self::Nothing,
            1302 => Self::Downgrade(Message::decode(body)?),
            _ => return Ok(auth_from(tag, body)?.map(Self::Auth)),
        }))
    }
}

fn auth_tag(command: &AuthCommand) -> u32 {
    match command {
        AuthCommand::Enable(_) => 1000,
        AuthCommand::Disable(_) => 1011,
        AuthCommand::Login(_) => 1012,
        AuthCommand::UserAdd(_) => 1100,
        AuthCommand::UserDelete(_) => 1101,
        AuthCommand::UserChangePassword(_) => 1103,
        AuthCommand::UserGrantRole(_) => 1104,
        AuthCommand::UserRevokeRole(_) => 1105,
        AuthCommand::RoleAdd(_) => 1200,
        AuthCommand::RoleDelete(_) => 1201,
        AuthCommand::RoleGrantPermission(_) => 1203,
        AuthCommand::RoleRevokePermission(_) => 1204,
        AuthCommand::TokenIssue(_) => 20_003,
        AuthCommand::TokenRenew(_) => 20_004,
    }
}

/// Decodes an auth command. Returns `None` if `tag` is not that of a known auth command.
fn auth_from(tag: u32, body: Bytes) -> Result<Option<AuthCommand>, DecodeError> {
    Ok(Some(match tag {
        1000 => AuthCommand::Enable(Message::decode(body)?),
        1011 => AuthCommand::Disable(Message::decode(body)?),
        1012 => AuthCommand::Login(Message::decode(body)?),
        1100 => AuthCommand::UserAdd(Message::decode(body)?),
        1101 => AuthCommand::UserDelete(Message::decode(body)?),
        1103 => AuthCommand::UserChangePassword(Message::decode(body)?),
        1104 => AuthCommand::UserGrantRole(Message::decode(body)?),
        1105 => AuthCommand::UserRevokeRole(Message::decode(body)?),
        1200 => AuthCommand::RoleAdd(Message::decode(body)?),
        1201 => AuthCommand::RoleDelete(Message::decode(body)?),
        1203 => AuthCommand::RoleGrantPermission(Message::decode(body)?),
        1204 => AuthCommand::RoleRevokePermission(Message::decode(body)?),
        20_003 => AuthCommand::TokenIssue(Message::decode(body)?),
        20_004 => AuthCommand::TokenRenew(Message::decode(body)?),
        _ => return Ok(None),
    }))
}

/// A message of any type that can be encoded.
pub(super) trait Body {
    fn encoded_len(&self) -> usize;
    fn encode_to(&self, out: &mut Vec<u8>);
}

impl<M: Message> Body for M {
    fn encoded_len(&self) -> usize {
        Message::encoded_len(self)
    }

    fn encode_to(&self, out: &mut Vec<u8>) {
        self.encode_raw(out);
    }
}

fn auth_body(command: &AuthCommand) -> &dyn Body {
    match command {
        AuthCommand::Enable(m) => m,
        AuthCommand::Disable(m) => m,
        AuthCommand::Login(m) => m,
        AuthCommand::UserAdd(m) => m,
        AuthCommand::UserDelete(m) => m,
        AuthCommand::UserChangePassword(m) => m,
        AuthCommand::UserGrantRole(m) => m,
        AuthCommand::UserRevokeRole(m) => m,
        AuthCommand::RoleAdd(m) => m,
        AuthCommand::RoleDelete(m) => m,
        AuthCommand::RoleGrantPermission(m) => m,
        AuthCommand::RoleRevokePermission(m) => m,
        AuthCommand::TokenIssue(m) => m,
        AuthCommand::TokenRenew(m) => m,
    }
}
