//! Permissions in special cases, and passwords that must not reach the disk.

use std::{fs, path::Path};

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        AlarmRequest, CompactionRequest, HashKvRequest, LeaseGrantRequest, LeaseKeepAliveRequest,
        LeaseLeasesRequest, LeaseRevokeRequest, LeaseTimeToLiveRequest, MemberListRequest,
        MemberPromoteRequest, MoveLeaderRequest, PutRequest, RequestOp, StatusRequest, TxnRequest,
        WatchCreateRequest, WatchRequest, WatchResponse, request_op::Request as Op,
        watch_request::RequestUnion,
    },
};
use tonic::Request;

use crate::common::{
    Clients, Cluster,
    auth::{
        BAD_TOKEN, DENIED, NO_USER, PASSWORD, cluster, enable, grant, leader, log_in, put, range,
        refused, with_token,
    },
    wait_until,
};

async fn first_watch_response(
    clients: &mut Clients,
    token: &str,
    key: &str,
    range_end: &str,
) -> WatchResponse {
    let key = key.to_owned().into();
    let range_end = range_end.to_owned().into();
    let create = WatchCreateRequest {
        key,
        range_end,
        ..Default::default()
    };
    let request = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(create)),
    };
    let (sender, requests) = tokio::sync::mpsc::channel(1);
    sender.send(request).await.unwrap();
    let requests = tokio_stream::wrappers::ReceiverStream::new(requests);
    let mut stream = clients
        .watch
        .watch(with_token(token, requests))
        .await
        .unwrap()
        .into_inner();
    stream.message().await.unwrap().expect("an answer")
}

/// A watch needs the permission to read its whole range.
#[tokio::test]
async fn open_ended_watch_needs_permission_for_its_range() {
    let cluster = cluster(1, &[], &[(Type::Read, "k", "")]).await;
    let mut clients = cluster.clients().await;
    let alice = log_in(&mut clients, "alice").await;
    let one = first_watch_response(&mut clients, &alice, "k", "").await;
    assert!(one.created && !one.canceled);
    for (key, range_end) in [("k", "\0"), ("", "\0"), ("k", "l"), ("", "")] {
        let open = first_watch_response(&mut clients, &alice, key, range_end).await;
        assert!(
            open.created && open.canceled && open.watch_id == -1,
            "{key:?} {range_end:?}: {open:?}"
        );
        assert_eq!(
            open.cancel_reason,
            "rpc error: code = PermissionDenied desc = etcdserver: permission denied"
        );
    }
    let anonymous = first_watch_response(&mut clients, "", "k", "").await;
    assert_eq!(
        anonymous.cancel_reason,
        "rpc error: code = InvalidArgument desc = etcdserver: user name is empty"
    );
    let wrong = first_watch_response(&mut clients, "no.such", "k", "").await;
    assert_eq!(
        wrong.cancel_reason,
        "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token"
    );
}

fn nested_txn(depth: usize, op: Op) -> TxnRequest {
    let mut txn = TxnRequest {
        success: vec![RequestOp { request: Some(op) }],
        ..Default::default()
    };
    for _ in 0..depth {
        txn = TxnRequest {
            success: vec![RequestOp {
                request: Some(Op::RequestTxn(txn)),
            }],
            ..Default::default()
        };
    }
    txn
}

#[tokio::test]
async fn nested_transactions_are_checked() {
    let cluster = cluster(1, &[], &[(Type::Readwrite, "a", "b")]).await;
    let mut clients = cluster.clients().await;
    let alice = log_in(&mut clients, "alice").await;
    for depth in 0..3 {
        clients
            .kv
            .txn(with_token(
                &alice,
                nested_txn(depth, Op::RequestPut(put("a"))),
            ))
            .await
            .unwrap();
        for op in [Op::RequestPut(put("z")), Op::RequestRange(range("a", "\0"))] {
            assert_eq!(
                refused(
                    clients
                        .kv
                        .txn(with_token(&alice, nested_txn(depth, op)))
                        .await
                ),
                DENIED,
                "{depth}"
            );
        }
    }
}

#[tokio::test]
async fn nested_put_with_prev_kv_needs_read_permission() {
    let cluster = cluster(1, &[], &[(Type::Write, "w", "")]).await;
    let mut clients = cluster.clients().await;
    let alice = log_in(&mut clients, "alice").await;
    for depth in 0..3 {
        clients
            .kv
            .txn(with_token(
                &alice,
                nested_txn(depth, Op::RequestPut(put("w"))),
            ))
            .await
            .unwrap();
        let with_prev_kv = Op::RequestPut(PutRequest {
            prev_kv: true,
            ..put("w")
        });
        assert_eq!(
            refused(
                clients
                    .kv
                    .txn(with_token(&alice, nested_txn(depth, with_prev_kv)))
                    .await
            ),
            DENIED
        );
    }
}

