//! The table of expensive requests, with a function for most of them.

use std::{future::poll_fn, pin::Pin};

use bytes::Bytes;
use futures_util::{StreamExt, future::join_all, stream::FuturesUnordered};
use quorate_proto::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
    WatchCreateRequest, WatchRequest,
    compare::{CompareResult, CompareTarget, TargetUnion},
    request_op::Request,
    watch_request::RequestUnion,
};
use tonic::Code;

use super::lease_cases::{lease_of_many, lease_under_many_permissions};
use super::load_client::{LARGE, LARGE_BYTES, LIST, LoadClient, get, list, nested, pack, put};
use crate::{
    common::{
        Clients,
        auth::{NO_USER, with_token},
        http::get as get_path,
        wait_until,
    },
    robust::stalled_clients::{call, connection},
};

/// An expensive request. The function returns when all its requests were answered or refused.
pub struct Case {
    pub name: &'static str,
    pub run: for<'a> fn(&'a mut LoadClient) -> Pin<Box<dyn Future<Output = ()> + 'a>>,
}

pub const CASES: &[Case] = &[
    Case {
        name: "a body longer than its message",
        run: |c| Box::pin(long_body(c)),
    },
    Case {
        name: "empty operations",
        run: |c| Box::pin(empty_operations(c)),
    },
    Case {
        name: "writes of a client without a user",
        run: |c| Box::pin(writes_without_user(c)),
    },
    Case {
        name: "puts",
        run: |c| Box::pin(puts(c)),
    },
    Case {
        name: "puts at the greatest depth",
        run: |c| Box::pin(deep_puts(c)),
    },
    Case {
        name: "deletes of the same keys",
        run: |c| Box::pin(repeated_deletes(c)),
    },
    Case {
        name: "ranges over deleted keys",
        run: |c| Box::pin(ranges_over_deleted(c)),
    },
    Case {
        name: "transactions over deleted keys",
        run: |c| Box::pin(txns_over_deleted(c)),
    },
    Case {
        name: "compares of all keys",
        run: |c| Box::pin(compares_of_all(c)),
    },
    Case {
        name: "compares of a large value",
        run: |c| Box::pin(compares_of_large(c)),
    },
    Case {
        name: "reads of all keys in a transaction with a put",
        run: |c| Box::pin(reads_of_all(c)),
    },
    Case {
        name: "reads of a large value in a transaction with a put",
        run: |c| Box::pin(reads_of_large(c)),
    },
    Case {
        name: "reads of a large value in a transaction without writes",
        run: |c| Box::pin(reads_alone(c)),
    },
    Case {
        name: "previous values of puts",
        run: |c| Box::pin(previous_values(c)),
    },
    Case {
        name: "many large values",
        run: |c| Box::pin(many_large(c)),
    },
    Case {
        name: "a put that matches many watches",
        run: |c| Box::pin(watches_of_many_ranges(c)),
    },
    Case {
        name: "many transactions that compare all keys",
        run: |c| Box::pin(concurrent_compares(c)),
    },
    Case {
        name: "watches that are not read",
        run: |c| Box::pin(unread_watches(c)),
    },
    Case {
        name: "a lease of many keys",
        run: |c| Box::pin(lease_of_many(c)),
    },
    Case {
        name: "a lease under many permissions",
        run: |c| Box::pin(lease_under_many_permissions(c)),
    },
];

const TOO_LARGE: &str = "etcdserver: request is too large";
/// A gRPC message of five bytes, followed by as many bytes as the server accepts.
async fn long_body(client: &mut LoadClient) {
    const BYTES_MAX: usize = 256 << 20;
    let connection = connection(&client.endpoint, 65_535).await;
    let (answer, mut body) = call(&connection, "Put").await;
    body.send_data(
        Bytes::from_static(&[0, 0, 0, 0, 5, 0x0a, 3, b'k', b'e', b'y']),
        false,
    )
    .unwrap();
    let zeros = Bytes::from(vec![0; 64 << 10]);
    let mut sent = 0;
    while sent < BYTES_MAX {
        body.reserve_capacity(zeros.len());
        let Some(Ok(capacity)) = poll_fn(|cx| body.poll_capacity(cx)).await else {
            break;
        };
        if body.send_data(zeros.slice(..capacity), false).is_err() {
            break;
        }
        sent += capacity;
    }
    assert!(sent < BYTES_MAX / 8, "the server accepted {sent} bytes");
    drop(answer);
}

