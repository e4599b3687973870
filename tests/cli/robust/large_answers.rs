//! Large answers of transactions and deletes, and what lists that are not read leave to others.

use bytes::{BufMut, Bytes, BytesMut};
use futures_util::future::join_all;
use h2::client::{ResponseFuture, SendRequest};
use prost::Message;
use quorate_proto::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, DeleteRangeResponse, RangeRequest, RangeResponse,
    RequestOp, TxnRequest, WatchCreateRequest, WatchRequest,
    range_request::{SortOrder, SortTarget},
    request_op::Request,
    response_op::Response,
    watch_request::RequestUnion,
};
use serde_json::json;
use tokio::{net::TcpStream, time::timeout};

use super::stalled_clients::{call, call_service, connection, framed};
use crate::common::{
    Clients, Cluster, DEADLINE, LONG_ELECTION_TIMEOUT, http, put,
    storage::{put_op, run},
};

const MIB: usize = 1 << 20;

/// Starts a member with 8 MiB for unread responses. Each value consists of its key's number.
async fn filled(keys: u8, value_bytes: usize) -> (Cluster, Clients) {
    let cluster = Cluster::start(1, &[LONG_ELECTION_TIMEOUT, "--max-unread-bytes=8388608"]).await;
    let mut clients = cluster.clients().await;
    for at in 0..keys {
        put(&mut clients, format!("k{at:03}"), vec![at; value_bytes]).await;
    }
    (cluster, clients)
}

fn list() -> RangeRequest {
    RangeRequest {
        key: "k".into(),
        range_end: "l".into(),
        ..Default::default()
    }
}

fn delete() -> DeleteRangeRequest {
    DeleteRangeRequest {
        key: "k".into(),
        range_end: "l".into(),
        prev_kv: true,
    }
}

async fn responses(clients: &mut Clients, ops: Vec<Request>) -> Vec<Response> {
    let success = ops
        .into_iter()
        .map(|op| RequestOp { request: Some(op) })
        .collect();
    let answer = clients
        .kv
        .txn(TxnRequest {
            success,
            ..Default::default()
        })
        .await;
    let answers = answer.unwrap().into_inner().responses.into_iter();
    answers.map(|op| op.response.unwrap()).collect()
}

async fn ask(link: &SendRequest<Bytes>, method: &str, request: &impl Message) -> ResponseFuture {
    let (response, mut body) = call(link, method).await;
    body.send_data(framed(request), true).unwrap();
    response
}

async fn begun(response: ResponseFuture) -> h2::RecvStream {
    timeout(DEADLINE, response)
        .await
        .unwrap()
        .unwrap()
        .into_body()
}

async fn read<A: Message + Default>(mut body: h2::RecvStream) -> Result<A, h2::Error> {
    let mut bytes = BytesMut::new();
    while let Some(data) = timeout(DEADLINE, body.data()).await.unwrap().transpose()? {
        body.flow_control().release_capacity(data.len())?;
        bytes.put(data);
    }
    assert_eq!(body.trailers().await?.unwrap()["grpc-status"], "0");
    Ok(A::decode(&bytes[5..]).unwrap())
}

async fn compact(clients: &mut Clients, revision: i64) {
    let request = CompactionRequest {
        revision,
        physical: false,
    };
    clients.kv.compact(request).await.unwrap();
}

