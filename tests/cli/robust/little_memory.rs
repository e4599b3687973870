//! Work that cannot be divided, and exceeds the memory of a member. It is refused, and changes nothing.

use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, LeaseGrantRequest, PutRequest, request_op::Request,
};
use tonic::{Code, Status};

use crate::common::{
    Clients, Cluster,
    storage::{put_op, run, txn},
};

/// A delete may then take 32 MiB, a sort 24 MiB, and the events of a revision 12 MiB.
const MEMORY: &str = "--memory-bytes=67108864";
/// The delete of such a key counts as 40 kB, so about 830 of them fit.
const KEY_BYTES: usize = 10_000;

fn long_key(prefix: &str, number: usize) -> String {
    format!("{prefix}/{number:0KEY_BYTES$}")
}

fn is_lack_of_memory(status: &Status) -> bool {
    status.code() == Code::ResourceExhausted && status.message().contains("too little memory")
}

/// Starts a member with this many long keys below each of `a` and `b`.
async fn member_with_long_keys(count: usize) -> (Cluster, Clients) {
    let cluster = Cluster::start(1, &[MEMORY]).await;
    let mut clients = cluster.clients().await;
    for number in 0..count {
        let puts = ["a", "b"].map(|prefix| put_op(long_key(prefix, number), ""));
        txn(&mut clients, puts).await.unwrap();
    }
    (cluster, clients)
}

fn delete(start: &'static str, end: &'static str) -> DeleteRangeRequest {
    DeleteRangeRequest {
        key: start.into(),
        range_end: end.into(),
        ..Default::default()
    }
}

/// Regression: such a delete was acknowledged, and then ended the member after each start.
#[tokio::test]
async fn large_delete_is_refused_and_works_in_parts() {
    let (_cluster, mut clients) = member_with_long_keys(700).await;
    let refused = clients.kv.delete_range(delete("a", "c")).await.unwrap_err();
    assert!(is_lack_of_memory(&refused), "{refused}");
    let both = [delete("a", "b"), delete("b", "c")].map(Request::RequestDeleteRange);
    let refused = txn(&mut clients, both).await.unwrap_err();
    assert!(is_lack_of_memory(&refused), "{refused}");

    let twice = [delete("a", "b"), delete("a", "b")].map(Request::RequestDeleteRange);
    txn(&mut clients, twice).await.unwrap();
    let rest = clients.kv.delete_range(delete("a", "c")).await.unwrap();
    assert_eq!(rest.get_ref().deleted, 700);
}

#[tokio::test]
async fn large_sort_is_refused_and_works_with_a_limit() {
    let (cluster, _) = member_with_long_keys(1300).await;
    let sorted = "get a --from-key --keys-only --sort-by=MODIFY";
    let refused = run(&cluster, sorted).await.unwrap_err();
    assert!(refused.contains("too little memory to sort"), "{refused}");
    run(&cluster, &format!("{sorted} --limit=10"))
        .await
        .unwrap();
}

#[tokio::test]
async fn keys_with_leases_are_limited_until_a_lease_ends() {
    let mut cluster = Cluster::start(1, &[MEMORY]).await;
    let mut clients = cluster.clients().await;
    for id in [1, 2] {
        let grant = LeaseGrantRequest { id, ttl: 3600 };
        clients.lease.lease_grant(grant).await.unwrap();
    }
    let leased = |number, lease| PutRequest {
        key: long_key("a", number).into(),
        lease,
        ..Default::default()
    };
    let mut accepted = 0;
    while accepted < 1000 && clients.kv.put(leased(accepted, 1)).await.is_ok() {
        accepted += 1;
    }
    assert!((800..900).contains(&accepted), "{accepted}");

    cluster.members[0].kill();
    cluster.members[0].restart().await;
    let mut clients = cluster.clients().await;
    let further = [Request::RequestPut(leased(accepted, 2))];
    let refused = txn(&mut clients, further.clone()).await.unwrap_err();
    assert!(is_lack_of_memory(&refused), "{refused}");
    clients.kv.put(leased(0, 1)).await.unwrap();
    run(&cluster, "lease revoke 1").await.unwrap();
    txn(&mut clients, further).await.unwrap();
}

/// Regression: the member held all previous values twice, and was ended by the system.
#[tokio::test]
async fn watcher_of_too_many_previous_values_is_told_to_list_again() {
    let cluster = Cluster::start(1, &[MEMORY]).await;
    let mut clients = cluster.clients().await;
    for number in 0..14 {
        let put = put_op(format!("a/{number}"), vec![b'v'; 1 << 20]);
        txn(&mut clients, [put]).await.unwrap();
    }
    let all = Request::RequestDeleteRange(delete("a", "b"));
    let revision = txn(&mut clients, [all]).await.unwrap();
    let watch = format!("watch a --prefix --prev-kv --rev={revision}");
    let ended = run(&cluster, &watch).await.unwrap_err();
    assert!(ended.contains("compacted"), "{ended}");
    assert!(
        cluster.members[0]
            .log_text()
            .contains("need too much memory")
    );
}
