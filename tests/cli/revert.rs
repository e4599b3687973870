//! `quorate revert` takes changes back from the cluster's own history.

use std::{collections::BTreeMap, process::Stdio};

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        DeleteRangeRequest, LeaseGrantRequest, LeaseRevokeRequest, LeaseTimeToLiveRequest,
        PutRequest,
    },
    mvccpb::KeyValue,
};
use serde_json::json;
use tokio::{
    io::AsyncReadExt,
    process::{Child, Command},
};

use crate::common::{
    Clients, Cluster,
    auth::{self, PASSWORD},
    command, header_revision, put, range_all,
    storage::{compact_all, delete_op, put_op, run, txn},
    wait_until,
};

fn revert_command(cluster: &Cluster, line: &str) -> Command {
    let mut command = command::quorate(&cluster.endpoints(), &["revert", "--command-timeout=1m"]);
    command.args(line.split(' '));
    command
}

/// Runs `revert`, checks its exit code, and returns all that it printed.
async fn revert(cluster: &Cluster, line: &str, code: i32) -> String {
    let output = command::output(&mut revert_command(cluster, line)).await;
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {printed}");
    printed
}

/// Starts `revert` with its output in pipes.
fn start_revert(cluster: &Cluster, line: &str) -> Child {
    let mut command = revert_command(cluster, line);
    command.stdin(Stdio::null());
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    command.spawn().unwrap()
}

async fn all_keys(clients: &mut Clients) -> BTreeMap<String, KeyValue> {
    let kvs = range_all(clients).await.unwrap().kvs.into_iter();
    kvs.map(|kv| (String::from_utf8(kv.key.to_vec()).unwrap(), kv))
        .collect()
}

/// Returns all keys in the form `a=1 b=2`.
async fn contents(clients: &mut Clients) -> String {
    let pair = |(key, kv): (_, KeyValue)| format!("{key}={}", String::from_utf8_lossy(&kv.value));
    let pairs: Vec<_> = all_keys(clients).await.into_iter().map(pair).collect();
    pairs.join(" ")
}

async fn revision(clients: &mut Clients) -> i64 {
    txn(clients, []).await.unwrap()
}

/// Writes `count` keys below `app/`, and deletes them in one revision, which it returns.
async fn fill_and_delete(clients: &mut Clients, count: usize, value: &str) -> i64 {
    let numbers: Vec<_> = (0..count).collect();
    for batch in numbers.chunks(100) {
        let puts = batch.iter().map(|it| put_op(format!("app/{it:06}"), value));
        txn(clients, puts).await.unwrap();
    }
    let request = DeleteRangeRequest {
        key: "app/".into(),
        range_end: "app0".into(),
        prev_kv: false,
    };
    let deleted = clients.kv.delete_range(request).await.unwrap();
    header_revision(&deleted.get_ref().header)
}

async fn put_with_lease(clients: &mut Clients, key: &str, lease: i64) -> i64 {
    let request = PutRequest {
        lease,
        ..auth::put(key)
    };
    header_revision(&clients.kv.put(request).await.unwrap().get_ref().header)
}

#[tokio::test]
async fn transaction_is_shown_and_then_reverted_in_one_revision() {
    let cluster = Cluster::single().await;
    let clients = &mut cluster.clients().await;
    txn(clients, [put_op("a", "1"), put_op("b", "1")])
        .await
        .unwrap();
    let mixed = [put_op("a", "2"), delete_op("b"), put_op("c", "2")];
    let mixed = txn(clients, mixed).await.unwrap();
    let last = put(clients, "aa", "3").await;

    let shown = revert(&cluster, &format!("{mixed} --dry-run --show-values"), 0).await;
    let expected = "changed a\n-2\n+1\nadded b\n+1\nremoved c\n-2\n";
    assert!(shown.starts_with(expected), "{shown}");
    assert!(shown.contains("transaction"), "{shown}");
    let unconfirmed = revert(&cluster, &mixed.to_string(), 7).await;
    assert!(unconfirmed.contains("--yes"), "{unconfirmed}");
    assert_eq!(revision(clients).await, last);

    revert(&cluster, &format!("{mixed} --yes"), 0).await;
    assert_eq!(contents(clients).await, "a=1 aa=3 b=1");
    revert(&cluster, &format!("{mixed} --yes"), 0).await;
    assert_eq!(revision(clients).await, last + 1);

    let again = revert(&cluster, &format!("{} --yes", last + 1), 0).await;
    assert!(again.contains("undo"), "{again}");
    assert_eq!(contents(clients).await, "a=2 aa=3 c=2");
    // An undo has put the keys back as the transaction has left them.
    revert(&cluster, &format!("{mixed} --prefix=a --yes"), 0).await;
    assert_eq!(contents(clients).await, "a=1 aa=3 c=2");
}

