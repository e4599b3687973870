//! Calls every method of every service as five kinds of callers, and checks which are refused.
//!
//! The callers: without a token, with an invalid token, a user without roles, a user with a role,
//! and root.
//!
//! The lock and election services are clients of the other services. So they return the same error
//! texts, but, as in etcd, always with the code `Unknown`.

use std::collections::BTreeSet;

use bytes::{Buf, BufMut, Bytes};
use prost::Message;
use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        AlarmRequest, AuthDisableRequest, AuthEnableRequest, AuthRoleAddRequest,
        AuthRoleDeleteRequest, AuthRoleGetRequest, AuthRoleListRequest,
        AuthRoleRevokePermissionRequest, AuthStatusRequest, AuthUserAddRequest,
        AuthUserChangePasswordRequest, AuthUserDeleteRequest, AuthUserGetRequest,
        AuthUserGrantRoleRequest, AuthUserListRequest, AuthUserRevokeRoleRequest,
        AuthenticateRequest, CompactionRequest, DefragmentRequest, DeleteRangeRequest,
        DowngradeRequest, HashKvRequest, HashRequest, LeaseGrantRequest, LeaseKeepAliveRequest,
        LeaseLeasesRequest, LeaseRevokeRequest, LeaseTimeToLiveRequest, MemberAddRequest,
        MemberListRequest, MemberPromoteRequest, MemberRemoveRequest, MemberUpdateRequest,
        MoveLeaderRequest, PutRequest, RequestOp, SnapshotRequest, StatusRequest, TxnRequest,
        WatchCreateRequest, WatchRequest, WatchResponse, alarm_request::AlarmAction, request_op,
        watch_request::RequestUnion,
    },
    v3electionpb::{CampaignRequest, LeaderKey, LeaderRequest, ProclaimRequest, ResignRequest},
    v3lockpb::{LockRequest, UnlockRequest},
};
use tonic::{
    Code, Status, Streaming,
    client::Grpc,
    codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
    transport::Channel,
};

use crate::common::{
    Clients, DEADLINE, ServerCommand,
    auth::{BAD_TOKEN, DENIED, NO_USER, PASSWORD, cluster, grant, log_in, put, range, with_token},
    connect,
};

const OBSERVE_CLOSED: &str = "EOF";

/// The access that a call requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Access {
    /// Any caller. The token is not checked.
    Nothing,
    /// Any caller, but a token must be valid if there is one.
    ValidToken,
    /// Any user.
    User,
    /// A user with the role `r`, or root.
    Role,
    Root,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Caller {
    Anonymous,
    InvalidToken,
    Bob,
    Alice,
    Root,
}

/// The expected error text; `None` if the caller has access.
fn expected(access: Access, caller: Caller) -> Option<&'static str> {
    match (access, caller) {
        (Access::Nothing, _) => None,
        (_, Caller::InvalidToken) => Some(BAD_TOKEN),
        (Access::ValidToken, _) | (_, Caller::Root) => None,
        (_, Caller::Anonymous) => Some(NO_USER),
        (Access::User, _) | (Access::Role, Caller::Alice) => None,
        (Access::Role | Access::Root, _) => Some(DENIED),
    }
}

/// A gRPC method with a request, and the access that it requires.
struct Call {
    path: &'static str,
    request: Bytes,
    access: Access,
}

fn call(path: &'static str, access: Access, request: impl Message) -> Call {
    Call {
        path,
        request: request.encode_to_vec().into(),
        access,
    }
}

fn txn(request: request_op::Request) -> TxnRequest {
    TxnRequest {
        success: vec![RequestOp {
            request: Some(request),
        }],
        ..Default::default()
    }
}

fn watch(key: &str, range_end: &str) -> WatchRequest {
    let key = key.to_owned().into();
    let range_end = range_end.to_owned().into();
    let create = WatchCreateRequest {
        key,
        range_end,
        ..Default::default()
    };
    WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(create)),
    }
}

fn alarm(action: AlarmAction) -> AlarmRequest {
    AlarmRequest {
        action: action.into(),
        ..Default::default()
    }
}

