//! The rate of a user.

use futures_util::future::join_all;
use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest},
    v3lockpb::{LockRequest, lock_client::LockClient},
};
use tokio_stream::StreamExt;

use super::{scrape, total};
use crate::common::{
    Cluster,
    auth::{self, PASSWORD, log_in, with_token},
    storage::run,
};

/// Requests of one burst. At one request a second, most do not begin within the request timeout.
const BURST: usize = 200;

/// Sends a burst of reads or writes, each over its own connection. Returns how many were refused.
async fn refusals(cluster: &Cluster, user: &str, writes: bool) -> usize {
    let token = log_in(&mut cluster.clients().await, user).await;
    let connections = join_all((0..BURST).map(|_| cluster.clients())).await;
    let requests = connections.into_iter().map(async |mut clients| {
        if writes {
            clients
                .kv
                .put(with_token(&token, auth::put("a/1")))
                .await
                .err()
        } else {
            clients
                .kv
                .range(with_token(&token, auth::range("a/1", "")))
                .await
                .err()
        }
    });
    let errors = join_all(requests).await.into_iter().flatten();
    errors
        .map(|error| assert_eq!(error.message(), "etcdserver: too many requests"))
        .count()
}

#[tokio::test]
async fn rate_limits_all_connections_of_one_user_and_outlasts_a_crash() {
    let mut cluster = auth::cluster(1, &[], &[(Type::Readwrite, "a/", "a0")]).await;
    let as_root = format!("--user=root:{PASSWORD}");
    let own = format!("quota set --name=alice --rate=1000 --user=alice:{PASSWORD}");
    assert!(
        run(&cluster, &own)
            .await
            .unwrap_err()
            .contains("permission denied")
    );
    run(
        &cluster,
        &format!("quota set --name=alice --rate=1 {as_root}"),
    )
    .await
    .unwrap();

    let (writes, of_root) = tokio::join!(
        refusals(&cluster, "alice", true),
        refusals(&cluster, "root", true)
    );
    assert!((BURST / 2..BURST).contains(&writes), "{writes}");
    assert_eq!(of_root, 0);
    let limited = total(
        &scrape(&cluster.members[0]).await,
        "quorate_rate_limited_requests_total",
    );
    assert!(limited >= writes as f64);

    cluster.members[0].kill();
    cluster.members[0].restart().await;
    assert!(refusals(&cluster, "alice", false).await >= BURST / 2);
    run(&cluster, &format!("quota remove --name=alice {as_root}"))
        .await
        .unwrap();
    assert_eq!(refusals(&cluster, "alice", false).await, 0);
}

#[tokio::test]
async fn user_above_its_rate_still_renews_and_revokes_its_leases() {
    let cluster = auth::cluster(1, &[], &[]).await;
    let limit = format!("quota set --name=bob --rate=1 --user=root:{PASSWORD}");
    run(&cluster, &limit).await.unwrap();
    let mut clients = cluster.clients().await;
    let bob = log_in(&mut clients, "bob").await;
    let grant = with_token(&bob, LeaseGrantRequest { ttl: 600, id: 7 });
    clients.lease.lease_grant(grant).await.unwrap();

    let renewals = tokio_stream::iter(vec![LeaseKeepAliveRequest { id: 7 }; BURST]);
    let responses = clients
        .lease
        .lease_keep_alive(with_token(&bob, renewals))
        .await;
    let responses: Result<Vec<_>, _> = responses.unwrap().into_inner().collect().await;
    assert_eq!(responses.unwrap().len(), BURST);
    let revoke = with_token(&bob, LeaseRevokeRequest { id: 7 });
    clients.lease.lease_revoke(revoke).await.unwrap();
    let limited = total(
        &scrape(&cluster.members[0]).await,
        "quorate_rate_limited_requests_total",
    );
    assert!(limited < 1.0);
}

/// Regression: a request that had waited was refused with "revision of auth store is old".
#[tokio::test]
async fn change_of_roles_does_not_fail_the_requests_that_wait() {
    let cluster = auth::cluster(1, &[], &[(Type::Readwrite, "a/", "a0")]).await;
    let as_root = format!("--user=root:{PASSWORD}");
    run(
        &cluster,
        &format!("quota set --name=alice --rate=1 {as_root}"),
    )
    .await
    .unwrap();
    let mut clients = cluster.clients().await;
    let alice = log_in(&mut clients, "alice").await;
    let [mut reader, mut writer] = [clients.kv.clone(), clients.kv.clone()];
    // This request uses up the rate, so the next ones wait.
    let grant = with_token(&alice, LeaseGrantRequest { ttl: 600, id: 1 });
    clients.lease.lease_grant(grant).await.unwrap();
    let add_role = format!("role add other {as_root}");
    let mut locker = LockClient::new(clients.channel.clone());
    let lock = LockRequest {
        name: "a/lock".into(),
        lease: 1,
    };
    let (locked, read, write, added) = tokio::join!(
        locker.lock(with_token(&alice, lock)),
        reader.range(with_token(&alice, auth::range("a/1", ""))),
        writer.put(with_token(&alice, auth::put("a/1"))),
        run(&cluster, &add_role),
    );
    added.unwrap();
    locked.unwrap();
    read.unwrap();
    write.unwrap();
}
