//! The paths of the JSON gateway, and the method of the client API behind each. Source: etcd 3.7,
//! `api/etcdserverpb/gw/rpc.pb.gw.go`.

use std::{collections::HashMap, sync::LazyLock};

use http::Uri;
use quorate_proto::json::Method;

/// A path, without `/v3/`, and its method.
pub(crate) const PATHS: &[(&str, &str, &str)] = &[
    ("kv/range", "etcdserverpb.KV", "Range"),
    ("kv/put", "etcdserverpb.KV", "Put"),
    ("kv/deleterange", "etcdserverpb.KV", "DeleteRange"),
    ("kv/txn", "etcdserverpb.KV", "Txn"),
    ("kv/compaction", "etcdserverpb.KV", "Compact"),
    ("watch", "etcdserverpb.Watch", "Watch"),
    ("lease/grant", "etcdserverpb.Lease", "LeaseGrant"),
    ("lease/revoke", "etcdserverpb.Lease", "LeaseRevoke"),
    ("kv/lease/revoke", "etcdserverpb.Lease", "LeaseRevoke"),
    ("lease/keepalive", "etcdserverpb.Lease", "LeaseKeepAlive"),
    ("lease/timetolive", "etcdserverpb.Lease", "LeaseTimeToLive"),
    (
        "kv/lease/timetolive",
        "etcdserverpb.Lease",
        "LeaseTimeToLive",
    ),
    ("lease/leases", "etcdserverpb.Lease", "LeaseLeases"),
    ("kv/lease/leases", "etcdserverpb.Lease", "LeaseLeases"),
    ("cluster/member/add", "etcdserverpb.Cluster", "MemberAdd"),
    (
        "cluster/member/remove",
        "etcdserverpb.Cluster",
        "MemberRemove",
    ),
    (
        "cluster/member/update",
        "etcdserverpb.Cluster",
        "MemberUpdate",
    ),
    ("cluster/member/list", "etcdserverpb.Cluster", "MemberList"),
    (
        "cluster/member/promote",
        "etcdserverpb.Cluster",
        "MemberPromote",
    ),
    ("maintenance/alarm", "etcdserverpb.Maintenance", "Alarm"),
    ("maintenance/status", "etcdserverpb.Maintenance", "Status"),
    (
        "maintenance/defragment",
        "etcdserverpb.Maintenance",
        "Defragment",
    ),
    ("maintenance/hash", "etcdserverpb.Maintenance", "Hash"),
    ("maintenance/hashkv", "etcdserverpb.Maintenance", "HashKV"),
    (
        "maintenance/snapshot",
        "etcdserverpb.Maintenance",
        "Snapshot",
    ),
    (
        "maintenance/transfer-leadership",
        "etcdserverpb.Maintenance",
        "MoveLeader",
    ),
    (
        "maintenance/downgrade",
        "etcdserverpb.Maintenance",
        "Downgrade",
    ),
    ("auth/enable", "etcdserverpb.Auth", "AuthEnable"),
    ("auth/disable", "etcdserverpb.Auth", "AuthDisable"),
    ("auth/status", "etcdserverpb.Auth", "AuthStatus"),
    ("auth/authenticate", "etcdserverpb.Auth", "Authenticate"),
    ("auth/user/add", "etcdserverpb.Auth", "UserAdd"),
    ("auth/user/get", "etcdserverpb.Auth", "UserGet"),
    ("auth/user/list", "etcdserverpb.Auth", "UserList"),
    ("auth/user/delete", "etcdserverpb.Auth", "UserDelete"),
    (
        "auth/user/changepw",
        "etcdserverpb.Auth",
        "UserChangePassword",
    ),
    ("auth/user/grant", "etcdserverpb.Auth", "UserGrantRole"),
    ("auth/user/revoke", "etcdserverpb.Auth", "UserRevokeRole"),
    ("auth/role/add", "etcdserverpb.Auth", "RoleAdd"),
    ("auth/role/get", "etcdserverpb.Auth", "RoleGet"),
    ("auth/role/list", "etcdserverpb.Auth", "RoleList"),
    ("auth/role/delete", "etcdserverpb.Auth", "RoleDelete"),
    (
        "auth/role/grant",
        "etcdserverpb.Auth",
        "RoleGrantPermission",
    ),
    (
        "auth/role/revoke",
        "etcdserverpb.Auth",
        "RoleRevokePermission",
    ),
    ("lock/lock", "v3lockpb.Lock", "Lock"),
    ("lock/unlock", "v3lockpb.Lock", "Unlock"),
    ("election/campaign", "v3electionpb.Election", "Campaign"),
    ("election/proclaim", "v3electionpb.Election", "Proclaim"),
    ("election/leader", "v3electionpb.Election", "Leader"),
    ("election/observe", "v3electionpb.Election", "Observe"),
    ("election/resign", "v3electionpb.Election", "Resign"),
];

/// A method of the client API, and its path in gRPC.
pub(crate) struct Route {
    pub method: Method,
    pub grpc: Uri,
}

impl Route {
    /// Finds the route of a path such as `/v3/kv/put`.
    pub(crate) fn find(path: &str) -> Option<&'static Self> {
        static ROUTES: LazyLock<HashMap<&str, Route>> = LazyLock::new(|| {
            let route = |service: &str, method: &str| Route {
                method: Method::named(service, method),
                grpc: format!("/{service}/{method}")
                    .parse()
                    .expect("names of methods are valid in a path"),
            };
            PATHS
                .iter()
                .map(|(path, service, method)| (*path, route(service, method)))
                .collect()
        });
        // Other paths, such as that of the metrics, must not load the descriptors into memory.
        strip_version(path).and_then(|path| ROUTES.get(path))
    }
}

/// Removes the version from the beginning of a path. `None` if the path is not for the JSON
/// gateway.
pub(crate) fn strip_version(path: &str) -> Option<&str> {
    path.strip_prefix("/v3/")
        .or_else(|| path.strip_prefix("/v3beta/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_method_but_range_stream_has_a_path() {
        let set: prost_types::FileDescriptorSet =
            prost::Message::decode(quorate_proto::PUBLIC_DESCRIPTORS).unwrap();
        for file in &set.file {
            for service in &file.service {
                let name = format!("{}.{}", file.package(), service.name());
                for method in &service.method {
                    let is_served = PATHS
                        .iter()
                        .any(|(_, service, served)| *service == name && *served == method.name());
                    assert_eq!(
                        is_served,
                        method.name() != "RangeStream",
                        "{name}/{}",
                        method.name()
                    );
                }
            }
        }
        assert!(
            PATHS
                .iter()
                .all(|(path, ..)| Route::find(&format!("/v3/{path}")).is_some())
        );
    }

    #[test]
    fn paths_have_a_known_version() {
        assert_eq!(
            Route::find("/v3beta/kv/put").unwrap().grpc,
            "/etcdserverpb.KV/Put"
        );
        for path in [
            "/v3",
            "/v3alpha/kv/put",
            "/v3/kv",
            "/v3/kv/put/",
            "/v3//kv/put",
            "kv/put",
        ] {
            assert!(Route::find(path).is_none(), "{path}");
        }
    }
}
