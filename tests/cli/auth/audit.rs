//! The audit log: its contents, and that it is complete.

use std::{collections::BTreeSet, path::Path, time::Duration};

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        AuthRoleAddRequest, AuthStatusRequest, AuthUserAddRequest, AuthUserChangePasswordRequest,
        AuthUserDeleteRequest, AuthenticateRequest, CompactionRequest, DefragmentRequest,
        DeleteRangeRequest, LeaseGrantRequest, LeaseRevokeRequest, MemberAddRequest,
        MemberRemoveRequest, MoveLeaderRequest, PutRequest, RequestOp, TxnRequest,
        request_op::Request as Op,
    },
};
use serde_json::Value;
use tokio::time::timeout;

use crate::common::{
    Clients, Cluster, ServerCommand,
    auth::{BAD_TOKEN, DENIED, NO_USER, cluster, enable, log_in, put, range, refused, with_token},
    wait_for,
};

fn lines(path: &Path) -> Vec<Value> {
    let text = std::fs::read_to_string(path).unwrap();
    // The last line may be written only in part.
    let complete = text
        .split_inclusive('\n')
        .filter(|line| line.ends_with('\n'));
    complete
        .map(|line| serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}")))
        .collect()
}

async fn start_with_audit_log(
    flags: &[&str],
    grants: &[(Type, &str, &str)],
) -> (Cluster, tempfile::TempDir, std::path::PathBuf) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit.jsonl");
    let flag = format!("--audit-log={}", path.display());
    (
        cluster(1, &[&[flag.as_str()], flags].concat(), grants).await,
        dir,
        path,
    )
}

/// Waits until the verdict of the last line contains `last`, and returns all lines.
async fn entries(path: &Path, last: &str) -> Vec<Value> {
    wait_for("the audit log has all entries", async || {
        let lines = lines(path);
        lines.last()?["verdict"]
            .as_str()?
            .contains(last)
            .then_some(lines)
    })
    .await
}

/// Returns user, operation, subject and verdict of a line.
fn columns(line: &Value) -> (String, String, String, String) {
    let text = |field: &str| line[field].as_str().unwrap_or_default().to_owned();
    (
        text("user"),
        text("operation"),
        text("subject"),
        text("verdict"),
    )
}

#[tokio::test]
async fn unauthorized_requests_are_audited() {
    let (cluster, _dir, path) = start_with_audit_log(&[], &[]).await;
    let mut clients = cluster.clients().await;
    let alice = log_in(&mut clients, "alice").await;
    let add = AuthUserAddRequest {
        name: "eve".into(),
        password: "p".into(),
        ..Default::default()
    };
    assert_eq!(
        refused(clients.auth.user_add(with_token(&alice, add)).await),
        DENIED
    );
    let change = AuthUserChangePasswordRequest {
        name: "root".into(),
        password: "p".into(),
        ..Default::default()
    };
    assert_eq!(
        refused(
            clients
                .auth
                .user_change_password(with_token("", change))
                .await
        ),
        NO_USER
    );
    assert_eq!(
        refused(
            clients
                .kv
                .compact(with_token(
                    &alice,
                    CompactionRequest {
                        revision: 1,
                        physical: false
                    }
                ))
                .await
        ),
        DENIED
    );
    assert_eq!(
        refused(
            clients
                .cluster
                .member_remove(with_token(&alice, MemberRemoveRequest { id: 7 }))
                .await
        ),
        DENIED
    );
    assert_eq!(
        refused(
            clients
                .maintenance
                .move_leader(with_token(&alice, MoveLeaderRequest { target_id: 7 }))
                .await
        ),
        DENIED
    );
    assert_eq!(
        refused(
            clients
                .maintenance
                .defragment(with_token(&alice, DefragmentRequest {}))
                .await
        ),
        DENIED
    );
    // Refused when the command is applied, with the same error.
    let delete = AuthUserDeleteRequest { name: "eve".into() };
    assert_eq!(
        refused(clients.auth.user_delete(with_token(&alice, delete)).await),
        DENIED
    );
    assert_eq!(
        refused(clients.kv.put(with_token("no.such", put("k"))).await),
        BAD_TOKEN
    );
    let wrong = AuthenticateRequest {
        name: "n".repeat(10_000),
        password: "p".into(),
    };
    clients.auth.authenticate(wrong).await.unwrap_err();
    let expected = [
        ("alice", "user add", "eve", DENIED),
        ("", "user change password", "root", NO_USER),
        ("alice", "compact", "1", DENIED),
        ("alice", "member remove", "7", DENIED),
        ("alice", "move leader", "7", DENIED),
        ("alice", "defragment", "", DENIED),
        ("alice", "user delete", "eve", DENIED),
        ("", "put", "", BAD_TOKEN),
        (
            "",
            "login",
            &"n".repeat(256),
            "etcdserver: authentication failed, invalid user ID or password",
        ),
    ];
    let entries = entries(&path, "authentication failed").await;
    let columns: Vec<_> = entries[entries.len() - expected.len()..]
        .iter()
        .map(columns)
        .collect();
    let expected = expected.map(expected_columns);
    assert_eq!(columns, expected);
}

