//! After which errors a command sends its request again. Source: etcd 3.7, `client/v3/retry.go`,
//! `retry_interceptor.go` and `lease.go`.

use std::{
    process::Stdio,
    sync::atomic::{AtomicBool, Ordering},
};

use bytes::Bytes;
use futures_util::stream;
use http::HeaderMap;
use http_body_util::StreamBody;
use hyper::{
    body::{Frame, Incoming},
    server::conn::http2,
    service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use quorate_proto::etcdserverpb::{AlarmMember, AlarmResponse};
use tokio::{net::TcpListener, sync::watch, time::timeout};
use tonic::{Code, Status};

use crate::common::{DEADLINE, auth, command::etcdctl};

const TIMED_OUT: (Code, &str) = (Code::Unavailable, "etcdserver: request timed out");
const PROXY_TIMED_OUT: (Code, &str) = (Code::DeadlineExceeded, "context deadline exceeded");
const LEARNER: (Code, &str) = (
    Code::FailedPrecondition,
    "etcdserver: rpc not supported for learner",
);
const OLD_REVISION: (Code, &str) = (
    Code::InvalidArgument,
    "etcdserver: revision of auth store is old",
);

#[tokio::test]
async fn harmless_writes_are_repeated() {
    for (line, method) in [
        ("lease grant 60", "LeaseGrant"),
        ("lock l", "LeaseGrant"),
        ("lease revoke 1f", "LeaseRevoke"),
        ("move-leader 1f", "MoveLeader"),
        ("alarm disarm", "Alarm"),
    ] {
        assert!(is_repeated(line, 1, method, TIMED_OUT).await, "{line}");
    }
}

#[tokio::test]
async fn timeout_of_a_proxy_repeats_only_reads() {
    assert!(is_repeated("get k", 1, "Range", PROXY_TIMED_OUT).await);
    assert!(!is_repeated("put k v", 1, "Put", PROXY_TIMED_OUT).await);
}

#[tokio::test]
async fn write_waits_for_a_leader() {
    let no_leader = (Code::Unavailable, "etcdserver: no leader");
    assert!(is_repeated("put k v", 1, "Put", no_leader).await);
    assert!(!is_repeated("put k v", 1, "Put", TIMED_OUT).await);
}

#[tokio::test]
async fn backup_is_requested_again_before_its_first_piece() {
    assert!(is_repeated("snapshot save file", 1, "Snapshot", TIMED_OUT).await);
}

#[tokio::test]
async fn logins_and_streams_leave_a_learner() {
    for (line, method) in [
        ("get k --user=a:b", "Authenticate"),
        ("watch k", "Watch"),
        ("lease keep-alive 1f", "LeaseKeepAlive"),
    ] {
        assert!(is_repeated(line, 2, method, LEARNER).await, "{line}");
        assert!(!is_repeated(line, 1, method, LEARNER).await, "{line}");
    }
}

#[tokio::test]
async fn renewals_continue_after_every_error_but_a_refusal() {
    let line = "lease keep-alive 1f";
    for error in [
        OLD_REVISION,
        PROXY_TIMED_OUT,
        (Code::Unknown, "etcdserver: too many requests"),
    ] {
        assert!(
            is_repeated(line, 1, "LeaseKeepAlive", error).await,
            "{error:?}"
        );
    }
    assert!(
        !is_repeated(
            line,
            1,
            "LeaseKeepAlive",
            (Code::PermissionDenied, auth::DENIED)
        )
        .await
    );
}

/// Runs a command against a server that fails each call of `method`. Returns whether a second call
/// arrives before the command ends. The server's address is given as often as `endpoints` says.
async fn is_repeated(
    line: &str,
    endpoints: usize,
    method: &'static str,
    error: (Code, &'static str),
) -> bool {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoints = vec![listener.local_addr().unwrap().to_string(); endpoints];
    let words: Vec<&str> = line.split(' ').chain(["--dial-timeout=1h"]).collect();
    let dir = tempfile::tempdir().unwrap();
    let mut command = etcdctl(&endpoints, &words);
    let mut child = command
        .current_dir(&dir)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let (failures, mut failed) = watch::channel(0);
    let outcome = async {
        tokio::select! {
            biased;
            _ = failed.wait_for(|count| *count >= 2) => {}
            _ = child.wait() => {}
            never = serve(listener, method, error, failures) => match never {},
        }
    };
    timeout(DEADLINE, outcome)
        .await
        .expect("the command ends, or repeats its request");
    let count = *failed.borrow();
    assert!(count > 0, "{line} did not call {method}");
    count >= 2
}

/// Fails the calls of `method` and counts them. Other calls get an empty response.
async fn serve(
    listener: TcpListener,
    method: &'static str,
    error: (Code, &'static str),
    failures: watch::Sender<u32>,
) -> ! {
    let mut has_listed_alarms = false;
    let mut connections = tokio::task::JoinSet::new();
    loop {
        let (socket, _) = listener.accept().await.unwrap();
        // `alarm disarm` lists the alarms first, with the same method.
        let lists_alarms =
            AtomicBool::new(method == "Alarm" && !std::mem::replace(&mut has_listed_alarms, true));
        let failures = failures.clone();
        let service = service_fn(move |request: http::Request<Incoming>| {
            let reply = if lists_alarms.swap(false, Ordering::Relaxed) {
                Ok(AlarmResponse {
                    alarms: vec![AlarmMember {
                        member_id: 1,
                        alarm: 1,
                    }],
                    header: None,
                }
                .encode_to_vec())
            } else if request.uri().path().rsplit('/').next() == Some(method) {
                failures.send_modify(|count| *count += 1);
                Err(Status::new(error.0, error.1))
            } else {
                Ok(Vec::new())
            };
            let response = http::Response::builder().header("content-type", "application/grpc");
            std::future::ready(response.body(StreamBody::new(stream::iter(
                frames(reply).into_iter().map(Ok::<_, !>),
            ))))
        });
        connections.spawn(
            http2::Builder::new(TokioExecutor::new())
                .serve_connection(TokioIo::new(socket), service),
        );
    }
}

/// The body of a gRPC response.
fn frames(reply: Result<Vec<u8>, Status>) -> Vec<Frame<Bytes>> {
    let mut trailers = HeaderMap::new();
    reply
        .as_ref()
        .err()
        .unwrap_or(&Status::ok(""))
        .add_header(&mut trailers)
        .unwrap();
    let framed = |message: Vec<u8>| {
        [
            &[0][..],
            &u32::try_from(message.len()).unwrap().to_be_bytes(),
            &message,
        ]
        .concat()
    };
    reply
        .into_iter()
        .map(|message| Frame::data(framed(message).into()))
        .chain([Frame::trailers(trailers)])
        .collect()
}