/// All calls, except locks and elections. Alice may write key `a1` of lease 7, and only root key
/// `z1` of lease 8.
fn calls() -> Vec<Call> {
    use Access::{Nothing, Role, Root, User, ValidToken};
    let delete = |key: &str| DeleteRangeRequest {
        key: key.to_owned().into(),
        ..Default::default()
    };
    let time_left = |id, keys| LeaseTimeToLiveRequest { id, keys };
    vec![
        call("/etcdserverpb.KV/Range", Role, range("a", "b")),
        call("/etcdserverpb.KV/Range", Root, range("a", "\0")),
        call("/etcdserverpb.KV/RangeStream", Role, range("a", "b")),
        call("/etcdserverpb.KV/RangeStream", Root, range("a", "\0")),
        call("/etcdserverpb.KV/Put", Role, put("a")),
        call("/etcdserverpb.KV/Put", Root, put("z")),
        call(
            "/etcdserverpb.KV/Put",
            Root,
            PutRequest {
                lease: 8,
                ..put("a")
            },
        ),
        call("/etcdserverpb.KV/DeleteRange", Role, delete("a9")),
        call("/etcdserverpb.KV/DeleteRange", Root, delete("z9")),
        call(
            "/etcdserverpb.KV/Txn",
            Role,
            txn(request_op::Request::RequestRange(range("a", ""))),
        ),
        call(
            "/etcdserverpb.KV/Txn",
            Root,
            txn(request_op::Request::RequestRange(range("z", ""))),
        ),
        call(
            "/etcdserverpb.KV/Txn",
            Role,
            txn(request_op::Request::RequestPut(put("a"))),
        ),
        call(
            "/etcdserverpb.KV/Txn",
            Root,
            txn(request_op::Request::RequestPut(put("z"))),
        ),
        call(
            "/etcdserverpb.KV/Compact",
            Root,
            CompactionRequest {
                revision: 1 << 40,
                physical: false,
            },
        ),
        call("/etcdserverpb.Watch/Watch", Role, watch("a", "b")),
        call("/etcdserverpb.Watch/Watch", Root, watch("a", "\0")),
        call("/etcdserverpb.Watch/Watch", Root, watch("", "\0")),
        call(
            "/etcdserverpb.Lease/LeaseGrant",
            User,
            LeaseGrantRequest { id: 0, ttl: 60 },
        ),
        call(
            "/etcdserverpb.Lease/LeaseKeepAlive",
            Role,
            LeaseKeepAliveRequest { id: 7 },
        ),
        call(
            "/etcdserverpb.Lease/LeaseKeepAlive",
            Root,
            LeaseKeepAliveRequest { id: 8 },
        ),
        call(
            "/etcdserverpb.Lease/LeaseTimeToLive",
            User,
            time_left(8, false),
        ),
        call(
            "/etcdserverpb.Lease/LeaseTimeToLive",
            Role,
            time_left(7, true),
        ),
        call(
            "/etcdserverpb.Lease/LeaseTimeToLive",
            Root,
            time_left(8, true),
        ),
        call(
            "/etcdserverpb.Lease/LeaseLeases",
            Root,
            LeaseLeasesRequest {},
        ),
        call(
            "/etcdserverpb.Lease/LeaseRevoke",
            Root,
            LeaseRevokeRequest { id: 8 },
        ),
        call(
            "/etcdserverpb.Lease/LeaseRevoke",
            Role,
            LeaseRevokeRequest { id: 7 },
        ),
        call(
            "/etcdserverpb.Lease/LeaseRevoke",
            User,
            LeaseRevokeRequest { id: 404 },
        ),
        call(
            "/etcdserverpb.Cluster/MemberList",
            User,
            MemberListRequest { linearizable: true },
        ),
        call("/etcdserverpb.Cluster/MemberAdd", Root, learner()),
        call(
            "/etcdserverpb.Cluster/MemberRemove",
            Root,
            MemberRemoveRequest { id: 404 },
        ),
        call(
            "/etcdserverpb.Cluster/MemberUpdate",
            Root,
            MemberUpdateRequest {
                id: 404,
                ..Default::default()
            },
        ),
        call(
            "/etcdserverpb.Cluster/MemberPromote",
            Root,
            MemberPromoteRequest { id: 404 },
        ),
        call(
            "/etcdserverpb.Maintenance/Alarm",
            User,
            alarm(AlarmAction::Get),
        ),
        call(
            "/etcdserverpb.Maintenance/Alarm",
            Root,
            alarm(AlarmAction::Activate),
        ),
        call(
            "/etcdserverpb.Maintenance/Alarm",
            Root,
            alarm(AlarmAction::Deactivate),
        ),
        call("/etcdserverpb.Maintenance/Status", User, StatusRequest {}),
        call(
            "/etcdserverpb.Maintenance/Defragment",
            Root,
            DefragmentRequest {},
        ),
        call("/etcdserverpb.Maintenance/Hash", Root, HashRequest {}),
        call(
            "/etcdserverpb.Maintenance/HashKV",
            Root,
            HashKvRequest { revision: 0 },
        ),
        call(
            "/etcdserverpb.Maintenance/Snapshot",
            Root,
            SnapshotRequest {},
        ),
        call(
            "/etcdserverpb.Maintenance/MoveLeader",
            Root,
            MoveLeaderRequest { target_id: 404 },
        ),
        call(
            "/etcdserverpb.Maintenance/Downgrade",
            Root,
            DowngradeRequest::default(),
        ),
        call("/grpc.health.v1.Health/Check", Nothing, ()),
        call(
            "/etcdserverpb.Auth/AuthStatus",
            ValidToken,
            AuthStatusRequest {},
        ),
        call(
            "/etcdserverpb.Auth/Authenticate",
            Nothing,
            AuthenticateRequest {
                name: "bob".into(),
                password: PASSWORD.into(),
            },
        ),
        call("/etcdserverpb.Auth/AuthEnable", Root, AuthEnableRequest {}),
        call(
            "/etcdserverpb.Auth/UserGet",
            Role,
            AuthUserGetRequest {
                name: "alice".into(),
            },
        ),
        call(
            "/etcdserverpb.Auth/UserGet",
            Root,
            AuthUserGetRequest {
                name: "root".into(),
            },
        ),
        call("/etcdserverpb.Auth/UserList", Root, AuthUserListRequest {}),
        call(
            "/etcdserverpb.Auth/RoleGet",
            Role,
            AuthRoleGetRequest { role: "r".into() },
        ),
        call(
            "/etcdserverpb.Auth/RoleGet",
            Root,
            AuthRoleGetRequest {
                role: "root".into(),
            },
        ),
        call("/etcdserverpb.Auth/RoleList", Root, AuthRoleListRequest {}),
        call(
            "/etcdserverpb.Auth/UserAdd",
            Root,
            AuthUserAddRequest {
                name: "eve".into(),
                ..Default::default()
            },
        ),
        call(
            "/etcdserverpb.Auth/UserChangePassword",
            Root,
            AuthUserChangePasswordRequest {
                name: "eve".into(),
                ..Default::default()
            },
        ),
        call(
            "/etcdserverpb.Auth/UserGrantRole",
            Root,
            AuthUserGrantRoleRequest {
                user: "eve".into(),
                role: "root".into(),
            },
        ),
        call(
            "/etcdserverpb.Auth/UserRevokeRole",
            Root,
            AuthUserRevokeRoleRequest {
                name: "eve".into(),
                role: "root".into(),
            },
        ),
        call(
            "/etcdserverpb.Auth/UserDelete",
            Root,
            AuthUserDeleteRequest { name: "eve".into() },
        ),
        call(
            "/etcdserverpb.Auth/RoleAdd",
            Root,
            AuthRoleAddRequest { name: "s".into() },
        ),
        call(
            "/etcdserverpb.Auth/RoleGrantPermission",
            Root,
            grant("s", Type::Read, "a", ""),
        ),
        call(
            "/etcdserverpb.Auth/RoleRevokePermission",
            Root,
            AuthRoleRevokePermissionRequest {
                role: "s".into(),
                key: "a".into(),
                ..Default::default()
            },
        ),
        call(
            "/etcdserverpb.Auth/RoleDelete",
            Root,
            AuthRoleDeleteRequest { role: "s".into() },
        ),
        // Must be last: it disables authentication.
        call(
            "/etcdserverpb.Auth/AuthDisable",
            Root,
            AuthDisableRequest {},
        ),
    ]
}

