//! The Lock and Election services over the network.
//!
//! A script sends requests and records the responses as lines of text. The text must equal a
//! recording of etcd 3.5.1. If `QUORATE_TEST_VS_SERVER` names another server, its responses are
//! compared with the recording too.

mod command;
mod recording_client;
mod repeated_calls;

use std::{
    future::poll_fn,
    pin::pin,
    task::Poll,
    time::{Duration, Instant},
};

use quorate_proto::{
    etcdserverpb::{LeaseGrantRequest, LeaseLeasesRequest, LeaseRevokeRequest},
    v3electionpb::{
        CampaignRequest, LeaderKey, LeaderRequest, ProclaimRequest, ResignRequest,
        election_client::ElectionClient,
    },
    v3lockpb::{LockRequest, lock_client::LockClient},
};
use recording_client::RecordingClient;
use tonic::{Code, transport::Endpoint};

use crate::common::{Cluster, DEADLINE, SHORT_TTL_SECS, ServerCommand, wait_for, wait_until};

/// Runs a script against the server under test, and against the other server if one is configured.
async fn compare(script: impl AsyncFn(&mut RecordingClient), expected: &str) {
    let others = ServerCommand::from_env("QUORATE_TEST_VS_SERVER");
    for command in std::iter::once(ServerCommand::under_test()).chain(others) {
        let cluster = Cluster::start_with(&command, 1, &[]).await;
        let mut client = RecordingClient::new(&cluster.members[0].endpoint()).await;
        script(&mut client).await;
        let transcript = client.transcript();
        let expected = expected.trim_start();
        assert!(
            transcript == expected,
            "{command:?} returned\n{transcript}\nexpected\n{expected}"
        );
    }
}

#[tokio::test]
async fn lock_responses_match_etcd() {
    compare(
        async |client| {
            client.lock("with an unknown lease", "a", 0x99).await;
            client.grant(&[0x11, 0x22, 0x33, 0x44, 0x55]).await;
            client.lock("free", "a", 0x11).await;
            client.lock("again by its holder", "a", 0x11).await;
            client.lock("with another name", "b", 0x22).await;
            let second = client.waiting_lock("a", 0x22).await;
            let third = client.waiting_lock("a", 0x33).await;
            let fourth = client.waiting_lock("a", 0x44).await;
            let fifth = client.waiting_lock("a", 0x55).await;
            client.keys("in the queue").await;
            client.unlock("by its key", "a/11").await;
            client.answer("of the next waiter", second).await;
            client.revoke("of a waiter's lease", 0x44).await;
            drop(third);
            client
                .wait_for_deletion("key of a cancelled waiter", "a/33")
                .await;
            client.unlock("by its key", "a/22").await;
            client
                .answer("of the waiter with the revoked lease", fourth)
                .await;
            client.answer("of the last waiter", fifth).await;
            client.revoke("of the holder's lease", 0x55).await;
            client.unlock("of a key that does not exist", "a/55").await;
            client.unlock("without a key", "").await;
            client.keys("at the end").await;
        },
        r#"
lock with an unknown lease: Unknown "etcdserver: requested lease not found"
lock free: a/11 at 2
lock again by its holder: a/11 at 2
lock with another name: b/22 at 3
keys in the queue: a/11="" a/22="" a/33="" a/44="" a/55="" b/22="" at 7
unlock by its key: at 8
lock of the next waiter: a/22 at 8
revoke of a waiter's lease: done
deleted key of a cancelled waiter: a/33 at 10
unlock by its key: at 11
lock of the waiter with the revoked lease: Unknown "mutex: session is expired"
lock of the last waiter: a/55 at 11
revoke of the holder's lease: done
unlock of a key that does not exist: at 12
unlock without a key: Unknown "etcdserver: key is not provided"
keys at the end: b/22="" at 12
"#,
    )
    .await;
}