async fn empty_operations(client: &mut LoadClient) {
    let success = vec![RequestOp { request: None }; 10 * client.ops];
    let refused = client
        .txn(TxnRequest {
            success,
            ..Default::default()
        })
        .await
        .unwrap_err();
    assert_eq!(
        refused.message(),
        "etcdserver: too many operations in txn request"
    );
}

/// The server used to compare each put with each delete before it checked the user.
async fn writes_without_user(client: &mut LoadClient) {
    let deletes = (0..client.ops / 2).map(|at| DeleteRangeRequest {
        key: format!("a{at:05}").into(),
        ..Default::default()
    });
    let puts = (0..client.ops / 2).map(|at| put(format!("b{at:05}"), ""));
    let request = nested(
        deletes
            .map(Request::RequestDeleteRange)
            .chain(puts.map(Request::RequestPut)),
    );
    let refused = client.clients.kv.txn(request).await.unwrap_err();
    assert_eq!(refused.message(), NO_USER);
}

async fn puts(client: &mut LoadClient) {
    let puts = (0..client.ops).map(|at| Request::RequestPut(put(format!("p{at:05}"), "")));
    client.txn(nested(puts)).await.unwrap();
}

async fn deep_puts(client: &mut LoadClient) {
    // The total depth is below the limit, and so is the number of operations.
    let puts = (0..client.ops.min(27 * 27 * 20))
        .map(|at| Request::RequestPut(put(format!("p{at:05}"), "")));
    let lists: Vec<_> = list(puts)
        .chunks(27)
        .map(|chunk| TxnRequest {
            success: chunk.to_vec(),
            ..Default::default()
        })
        .collect();
    let wide = lists.chunks(27).map(|chunk| TxnRequest {
        success: list(chunk.iter().cloned().map(Request::RequestTxn)),
        ..Default::default()
    });
    let mut request = TxnRequest {
        success: list(wide.map(Request::RequestTxn)),
        ..Default::default()
    };
    for _ in 0..44 {
        request = TxnRequest {
            success: list([Request::RequestTxn(request)]),
            ..Default::default()
        };
    }
    client.txn(request).await.unwrap();
}

async fn repeated_deletes(client: &mut LoadClient) {
    client.fill("d", 0).await;
    let delete = DeleteRangeRequest {
        key: "d".into(),
        range_end: "e".into(),
        ..Default::default()
    };
    client
        .txn(nested(vec![
            Request::RequestDeleteRange(delete);
            client.ops
        ]))
        .await
        .unwrap();
}

/// Each range read skips deleted keys. The reads take turns.
async fn ranges_over_deleted(client: &mut LoadClient) {
    client.fill("d", 0).await;
    let delete = DeleteRangeRequest {
        key: "d".into(),
        range_end: "e".into(),
        ..Default::default()
    };
    client
        .clients
        .kv
        .delete_range(with_token(&client.token, delete))
        .await
        .unwrap();
    let mut in_flight = FuturesUnordered::new();
    for _ in 0..200 {
        let mut kv = client.clients.kv.clone();
        let request = with_token(&client.token, get("d", "e"));
        in_flight.push(async move {
            kv.range(request)
                .await
                .map(|answer| answer.into_inner().count)
        });
    }
    while let Some(answer) = in_flight.next().await {
        assert_eq!(answer.unwrap(), 0);
    }
}

/// Transactions that compare, delete and list deleted keys. They block all other writes.
async fn txns_over_deleted(client: &mut LoadClient) {
    client.fill("d", 0).await;
    let delete = DeleteRangeRequest {
        key: "d".into(),
        range_end: "e".into(),
        ..Default::default()
    };
    client
        .clients
        .kv
        .delete_range(with_token(&client.token, delete.clone()))
        .await
        .unwrap();
    let ranges = vec![Request::RequestRange(get("d", "e")); client.ops / 2];
    client
        .txn(nested(
            ranges
                .into_iter()
                .chain([Request::RequestPut(put("listed", ""))]),
        ))
        .await
        .unwrap();

    let mut compare = Compare {
        key: "d".into(),
        range_end: "e".into(),
        ..Default::default()
    };
    compare.set_target(CompareTarget::Version);
    let success = list([
        Request::RequestDeleteRange(delete),
        Request::RequestPut(put("listed", "")),
        Request::RequestRange(get("d", "e")),
    ]);
    let request = TxnRequest {
        compare: vec![compare],
        success,
        ..Default::default()
    };
    let mut in_flight = FuturesUnordered::new();
    for _ in 0..64 {
        let mut kv = client.clients.kv.clone();
        let request = with_token(&client.token, request.clone());
        in_flight.push(async move { kv.txn(request).await.unwrap().into_inner().succeeded });
    }
    while let Some(succeeded) = in_flight.next().await {
        assert!(succeeded);
    }
}