fn lock(name: &str, lease: i64) -> LockRequest {
    LockRequest {
        name: name.to_owned().into(),
        lease,
    }
}

fn campaign(name: &str, lease: i64) -> CampaignRequest {
    CampaignRequest {
        name: name.to_owned().into(),
        lease,
        value: "v".into(),
    }
}

/// All calls for locks and elections, with the leases and keys of [`calls`]. No call waits, because
/// the caller always holds the lock already.
fn coordination_calls() -> Vec<Call> {
    use Access::{Nothing, Role, Root};
    let leader_key = |name: &str, lease| {
        let key = format!("{name}/{lease}").into();
        Some(LeaderKey {
            name: name.to_owned().into(),
            key,
            rev: 1,
            lease,
        })
    };
    let proclaim = |leader| ProclaimRequest {
        leader,
        value: "w".into(),
    };
    let leader_request = |name: &str| LeaderRequest {
        name: name.to_owned().into(),
    };
    vec![
        call("/v3lockpb.Lock/Lock", Role, lock("a/lock", 7)),
        call("/v3lockpb.Lock/Lock", Root, lock("z/lock", 8)),
        // Any user may get the lease, but only root may put the key.
        call("/v3lockpb.Lock/Lock", Root, lock("z/unleased", 0)),
        call(
            "/v3lockpb.Lock/Unlock",
            Role,
            UnlockRequest {
                key: "a/lock/7".into(),
            },
        ),
        call(
            "/v3lockpb.Lock/Unlock",
            Root,
            UnlockRequest {
                key: "z/lock/8".into(),
            },
        ),
        call(
            "/v3lockpb.Lock/Unlock",
            Role,
            UnlockRequest {
                key: "a/none".into(),
            },
        ),
        call(
            "/v3electionpb.Election/Campaign",
            Role,
            campaign("a/chair", 7),
        ),
        call(
            "/v3electionpb.Election/Campaign",
            Root,
            campaign("z/chair", 8),
        ),
        call(
            "/v3electionpb.Election/Campaign",
            Root,
            campaign("z/unleased chair", 0),
        ),
        // A second campaign proclaims the new value.
        call(
            "/v3electionpb.Election/Campaign",
            Role,
            CampaignRequest {
                value: "again".into(),
                ..campaign("a/chair", 7)
            },
        ),
        call(
            "/v3electionpb.Election/Proclaim",
            Role,
            proclaim(leader_key("a/chair", 7)),
        ),
        call(
            "/v3electionpb.Election/Proclaim",
            Root,
            proclaim(leader_key("z/chair", 8)),
        ),
        call("/v3electionpb.Election/Proclaim", Nothing, proclaim(None)),
        call(
            "/v3electionpb.Election/Leader",
            Role,
            leader_request("a/chair"),
        ),
        call(
            "/v3electionpb.Election/Leader",
            Root,
            leader_request("z/chair"),
        ),
        call(
            "/v3electionpb.Election/Observe",
            Role,
            leader_request("a/chair"),
        ),
        call(
            "/v3electionpb.Election/Observe",
            Root,
            leader_request("z/chair"),
        ),
        call(
            "/v3electionpb.Election/Resign",
            Role,
            ResignRequest {
                leader: leader_key("a/chair", 7),
            },
        ),
        call(
            "/v3electionpb.Election/Resign",
            Root,
            ResignRequest {
                leader: leader_key("z/chair", 8),
            },
        ),
        call(
            "/v3electionpb.Election/Resign",
            Nothing,
            ResignRequest { leader: None },
        ),
    ]
}

