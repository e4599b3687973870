//! `migrate live` from one quorate cluster to another. The second suite has the tests with etcd.

use quorate_proto::{authpb::permission::Type, etcdserverpb::LeaseGrantRequest};

use crate::common::{
    Cluster, auth,
    migration::{Copying, STEPS, data, fail, run, write_randomly},
    put, range_all, wait_until,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn quorate_moves_to_quorate() {
    let (source, target) = (Cluster::single().await, Cluster::single().await);
    let mut theirs = source.clients().await;
    write_randomly(&mut theirs, 2, STEPS / 10).await;
    auth::enable(&mut theirs, &[(Type::Readwrite, "app/", "app0")]).await;
    run(&source, &target, &["--finish", "--clients-stopped"]);
    assert_eq!(data(&source).await, data(&target).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn source_with_leases_is_not_switched_while_clients_may_run() {
    let (source, target) = (Cluster::single().await, Cluster::single().await);
    let mut theirs = source.clients().await;
    theirs.lease.lease_grant(LeaseGrantRequest { ttl: 3600, id: 7 }).await.unwrap();
    let _copying = Copying::start(&source, &target);
    let refusal = fail(&source, &target, &["--finish"]);
    assert!(refusal.contains("has leases (1)") && refusal.contains("--clients-stopped"), "{refusal}");
    put(&mut theirs, "still", "writable").await;
    let mut ours = target.clients().await;
    wait_until("the running copy continues", async || range_all(&mut ours).await.unwrap().count == 1).await;
    run(&source, &target, &["--finish", "--clients-stopped"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_cluster_can_be_corrected() {
    let (source, other, target) = (Cluster::single().await, Cluster::single().await, Cluster::single().await);
    put(&mut source.clients().await, "k", "v").await;
    assert!(fail(&target, &target, &[]).contains("the cluster to copy from is this one"));

    // A used cluster does not even write the step to its log. Its last own entry there is the cluster version.
    let member = &source.members[0];
    wait_until("the cluster has a version", async || member.log_text().contains("set cluster version")).await;
    let mut used = source.clients().await;
    let index = used.status().await.unwrap().raft_index;
    assert!(fail(&other, &source, &[]).contains("not empty"));
    assert_eq!(used.status().await.unwrap().raft_index, index);

    drop(Copying::start(&other, &target));
    run(&source, &target, &["--finish"]);
    let kept = range_all(&mut target.clients().await).await.unwrap().kvs;
    assert_eq!(kept, range_all(&mut used).await.unwrap().kvs);
    assert!(fail(&other, &target, &["--abort"]).contains("receives data from cluster"));
}
