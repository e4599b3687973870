//! A request for every method, with the access that it requires.

use bytes::Bytes;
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
        WatchCreateRequest, WatchRequest, alarm_request::AlarmAction, request_op,
        watch_request::RequestUnion,
    },
    v3electionpb::{CampaignRequest, LeaderKey, LeaderRequest, ProclaimRequest, ResignRequest},
    v3lockpb::{LockRequest, UnlockRequest},
};

use crate::common::auth::{PASSWORD, grant, put, range};

/// The access that a call requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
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

/// A gRPC method with a request, and the access that it requires.
pub(super) struct Call {
    pub path: &'static str,
    pub request: Bytes,
    pub access: Access,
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
pub(super) fn calls() -> Vec<Call> {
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
pub(super) fn coordination_calls() -> Vec<Call> {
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
pub(super) fn calls_with_leases_of_other_users() -> [Call; 2] {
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