/// Locks and elections that attach the caller's key to another user's lease.
fn calls_with_leases_of_other_users() -> [Call; 2] {
    [
        call("/v3lockpb.Lock/Lock", Access::Root, lock("a/other", 8)),
        call(
            "/v3electionpb.Election/Campaign",
            Access::Root,
            campaign("a/other chair", 8),
        ),
    ]
}

/// A learner that is never started. It does not count for the quorum.
fn learner() -> MemberAddRequest {
    MemberAddRequest {
        peer_ur_ls: vec!["http://127.0.0.1:1".into()],
        is_learner: true,
    }
}

#[tokio::test]
async fn every_call_checks_permissions() {
    let all = calls();
    assert_eq!(
        tested_methods(all.iter().chain(&coordination_calls())),
        public_methods(),
        "the test does not call every method"
    );
    check_as_every_caller(&all).await;
}

#[tokio::test]
async fn locks_and_elections_check_key_permissions() {
    let mut all = coordination_calls();
    if !ServerCommand::is_reference_server() {
        all.extend(calls_with_leases_of_other_users());
    }
    check_as_every_caller(&all).await;
}

async fn check_as_every_caller(all: &[Call]) {
    let cluster = cluster(1, &[], &[(Type::Readwrite, "a", "b")]).await;
    let channel = connect(&cluster.members[0].endpoint()).await;
    let mut clients = Clients::over(channel.clone());
    let root = log_in(&mut clients, "root").await;
    for caller in [
        Caller::Anonymous,
        Caller::InvalidToken,
        Caller::Bob,
        Caller::Alice,
        Caller::Root,
    ] {
        let token = match caller {
            Caller::Anonymous => String::new(),
            Caller::InvalidToken => "abcdefghijklmnop.1".into(),
            Caller::Bob => log_in(&mut clients, "bob").await,
            Caller::Alice => log_in(&mut clients, "alice").await,
            Caller::Root => root.clone(),
        };
        ensure_leases(&mut clients, &root).await;
        let before = state(&mut clients, &root).await;
        for Call {
            path,
            request,
            access,
        } in all
        {
            let answer = first_answer(&channel, &token, path, request.clone()).await;
            let actual = access_error(path, answer.as_ref());
            let expected = expected(*access, caller).map(|text| expected_error(path, text));
            if ServerCommand::is_reference_server()
                && expected.is_some()
                && path.ends_with("/Observe")
                && matches!(answer, Ok(None))
            {
                // Another server may end the stream without an error.
                continue;
            }
            assert_eq!(
                actual, expected,
                "{path} as {caller:?}, which needs {access:?}: {answer:?}"
            );
        }
        if matches!(caller, Caller::Anonymous | Caller::InvalidToken) {
            assert_eq!(
                state(&mut clients, &root).await,
                before,
                "{caller:?} changed data"
            );
        }
    }
}