#[tokio::test]
async fn keys_that_have_changed_since_need_a_choice() {
    let cluster = Cluster::single().await;
    let clients = &mut cluster.clients().await;
    let keys = ["a", "b", "c"];
    txn(clients, keys.map(|key| put_op(key, "1")))
        .await
        .unwrap();
    let wrong = txn(clients, keys.map(|key| put_op(key, "2")))
        .await
        .unwrap();
    txn(clients, [put_op("a", "3"), delete_op("b")])
        .await
        .unwrap();

    let stopped = revert(&cluster, &format!("{wrong} --yes"), 7).await;
    let named = "changed since: \"a\"\nchanged since: \"b\"\n";
    assert!(stopped.contains(named), "{stopped}");
    assert_eq!(contents(clients).await, "a=3 c=2");
    revert(&cluster, &format!("{wrong} --yes --keep-changed"), 0).await;
    assert_eq!(contents(clients).await, "a=3 c=1");
    revert(&cluster, &format!("{wrong} --yes --overwrite-changed"), 0).await;
    assert_eq!(contents(clients).await, "a=1 b=1 c=1");
}

#[tokio::test]
async fn later_write_of_the_same_value_counts_as_a_change() {
    let cluster = Cluster::single().await;
    let clients = &mut cluster.clients().await;
    let first = put(clients, "a", "1").await;
    txn(clients, [delete_op("a")]).await.unwrap();
    put(clients, "a", "1").await;

    let stopped = revert(&cluster, &format!("{first} --yes"), 7).await;
    assert!(stopped.contains("changed since: \"a\""), "{stopped}");
    assert_eq!(contents(clients).await, "a=1");
}

#[tokio::test]
async fn neither_a_write_nor_a_compaction_after_the_listing_does_harm() {
    let cluster = Cluster::single().await;
    let clients = &mut cluster.clients().await;
    let deleted = fill_and_delete(clients, 200, &"v".repeat(1000)).await;

    // The differences do not fit into the pipe. So the command writes only when they are read.
    let line = format!("{deleted} --yes --show-values --overwrite-changed");
    let mut child = start_revert(&cluster, &line);
    child.stdout.as_mut().unwrap().read_u8().await.unwrap();
    put(clients, "app/000000", "meanwhile").await;
    compact_all(clients).await;
    let output = child.wait_with_output().await.unwrap();

    let notes = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(7), "{notes}");
    assert!(notes.contains("199 of 200 keys written"), "{notes}");
    let keys = all_keys(clients).await;
    assert_eq!(keys.len(), 200);
    assert_eq!(keys["app/000000"].value, "meanwhile");
}

#[tokio::test]
async fn prefix_goes_back_to_a_time_or_a_revision() {
    let cluster = Cluster::single().await;
    let clients = &mut cluster.clients().await;
    let keys = ["app/a", "app/b", "other"];
    let good = txn(clients, keys.map(|key| put_op(key, "1")))
        .await
        .unwrap();
    let time = jiff::Timestamp::now();
    let later = time + jiff::SignedDuration::from_millis(2);
    wait_until("the clock advances", async || {
        jiff::Timestamp::now() > later
    })
    .await;
    txn(clients, [delete_op("app/a"), put_op("other", "2")])
        .await
        .unwrap();
    txn(clients, [put_op("app/b", "2"), put_op("app/c", "2")])
        .await
        .unwrap();

    let printed = revert(&cluster, &format!("--prefix=app/ --to={time} --yes"), 0).await;
    assert!(
        printed.contains("without --delete-added: 1 key"),
        "{printed}"
    );
    assert_eq!(contents(clients).await, "app/a=1 app/b=1 app/c=2 other=2");
    revert(
        &cluster,
        &format!("--all --to={good} --delete-added --yes"),
        0,
    )
    .await;
    assert_eq!(contents(clients).await, "app/a=1 app/b=1 other=1");
}