#[tokio::test]
async fn election_responses_match_etcd() {
    compare(
        async |client| {
            client.leader("without candidates", "e").await;
            client.proclaim("without a leader", None, "x").await;
            client.resign("without a leader", None).await;
            client
                .campaign("with an unknown lease", "e", 0x99, "v")
                .await;
            client.grant(&[0x11, 0x22, 0x33]).await;
            let mut observer = client.observe("e");
            let first = client
                .campaign("free", "e", 0x11, "v1")
                .await
                .expect("the candidate leads");
            client.observed(&mut observer).await;
            client
                .campaign("again with the same value", "e", 0x11, "v1")
                .await;
            client
                .campaign("again with another value", "e", 0x11, "v2")
                .await;
            client.observed(&mut observer).await;
            client.leader("with one candidate", "e").await;
            let second = client.waiting_campaign("e", 0x22, "w").await;
            let third = client.waiting_campaign("e", 0x33, "x").await;
            client.leader("with waiting candidates", "e").await;
            client
                .proclaim("by the leader", Some(first.clone()), "v3")
                .await;
            client.observed(&mut observer).await;
            let stale = LeaderKey {
                rev: first.rev - 1,
                ..first.clone()
            };
            client
                .proclaim("with another revision", Some(stale.clone()), "v4")
                .await;
            client.resign("with another revision", Some(stale)).await;
            client
                .leader("after requests with another revision", "e")
                .await;
            drop(third);
            client
                .wait_for_deletion("key of a cancelled candidate", "e/33")
                .await;
            client.resign("by the leader", Some(first.clone())).await;
            client.answer("of the next candidate", second).await;
            client.observed(&mut observer).await;
            client
                .proclaim("by the former leader", Some(first.clone()), "v5")
                .await;
            client.resign("by the former leader", Some(first)).await;
            client.revoke("of the leader's lease", 0x22).await;
            client.leader("after the revocation", "e").await;
            client
                .campaign("without other candidates", "e", 0x11, "z")
                .await;
            client.observed(&mut observer).await;
            client.keys("at the end").await;
        },
        r#"
leader without candidates: Unknown "election: no leader"
proclaim without a leader: Unknown "\"leader\" field must be provided"
resign without a leader: Unknown "\"leader\" field must be provided"
campaign with an unknown lease: Unknown "etcdserver: requested lease not found"
campaign free: e e/11 created at 2, lease 11, at 2
observe: e/11="v1" at 2
campaign again with the same value: e e/11 created at 2, lease 11, at 2
campaign again with another value: e e/11 created at 2, lease 11, at 2
observe: e/11="v2" at 3
leader with one candidate: e/11="v2" at 3
leader with waiting candidates: e/11="v2" at 5
proclaim by the leader: at 6
observe: e/11="v3" at 6
proclaim with another revision: Unknown "election: not leader"
resign with another revision: at 6
leader after requests with another revision: e/11="v3" at 6
deleted key of a cancelled candidate: e/33 at 7
resign by the leader: at 8
campaign of the next candidate: e e/22 created at 4, lease 22, at 4
observe: e/22="w" at 8
proclaim by the former leader: Unknown "election: not leader"
resign by the former leader: at 8
revoke of the leader's lease: done
leader after the revocation: Unknown "election: no leader"
campaign without other candidates: e e/11 created at 10, lease 11, at 10
observe: e/11="z" at 10
keys at the end: e/11="z" at 10
"#,
    )
    .await;
}

/// etcd reports to such a candidate that it leads.
#[tokio::test]
async fn candidate_with_expired_lease_does_not_lead() {
    if ServerCommand::is_reference_server() {
        return;
    }
    let cluster = Cluster::single().await;
    let mut client = RecordingClient::new(&cluster.members[0].endpoint()).await;
    client.grant(&[0x11, 0x22]).await;
    let first = client.campaign("first", "e", 0x11, "v").await.unwrap();
    let second = client.waiting_campaign("e", 0x22, "w").await;
    client.revoke("of a waiter's lease", 0x22).await;
    client.resign("first", Some(first)).await;
    let refused = tokio::time::timeout(DEADLINE, second.answer())
        .await
        .unwrap()
        .unwrap_err();
    assert_eq!(
        (refused.code(), refused.message()),
        (Code::Unknown, "election: session is expired")
    );
}

#[tokio::test]
async fn failed_campaign_revokes_its_lease() {
    if ServerCommand::is_reference_server() {
        return;
    }
    let cluster = Cluster::single().await;
    let mut client = RecordingClient::new(&cluster.members[0].endpoint()).await;
    client.grant(&[0x11]).await;
    client.campaign("first", "e", 0x11, "v").await.unwrap();
    let mut election = client.election.clone();
    let request = CampaignRequest {
        name: "e".into(),
        ..Default::default()
    };
    let waiting = tokio::spawn(async move { election.campaign(request).await });
    wait_until("the second candidate waits", async || {
        client.all().await.kvs.len() == 2
    })
    .await;
    let mut queue = client.all().await.kvs;
    // The candidate's key is deleted first. The next revision then ends its wait.
    queue.sort_by_key(|kv| -kv.create_revision);
    for kv in queue {
        client
            .unlock("any key", &String::from_utf8_lossy(&kv.key))
            .await;
    }
    let ended = tokio::time::timeout(DEADLINE, waiting).await.unwrap();
    assert_eq!(
        ended.unwrap().unwrap_err().message(),
        "election: session is expired"
    );
    let left = client
        .clients
        .lease
        .lease_leases(LeaseLeasesRequest {})
        .await;
    assert_eq!(left.unwrap().into_inner().leases.len(), 1);
}

