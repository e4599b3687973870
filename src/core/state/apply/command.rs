//! Commands: the operations that are replicated, and their encoding in the log.
//!
//! The encoding is that of etcd's `InternalRaftRequest`: a header with the proposal's id, and one
//! operation. Operations that are not in etcd's log have field numbers from 20,000 on. The
//! generated type has forty optional fields, so commands are encoded and decoded here field by
//! field.

use bytes::{Buf, Bytes};
use prost::{
    DecodeError, Message,
    encoding::{
        DecodeContext, WireType, decode_key, decode_varint, encode_key, encode_varint,
        encoded_len_varint, key_len, skip_field,
    },
};
use quorate_proto::{
    etcdserverpb::{
        AlarmRequest, CompactionRequest, Compare, DeleteRangeRequest, LeaseCheckpointRequest,
        LeaseGrantRequest, LeaseRevokeRequest, MemberUpdateRequest, PutRequest, RequestHeader,
        RequestOp, TxnRequest, request_op::Request,
    },
    membershippb::{
        ClusterMemberAttrSetRequest, ClusterVersionSetRequest, DowngradeInfoSetRequest,
    },
    storage::WriteTreeRequest,
};

use super::{
    super::{
        auth::{AuthCommand, Author},
        membership::FormatChange,
        tree::TreeWrite,
    },
    V2Request,
};
use crate::prefix_quota::PrefixQuotaChange;

/// A replicated command with its origin.
#[derive(Clone, Debug, PartialEq)]
pub struct Proposal {
    /// Identifies the waiting request on the proposing member. Unique among pending proposals.
    pub id: u64,
    /// The user, as authenticated by the proposing member. Empty while authentication is disabled,
    /// and for commands of the members themselves.
    pub author: Author,
    pub command: Command,
}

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

const TAG_HEADER: u32 = 100;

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
            Self::Nothing => "Nothing",
            Self::EndEtcdMode => "EtcdModeEnd",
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
            6 => Self::Txn(
                TxnRequest::decode(body.clone())
                    .or_else(|_| decode_deep_txn(body, NESTED_TXNS_MAX))?,
            ),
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
            // A range, reads of users and roles, and an entry for etcd's tests.
            3 | 1013 | 1102 | 1106 | 1107 | 1202 | 9900 => Self::Nothing,
            1302 => Self::Downgrade(Message::decode(body)?),
            _ => return Ok(auth_from(tag, body)?.map(Self::Auth)),
        }))
    }
}

/// etcd nests transactions as deep as `--max-txn-ops`, which is 128 by default. prost stops at 50.
const NESTED_TXNS_MAX: usize = 256;