/// Attaches a key to each lease. The leases may exist already.
async fn ensure_leases(clients: &mut Clients, root: &str) {
    for (id, key) in [(7, "a1"), (8, "z1")] {
        match clients
            .lease
            .lease_grant(with_token(root, LeaseGrantRequest { id, ttl: 600 }))
            .await
        {
            Err(status) if status.message() != "etcdserver: lease already exists" => {
                panic!("{status}")
            }
            _ => {}
        }
        clients
            .kv
            .put(with_token(
                root,
                PutRequest {
                    lease: id,
                    ..put(key)
                },
            ))
            .await
            .unwrap();
    }
}

/// Returns the hash of all keys, and the auth revision.
async fn state(clients: &mut Clients, root: &str) -> (u32, u64) {
    let hash = clients
        .maintenance
        .hash_kv(with_token(root, HashKvRequest { revision: 0 }))
        .await
        .unwrap()
        .into_inner()
        .hash;
    let status = clients
        .auth
        .auth_status(with_token(root, AuthStatusRequest {}))
        .await
        .unwrap()
        .into_inner();
    (hash, status.auth_revision)
}

/// The code and text with which a call reports an access error.
fn expected_error(path: &str, text: &str) -> (Code, String) {
    // `Observe` returns the same text for every error.
    let text = if path.ends_with("/Observe") {
        OBSERVE_CLOSED
    } else {
        text
    };
    let code = match text {
        _ if is_coordination(path) => Code::Unknown,
        // A watch is cancelled by a response, which has no code.
        _ if path.ends_with("/Watch") => Code::Ok,
        DENIED => Code::PermissionDenied,
        NO_USER => Code::InvalidArgument,
        _ => Code::Unauthenticated,
    };
    (code, text.to_owned())
}