#[tokio::test]
async fn cancelled_lock_request_revokes_its_lease() {
    let cluster = Cluster::single().await;
    let mut client = RecordingClient::new(&cluster.members[0].endpoint()).await;
    let request = |name: &str| LockRequest {
        name: name.as_bytes().to_vec().into(),
        lease: 0,
    };
    let held = client.lock.lock(request("a")).await.unwrap().into_inner();
    let key = String::from_utf8(held.key.to_vec()).unwrap();
    let id = i64::from_str_radix(key.strip_prefix("a/").unwrap(), 16).unwrap();
    assert!(id > 0, "{key}");
    let mut lock = client.lock.clone();
    let waiting = tokio::spawn(async move { lock.lock(request("a")).await });
    wait_until("the second request waits", async || {
        client.all().await.kvs.len() == 2
    })
    .await;
    waiting.abort();
    wait_until("its key is deleted", async || {
        client.all().await.kvs.len() == 1
    })
    .await;
    if !ServerCommand::is_reference_server() {
        let mut lease = client.clients.lease.clone();
        wait_until("its lease is revoked", async || {
            let leases = lease
                .lease_leases(LeaseLeasesRequest {})
                .await
                .unwrap()
                .into_inner()
                .leases;
            leases.iter().map(|lease| lease.id).collect::<Vec<_>>() == [id]
        })
        .await;
    }
}