/// Regression: answers above 64 MiB were refused.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transactions_answer_far_more_than_the_memory_for_responses() {
    const LISTS: usize = 7;
    let (_cluster, mut c) = filled(10, MIB).await;
    let plain = c.kv.range(list()).await.unwrap().into_inner().kvs;
    assert!(
        plain
            .iter()
            .map(|kv| &kv.value)
            .eq(&(0..10).map(|at| vec![at; MIB]).collect::<Vec<_>>())
    );
    let is_list =
        |answer: &Response| matches!(answer, Response::ResponseRange(range) if range.kvs == plain);

    let mut ops = vec![Request::RequestRange(list()); LISTS];
    let answers = responses(&mut c, ops.clone()).await;
    assert!(answers.len() == LISTS && answers.iter().all(is_list));

    ops.extend([
        Request::RequestDeleteRange(delete()),
        put_op("other", "v"),
        Request::RequestRange(list()),
    ]);
    let answers = responses(&mut c, ops).await;
    assert!(answers[..LISTS].iter().all(is_list));
    let [
        Response::ResponseDeleteRange(deleted),
        Response::ResponsePut(_),
        Response::ResponseRange(after),
    ] = &answers[LISTS..]
    else {
        panic!("each operation has its kind of response");
    };
    assert!(deleted.prev_kvs == plain && after.kvs.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transaction_in_parts_is_converted_to_json() {
    let (cluster, _) = filled(30, 30_000).await;
    let endpoint = cluster.members[0].endpoint();
    let keys = json!({"key": "aw==", "range_end": "bA=="});
    let (_, plain) = http::call(&endpoint, "/v3/kv/range", &[], &keys).await;
    assert_eq!(plain["kvs"].as_array().unwrap().len(), 30);
    let delete = json!({"key": "aw==", "range_end": "bA==", "prev_kv": true});
    let txn = json!({"success": [{"request_range": keys}, {"request_delete_range": delete}]});
    let (_, answer) = http::call(&endpoint, "/v3/kv/txn", &[], &txn).await;
    assert_eq!(
        answer["responses"][0]["response_range"]["kvs"],
        plain["kvs"]
    );
    assert_eq!(
        answer["responses"][1]["response_delete_range"]["prev_kvs"],
        plain["kvs"]
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_values_are_complete_although_history_is_compacted() {
    let (cluster, mut c) = filled(40, 50_000).await;
    let plain = c.kv.range(list()).await.unwrap().into_inner().kvs;
    let slow = connection(&cluster.members[0].endpoint(), 65_535).await;
    let body = begun(ask(&slow, "DeleteRange", &delete()).await).await;
    for _ in 0..3 {
        let revision = put(&mut c, "later", "").await;
        compact(&mut c, revision).await;
        // `du` flushes, and a flush sweeps.
        run(&cluster, "du").await.unwrap();
    }
    assert_eq!(
        read::<DeleteRangeResponse>(body).await.unwrap().prev_kvs,
        plain
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unread_answer_does_not_keep_the_space_quota_full() {
    const VALUE_BYTES: usize = 500_000;
    const KEYS: usize = 24;
    let cluster = Cluster::start(
        1,
        &[LONG_ELECTION_TIMEOUT, "--quota-backend-bytes=20000000"],
    )
    .await;
    let mut c = cluster.clients().await;
    let fill = async |c: &mut Clients| {
        for at in 0..KEYS {
            // Random values are not compressed.
            let mut value = vec![0u8; VALUE_BYTES];
            rand::fill(&mut value[..]);
            put(c, format!("k{at}"), value).await;
        }
    };
    fill(&mut c).await;
    let slow = connection(&cluster.members[0].endpoint(), 65_535).await;
    let body = begun(ask(&slow, "DeleteRange", &delete()).await).await;
    let revision = put(&mut c, "later", "").await;
    compact(&mut c, revision).await;
    fill(&mut c).await;
    assert!(read::<DeleteRangeResponse>(body).await.is_err());
    put(&mut c, "the member", "still runs").await;
}

/// Regression: lists were refused, and the watches of their connection paused.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_pass_the_waiting_lists_of_their_connection() {
    let (cluster, mut c) = filled(8, 100_000).await;
    let socket = TcpStream::connect(cluster.members[0].endpoint())
        .await
        .unwrap();
    socket.set_nodelay(true).unwrap();
    let mut builder = h2::client::Builder::new();
    let handshake = builder
        .initial_connection_window_size(64 << 20)
        .handshake(socket);
    let (link, driver) = handshake.await.unwrap();
    tokio::spawn(driver);
    let (events, mut requests) = call_service(&link, "Watch", "Watch").await;
    let create = WatchCreateRequest {
        key: "w".into(),
        ..Default::default()
    };
    let request_union = Some(RequestUnion::CreateRequest(create));
    requests
        .send_data(framed(&WatchRequest { request_union }), false)
        .unwrap();
    let mut events = begun(events).await;
    let mut next_event = async || {
        timeout(DEADLINE, events.data())
            .await
            .unwrap()
            .unwrap()
            .unwrap()
    };
    next_event().await;

    let mut lists = Vec::new();
    for _ in 0..60 {
        lists.push(begun(ask(&link, "Range", &list()).await).await);
        put(&mut c, "w", "event").await;
        assert!(next_event().await.ends_with(b"event"));
    }
    for list in join_all(lists.into_iter().map(read::<RangeResponse>)).await {
        assert_eq!(list.unwrap().kvs.len(), 8);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_values_that_differ_only_at_their_end_are_sorted() {
    let (_cluster, mut c) = filled(0, 0).await;
    for (at, last) in [3, 1, 4, 1, 5, 9, 2, 6, 5, 0].into_iter().enumerate() {
        let mut value = vec![7; MIB];
        value.push(last);
        put(&mut c, format!("k{at}"), value).await;
    }
    let mut sorted = list();
    sorted.set_sort_target(SortTarget::Value);
    sorted.set_sort_order(SortOrder::Descend);
    let kvs = c.kv.range(sorted).await.unwrap().into_inner().kvs;
    assert_eq!(
        kvs.iter().map(|kv| kv.key[1]).collect::<Vec<_>>(),
        b"5748206139"
    );
}
