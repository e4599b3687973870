//! Responses of a member that loses the leader or the quorum.

use quorate_proto::{
    etcdserverpb::{
        LeaseGrantRequest, LeaseKeepAliveRequest, LeaseTimeToLiveRequest, WatchCreateRequest,
        WatchRequest, watch_request::RequestUnion,
    },
    v3electionpb::{LeaderRequest, election_client::ElectionClient},
};
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request, Status, Streaming};

use crate::common::{Clients, Cluster, DEADLINE, connect};

/// Adds the metadata that etcd's Go client sends to require a leader.
fn requiring_leader<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request
        .metadata_mut()
        .insert("hasleader", "true".parse().unwrap());
    request
}

async fn end_of<T>(mut stream: Streaming<T>) -> Status {
    let read = async {
        loop {
            match stream.message().await {
                Ok(Some(_)) => {}
                Ok(None) => panic!("the stream ended without an error"),
                Err(status) => return status,
            }
        }
    };
    timeout(DEADLINE, read).await.expect("the stream ends")
}

/// Regression: these streams did not end, so Go's client did not switch to another member and lost
/// its sessions.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn streams_that_require_a_leader_end_without_quorum() {
    let mut cluster = Cluster::start(3, &[]).await;
    let endpoint = cluster.members[0].endpoint();
    let mut c = Clients::to(&endpoint).await;
    let id = c
        .lease
        .lease_grant(LeaseGrantRequest { ttl: 600, id: 0 })
        .await
        .unwrap()
        .into_inner()
        .id;
    let (renewals, outgoing) = mpsc::channel(1);
    renewals.send(LeaseKeepAliveRequest { id }).await.unwrap();
    let kept = c
        .lease
        .lease_keep_alive(requiring_leader(ReceiverStream::new(outgoing)))
        .await
        .unwrap()
        .into_inner();
    let mut election = ElectionClient::new(connect(&endpoint).await);
    let observed = election
        .observe(requiring_leader(LeaderRequest { name: "e".into() }))
        .await
        .unwrap()
        .into_inner();
    let (_watches, outgoing) = mpsc::channel::<WatchRequest>(1);
    let watched = c
        .watch
        .watch(requiring_leader(ReceiverStream::new(outgoing)))
        .await
        .unwrap()
        .into_inner();
    let (watches, outgoing) = mpsc::channel(1);
    let mut content = c
        .watch
        .watch(ReceiverStream::new(outgoing))
        .await
        .unwrap()
        .into_inner();

    cluster.members[1].kill();
    cluster.members[2].kill();
    let (kept, observed, watched) = tokio::join!(end_of(kept), end_of(observed), end_of(watched));
    for end in [kept, observed, watched] {
        assert_eq!(
            (end.code(), end.message()),
            (Code::Unavailable, "etcdserver: no leader")
        );
    }
    // A watch stream that does not require a leader continues.
    let create = WatchCreateRequest {
        key: "a".into(),
        ..Default::default()
    };
    watches
        .send(WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(create)),
        })
        .await
        .unwrap();
    assert!(
        timeout(DEADLINE, content.message())
            .await
            .unwrap()
            .unwrap()
            .unwrap()
            .created
    );
}

/// Regression: they failed with `Unknown: transport error`, which Go's client does not retry.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lease_requests_survive_a_leader_change() {
    const LEASES: i64 = 500;
    let mut cluster = Cluster::start(3, &[]).await;
    let leader = cluster.leader().await;
    let mut c = Clients::to(&cluster.members[(leader + 1) % 3].endpoint()).await;
    for id in 1..=LEASES {
        c.lease
            .lease_grant(LeaseGrantRequest { ttl: 600, id })
            .await
            .unwrap();
    }
    let (renewals, outgoing) = mpsc::channel(LEASES as usize);
    let mut answers = c
        .lease
        .lease_keep_alive(ReceiverStream::new(outgoing))
        .await
        .unwrap()
        .into_inner();
    for round in 0..6 {
        for id in 1..=LEASES {
            renewals.send(LeaseKeepAliveRequest { id }).await.unwrap();
        }
        if round == 3 {
            cluster.members[leader].kill();
        }
        let left = c
            .lease
            .lease_time_to_live(LeaseTimeToLiveRequest {
                id: 1 + round,
                keys: false,
            })
            .await;
        assert!(left.unwrap().into_inner().ttl > 0);
        for id in 1..=LEASES {
            let answer = timeout(DEADLINE, answers.message())
                .await
                .unwrap()
                .unwrap()
                .unwrap();
            assert_eq!(
                (answer.id, answer.ttl),
                (id, 600),
                "responses have the order of the requests"
            );
        }
    }
}