/// Converts an expected line for comparison with [`columns`].
fn expected_columns(
    (user, operation, subject, verdict): (&str, &str, &str, &str),
) -> (String, String, String, String) {
    (
        user.to_owned(),
        operation.to_owned(),
        subject.to_owned(),
        verdict.to_owned(),
    )
}

/// Requests with invalid fields or sizes, and writes when the quota is exceeded.
#[tokio::test]
async fn invalid_requests_are_audited() {
    let (cluster, _dir, path) = start_with_audit_log(&["--quota-backend-bytes=1"], &[]).await;
    let mut clients = cluster.clients().await;
    let root = log_in(&mut clients, "root").await;
    let no_key = "etcdserver: key is not provided";
    let duplicate = "etcdserver: duplicate key given in txn request";
    assert_eq!(
        refused(clients.kv.put(with_token(&root, put(""))).await),
        no_key
    );
    let delete = DeleteRangeRequest::default();
    assert_eq!(
        refused(clients.kv.delete_range(with_token(&root, delete)).await),
        no_key
    );
    let op = || RequestOp {
        request: Some(Op::RequestPut(put("k"))),
    };
    let twice = TxnRequest {
        success: vec![op(), op()],
        ..Default::default()
    };
    assert_eq!(
        refused(clients.kv.txn(with_token(&root, twice)).await),
        duplicate
    );
    let no_space = "etcdserver: mvcc: database space exceeded";
    assert_eq!(
        refused(clients.kv.put(with_token(&root, put("k"))).await),
        no_space
    );
    assert_eq!(
        refused(
            clients
                .lease
                .lease_grant(with_token(&root, LeaseGrantRequest { id: 7, ttl: 60 }))
                .await
        ),
        no_space
    );
    let urls = MemberAddRequest {
        peer_ur_ls: vec!["nonsense".into()],
        is_learner: false,
    };
    let bad_urls = "etcdserver: given member URLs are invalid";
    assert_eq!(
        refused(clients.cluster.member_add(with_token(&root, urls)).await),
        bad_urls
    );
    let long = "bcrypt: password length exceeds 72 bytes";
    let add = AuthUserAddRequest {
        name: "eve".into(),
        password: "p".repeat(73),
        ..Default::default()
    };
    assert_eq!(
        refused(clients.auth.user_add(with_token(&root, add.clone())).await),
        long
    );
    // As in etcd, the length is checked before the permission.
    assert_eq!(
        refused(clients.auth.user_add(with_token("", add)).await),
        long
    );
    let expected = [
        ("root", "put", "", no_key),
        ("root", "delete", "", no_key),
        ("root", "txn", "", duplicate),
        ("root", "put", "", no_space),
        ("root", "lease grant", "0000000000000007", no_space),
        ("root", "member add", "nonsense", bad_urls),
        ("root", "user add", "eve", long),
        ("", "user add", "eve", long),
    ];
    let expected = expected.map(expected_columns);
    let columns: Vec<_> = wait_for("the audit log has all entries", async || {
        let refused: Vec<_> = lines(&path)
            .iter()
            .filter(|line| line["verdict"] != "ok")
            .map(columns)
            .collect();
        (refused.len() >= expected.len()).then_some(refused)
    })
    .await;
    assert_eq!(columns, expected);
}

