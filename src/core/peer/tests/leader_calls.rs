//! Tests of the calls to the leader.

use tokio::{net::TcpStream, task::JoinSet};
use tonic::Code;

use super::*;
use crate::LeaderLink as _;

#[tokio::test]
async fn promote_request_reaches_the_leader() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    introduce(&[&one, &two]);
    two.connected_to(1).await;
    let of = |id| wire::Promotion {
        id,
        requester: None,
    };
    assert_eq!(
        two.outbox.promote_member(1, of(7), None).await.unwrap(),
        wire::PromoteVerdict::Promoted
    );
    assert_eq!(
        two.outbox.promote_member(1, of(13), None).await.unwrap(),
        wire::PromoteVerdict::LearnerNotReady
    );
    assert_eq!(
        two.outbox
            .promote_member(9, of(7), None)
            .await
            .unwrap_err()
            .code(),
        Code::Unavailable
    );
}

#[tokio::test]
async fn lease_calls_return_the_leaders_response_or_refusal() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    let status = one
        .outbox
        .lease_keep_alive(2, vec![7], Default::default())
        .await
        .unwrap_err();
    assert_eq!(
        (status.code(), status.message()),
        (Code::Unavailable, "no connection to member 2")
    );
    introduce(&[&one, &two]);
    one.connected_to(2).await;
    assert_eq!(
        one.outbox
            .lease_keep_alive(2, vec![7, 8, 9], Default::default())
            .await
            .unwrap(),
        [70, 80, 90]
    );
    let status = one
        .outbox
        .lease_keep_alive(2, vec![13], Default::default())
        .await
        .unwrap_err();
    assert_eq!(
        (status.code(), status.message()),
        (Code::Unavailable, "not leader")
    );
    let reply = one.outbox.lease_time_to_live(2, 5, true).await.unwrap();
    assert_eq!(
        (reply.ttl_secs, reply.granted_ttl_secs, reply.keys),
        (5, 60, vec![Bytes::from_static(b"k")])
    );
}

/// Regression test: etcd's Go client got `Unknown` and did not try again.
#[tokio::test]
async fn lease_call_returns_unavailable_when_its_connection_breaks() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let between = listener.local_addr().unwrap();
    let target = two.address;
    let carrying = tokio::spawn(async move {
        let mut carried = JoinSet::new();
        loop {
            let (mut near, _) = listener.accept().await.unwrap();
            let mut far = TcpStream::connect(target).await.unwrap();
            carried.spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
        }
    });
    one.outbox
        .set_peers(vec![(2, vec![format!("http://{between}")])]);
    one.connected_to(2).await;
    let call = tokio::spawn(
        one.outbox
            .lease_keep_alive(2, vec![UNANSWERED], Default::default()),
    );
    until("the leader has the call", || {
        two.recorded.0.lock().unanswered == 1
    })
    .await;
    carrying.abort();
    let status = call.await.unwrap().unwrap_err();
    assert_eq!(status.code(), Code::Unavailable, "{status}");
}