/// Sends compares that are all true, and a put that depends on them.
async fn compare_all(client: &mut LoadClient, compare: Compare) {
    let compares = vec![compare; client.ops];
    let lists = compares.chunks(LIST).map(|chunk| TxnRequest {
        compare: chunk.to_vec(),
        ..Default::default()
    });
    let mut request = pack(lists.collect());
    request
        .success
        .extend(list([Request::RequestPut(put("compared", ""))]));
    client.txn(request).await.unwrap();
}

async fn compares_of_all(client: &mut LoadClient) {
    let target_union = Some(TargetUnion::Version(0));
    let mut compare = Compare {
        key: "k".into(),
        range_end: "l".into(),
        target_union,
        ..Default::default()
    };
    compare.set_target(CompareTarget::Version);
    compare.set_result(CompareResult::Greater);
    compare_all(client, compare).await;
}

async fn compares_of_large(client: &mut LoadClient) {
    client.put_large().await;
    let mut compare = Compare {
        key: LARGE.into(),
        target_union: Some(TargetUnion::Value("x".into())),
        ..Default::default()
    };
    compare.set_target(CompareTarget::Value);
    compare.set_result(CompareResult::Greater);
    compare_all(client, compare).await;
}

async fn reads_of_all(client: &mut LoadClient) {
    // This filter has to examine each key, and keeps none.
    let scan = RangeRequest {
        min_mod_revision: i64::MAX,
        ..get("k", "l")
    };
    let reads = vec![Request::RequestRange(scan); client.ops];
    let request = nested(
        reads
            .into_iter()
            .chain([Request::RequestPut(put("counted", ""))]),
    );
    let refused = client.txn(request).await.unwrap_err();
    assert_eq!(refused.code(), Code::ResourceExhausted);
    let written = client
        .clients
        .kv
        .range(with_token(&client.token, get("counted", "")))
        .await
        .unwrap()
        .into_inner();
    assert_eq!(written.count, 0, "a refused transaction writes nothing");
}

/// The response would exceed the size of a gRPC message.
async fn reads_of_large(client: &mut LoadClient) {
    client.put_large().await;
    let reads = vec![Request::RequestRange(get(LARGE, "")); 6_000];
    let refused = client
        .txn(nested(
            reads
                .into_iter()
                .chain([Request::RequestPut(put("read", ""))]),
        ))
        .await
        .unwrap_err();
    assert_eq!(refused.code(), Code::ResourceExhausted);
    let written = client
        .clients
        .kv
        .range(with_token(&client.token, get("read", "")))
        .await
        .unwrap()
        .into_inner();
    assert_eq!(written.count, 0, "a refused transaction writes nothing");
}

async fn reads_alone(client: &mut LoadClient) {
    client.put_large().await;
    let success = list(vec![Request::RequestRange(get(LARGE, "")); 128]);
    let answer = client
        .txn(TxnRequest {
            success,
            ..Default::default()
        })
        .await;
    assert_eq!(answer.unwrap().responses.len(), 128);
}

/// Small requests that rewrite a large value and return the previous one.
async fn previous_values(client: &mut LoadClient) {
    client.put_large().await;
    let mut in_flight = FuturesUnordered::new();
    for _ in 0..60 {
        let again = PutRequest {
            ignore_value: true,
            prev_kv: true,
            ..put(LARGE, "")
        };
        let mut kv = client.clients.kv.clone();
        let request = with_token(&client.token, again);
        in_flight.push(async move {
            kv.put(request)
                .await
                .unwrap()
                .into_inner()
                .prev_kv
                .unwrap()
                .value
                .len()
        });
    }
    while let Some(bytes) = in_flight.next().await {
        assert_eq!(bytes, LARGE_BYTES);
    }
}

