//! A paused leader must not revoke a lease that the next leader has renewed.
//!
//! When the old leader resumes, all leases have expired by its clock. Before it revokes any, it
//! must find out that it is no longer the leader. A successful read proves nothing, because the new
//! leader answers it.

use std::time::Duration;

use quorate_proto::etcdserverpb::{LeaseGrantRequest, LeaseKeepAliveRequest, PutRequest};
use tokio::time::{Instant, sleep};

use crate::common::{Clients, Cluster, SHORT_TTL_SECS, range_all, retry};

const LEASES: i64 = 8;
const ROUNDS: usize = 2;
/// Longer than the TTL, so that all leases have expired for the old leader. At least as long as an
/// election.
const PAUSE: Duration = Duration::from_secs(SHORT_TTL_SECS as u64 + 1);
/// Time for a revocation by the old leader to arrive.
const OBSERVED_FOR: Duration = Duration::from_millis(400);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn paused_leader_revokes_no_renewed_lease() {
    let mut cluster = Cluster::start(3, &[]).await;
    for round in 0..ROUNDS {
        let old = cluster.leader().await;
        let mut clients = Clients::to(&cluster.members[(old + 1) % 3].endpoint()).await;
        let ids: Vec<i64> = (1..=LEASES)
            .map(|i| i64::try_from(round).unwrap() * 1000 + i)
            .collect();
        for &id in &ids {
            clients
                .lease
                .lease_grant(LeaseGrantRequest {
                    ttl: SHORT_TTL_SECS,
                    id,
                })
                .await
                .expect("a lease is granted");
            let request = PutRequest {
                key: format!("lease/{id}").into(),
                lease: id,
                ..Default::default()
            };
            clients
                .kv
                .put(request)
                .await
                .expect("a key is attached to the lease");
        }
        let paused_at = Instant::now();
        cluster.members[old].pause();
        // A new leader renews each lease for its full TTL. Requests forwarded to the old leader are
        // lost.
        retry("a new leader accepts writes", async || {
            clients
                .kv
                .put(PutRequest {
                    key: "awake".into(),
                    ..Default::default()
                })
                .await
                .ok()
        })
        .await;
        renew_until(&clients, &ids, paused_at + PAUSE).await;
        cluster.members[old].resume();
        cluster.leader().await;
        renew_until(&clients, &ids, Instant::now() + OBSERVED_FOR).await;
        let left = range_all(&mut clients)
            .await
            .expect("all keys can be read")
            .kvs;
        let left = left.iter().filter(|kv| ids.contains(&kv.lease)).count();
        assert_eq!(left, ids.len(), "keys of renewed leases were deleted");
    }
}

/// Renews the leases repeatedly, at least once. None of them may have expired.
async fn renew_until(clients: &Clients, ids: &[i64], end: Instant) {
    loop {
        for &id in ids {
            let answer = retry("a renewal is answered", async || {
                let request = tokio_stream::once(LeaseKeepAliveRequest { id });
                clients
                    .lease
                    .clone()
                    .lease_keep_alive(request)
                    .await
                    .ok()?
                    .into_inner()
                    .message()
                    .await
                    .ok()?
            });
            assert!(
                answer.await.ttl > 0,
                "lease {id} expired although it was renewed"
            );
        }
        if Instant::now() > end {
            return;
        }
        sleep(Duration::from_millis(50)).await;
    }
}
