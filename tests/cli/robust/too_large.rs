//! Requests over the size limits get the exact errors of etcd and change nothing.

use prost::Message;
use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, PutRequest, RangeRequest, RequestOp, TxnRequest, request_op::Request as Op,
};
use tonic::{Code, Status};

use crate::common::{Cluster, auth, header_revision, put, put_all, range_all};

const TOO_LARGE: &str = "etcdserver: request is too large";
/// Bytes that the transport accepts beyond the request limit.
const TRANSPORT_MARGIN_BYTES: usize = 512 * 1024;
const REQUEST_BYTES_MAX: usize = 1536 * 1024;

fn put_of(bytes: usize) -> PutRequest {
    PutRequest {
        key: "big".into(),
        value: vec![b'x'; bytes].into(),
        ..Default::default()
    }
}

fn code_and_message(status: Status) -> (Code, String) {
    (status.code(), status.message().to_owned())
}

/// Sends puts around both limits of a server with a request limit of `limit` bytes.
async fn check_size_limits(cluster: &Cluster, limit: usize) {
    let mut c = cluster.clients().await;
    let before = put(&mut c, "small", "1").await;
    // The replicated request is some bytes larger than the client's request.
    let fits =
        c.kv.put(put_of(limit - 200))
            .await
            .expect("just below the limit")
            .into_inner();
    assert_eq!(header_revision(&fits.header), before + 1);
    let refused = c.kv.put(put_of(limit)).await.unwrap_err();
    assert_eq!(
        code_and_message(refused),
        (Code::InvalidArgument, TOO_LARGE.into())
    );
    let twice = TxnRequest {
        success: ["a", "b"]
            .map(|key| RequestOp {
                request: Some(Op::RequestPut(PutRequest {
                    key: key.into(),
                    ..put_of(limit / 2)
                })),
            })
            .into(),
        ..Default::default()
    };
    let refused = c.kv.txn(twice).await.unwrap_err();
    assert_eq!(
        code_and_message(refused),
        (Code::InvalidArgument, TOO_LARGE.into())
    );

    let transport = limit + TRANSPORT_MARGIN_BYTES;
    let huge = put_of(transport);
    let text = format!(
        "grpc: received message larger than max ({} vs. {transport})",
        huge.encoded_len()
    );
    assert_eq!(
        code_and_message(c.kv.put(huge).await.unwrap_err()),
        (Code::ResourceExhausted, text)
    );
    // The connection still works, and nothing has changed.
    let all = range_all(&mut c).await.unwrap();
    assert_eq!((all.count, header_revision(&all.header)), (2, before + 1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn oversized_requests_get_the_errors_of_etcd() {
    check_size_limits(&Cluster::single().await, REQUEST_BYTES_MAX).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_limits_follow_the_flags() {
    let cluster = Cluster::start(1, &["--max-request-bytes=10000", "--max-txn-ops=5"]).await;
    check_size_limits(&cluster, 10_000).await;
    let mut c = cluster.clients().await;
    let gets = |count| {
        let get = RangeRequest {
            key: "a".into(),
            ..Default::default()
        };
        TxnRequest {
            success: vec![
                RequestOp {
                    request: Some(Op::RequestRange(get))
                };
                count
            ],
            ..Default::default()
        }
    };
    assert!(c.kv.txn(gets(5)).await.is_ok());
    let text = "etcdserver: too many operations in txn request";
    assert_eq!(
        code_and_message(c.kv.txn(gets(6)).await.unwrap_err()),
        (Code::InvalidArgument, text.into())
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn value_of_1_4_megabytes_is_stored() {
    let cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    c.kv.put(put_of(1_400_000)).await.unwrap();
    let all = range_all(&mut c).await.unwrap();
    assert_eq!(all.kvs[0].value.len(), 1_400_000);
    let far = LeaseGrantRequest {
        ttl: 9_000_000_001,
        id: 1,
    };
    let refused = c.lease.lease_grant(far).await.unwrap_err();
    assert_eq!(
        code_and_message(refused),
        (Code::OutOfRange, "etcdserver: too large lease TTL".into())
    );
}

/// Regression: the put was applied, and the error became HTTP's status 429, which proxies repeat.
#[tokio::test]
async fn transaction_whose_ranges_are_too_large_writes_nothing() {
    let cluster = Cluster::start(1, &["--max-unread-bytes=1048576"]).await;
    let mut clients = cluster.clients().await;
    put_all(
        &clients,
        (0..1000).map(|at| (format!("k{at}"), String::new())),
    )
    .await;
    let operation = |request| RequestOp {
        request: Some(request),
    };
    let list = operation(Op::RequestRange(auth::range("k", "l")));
    for (lists, expected) in [(100, Err(Code::ResourceExhausted)), (10, Ok(()))] {
        let mut success = vec![list.clone(); lists];
        success.push(operation(Op::RequestPut(auth::put("done"))));
        let answer = clients
            .kv
            .txn(TxnRequest {
                success,
                ..Default::default()
            })
            .await;
        assert_eq!(answer.map(drop).map_err(|status| status.code()), expected);
        let done = clients.kv.range(auth::range("done", "")).await.unwrap();
        assert_eq!(done.into_inner().count == 1, expected.is_ok());
    }
}