/// Small requests that affect more bytes than a request may have: they rewrite values without
/// sending them, and return deleted values.
async fn many_large(client: &mut LoadClient) {
    let count = client.ops / 500;
    for at in 0..count {
        client
            .clients
            .kv
            .put(with_token(
                &client.token,
                put(format!("v{at:03}"), vec![b'x'; LARGE_BYTES]),
            ))
            .await
            .unwrap();
    }
    let again = (0..count).map(|at| PutRequest {
        ignore_value: true,
        ..put(format!("v{at:03}"), "")
    });
    let rewritten = client.txn(nested(again.map(Request::RequestPut))).await;
    assert_eq!(
        rewritten.err().map(|status| status.message().to_owned()),
        (count * LARGE_BYTES > 192 << 20).then(|| TOO_LARGE.to_owned())
    );

    let delete = DeleteRangeRequest {
        key: "v".into(),
        range_end: "w".into(),
        prev_kv: true,
    };
    let deleted_values = client
        .clients
        .kv
        .delete_range(with_token(&client.token, delete.clone()))
        .await;
    assert_eq!(deleted_values.unwrap().into_inner().prev_kvs.len(), count);
}

/// Each watch has its own range, and all of them contain the key.
async fn watches_of_many_ranges(client: &mut LoadClient) {
    const STREAMS: usize = 4;
    let count = client.watches;
    let mut streams = Vec::new();
    for stream in 0..STREAMS {
        let create = move |at: usize| {
            let create = WatchCreateRequest {
                key: format!("w{at:06}{stream}").into(),
                range_end: "x".into(),
                ..Default::default()
            };
            WatchRequest {
                request_union: Some(RequestUnion::CreateRequest(create)),
            }
        };
        let requests = tokio_stream::StreamExt::chain(
            tokio_stream::iter((0..count).map(create)),
            tokio_stream::pending(),
        );
        let mut clients = Clients::to(&client.endpoint).await;
        let mut events = clients
            .watch
            .watch(with_token(&client.token, requests))
            .await
            .unwrap()
            .into_inner();
        for _ in 0..count {
            assert!(events.message().await.unwrap().unwrap().created);
        }
        streams.push(events);
    }
    client
        .clients
        .kv
        .put(with_token(&client.token, put("w999999", "event")))
        .await
        .unwrap();
    for events in &mut streams {
        assert_eq!(events.message().await.unwrap().unwrap().events.len(), 1);
    }
}

/// Each transaction is small, but blocks all other writes for a moment.
async fn concurrent_compares(client: &mut LoadClient) {
    let mut compare = Compare {
        key: "k".into(),
        range_end: "l".into(),
        ..Default::default()
    };
    compare.set_result(CompareResult::Greater);
    let request = TxnRequest {
        compare: vec![compare],
        success: list([Request::RequestPut(put("compared", ""))]),
        ..Default::default()
    };
    let calls = (0..client.ops / 100).map(async |_| {
        client
            .clients
            .kv
            .clone()
            .txn(with_token(&client.token, request.clone()))
            .await
    });
    for refused in join_all(calls).await.into_iter().filter_map(Result::err) {
        assert_eq!(refused.message(), "etcdserver: too many requests");
    }
}

/// Each stream gets an event with a large value. The server must close the connection before their
/// buffers use up the memory.
async fn unread_watches(client: &mut LoadClient) {
    let create = WatchCreateRequest {
        key: LARGE.into(),
        ..Default::default()
    };
    let request = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(create)),
    };
    let clients = Clients::to(&client.endpoint).await;
    let calls = (0..1_200).map(async |_| {
        let request = with_token(&client.token, tokio_stream::once(request.clone()));
        let mut events = clients
            .watch
            .clone()
            .watch(request)
            .await
            .unwrap()
            .into_inner();
        // A stream that cannot send its first response buffers no event, so memory would not run
        // short.
        assert!(events.message().await.unwrap().unwrap().created);
        events
    });
    let _unread = join_all(calls).await;
    client.put_large().await;
    let is_closed = async || {
        get_path(&client.endpoint, "/metrics")
            .await
            .1
            .to_string()
            .contains("connections_closed_total")
    };
    wait_until("the connection is closed", is_closed).await;
}
