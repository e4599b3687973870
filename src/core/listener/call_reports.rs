//! Reports calls when they end: slow ones to the log, and sampled ones as [`traces`](super::traces).

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use http::HeaderMap;
use tonic::Code;

use super::{
    rejections::LogLimit,
    traces::{CallSpan, Traces},
};
use crate::{
    clock,
    server::{
        Stage, Stages,
        metrics::{CallKind, MethodMetrics},
    },
};

/// Methods that wait for other clients. They are never slow.
const WAITING_METHODS: [&str; 2] = ["v3lockpb.Lock/Lock", "v3electionpb.Election/Campaign"];

/// Where calls are reported.
pub(crate) struct CallReports {
    /// A unary call that takes longer is logged (`--warning-unary-request-duration`).
    slow_after: Duration,
    lines: LogLimit,
    /// A read that takes longer is logged as a slow apply, as in etcd (`--warning-apply-duration`).
    slow_read_after: Duration,
    read_lines: LogLimit,
    traces: Option<Arc<Traces>>,
}

/// The report of a call in progress.
pub(crate) struct CallReport {
    reports: Arc<CallReports>,
    client: Arc<str>,
    start: Instant,
    pub stages: Stages,
    span: Option<Box<CallSpan>>,
}

impl CallReports {
    pub(crate) fn new(slow_after: Duration, slow_read_after: Duration, traces: Option<Arc<Traces>>) -> Self {
        Self { slow_after, lines: LogLimit::default(), slow_read_after, read_lines: LogLimit::default(), traces }
    }

    /// Begins the report of a call from the address `client`.
    pub(crate) fn begin(self: &Arc<Self>, method: &MethodMetrics, headers: &HeaderMap, client: Arc<str>) -> CallReport {
        let span = self.traces.as_ref().and_then(|traces| traces.begin(&method.name, headers, &client)).map(Box::new);
        let start = clock::now();
        CallReport { reports: Arc::clone(self), client, start, stages: Stages::new(start), span }
    }
}

impl CallReport {
    pub(crate) fn elapsed(&self) -> Duration {
        clock::now() - self.start
    }

    /// Whether the call has taken too long by now. Streams and calls that wait for other clients
    /// are never slow.
    pub(crate) fn is_slow(&self, method: &MethodMetrics, now: Instant) -> bool {
        method.kind == CallKind::Unary
            && now - self.start > self.reports.slow_after
            && !WAITING_METHODS.contains(&method.name.as_str())
    }

    /// Reports the end of the call, and returns how long it took.
    pub(crate) fn end(mut self, method: &MethodMetrics, code: Code) -> Duration {
        let (end, is_unary) = (clock::now(), method.kind == CallKind::Unary);
        if let Some(span) = self.span.take() {
            span.end(code, &if is_unary { self.stages.durations(end) } else { Vec::new() });
        }
        if self.is_slow(method, end) {
            self.log_slow(&method.name, code, end);
        }
        if end - self.start > self.reports.slow_read_after {
            self.log_slow_read(&method.name, end);
        }
        end - self.start
    }

    /// Logs a slow call if it is a range or a transaction that only reads.
    fn log_slow_read(&self, method: &str, end: Instant) {
        let prefix = match method {
            "etcdserverpb.KV/Range" => "read-only range ",
            "etcdserverpb.KV/Txn" if self.stages.durations(end).iter().any(|(stage, _)| *stage == Stage::Read) => {
                "read-only txn "
            }
            _ => return,
        };
        let Some(left_out) = self.reports.read_lines.admit() else { return };
        let (took, expected, client) = (end - self.start, self.reports.slow_read_after, &*self.client);
        tracing::warn!(?took, "expected-duration" = ?expected, prefix, "remote-addr" = client, left_out, "apply request took too long");
    }

    /// Logs a slow request with its slowest stage. Above a limit per second, it is only counted.
    fn log_slow(&self, method: &str, code: Code, end: Instant) {
        let Some(left_out) = self.reports.lines.admit() else { return };
        let stages = self.stages.durations(end);
        let slowest = stages.iter().max_by_key(|(_, took)| *took).map(|(stage, _)| stage.name());
        let stages: Vec<_> = stages.iter().map(|(stage, took)| format!("{} {took:.1?}", stage.name())).collect();
        tracing::warn!(
            "remote-addr" = &*self.client,
            method = format!("/{method}"),
            ?code,
            took = ?(end - self.start),
            expected = ?self.reports.slow_after,
            "slowest-stage" = slowest,
            stages = stages.join(", "),
            left_out,
            "request took too long"
        );
    }
}