#[tokio::test]
async fn key_keeps_its_lease_and_never_becomes_permanent() {
    let cluster = Cluster::single().await;
    let clients = &mut cluster.clients().await;
    for id in [5, 6] {
        let request = LeaseGrantRequest { id, ttl: 900 };
        clients.lease.lease_grant(request).await.unwrap();
    }
    put_with_lease(clients, "held", 5).await;
    let moved = put_with_lease(clients, "held", 6).await;
    revert(&cluster, &format!("{moved} --yes"), 0).await;
    assert_eq!(all_keys(clients).await["held"].lease, 5);
    let moved = put_with_lease(clients, "held", 6).await;
    revert(&cluster, &format!("--all --to={} --yes", moved - 1), 0).await;
    assert_eq!(all_keys(clients).await["held"].lease, 5);

    let request = LeaseRevokeRequest { id: 5 };
    clients.lease.lease_revoke(request).await.unwrap();
    let revoked = revision(clients).await;
    for line in [revoked.to_string(), format!("--all --to={}", revoked - 1)] {
        let printed = revert(&cluster, &format!("{line} --yes"), 7).await;
        assert!(printed.contains("lease has ended: \"held\""), "{printed}");
        assert!(printed.contains("--lease-ttl"), "{printed}");
        assert_eq!(contents(clients).await, "");
    }

    revert(&cluster, &format!("{revoked} --yes --lease-ttl=700"), 0).await;
    let id = all_keys(clients).await["held"].lease;
    let request = LeaseTimeToLiveRequest { id, keys: false };
    let lease = clients.lease.lease_time_to_live(request).await.unwrap();
    assert_eq!(lease.get_ref().granted_ttl, 700);
}

#[tokio::test]
async fn mistakes_and_compacted_revisions_change_nothing() {
    let cluster = Cluster::single().await;
    let clients = &mut cluster.clients().await;
    put(clients, "a", "1").await;
    put(clients, "a", "2").await;
    assert_eq!(put(clients, "a", "3").await, 4);
    compact_all(clients).await;
    put(clients, "b", "4").await;
    put(clients, "a", "5").await;

    for (line, code, text) in [
        ("3", 1, "quorate backup restore"),
        ("4", 1, "quorate backup restore"),
        ("--all --to=3", 1, "quorate backup restore"),
        ("--all --to=1h", 1, "quorate backup restore"),
        ("7", 1, "future revision"),
        ("1", 7, "revision 1 has changed no key"),
        ("5 --prefix=a", 7, "has changed no key with the prefix"),
        ("6 --prefix=b", 7, "has changed no key with the prefix"),
        ("--prefix=c --to=5", 7, "no key of revision 5"),
        ("--prefix= --to=4", 128, "Is a variable not set?"),
        ("--to=4", 1, "--prefix"),
        ("--all --to=0", 1, "--to"),
        ("5 --all --to=4", 1, "--to"),
    ] {
        let printed = revert(&cluster, &format!("{line} --yes"), code).await;
        assert!(printed.contains(text), "{line}: {printed}");
    }
    assert_eq!(revision(clients).await, 6);
}

#[tokio::test]
async fn user_reverts_only_the_part_that_it_may_write() {
    let cluster = Cluster::start(1, &["--bcrypt-cost=4"]).await;
    let clients = &mut cluster.clients().await;
    let keys = ["app/own/a", "app/read/a", "secret"];
    let made = txn(clients, keys.map(|key| put_op(key, "1")))
        .await
        .unwrap();
    let grants = [
        (Type::Read, "app/", "app0"),
        (Type::Write, "app/own/", "app/own0"),
    ];
    auth::enable(clients, &grants).await;
    let as_alice = format!("{made} --yes --user=alice:{PASSWORD}");
    let list = format!("get app --from-key --keys-only --user=root:{PASSWORD}");
    let before = run(&cluster, &list).await.unwrap();

    for more in ["", " --prefix=app/"] {
        let printed = revert(&cluster, &format!("{as_alice}{more}"), 1).await;
        assert!(printed.contains("With --prefix"), "{printed}");
        assert!(!printed.contains("secret"), "{printed}");
    }
    assert_eq!(run(&cluster, &list).await.unwrap(), before);

    revert(&cluster, &format!("{as_alice} --prefix=app/own/"), 0).await;
    let after = run(&cluster, &list).await.unwrap();
    assert_eq!(after.split_whitespace().collect::<Vec<_>>(), keys[1..]);
}

