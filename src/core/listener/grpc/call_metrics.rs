//! Counts gRPC calls, their messages and bytes in both directions, and their status codes.
//!
//! The counters read the bodies as they pass through, without copying or changing them.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Bytes;
use http::{HeaderMap, Request};
use http_body::{Body, Frame, SizeHint};
use prost::Message as _;
use quorate_runtime::clock;
use quorate_server::{
    Stages,
    metrics::{CallKind, GrpcMethod},
};
use tonic::Code;

use super::{call_reports::CallReport, message_scanner::MessageScanner, timeout::parse_timeout};
use crate::{body::header, connection::info::ConnectionInfo};

/// The gRPC status code of a call that its client cancelled.
const CANCELLED: usize = 1;

/// All methods of the public services, read from their descriptors, and those of the health
/// service.
pub fn methods() -> Vec<GrpcMethod> {
    let set = prost_types::FileDescriptorSet::decode(quorate_proto::PUBLIC_DESCRIPTORS)
        .expect("the build script encoded these descriptors");
    let mut methods = vec![
        GrpcMethod {
            service: HEALTH.to_owned(),
            name: "Check".to_owned(),
            kind: CallKind::Unary,
        },
        GrpcMethod {
            service: HEALTH.to_owned(),
            name: "Watch".to_owned(),
            kind: CallKind::ServerStream,
        },
    ];
    for file in &set.file {
        for service in &file.service {
            for method in &service.method {
                methods.push(GrpcMethod {
                    service: format!("{}.{}", file.package(), service.name()),
                    name: method.name().to_owned(),
                    kind: match (method.client_streaming(), method.server_streaming()) {
                        (false, false) => CallKind::Unary,
                        (true, false) => CallKind::ClientStream,
                        (false, true) => CallKind::ServerStream,
                        (true, true) => CallKind::BidiStream,
                    },
                });
            }
        }
    }
    methods
}

const HEALTH: &str = "grpc.health.v1.Health";

/// A call in progress. If it is dropped before it has ended, it counts as cancelled or timed out.
pub struct Call {
    connection: Arc<ConnectionInfo>,
    /// The number of its method in the metrics.
    pub(super) method: usize,
    report: CallReport,
    has_ended: bool,
    /// How long the client waits.
    pub(super) timeout: Option<Duration>,
    sent: MessageScanner,
}

impl Call {
    /// Counts the start of a call. Returns `None` if no method has its path. The result is in a
    /// box, because a response is moved many times.
    pub fn begin<B>(connection: &Arc<ConnectionInfo>, request: &Request<B>) -> Option<Box<Self>> {
        let metrics = &connection.metrics;
        let number = metrics.grpc.find(request.uri().path())?;
        let method = &metrics.grpc.methods[number];
        method.started.inc();
        let version = header(request.headers(), "client-api-version")
            .and_then(|version| version.to_str().ok());
        metrics.client_request(method.kind == CallKind::Unary, version);
        // As in etcd, only these two kinds of streams have counters for failures.
        method.failures.get_or_init(|| {
            let api = match method.name.as_str() {
                "etcdserverpb.Watch/Watch" => "watch",
                "etcdserverpb.Lease/LeaseKeepAlive" => "lease-keepalive",
                _ => return None,
            };
            Some(
                ["send", "receive"]
                    .map(|kind| metrics.stream_failures.with_label_values(&[kind, api])),
            )
        });
        Some(Box::new(Self {
            connection: Arc::clone(connection),
            method: number,
            report: connection
                .limits
                .reports
                .begin(method, request.headers(), &connection.address),
            has_ended: false,
            timeout: header(request.headers(), "grpc-timeout")
                .and_then(|value| parse_timeout(value.to_str().ok()?)),
            sent: MessageScanner::default(),
        }))
    }

    /// The record of its stages.
    pub(crate) fn stages(&mut self) -> &mut Stages {
        &mut self.report.stages
    }

    fn count_sent(&mut self, data: &[u8]) {
        let metrics = &self.connection.metrics;
        self.report.response_bytes += data.len();
        metrics.client_sent_bytes.inc_by(data.len() as u64);
        metrics.grpc.methods[self.method]
            .messages_sent
            .inc_by(self.sent.count(data));
    }