#[tokio::test]
async fn nested_put_with_lease_needs_permission_for_its_keys() {
    let cluster = cluster(1, &[], &[(Type::Readwrite, "a", "b")]).await;
    let mut clients = cluster.clients().await;
    let root = log_in(&mut clients, "root").await;
    let alice = log_in(&mut clients, "alice").await;
    clients
        .lease
        .lease_grant(with_token(&root, LeaseGrantRequest { id: 7, ttl: 600 }))
        .await
        .unwrap();
    clients
        .kv
        .put(with_token(
            &root,
            PutRequest {
                lease: 7,
                ..put("z")
            },
        ))
        .await
        .unwrap();
    let leased = PutRequest {
        lease: 7,
        ..put("a")
    };
    assert_eq!(
        refused(clients.kv.put(with_token(&alice, leased.clone())).await),
        DENIED
    );
    for depth in 0..3 {
        let txn = nested_txn(depth, Op::RequestPut(leased.clone()));
        assert_eq!(
            refused(clients.kv.txn(with_token(&alice, txn)).await),
            DENIED
        );
    }
}

#[tokio::test]
async fn maintenance_and_lease_calls_need_a_user() {
    let cluster = cluster(1, &[], &[]).await;
    let Clients {
        mut kv,
        mut lease,
        mut maintenance,
        cluster: mut members,
        ..
    } = cluster.clients().await;
    assert_eq!(
        refused(
            members
                .member_list(MemberListRequest {
                    linearizable: false
                })
                .await
        ),
        NO_USER
    );
    assert_eq!(
        refused(maintenance.alarm(AlarmRequest::default()).await),
        NO_USER
    );
    assert_eq!(refused(maintenance.status(StatusRequest {}).await), NO_USER);
    assert_eq!(
        refused(
            kv.compact(CompactionRequest {
                revision: 1,
                physical: false
            })
            .await
        ),
        NO_USER
    );
    assert_eq!(
        refused(
            lease
                .lease_grant(LeaseGrantRequest { id: 7, ttl: 60 })
                .await
        ),
        NO_USER
    );
    assert_eq!(
        refused(lease.lease_revoke(LeaseRevokeRequest { id: 7 }).await),
        NO_USER
    );
    assert_eq!(
        refused(
            lease
                .lease_time_to_live(LeaseTimeToLiveRequest { id: 7, keys: false })
                .await
        ),
        NO_USER
    );
    assert_eq!(
        refused(lease.lease_leases(LeaseLeasesRequest {}).await),
        NO_USER
    );
    let renewal = tokio_stream::iter([LeaseKeepAliveRequest { id: 7 }]);
    let mut stream = lease.lease_keep_alive(renewal).await.unwrap().into_inner();
    assert_eq!(refused(stream.message().await), NO_USER);
}

/// As in etcd, the token is checked before the TTL.
#[tokio::test]
async fn lease_ttl_is_checked_after_the_token() {
    let cluster = cluster(1, &[], &[]).await;
    let mut clients = cluster.clients().await;
    let alice = log_in(&mut clients, "alice").await;
    let mut grant = async |token: &str| {
        let request = LeaseGrantRequest {
            id: 7,
            ttl: 9_000_000_001,
        };
        refused(clients.lease.lease_grant(with_token(token, request)).await)
    };
    assert_eq!(grant("").await, NO_USER);
    assert_eq!(grant("no.such").await, BAD_TOKEN);
    assert_eq!(grant(&alice).await, "etcdserver: too large lease TTL");
}

#[tokio::test]
async fn bearer_prefix_is_accepted() {
    let cluster = cluster(1, &[], &[]).await;
    let mut clients = cluster.clients().await;
    let root = log_in(&mut clients, "root").await;
    for (name, value) in [
        ("token", root.clone()),
        ("authorization", root.clone()),
        ("authorization", format!("Bearer {root}")),
    ] {
        let mut request = Request::new(put("a"));
        request.metadata_mut().insert(name, value.parse().unwrap());
        clients.kv.put(request).await.unwrap();
    }
}

#[tokio::test]
async fn passwords_and_tokens_are_not_written_to_disk() {
    let cluster = cluster(1, &["--log-level=debug"], &[]).await;
    let mut clients = cluster.clients().await;
    let root = log_in(&mut clients, "root").await;
    clients
        .kv
        .put(with_token(&root, put("a-key-that-is-written")))
        .await
        .unwrap();
    let (random_part, _) = root.split_once('.').unwrap();
    let written = read_all_files(cluster.dir());
    let has = |text: &str| {
        written
            .windows(text.len())
            .any(|window| window == text.as_bytes())
    };
    assert!(has("a-key-that-is-written"), "the files were read");
    assert!(!has(PASSWORD), "the password was written to disk");
    assert!(!has(random_part), "the token was written to disk");
}