#[tokio::test]
async fn owners_return_first_and_a_second_run_completes_a_killed_one() {
    let cluster = Cluster::single().await;
    let clients = &mut cluster.clients().await;
    let object = |uid: &str, owner: &str| {
        json!({"metadata": {"uid": uid, "ownerReferences": [{"uid": owner}]}}).to_string()
    };
    let [pod, set] = ["/registry/pods/shop/a", "/registry/replicasets/shop/a"];
    let objects = [
        put_op(pod, object("pod", "set")),
        put_op(set, object("set", "")),
    ];
    txn(clients, objects).await.unwrap();
    let deleted = txn(clients, [pod, set].map(delete_op)).await.unwrap();

    // The command pauses between an owner and its dependents.
    let mut child = start_revert(&cluster, &format!("{deleted} --yes"));
    wait_until("it writes", async || revision(clients).await > deleted).await;
    child.kill().await.unwrap();
    revert(&cluster, &format!("{deleted} --yes"), 0).await;
    let keys = all_keys(clients).await;
    let written = [set, pod].map(|key| keys[key].mod_revision - deleted);
    assert_eq!(written, [1, 2]);

    let claim = "/registry/persistentvolumeclaims/shop/data";
    let created = put(clients, claim, object("claim", "")).await;
    let printed = revert(&cluster, &format!("{created} --yes"), 0).await;
    assert!(printed.contains("could delete its volume"), "{printed}");
    assert!(all_keys(clients).await.contains_key(claim));
}

#[tokio::test]
#[ignore = "writes 200,000 keys"]
async fn huge_deletion_is_reverted_despite_a_kill() {
    let cluster = Cluster::single().await;
    let clients = &mut cluster.clients().await;
    let deleted = fill_and_delete(clients, 100_000, "v").await;
    let line = format!("{deleted} --yes");

    let mut killed = revert_command(&cluster, &line);
    let mut killed = killed.stdout(Stdio::null()).spawn().unwrap();
    wait_until("it writes", async || revision(clients).await > deleted).await;
    killed.kill().await.unwrap();
    assert!(all_keys(clients).await.len() < 100_000);

    revert(&cluster, &line, 0).await;
    let keys = all_keys(clients).await;
    assert_eq!(keys.len(), 100_000);
    assert!(keys.values().all(|kv| kv.version == 1 && kv.value == "v"));
}

/// Regression: it changed the keys with that prefix at the top.
#[tokio::test]
async fn prefix_in_the_shell_is_below_that_of_cd() {
    let cluster = Cluster::single().await;
    let clients = &mut cluster.clients().await;
    let before = txn(clients, [put_op("/shop/a", "1"), put_op("a", "1")])
        .await
        .unwrap();
    txn(clients, [put_op("/shop/a", "2"), put_op("a", "2")])
        .await
        .unwrap();
    let script = cluster.dir().join("script");
    std::fs::write(
        &script,
        format!("cd /shop/\nrevert --prefix a --to {before} --yes\n"),
    )
    .unwrap();
    let mut shell = command::quorate(&cluster.endpoints(), &["shell", "--command-timeout=1m"]);
    command::stdout(shell.arg(script)).await;
    assert_eq!(contents(clients).await, "/shop/a=1 a=2");
}

/// Regression: each absent key counted as unchanged, and got its stale value back.
#[tokio::test]
async fn key_that_was_created_and_deleted_since_has_changed() {
    let cluster = Cluster::single().await;
    let clients = &mut cluster.clients().await;
    put(clients, "a", "1").await;
    let first = txn(clients, [delete_op("a")]).await.unwrap();
    let created = put(clients, "a", "2").await;
    let second = txn(clients, [delete_op("a")]).await.unwrap();
    revert(&cluster, &format!("{first} --yes"), 7).await;
    assert_eq!(contents(clients).await, "");

    for newest in [second, created, first] {
        revert(&cluster, &format!("{newest} --yes"), 0).await;
    }
    assert_eq!(contents(clients).await, "a=1");
}
