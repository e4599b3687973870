//! An overloaded member lets writes wait until their deadline, and still serves commands with
//! priority.

use std::time::Duration;

use quorate_proto::etcdserverpb::{
    AlarmRequest, CompactionRequest, LeaseGrantRequest, LeaseRevokeRequest, PutRequest,
    RangeRequest,
};
use tokio::task::JoinSet;

use super::{scrape, total, wait_until_positive};
use crate::common::{Clients, Cluster, wait_until};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_member_queues_writes_but_accepts_commands_with_priority() {
    // The leader stays, and requests do not time out, while the follower is paused.
    let mut cluster = Cluster::stable(2, &[]).await;
    let at = cluster.leader().await;
    cluster.members.swap(0, at);
    let [leader, follower] = &mut cluster.members[..] else {
        unreachable!()
    };
    let mut clients = Clients::to(&leader.endpoint()).await;
    clients
        .lease
        .lease_grant(LeaseGrantRequest { id: 7, ttl: 600 })
        .await
        .unwrap();
    follower.pause();
    let mut writes = JoinSet::new();
    for number in 0..600 {
        let mut kv = clients.kv.clone();
        let key = format!("k{number}").into();
        writes.spawn(async move {
            kv.put(PutRequest {
                key,
                value: vec![0; 64 << 10].into(),
                ..Default::default()
            })
            .await
        });
    }
    wait_until_positive(leader, "quorate_writes_waiting").await;
    let mut late = tonic::Request::new(PutRequest {
        key: "k".into(),
        ..Default::default()
    });
    late.set_timeout(Duration::from_secs(10));
    let refused = clients.kv.put(late).await.unwrap_err();
    assert_eq!(refused.message(), "etcdserver: too many requests");
    wait_until_positive(leader, "quorate_writes_refused_total").await;

    let pending = async || total(&scrape(leader).await, "etcd_server_proposals_pending");
    let before = pending().await;
    let resume = async {
        wait_until("the commands are proposed", async || {
            pending().await >= before + 3.0
        })
        .await;
        follower.resume();
        Ok(())
    };
    let revoke = clients.lease.lease_revoke(LeaseRevokeRequest { id: 7 });
    let compact = clients.kv.compact(CompactionRequest {
        revision: 1,
        physical: false,
    });
    tokio::try_join!(
        revoke,
        compact,
        clients.maintenance.alarm(AlarmRequest::default()),
        resume
    )
    .unwrap();

    for write in writes.join_all().await {
        write.unwrap();
    }
    let count = RangeRequest {
        key: "k".into(),
        range_end: "l".into(),
        count_only: true,
        ..Default::default()
    };
    assert_eq!(
        clients.kv.range(count).await.unwrap().into_inner().count as usize,
        600
    );
}