    /// Counts and reports the end of the call with this gRPC code. Only the first end counts.
    fn end(&mut self, code: usize) {
        if self.has_ended {
            return;
        }
        self.has_ended = true;
        let ConnectionInfo {
            metrics,
            limits,
            usage,
            ..
        } = &*self.connection;
        let method = &metrics.grpc.methods[self.method];
        method.handled(code).inc();
        let code = Code::from_i32(code as i32);
        let took = limits
            .reports
            .end(&mut self.report, method, &usage.client, code, metrics);
        if let Some(histogram) = &method.handling_seconds {
            histogram.observe(took.as_secs_f64());
        }
        if let Some(Some([send, receive])) = method.failures.get() {
            match code {
                Code::Ok | Code::Cancelled => {}
                Code::Unavailable => send.inc(),
                _ => receive.inc(),
            }
        }
    }

    /// Whether a call that its client has given up counts as timed out.
    ///
    /// That needs only 90 % of the timeout, because the client's timer began earlier. Alerts take a
    /// timeout for a failure of the server, so the call must also be slow.
    fn has_timed_out(&self) -> bool {
        let Some(timeout) = self.timeout else {
            return false;
        };
        let took = clock::now() - self.report.stages.start();
        let method = &self.connection.metrics.grpc.methods[self.method];
        took >= timeout / 10 * 9 && self.connection.limits.reports.is_slow(method, took)
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        if self.has_ended {
            return;
        }
        self.end(if self.has_timed_out() {
            Code::DeadlineExceeded as usize
        } else {
            CANCELLED
        });
    }
}

/// The body of a response. Counts messages while they are sent.
pub struct ResponseBody<B> {
    inner: B,
    call: Option<Box<Call>>,
}

impl<B> ResponseBody<B> {
    /// Wraps the body of a response. `headers` contain the status code if the call failed at once
    /// and has no body.
    pub fn new(inner: B, headers: &HeaderMap, mut call: Option<Box<Call>>) -> Self {
        if let Some(call) = &mut call
            && let Some(code) = code_in(headers)
        {
            call.end(code);
        }
        Self { inner, call }
    }
}