#[tokio::test]
async fn too_long_lease_grant_is_audited() {
    let (cluster, _dir, path) = start_with_audit_log(&[], &[]).await;
    let mut clients = cluster.clients().await;
    let root = log_in(&mut clients, "root").await;
    let long = LeaseGrantRequest {
        id: 7,
        ttl: i64::MAX,
    };
    assert_eq!(
        refused(clients.lease.lease_grant(with_token(&root, long)).await),
        "etcdserver: too large lease TTL"
    );
    let entries = entries(&path, "too large lease TTL").await;
    assert_eq!(columns(entries.last().unwrap()).1, "lease grant");
}

#[tokio::test]
async fn audit_log_names_changed_keys_and_revisions() {
    let (cluster, _dir, path) = start_with_audit_log(&[], &[]).await;
    let mut clients = cluster.clients().await;
    let root = log_in(&mut clients, "root").await;
    clients
        .lease
        .lease_grant(with_token(&root, LeaseGrantRequest { id: 7, ttl: 600 }))
        .await
        .unwrap();
    for key in ["a", "b"] {
        clients
            .kv
            .put(with_token(
                &root,
                PutRequest {
                    lease: 7,
                    ..put(key)
                },
            ))
            .await
            .unwrap();
    }
    clients
        .lease
        .lease_revoke(with_token(&root, LeaseRevokeRequest { id: 7 }))
        .await
        .unwrap();
    let op = |key: &str| RequestOp {
        request: Some(Op::RequestPut(put(key))),
    };
    let txn = TxnRequest {
        success: vec![op("taken")],
        failure: vec![op("not")],
        ..Default::default()
    };
    clients.kv.txn(with_token(&root, txn)).await.unwrap();
    let before = clients
        .auth
        .auth_status(AuthStatusRequest {})
        .await
        .unwrap()
        .into_inner()
        .auth_revision;
    clients
        .auth
        .role_add(with_token(&root, AuthRoleAddRequest { name: "s".into() }))
        .await
        .unwrap();
    let entries = wait_for("the audit log has all entries", async || {
        let lines = lines(&path);
        (lines.last()?["subject"] == "s").then_some(lines)
    })
    .await;
    let [.., revoke, txn, role] = entries.as_slice() else {
        panic!("{entries:?}")
    };
    assert_eq!(
        (&revoke["operation"], &revoke["revision"]),
        (&"lease revoke".into(), &4.into())
    );
    let keys: Vec<_> = revoke["ranges"]
        .as_array()
        .unwrap()
        .iter()
        .map(|range| range["key"].as_str().unwrap())
        .collect();
    assert_eq!(keys, ["a", "b"]);
    assert_eq!(
        (
            &txn["ranges"].as_array().unwrap().len(),
            &txn["ranges"][0]["key"]
        ),
        (&1, &"taken".into())
    );
    assert_eq!(
        (&role["revision"], &role["auth_revision"]),
        (&Value::Null, &(before + 1).into())
    );
}