fn read_all_files(dir: &Path) -> Vec<u8> {
    let mut bytes = Vec::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            bytes.extend(read_all_files(&path));
        } else {
            bytes.extend(fs::read(&path).unwrap());
        }
    }
    bytes
}

#[tokio::test]
async fn empty_permission_range_is_refused() {
    let cluster = cluster(1, &[], &[]).await;
    let mut clients = cluster.clients().await;
    let root = log_in(&mut clients, "root").await;
    for (key, range_end) in [("", ""), ("", "\0"), ("b", "a"), ("b", "b")] {
        let granted = clients
            .auth
            .role_grant_permission(with_token(&root, grant("r", Type::Read, key, range_end)))
            .await;
        assert_eq!(
            refused(granted),
            "etcdserver: invalid auth management",
            "{key:?} {range_end:?}"
        );
    }
}

#[tokio::test]
async fn snapshot_contains_users_and_permissions() {
    let flags = [
        "--bcrypt-cost=4",
        "--snapshot-catchup-entries=10",
        "--snapshot-count=10",
    ];
    let mut cluster = Cluster::stable(3, &flags).await;
    let stopped = (cluster.leader().await + 1) % 3;
    let running = (stopped + 1) % 3;
    cluster.members[stopped].kill();
    let mut clients = Clients::to(&cluster.members[running].endpoint()).await;
    let target_id = clients.status().await.unwrap().header.unwrap().member_id;
    enable(&mut clients, &[(Type::Readwrite, "a", "b")]).await;
    let root = log_in(&mut clients, "root").await;
    let alice = log_in(&mut clients, "alice").await;
    let value = vec![b'x'; 8 * 1024];
    for number in 0..300 {
        let put = PutRequest {
            key: format!("a{number}").into(),
            value: value.clone().into(),
            ..Default::default()
        };
        clients.kv.put(with_token(&alice, put)).await.unwrap();
    }
    // A physical compaction waits for a flush, after which the log is cut.
    clients
        .kv
        .compact(with_token(
            &root,
            CompactionRequest {
                revision: 2,
                physical: true,
            },
        ))
        .await
        .unwrap();
    // A leader keeps its log for a stopped follower, so the sender leads only after its cut.
    let mut leader = Clients::to(&cluster.members[(running + 1) % 3].endpoint()).await;
    let transfer = with_token(&root, MoveLeaderRequest { target_id });
    leader.maintenance.move_leader(transfer).await.unwrap();
    cluster.members[stopped].restart().await;
    wait_until("the member has received a snapshot", async || {
        cluster.members[stopped]
            .log_text()
            .contains("received a snapshot")
    })
    .await;
    let mut restarted = Clients::to(&cluster.members[stopped].endpoint()).await;
    restarted
        .kv
        .put(with_token(&alice, put("a")))
        .await
        .unwrap();
    assert_eq!(
        refused(restarted.kv.put(with_token(&alice, put("z"))).await),
        DENIED
    );
    assert_eq!(
        refused(restarted.kv.range(with_token(&alice, range("z", ""))).await),
        DENIED
    );
    assert_eq!(refused(restarted.kv.put(put("a")).await), NO_USER);
    log_in(&mut restarted, "bob").await;
    let hash = async |clients: &mut Clients| {
        clients
            .kv
            .range(with_token(&root, range("a", "")))
            .await
            .unwrap();
        let answer = clients
            .maintenance
            .hash_kv(with_token(&root, HashKvRequest { revision: 0 }))
            .await
            .unwrap()
            .into_inner();
        (answer.hash, answer.hash_revision)
    };
    assert_eq!(hash(&mut restarted).await, hash(&mut clients).await);
}

#[tokio::test]
async fn forwarded_promotion_keeps_its_callers_permissions() {
    let cluster = Cluster::stable(3, &["--bcrypt-cost=4"]).await;
    enable(&mut cluster.clients().await, &[]).await;
    let root = log_in(&mut cluster.clients().await, "root").await;
    let follower = (leader(&cluster, &root).await + 1) % 3;
    let mut clients = Clients::to(&cluster.members[follower].endpoint()).await;
    let root = log_in(&mut clients, "root").await;
    let alice = log_in(&mut clients, "alice").await;
    let promote = MemberPromoteRequest { id: 404 };
    assert_eq!(
        refused(
            clients
                .cluster
                .member_promote(with_token(&root, promote))
                .await
        ),
        "etcdserver: member not found"
    );
    assert_eq!(
        refused(
            clients
                .cluster
                .member_promote(with_token(&alice, promote))
                .await
        ),
        DENIED
    );
    assert_eq!(
        refused(clients.cluster.member_promote(promote).await),
        NO_USER
    );
}