/// Decodes the outer `levels` of a transaction one at a time.
fn decode_deep_txn(body: Bytes, levels: usize) -> Result<TxnRequest, DecodeError> {
    #[derive(Message)]
    struct Txn {
        #[prost(message, repeated, tag = "1")]
        compare: Vec<Compare>,
        #[prost(bytes = "bytes", repeated, tag = "2")]
        success: Vec<Bytes>,
        #[prost(bytes = "bytes", repeated, tag = "3")]
        failure: Vec<Bytes>,
    }
    #[derive(Message)]
    struct Op {
        #[prost(bytes = "bytes", optional, tag = "4")]
        txn: Option<Bytes>,
    }
    let decode = |op: Bytes| match Op::decode(op.clone())?.txn {
        Some(nested) if levels > 0 => Ok(RequestOp {
            request: Some(Request::RequestTxn(decode_deep_txn(nested, levels - 1)?)),
        }),
        _ => RequestOp::decode(op),
    };
    let Txn {
        compare,
        success,
        failure,
    } = Txn::decode(body)?;
    let decode_branch = |ops: Vec<Bytes>| ops.into_iter().map(decode).collect::<Result<_, _>>();
    Ok(TxnRequest {
        compare,
        success: decode_branch(success)?,
        failure: decode_branch(failure)?,
    })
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

impl Proposal {
    /// Encodes a proposal for the log, in one allocation.
    pub fn encode(&self) -> Bytes {
        Self::prepare(self.author.clone(), &self.command)(self.id)
    }

    /// Encodes a proposal whose id is not known yet. The result adds the id, without copying the
    /// command.
    pub fn prepare(author: Author, command: &Command) -> impl FnOnce(u64) -> Bytes + use<> {
        let framed = |tag, len: usize| key_len(tag) + encoded_len_varint(len as u64) + len;
        let mut header = RequestHeader {
            id: u64::MAX,
            username: author.user,
            auth_revision: author.revision,
        };
        // The buffer begins with space for the longest header. The real one is later written to the
        // end
        // of that space, and the rest is cut off.
        let header_max = framed(TAG_HEADER, Message::encoded_len(&header));
        let body_len = command.body_len();
        let mut out = Vec::with_capacity(header_max + framed(command.tag(), body_len));
        out.resize(header_max, 0);
        encode_key(command.tag(), WireType::LengthDelimited, &mut out);
        encode_varint(body_len as u64, &mut out);
        command.body().encode_to(&mut out);
        move |id| {
            header.id = id;
            let unused = header_max - framed(TAG_HEADER, Message::encoded_len(&header));
            prost::encoding::message::encode(
                TAG_HEADER,
                &header,
                &mut &mut out[unused..header_max],
            );
            let mut out = Bytes::from(out);
            out.advance(unused);
            out
        }
    }

    /// Returns the id of an encoded proposal without decoding the rest. `None` if the bytes do not
    /// begin with one.
    pub fn id_of(mut bytes: &[u8]) -> Option<u64> {
        let header = (TAG_HEADER, WireType::LengthDelimited);
        if decode_key(&mut bytes).ok()? != header || decode_varint(&mut bytes).ok()? == 0 {
            return None;
        }
        // The id is the first field of the header. It is absent if it is 0.
        if decode_key(&mut bytes).ok()? != (1, WireType::Varint) {
            return None;
        }
        decode_varint(&mut bytes).ok()
    }

    /// Decodes the data of a log entry.
    ///
    /// # Errors
    /// [`UnknownCommand`] if the bytes are not a proposal, or contain an unknown operation. The
    /// entry must not be skipped then, since other members may have applied it.
    pub fn decode(mut bytes: Bytes) -> Result<Self, UnknownCommand> {
        if let Some(request) = V2Request::of(&bytes) {
            return Ok(Self {
                id: 0,
                author: Author::default(),
                command: request.command(),
            });
        }
        let damaged = |error: DecodeError| UnknownCommand(error.to_string());
        let mut header = RequestHeader::default();
        let mut command = None;
        while !bytes.is_empty() {
            let (tag, wire_type) = decode_key(&mut bytes).map_err(damaged)?;
            if wire_type != WireType::LengthDelimited {
                skip_field(wire_type, tag, &mut bytes, DecodeContext::default())
                    .map_err(damaged)?;
                continue;
            }
            let len = decode_varint(&mut bytes).map_err(damaged)? as usize;
            if len > bytes.len() {
                return Err(UnknownCommand("an operation is cut off".into()));
            }
            let body = bytes.split_to(len);
            if tag == TAG_HEADER {
                header = RequestHeader::decode(body).map_err(damaged)?;
            } else {
                command = Command::decode_body(tag, body)
                    .map_err(damaged)?
                    .or(command);
            }
        }
        let command = command
            .ok_or_else(|| UnknownCommand("an operation that this version does not know".into()))?;
        let RequestHeader {
            id,
            username: user,
            auth_revision: revision,
        } = header;
        Ok(Self {
            id,
            author: Author { user, revision },
            command,
        })
    }
}

/// The data of a log entry is damaged or contains an unknown operation.
#[derive(Debug, thiserror::Error)]
#[error("log entry: {0}")]
pub struct UnknownCommand(String);

#[cfg(test)]
mod tests {
    use quorate_proto::etcdserverpb::{
        AuthRoleAddRequest, Compare, InternalRaftRequest, LeaseCheckpoint, RequestOp,
    };
    use quorate_testing::mangle::never_panics;

    use super::*;

    #[test]
    fn the_encoding_is_that_of_the_internal_raft_request() {
        let put = PutRequest {
            key: "k".into(),
            value: "v".into(),
            lease: 5,
            ..PutRequest::default()
        };
        let author = Author {
            user: "u".into(),
            revision: 7,
        };
        let proposal = Proposal {
            id: u64::MAX,
            author,
            command: Command::Put(put.clone()),
        };
        let bytes = proposal.encode();
        let theirs = InternalRaftRequest::decode(bytes.clone()).unwrap();
        let header = theirs.header.unwrap();
        assert_eq!(
            (header.id, header.username.as_str(), header.auth_revision),
            (u64::MAX, "u", 7)
        );
        assert_eq!(theirs.put.unwrap(), put);
        assert_eq!(Proposal::id_of(&bytes), Some(u64::MAX));
        assert_eq!(Proposal::decode(bytes).unwrap(), proposal);
    }

    #[test]
    fn headers_of_any_length_leave_no_gap() {
        for id in (0..64).map(|bit| 1 << bit).chain([0]) {
            for name_bytes in 0..130 {
                let author = Author {
                    user: "u".repeat(name_bytes),
                    revision: 7,
                };
                let proposal = Proposal {
                    id,
                    author,
                    command: Command::LeaseRevoke(LeaseRevokeRequest { id: 5 }),
                };
                assert_eq!(Proposal::decode(proposal.encode()).unwrap(), proposal);
            }
        }
    }

    #[test]
    fn unknown_operations_are_not_skipped() {
        // An empty field 15.
        assert!(Proposal::decode(Bytes::from_static(&[0x7a, 0])).is_err());
        assert!(Proposal::decode(Bytes::from_static(&[0xa2, 0x06, 0x7f])).is_err());
    }

    /// A decoded proposal must be equal after it is encoded and decoded again.
    #[test]
    fn mangled_entries_never_panic() {
        let range = RequestOp {
            request: Some(Request::RequestDeleteRange(DeleteRangeRequest::default())),
        };
        let txn = TxnRequest {
            compare: vec![Compare {
                key: "k".into(),
                ..Compare::default()
            }],
            success: vec![range],
            failure: vec![],
        };
        let lease = LeaseCheckpoint {
            id: 7,
            remaining_ttl: 60,
        };
        let good: Vec<_> = [
            Command::Put(PutRequest {
                key: "k".into(),
                value: "v".into(),
                lease: 5,
                ..PutRequest::default()
            }),
            Command::Txn(txn),
            Command::Compact(CompactionRequest {
                revision: 9,
                physical: true,
            }),
            Command::LeaseCheckpoint(LeaseCheckpointRequest {
                checkpoints: vec![lease; 3],
            }),
            Command::MemberUpdate(MemberUpdateRequest {
                id: 3,
                peer_ur_ls: vec!["http://a:1".into()],
            }),
            Command::Auth(AuthCommand::RoleAdd(AuthRoleAddRequest {
                name: "r".into(),
            })),
        ]
        .into_iter()
        .map(|command| {
            Proposal {
                id: 1,
                author: Author {
                    user: "u".into(),
                    revision: 2,
                },
                command,
            }
            .encode()
            .to_vec()
        })
        .collect();
        never_panics(&good, |bytes| {
            if let Ok(proposal) = Proposal::decode(Bytes::copy_from_slice(bytes)) {
                assert_eq!(Proposal::decode(proposal.encode()).unwrap(), proposal);
            }
        });
    }
}
