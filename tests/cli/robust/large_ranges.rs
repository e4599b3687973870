//! Large ranges, which are sent in parts while the client reads them.

use bytes::{BufMut, BytesMut};
use futures_util::future::join_all;
use prost::Message;
use quorate_proto::etcdserverpb::{
    CompactionRequest, DefragmentRequest, PutRequest, RangeRequest, RangeResponse, RequestOp,
    TxnRequest, request_op::Request,
};
use tokio::time::timeout;

use super::stalled_clients::{call, connection, framed};
use crate::common::{
    Cluster, DEADLINE, LONG_ELECTION_TIMEOUT, put, range_all, storage::run, wait_until,
};

const MIB: u64 = 1 << 20;

/// A large range is sent in parts. Its revision stays readable until the client has received it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_range_is_complete_although_its_keys_change_and_history_is_compacted() {
    const KEYS: usize = 32;
    const COMPACTED: &str = "finished scheduled compaction";
    let cluster = Cluster::start(1, &[&format!("--max-unread-bytes={}", 16 * MIB)]).await;
    let member = &cluster.members[0];
    let mut c = cluster.clients().await;
    for at in 0..KEYS {
        put(&mut c, format!("k/{at:02}"), vec![b'a'; MIB as usize]).await;
    }
    let slow = connection(&member.endpoint(), 65_535).await;
    let (answer, mut body) = call(&slow, "Range").await;
    let all = RangeRequest {
        key: "k/".into(),
        range_end: "k0".into(),
        ..Default::default()
    };
    body.send_data(framed(&all), true).unwrap();
    let answer = timeout(DEADLINE, answer)
        .await
        .expect("the response begins")
        .unwrap();
    for at in 0..KEYS {
        put(&mut c, format!("k/{at:02}"), "new").await;
    }
    let revision = put(&mut c, "last", "").await;
    c.kv.compact(CompactionRequest {
        revision: revision - 1,
        physical: false,
    })
    .await
    .unwrap();
    let mut kv = c.kv.clone();
    let compacting = tokio::spawn(async move {
        kv.compact(CompactionRequest {
            revision,
            physical: true,
        })
        .await
        .unwrap();
    });
    let before = RangeRequest {
        key: "last".into(),
        revision: revision - 1,
        ..Default::default()
    };
    wait_until("history is compacted", async || {
        c.kv.clone().range(before.clone()).await.is_err()
    })
    .await;
    // `du` flushes the compaction. It must not delete what the response needs.
    put(&mut c, "after", "").await;
    run(&cluster, "du").await.unwrap();
    let mut maintenance = c.maintenance.clone();
    let defragmenting =
        tokio::spawn(async move { maintenance.defragment(DefragmentRequest {}).await });
    assert!(
        !member.log_text().contains(COMPACTED),
        "the sweep waits for the response"
    );
    put(&mut c, "later", "").await;
    run(&cluster, "du").await.unwrap();
    assert!(
        !compacting.is_finished(),
        "a physical compaction waits for the sweep"
    );

    let mut answer = answer.into_body();
    let mut bytes = BytesMut::new();
    while let Some(data) = timeout(DEADLINE, answer.data())
        .await
        .expect("the response continues")
    {
        let data = data.unwrap();
        answer.flow_control().release_capacity(data.len()).unwrap();
        bytes.put(data);
    }
    assert_eq!(
        answer.trailers().await.unwrap().unwrap()["grpc-status"],
        "0"
    );
    let found = RangeResponse::decode(&bytes[5..]).unwrap();
    assert_eq!(
        (found.kvs.len(), found.count, found.more),
        (KEYS, KEYS as i64, false)
    );
    for (at, kv) in found.kvs.iter().enumerate() {
        assert_eq!(kv.key, format!("k/{at:02}"));
        assert!(kv.value.len() == MIB as usize && kv.value.iter().all(|byte| *byte == b'a'));
    }
    put(&mut c, "again", "").await;
    wait_until("the sweep ends", async || {
        member.log_text().contains(COMPACTED)
    })
    .await;
    timeout(DEADLINE, compacting)
        .await
        .expect("the physical compaction follows the sweep")
        .unwrap();
    timeout(DEADLINE, defragmenting)
        .await
        .expect("the defragmentation follows the sweep")
        .unwrap()
        .unwrap();
}

/// Regression: a response waited for the memory that it used itself. Its client got nothing and was
/// closed as a slow reader.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_large_ranges_are_complete_although_memory_is_short() {
    const TXNS: usize = 160;
    const OPS: usize = 128;
    const READERS: usize = 8;
    let cluster = Cluster::start(
        1,
        &[LONG_ELECTION_TIMEOUT, &format!("--max-unread-bytes={MIB}")],
    )
    .await;
    let mut c = cluster.clients().await;
    for txn in 0..TXNS {
        let put = |at| PutRequest {
            key: format!("k/{txn:03}/{at:03}").into(),
            value: vec![b'v'; 300].into(),
            ..Default::default()
        };
        let success = (0..OPS)
            .map(|at| RequestOp {
                request: Some(Request::RequestPut(put(at))),
            })
            .collect();
        c.kv.txn(TxnRequest {
            success,
            ..Default::default()
        })
        .await
        .unwrap();
    }
    let read = async || {
        let mut c = cluster.clients().await;
        timeout(DEADLINE, range_all(&mut c))
            .await
            .expect("a range is answered")
            .unwrap()
            .kvs
            .len()
    };
    assert_eq!(read().await, TXNS * OPS);
    assert_eq!(
        join_all((0..READERS).map(|_| read())).await,
        [TXNS * OPS; READERS]
    );
}
