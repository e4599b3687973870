//! Leases during changes of the leader.

use std::time::Instant;

use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseTimeToLiveRequest,
};
use tonic::Status;

use crate::common::{Clients, Cluster, auth::with_token, retry, wait_until};

pub const TTL_SECS: i64 = 600;

/// Regression: a lease ended before a client had left its silent connection to the frozen leader.
#[tokio::test]
async fn new_leader_gives_leases_their_full_time() {
    let mut cluster = Cluster::start(3, &[]).await;
    grant(&mut cluster.clients().await, 1).await;

    for kills in [true, false] {
        let leader = cluster.leader().await;
        let mut clients = Clients::to(&cluster.members[(leader + 1) % 3].endpoint()).await;
        wait_until("the lease is older", async || {
            seconds_left(&mut clients, 1).await <= TTL_SECS - 3
        })
        .await;

        let failed = Instant::now();
        if kills {
            cluster.members[leader].kill();
        } else {
            cluster.members[leader].pause();
        }
        // This call is forwarded to the failed leader first.
        assert_eq!(renew(&mut clients, "", 3).await.unwrap(), 0);

        // etcd needs an election timeout to replace the leader, and adds another one. The answer
        // and the elapsed time are both rounded down.
        let left = seconds_left(&mut clients, 1).await;
        let promised = TTL_SECS + 2 - failed.elapsed().as_secs().cast_signed() - 1;
        assert!(left >= promised, "{left} s instead of {promised} s");
        if kills {
            cluster.members[leader].restart().await;
        }
    }
}

pub async fn grant(clients: &mut Clients, id: i64) {
    let request = LeaseGrantRequest { id, ttl: TTL_SECS };
    clients.lease.lease_grant(request).await.unwrap();
}

pub async fn renew(clients: &mut Clients, token: &str, id: i64) -> Result<i64, Status> {
    let request = with_token(token, tokio_stream::once(LeaseKeepAliveRequest { id }));
    let mut responses = clients.lease.lease_keep_alive(request).await?.into_inner();
    Ok(responses.message().await?.expect("a response").ttl)
}

async fn seconds_left(clients: &mut Clients, id: i64) -> i64 {
    let request = LeaseTimeToLiveRequest { id, keys: false };
    let answer = retry("the leader reports the remaining time", async || {
        clients.lease.lease_time_to_live(request).await.ok()
    });
    answer.await.into_inner().ttl
}
