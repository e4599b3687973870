//! `make-mirror` and the backup copy each revision that a server can produce.

use bytes::Bytes;
use quorate_proto::etcdserverpb::{PutRequest, RequestOp, TxnRequest, request_op::Request};
use quorate_verify::generator::Generator;

use crate::common::{
    Clients, Cluster,
    backup::Backup,
    calls::send,
    command::{Running, quorate},
    factor, put, range_all, wait_until,
};

/// Runs `write` on a cluster, and checks that its mirror and its backup then have the same data.
async fn check_copies(write: impl AsyncFnOnce(&mut Clients)) {
    let (source, destination) = tokio::join!(Cluster::single(), Cluster::single());
    let mut from = source.clients().await;
    let mut to = destination.clients().await;
    put(&mut from, "first", "v").await;
    let args = ["make-mirror", "--rev=2", &destination.endpoints()[0]];
    let _mirror = Running::start(&mut quorate(&source.endpoints(), &args));
    let backup = Backup::local();
    let _recorder = backup.follow(&source.endpoints(), &[]).await;

    write(&mut from).await;
    let revision = put(&mut from, "last", "v").await;
    let expected = pairs(&mut from).await;
    wait_until("the mirror has all keys", async || {
        pairs(&mut to).await == expected
    })
    .await;
    backup.reaches(revision).await;
    let restored = backup.hash(&[]).await.unwrap();
    assert_eq!(restored.hash, from.hash_kv(revision).await.unwrap().hash);
}

async fn pairs(clients: &mut Clients) -> Vec<(Bytes, Bytes)> {
    let all = range_all(clients).await.unwrap().kvs;
    all.into_iter().map(|kv| (kv.key, kv.value)).collect()
}

/// Some of these put a key and delete it again, or the other way round.
#[tokio::test]
async fn random_revisions_are_copied() {
    check_copies(async |clients| {
        let mut generator = Generator::new(1);
        for _ in 0..1500 * factor() {
            // A refusal creates no revision.
            drop(send(clients, "", generator.write()).await);
        }
    })
    .await;
}

#[tokio::test]
async fn revisions_above_the_limit_of_a_request_are_copied() {
    check_copies(async |clients| {
        let mut largest = PutRequest {
            key: "a".into(),
            value: vec![b'v'; 1536 << 10].into(),
            ..PutRequest::default()
        };
        // The limit includes the id of the request, which has 7 to 10 bytes, depending on the member.
        // A transaction around the put would add more than that.
        let probe = Cluster::single().await;
        let mut probing = probe.clients().await;
        while probing.kv.put(largest.clone()).await.is_err() {
            largest.value.truncate(largest.value.len() - 1);
        }
        largest.value.truncate(largest.value.len() - 3);
        clients.kv.put(largest).await.unwrap();
        put(clients, "b", vec![b'v'; 1 << 20]).await;
        let write_again = |key: &'static str| RequestOp {
            request: Some(Request::RequestPut(PutRequest {
                key: key.into(),
                ignore_value: true,
                ..PutRequest::default()
            })),
        };
        let both = TxnRequest {
            success: vec![write_again("a"), write_again("b")],
            ..TxnRequest::default()
        };
        clients.kv.txn(both).await.unwrap();
    })
    .await;
}