impl<B: Body<Data = Bytes> + Unpin> Body for ResponseBody<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let frame = ready!(Pin::new(&mut self.inner).poll_frame(cx));
        if let Some(Ok(frame)) = &frame
            && let Some(call) = &mut self.call
        {
            if let Some(data) = frame.data_ref() {
                call.count_sent(data);
            } else if let Some(code) = frame.trailers_ref().and_then(code_in) {
                call.end(code);
            }
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

/// Returns the gRPC code in headers or trailers.
fn code_in(headers: &HeaderMap) -> Option<usize> {
    header(headers, "grpc-status")?.to_str().ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use quorate_config::ServerConfig;
    use quorate_server::{MemoryBudget, metrics::Metrics};
    use tonic::Status;

    use super::*;
    use crate::{
        body::message_stream, grpc::request_body::RequestBody,
        limits::connection_limits::ConnectionLimits,
    };

    /// Returns a connection on which calls are slow after this time.
    fn connection(slow_after: Duration) -> Arc<ConnectionInfo> {
        let config = ServerConfig {
            warning_unary_request_duration: slow_after,
            ..ServerConfig::default()
        };
        let limits = ConnectionLimits::new(&config, MemoryBudget::with_limits(1 << 30, 1 << 20));
        Arc::new(ConnectionInfo {
            address: "client".into(),
            source: Default::default(),
            usage: limits.connections.add(Default::default(), None).0,
            after_upgrade: Default::default(),
            calls: None,
            input_ended: None,
            certificate: None,
            metrics: Arc::new(Metrics::new(&methods(), false)),
            limits,
        })
    }

    fn begin(connection: &Arc<ConnectionInfo>, path: &str) -> Option<Box<Call>> {
        Call::begin(connection, &Request::post(path).body(()).unwrap())
    }

    fn ended(connection: &ConnectionInfo, path: &str, code: usize) -> u64 {
        connection.metrics.grpc.of(path).handled(code).get()
    }

    #[test]
    fn messages_are_counted_across_any_chunk_boundary() {
        let stream = [
            &[0, 0, 0, 0, 3, 7, 7, 7][..],
            &[0, 0, 0, 0, 0],
            &[1, 0, 0, 1, 0],
            &[9; 256],
            &[0, 0, 0, 0, 1, 5],
        ]
        .concat();
        for cut in 1..=stream.len() {
            let mut messages = MessageScanner::default();
            let count: u64 = stream.chunks(cut).map(|chunk| messages.count(chunk)).sum();
            assert_eq!(count, 4, "in pieces of {cut}");
        }
    }

    #[test]
    fn data_after_a_single_message_is_refused() {
        let connection = connection(Duration::MAX);
        let read = |path: &str, frames: &[&'static [u8]]| {
            let call = begin(&connection, path);
            let frames: Vec<_> = frames
                .iter()
                .map(|data| Ok::<_, Status>(Frame::data(Bytes::from_static(data))))
                .collect();
            let inner = message_stream(http_body_util::StreamBody::new(tokio_stream::iter(frames)));
            let mut body = RequestBody::new(inner, &HeaderMap::new(), call.as_deref(), &connection);
            let mut taken = 0;
            while let Poll::Ready(Some(frame)) =
                Pin::new(&mut body).poll_frame(&mut Context::from_waker(Waker::noop()))
            {
                let Ok(frame) = frame else { return Err(taken) };
                taken += frame.data_ref().map_or(0, Bytes::len);
            }
            Ok(taken)
        };
        let put = "/etcdserverpb.KV/Put";
        let watch = "/etcdserverpb.Watch/Watch";
        let message: &[u8] = &[0, 0, 0, 0, 2, 7, 7];
        assert_eq!(read(put, &[&message[..3], &message[3..]]), Ok(7));
        assert_eq!(
            read(put, &[message, b"", &[0], &[0; 1 << 14]]),
            Err(7),
            "nothing more is taken"
        );
        assert_eq!(read(put, &[&[0, 0, 0, 0, 1, 7, 7]]), Err(0));
        assert_eq!(
            read("/etcdserverpb.Lease/LeaseGrant", &[message, message]),
            Err(7)
        );
        assert_eq!(
            read(watch, &[message, message]),
            Ok(14),
            "a stream has many"
        );
    }

    #[test]
    fn public_methods_have_the_right_kind() {
        let methods = methods();
        let kind = |service: &str, name: &str| {
            methods
                .iter()
                .find(|method| method.service == service && method.name == name)
                .map(|method| method.kind)
        };
        assert_eq!(kind("etcdserverpb.KV", "Put"), Some(CallKind::Unary));
        assert_eq!(
            kind("etcdserverpb.KV", "RangeStream"),
            Some(CallKind::ServerStream)
        );
        assert_eq!(
            kind("etcdserverpb.Watch", "Watch"),
            Some(CallKind::BidiStream)
        );
        assert_eq!(
            kind("etcdserverpb.Lease", "LeaseKeepAlive"),
            Some(CallKind::BidiStream)
        );
        assert_eq!(
            kind("etcdserverpb.Maintenance", "Snapshot"),
            Some(CallKind::ServerStream)
        );
        assert_eq!(
            kind("grpc.health.v1.Health", "Check"),
            Some(CallKind::Unary)
        );
    }

    #[test]
    fn call_is_counted_once_and_a_dropped_call_as_cancelled() {
        let connection = connection(Duration::MAX);
        let ended = |code| ended(&connection, "/etcdserverpb.KV/Put", code);
        let mut call = begin(&connection, "/etcdserverpb.KV/Put").unwrap();
        call.end(0);
        call.end(5);
        drop(call);
        drop(begin(&connection, "/etcdserverpb.KV/Put"));
        assert_eq!((ended(0), ended(5), ended(CANCELLED)), (1, 0, 1));
        assert!(begin(&connection, "/nope").is_none());
    }

    #[test]
    fn only_a_slow_call_that_is_dropped_at_its_deadline_has_timed_out() {
        for (path, slow_after, timeout, code) in [
            (
                "/etcdserverpb.KV/Put",
                Duration::ZERO,
                "1n",
                Code::DeadlineExceeded,
            ),
            (
                "/etcdserverpb.KV/Put",
                Duration::ZERO,
                "1H",
                Code::Cancelled,
            ),
            ("/etcdserverpb.KV/Put", Duration::MAX, "1n", Code::Cancelled),
            (
                "/etcdserverpb.Watch/Watch",
                Duration::ZERO,
                "1n",
                Code::Cancelled,
            ),
            ("/v3lockpb.Lock/Lock", Duration::ZERO, "1n", Code::Cancelled),
        ] {
            let connection = connection(slow_after);
            drop(Call::begin(
                &connection,
                &Request::post(path)
                    .header("grpc-timeout", timeout)
                    .body(())
                    .unwrap(),
            ));
            assert_eq!(
                ended(&connection, path, code as usize),
                1,
                "{path} {slow_after:?} {timeout}"
            );
        }
    }
}
