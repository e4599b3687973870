//! Data for migrations, and its comparison.

use std::path::Path;

use quorate_proto::{
    authpb::Permission,
    etcdserverpb::{
        AlarmMember, AlarmRequest, AuthRoleGetRequest, AuthStatusRequest, AuthUserGetRequest,
        AuthUserListRequest, CompactionRequest, DeleteRangeRequest, HashKvRequest,
        LeaseGrantRequest, LeaseLeasesRequest, LeaseTimeToLiveRequest, PutRequest, RangeRequest,
        RequestOp, TxnRequest, request_op::Request as Operation,
    },
    mvccpb::KeyValue,
};
use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::{
    Clients,
    auth::{self, with_token},
};

pub const STEPS: usize = 3000;

/// What must stay the same.
#[derive(Debug, PartialEq)]
pub struct Facts {
    pub revision: i64,
    hash: u32,
    compact_revision: i64,
    pub pairs: Vec<KeyValue>,
    /// Id, granted time and keys of each lease.
    pub leases: Vec<(i64, i64, Vec<Vec<u8>>)>,
    is_auth_enabled: bool,
    auth_revision: u64,
    /// Each user with its roles.
    pub users: Vec<(String, Vec<String>)>,
    permissions: Vec<Permission>,
    pub alarms: Vec<AlarmMember>,
}

pub async fn facts(endpoint: &str) -> Facts {
    let mut clients = Clients::to(endpoint).await;
    let token = auth::log_in(&mut clients, "root").await;
    macro_rules! ask {
        ($client:ident.$method:ident($request:expr)) => {
            clients
                .$client
                .$method(with_token(&token, $request))
                .await
                .unwrap()
                .into_inner()
        };
    }
    let all = ask!(kv.range(RangeRequest {
        key: "\0".into(),
        range_end: "\0".into(),
        ..Default::default()
    }));
    let hash = ask!(maintenance.hash_kv(HashKvRequest { revision: 0 }));
    let mut leases = Vec::new();
    for lease in ask!(lease.lease_leases(LeaseLeasesRequest {})).leases {
        let found = ask!(lease.lease_time_to_live(LeaseTimeToLiveRequest {
            id: lease.id,
            keys: true
        }));
        let mut keys: Vec<_> = found.keys.iter().map(|key| key.to_vec()).collect();
        keys.sort();
        leases.push((lease.id, found.granted_ttl, keys));
    }
    leases.sort();
    let status = ask!(auth.auth_status(AuthStatusRequest {}));
    let mut users = Vec::new();
    for name in ask!(auth.user_list(AuthUserListRequest {})).users {
        let roles = ask!(auth.user_get(AuthUserGetRequest { name: name.clone() })).roles;
        users.push((name, roles));
    }
    Facts {
        revision: all.header.unwrap().revision,
        hash: hash.hash,
        compact_revision: hash.compact_revision,
        pairs: all.kvs,
        leases,
        is_auth_enabled: status.enabled,
        auth_revision: status.auth_revision,
        users,
        permissions: ask!(auth.role_get(AuthRoleGetRequest { role: "r".into() })).perm,
        alarms: ask!(maintenance.alarm(AlarmRequest::default())).alarms,
    }
}

/// Puts and deletes keys, with transactions, leases and a compaction.
pub async fn write_randomly(clients: &mut Clients, seed: u64, steps: usize) {
    let mut random = StdRng::seed_from_u64(seed);
    for id in 1..=5 {
        clients
            .lease
            .lease_grant(LeaseGrantRequest { id, ttl: 3600 * id })
            .await
            .unwrap();
    }
    let mut revision = 1;
    for step in 0..steps {
        let put = |random: &mut StdRng| PutRequest {
            key: format!("app/{}", random.random_range(0..500)).into(),
            value: vec![b'v'; random.random_range(0..2000)].into(),
            lease: if random.random_ratio(1, 5) {
                random.random_range(1..=5)
            } else {
                0
            },
            ..PutRequest::default()
        };
        let from = random.random_range(0..500);
        let delete = DeleteRangeRequest {
            key: format!("app/{from}").into(),
            range_end: format!("app/{from}~").into(),
            ..DeleteRangeRequest::default()
        };
        let header = match random.random_range(0..10) {
            0 => {
                clients
                    .kv
                    .delete_range(delete)
                    .await
                    .unwrap()
                    .into_inner()
                    .header
            }
            1 => {
                let second = PutRequest {
                    key: "other".into(),
                    ..put(&mut random)
                };
                let operations = [
                    Operation::RequestPut(put(&mut random)),
                    Operation::RequestPut(second),
                ];
                let success = operations
                    .map(|operation| RequestOp {
                        request: Some(operation),
                    })
                    .into();
                clients
                    .kv
                    .txn(TxnRequest {
                        success,
                        ..TxnRequest::default()
                    })
                    .await
                    .unwrap()
                    .into_inner()
                    .header
            }
            _ => {
                clients
                    .kv
                    .put(put(&mut random))
                    .await
                    .unwrap()
                    .into_inner()
                    .header
            }
        };
        revision = header.unwrap().revision;
        if step == steps / 2 {
            clients
                .kv
                .compact(CompactionRequest {
                    revision: revision - 100,
                    physical: true,
                })
                .await
                .unwrap();
        }
    }
    assert!(revision > steps as i64 / 2);
}

pub fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// Returns sizes of values, for keys of 8 bytes. Each list is written in turn.
///
/// A record then takes about 58 bytes more than its value in a leaf of bbolt. A leaf takes two
/// records, and further ones up to 3,670 bytes. Its first page has space for 4,080 bytes, and each
/// further one for 4,096.
pub fn value_sizes_around_pages() -> Vec<Vec<usize>> {
    // Four or three records fill a leaf; two fill one, two, three or four pages.
    let boundaries = [
        3670 / 4,
        3670 / 3,
        4080 / 2,
        8176 / 2,
        12_272 / 2,
        16_368 / 2,
    ];
    let around = boundaries
        .into_iter()
        .flat_map(|record| [vec![record - 58 - 10], vec![record - 58 + 10]]);
    around
        .chain([
            vec![100],
            vec![2100, 1800],
            vec![4100, 10],
            vec![500, 3600, 10, 10],
            vec![20_000],
        ])
        .collect()
}