/// Renames the file as logrotate does.
#[tokio::test]
async fn audit_log_survives_rotation() {
    let (cluster, dir, path) = start_with_audit_log(&[], &[]).await;
    let mut clients = cluster.clients().await;
    let root = log_in(&mut clients, "root").await;
    let moved = dir.path().join("audit.1");
    std::fs::rename(&path, &moved).unwrap();
    wait_for("a new file is created", async || {
        clients.kv.put(with_token(&root, put("k"))).await.unwrap();
        path.exists().then_some(())
    })
    .await;
    clients
        .kv
        .put(with_token(&root, put("last")))
        .await
        .unwrap();
    wait_for("entries are written to the new file", async || {
        lines(&path)
            .iter()
            .any(|line| line["ranges"][0]["key"] == "last")
            .then_some(())
    })
    .await;
    assert!(
        lines(&moved)
            .iter()
            .all(|line| line["ranges"][0]["key"] != "last")
    );
}

/// A proposed command is applied even if its client disconnects.
#[tokio::test]
async fn writes_of_disconnected_clients_are_audited() {
    let (mut cluster, _dir, path) = start_with_audit_log(&[], &[(Type::Readwrite, "k", "l")]).await;
    let mut clients = cluster.clients().await;
    let alice = log_in(&mut clients, "alice").await;
    // The limit grows until writes are answered. So on any machine, some are cancelled while they
    // are applied.
    let mut limit = Duration::from_micros(100);
    let mut number = 0;
    let mut answered = 0;
    while answered < 20 {
        number += 1;
        match timeout(
            limit,
            clients
                .kv
                .put(with_token(&alice, put(&format!("k{number}")))),
        )
        .await
        {
            Ok(answer) => {
                answer.unwrap();
                answered += 1;
            }
            Err(_) => limit += limit / 32,
        }
    }
    let stored = clients
        .kv
        .range(with_token(&alice, range("k", "l")))
        .await
        .unwrap()
        .into_inner();
    let stored: BTreeSet<String> = stored
        .kvs
        .iter()
        .map(|kv| String::from_utf8(kv.key.to_vec()).unwrap())
        .collect();
    // The server writes all entries before it exits.
    assert!(cluster.members[0].terminate().await.success());
    let entries = lines(&path);
    let entries: BTreeSet<String> = entries
        .iter()
        .filter(|line| line["operation"] == "put" && line["verdict"] == "ok")
        .map(|line| line["ranges"][0]["key"].as_str().unwrap().to_owned())
        .collect();
    assert!(
        stored.len() >= answered,
        "only {} writes were applied",
        stored.len()
    );
    let missing: Vec<_> = stored.difference(&entries).collect();
    assert!(
        missing.is_empty(),
        "{} of {} writes are not in the audit log: {missing:?}",
        missing.len(),
        stored.len()
    );
}

#[tokio::test]
async fn member_logs_the_changes_of_users_and_members_that_were_made_elsewhere() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 2, &["--bcrypt-cost=4"]);
    let path = cluster.dir().join("audit.jsonl");
    cluster.members[1].add_flags(&[&format!("--audit-log={}", path.display())]);
    cluster.members.iter_mut().for_each(|member| member.start());
    cluster.all_ready().await.unwrap();
    let mut clients = Clients::to(&cluster.members[0].endpoint()).await;
    enable(&mut clients, &[]).await;
    let root = log_in(&mut clients, "root").await;
    let delete = AuthUserDeleteRequest { name: "bob".into() };
    clients
        .auth
        .user_delete(with_token(&root, delete))
        .await
        .unwrap();

    let has = |operation: &str| {
        lines(&path)
            .into_iter()
            .find(|line| line["operation"] == operation)
    };
    let deleted = wait_for("the change is logged", async || has("user delete")).await;
    assert!(deleted["user"] == "root" && deleted["subject"] == "bob" && deleted["index"].is_u64());

    // This flag removes the other member without a request of a client.
    cluster.members[1].terminate().await;
    cluster.members[1].add_flags(&["--force-new-cluster"]);
    cluster.members[1].restart().await;
    wait_for("the removal is logged", async || has("member remove")).await;
    let added = lines(&path)
        .into_iter()
        .filter(|line| line["operation"] == "user add");
    assert_eq!(added.count(), 3);
}