fn is_coordination(path: &str) -> bool {
    path.starts_with("/v3lockpb.") || path.starts_with("/v3electionpb.")
}

/// Returns the access error of a call. Other errors mean that the caller had access.
fn access_error(path: &str, answer: Result<&Option<Bytes>, &Status>) -> Option<(Code, String)> {
    let (code, text) = match answer {
        Err(status) => (status.code(), status.message().to_owned()),
        Ok(Some(message)) if path.ends_with("/Watch") => {
            let response = WatchResponse::decode(message.clone()).unwrap();
            (
                Code::Ok,
                response
                    .cancel_reason
                    .rsplit_once(" desc = ")
                    .map(|(_, text)| text.to_owned())
                    .unwrap_or_default(),
            )
        }
        Ok(_) => return None,
    };
    let is_access_error = [DENIED, NO_USER, BAD_TOKEN].contains(&text.as_str())
        || (path.ends_with("/Observe") && text == OBSERVE_CLOSED);
    is_access_error.then_some((code, text))
}

fn tested_methods<'c>(calls: impl Iterator<Item = &'c Call>) -> BTreeSet<String> {
    // The health service has no descriptor in our files.
    calls
        .map(|call| call.path.to_owned())
        .filter(|path| !path.starts_with("/grpc.health.v1."))
        .collect()
}

/// The methods of all public services, from their descriptors.
fn public_methods() -> BTreeSet<String> {
    let set = prost_types::FileDescriptorSet::decode(quorate_proto::PUBLIC_DESCRIPTORS).unwrap();
    let mut methods = BTreeSet::new();
    for file in &set.file {
        for service in &file.service {
            let method = |method: &str| format!("/{}.{}/{method}", file.package(), service.name());
            methods.extend(
                service
                    .method
                    .iter()
                    .map(|described| method(described.name())),
            );
        }
    }
    methods
}

/// Sends one request and returns the first response. A unary call is sent as a stream with one
/// message.
async fn first_answer(
    channel: &Channel,
    token: &str,
    path: &'static str,
    request: Bytes,
) -> Result<Option<Bytes>, Status> {
    let mut grpc = Grpc::new(channel.clone());
    grpc.ready().await.expect("the member serves");
    // Some streaming calls respond only while the request stream is open.
    let (sender, requests) = tokio::sync::mpsc::channel(1);
    sender.send(request).await.unwrap();
    let stays_open = path.ends_with("/Watch") || path.ends_with("/LeaseKeepAlive");
    let _open = stays_open.then_some(sender);
    let requests = tokio_stream::wrappers::ReceiverStream::new(requests);
    let answer = async {
        let mut answers: Streaming<Bytes> = grpc
            .streaming(
                with_token(token, requests),
                http::uri::PathAndQuery::from_static(path),
                BytesCodec,
            )
            .await?
            .into_inner();
        answers.message().await
    };
    tokio::time::timeout(DEADLINE, answer)
        .await
        .unwrap_or_else(|_| panic!("no response from {path}"))
}

/// A codec that passes messages as bytes.
#[derive(Clone, Copy, Default)]
struct BytesCodec;

impl Codec for BytesCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for BytesCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, item: Bytes, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put(item);
        Ok(())
    }
}

impl Decoder for BytesCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(from.copy_to_bytes(from.remaining())))
    }
}