/// Polls a request this many times and drops it, which resets its stream.
async fn cancel_after(polls: usize, request: impl Future) {
    let mut request = pin!(request);
    for _ in 0..polls {
        if poll_fn(|cx| Poll::Ready(request.as_mut().poll(cx).is_ready())).await {
            return;
        }
        // Lets the connection send and receive.
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn holder_keeps_its_key_when_it_cancels_a_second_request() {
    let cluster = Cluster::single().await;
    let mut client = RecordingClient::new(&cluster.members[0].endpoint()).await;
    client.grant(&[0x11, 0x22]).await;
    let lock = LockRequest {
        name: "a".into(),
        lease: 0x11,
    };
    let campaign = CampaignRequest {
        name: "e".into(),
        lease: 0x22,
        value: "v".into(),
    };
    client.lock.lock(lock.clone()).await.unwrap();
    client.election.campaign(campaign.clone()).await.unwrap();
    let held = client.all().await.kvs;
    assert_eq!(held.len(), 2);
    // From requests that are not sent yet to those that are answered.
    for polls in 1..=200 {
        cancel_after(polls, client.lock.lock(lock.clone())).await;
        cancel_after(polls, client.election.campaign(campaign.clone())).await;
    }
    client.lock.lock(lock).await.unwrap();
    client.election.campaign(campaign).await.unwrap();
    assert_eq!(
        client.all().await.kvs,
        held,
        "a key that was deleted and created again has another revision"
    );
}

#[tokio::test]
async fn expired_lease_passes_the_lock_on() {
    let cluster = Cluster::single().await;
    let mut client = RecordingClient::new(&cluster.members[0].endpoint()).await;
    client.grant(&[0x22]).await;
    let granted = Instant::now();
    client
        .clients
        .lease
        .lease_grant(LeaseGrantRequest {
            ttl: SHORT_TTL_SECS,
            id: 0x11,
        })
        .await
        .unwrap();
    client.lock("first", "a", 0x11).await;
    let second = client.waiting_lock("a", 0x22).await;
    let held = tokio::time::timeout(DEADLINE, second.answer())
        .await
        .unwrap()
        .unwrap();
    assert!(held.starts_with("a/22 at "), "{held}");
    assert!(
        granted.elapsed() >= Duration::from_secs(SHORT_TTL_SECS as u64),
        "the lease expired early: {:?}",
        granted.elapsed()
    );
}

#[tokio::test]
async fn broken_connection_cancels_waiting_requests() {
    let cluster = Cluster::single().await;
    let endpoint = cluster.members[0].endpoint();
    let mut client = RecordingClient::new(&endpoint).await;
    client.grant(&[0x11, 0x22, 0x33]).await;
    client.lock("first", "a", 0x11).await;
    client.campaign("first", "e", 0x11, "v").await;
    // A separate runtime acts as a client process: when it is dropped, its sockets close as if it
    // had been killed.
    let other = tokio::runtime::Runtime::new().unwrap();
    other.spawn(async move {
        let channel = Endpoint::from_shared(format!("http://{endpoint}"))
            .unwrap()
            .connect()
            .await
            .unwrap();
        let mut lock = LockClient::new(channel.clone());
        let mut election = ElectionClient::new(channel);
        let lock_request = LockRequest {
            name: "a".into(),
            lease: 0x22,
        };
        let campaign_request = CampaignRequest {
            name: "e".into(),
            lease: 0x33,
            value: "w".into(),
        };
        let _ = tokio::join!(lock.lock(lock_request), election.campaign(campaign_request));
    });
    wait_until("both requests wait", async || {
        client.all().await.kvs.len() == 4
    })
    .await;
    other.shutdown_background();
    wait_until("both waiting keys are deleted", async || {
        client.all().await.kvs.len() == 2
    })
    .await;
}

/// Locks are granted in the order of the requests, whichever member received them. A stopping
/// member rejects its waiting requests immediately.
#[tokio::test]
async fn lock_queue_is_shared_by_all_members() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let mut callers = Vec::new();
    for member in &cluster.members {
        callers.push(RecordingClient::new(&member.endpoint()).await);
    }
    callers[0].grant(&[1, 2, 3, 4, 5, 6, 7]).await;
    callers[0].lock("first", "a", 7).await;
    let mut waiting = Vec::new();
    for (i, lease) in [5, 1, 4, 2, 6, 3].into_iter().enumerate() {
        waiting.push((lease, callers[i % 3].waiting_lock("a", lease).await));
    }
    let (last, stopped) = waiting.pop().unwrap();
    let mut held = 7;
    for (lease, next) in waiting {
        callers[0]
            .clients
            .lease
            .lease_revoke(LeaseRevokeRequest { id: held })
            .await
            .unwrap();
        let answer = tokio::time::timeout(DEADLINE, next.answer())
            .await
            .expect("the next waiter gets the lock")
            .unwrap();
        assert!(answer.starts_with(&format!("a/{lease} at ")), "{answer}");
        held = lease;
    }
    // The last waiter never gets the lock, so the member must not wait for it.
    cluster.members[2].terminate().await;

    if !ServerCommand::is_reference_server() {
        let refused = tokio::time::timeout(DEADLINE, stopped.answer())
            .await
            .unwrap()
            .unwrap_err();
        assert_eq!(refused.code(), Code::Unavailable, "{refused}");
    }
    let mut keys = callers[0].clone();
    wait_for(
        "only the keys of the holder and the last waiter are left",
        async || {
            let left: Vec<_> = keys
                .try_all()
                .await
                .ok()?
                .kvs
                .into_iter()
                .map(|kv| String::from_utf8_lossy(&kv.key).into_owned())
                .collect();
            (left.contains(&format!("a/{held}"))
                && left
                    .iter()
                    .all(|key| [held, last].iter().any(|id| *key == format!("a/{id}"))))
            .then_some(())
        },
    )
    .await;
}

#[tokio::test]
async fn election_with_empty_name_works() {
    let cluster = Cluster::single().await;
    let mut client = RecordingClient::new(&cluster.members[0].endpoint()).await;
    client.grant(&[1]).await;
    let leader = client
        .election
        .leader(LeaderRequest::default())
        .await
        .unwrap_err();
    assert_eq!(leader.message(), "election: no leader");
    let mut observer = client.observe("");
    let won = client
        .election
        .campaign(CampaignRequest {
            lease: 1,
            ..Default::default()
        })
        .await
        .unwrap()
        .into_inner();
    let leader = won.leader.unwrap();
    assert_eq!(leader.key, "/1");
    let next_leader = async |observer: &mut recording_client::Observer| {
        tokio::time::timeout(DEADLINE, observer.next())
            .await
            .expect("the observer receives a leader")
            .unwrap()
    };
    assert_eq!(next_leader(&mut observer).await, "/1=\"\" at 2");
    let proclaimed = ProclaimRequest {
        leader: Some(leader.clone()),
        value: "v".into(),
    };
    client.election.proclaim(proclaimed).await.unwrap();
    assert_eq!(next_leader(&mut observer).await, "/1=\"v\" at 3");
    client
        .election
        .resign(ResignRequest {
            leader: Some(leader),
        })
        .await
        .unwrap();
}
