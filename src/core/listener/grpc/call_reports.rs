//! Reports calls when they end: slow ones to the log, and sampled ones as
//! [`traces`](crate::traces).

use std::{sync::Arc, time::Duration};

use http::HeaderMap;
use quorate_net::log_limiter::LogLimiter;
use quorate_runtime::clock;
use quorate_server::{
    Stage, Stages,
    metrics::{CallKind, MethodMetrics},
};
use tonic::Code;

use crate::traces::{CallSpan, Traces};

/// Methods that wait for other clients. They are never slow.
const WAITING_METHODS: [&str; 2] = ["v3lockpb.Lock/Lock", "v3electionpb.Election/Campaign"];

/// Where calls are reported.
pub struct CallReports {
    /// A unary call that takes longer is logged (`--warning-unary-request-duration`).
    slow_after: Duration,
    lines: LogLimiter,
    /// A read that takes longer is logged as a slow apply, as in etcd (`--warning-apply-duration`).
    slow_read_after: Duration,
    read_lines: LogLimiter,
    traces: Option<Arc<Traces>>,
}

/// The report of a call in progress.
pub struct CallReport {
    pub stages: Stages,
    span: Option<Box<CallSpan>>,
}

impl CallReports {
    pub fn new(
        slow_after: Duration,
        slow_read_after: Duration,
        traces: Option<Arc<Traces>>,
    ) -> Self {
        Self {
            slow_after,
            lines: LogLimiter::for_clients(),
            slow_read_after,
            read_lines: LogLimiter::for_clients(),
            traces,
        }
    }

    /// Begins the report of a call from the address `client`.
    pub fn begin(&self, method: &MethodMetrics, headers: &HeaderMap, client: &str) -> CallReport {
        let span = self
            .traces
            .as_ref()
            .and_then(|traces| traces.begin(&method.name, headers, client))
            .map(Box::new);
        CallReport {
            stages: Stages::new(clock::now()),
            span,
        }
    }

    /// Whether a call has taken too long. Streams and calls that wait for other clients are never
    /// slow.
    pub(crate) fn is_slow(&self, method: &MethodMetrics, took: Duration) -> bool {
        method.kind == CallKind::Unary
            && took > self.slow_after
            && !WAITING_METHODS.contains(&method.name.as_str())
    }

    /// Reports the end of a call, and returns how long it took.
    pub fn end(
        &self,
        CallReport { stages, span }: &mut CallReport,
        method: &MethodMetrics,
        client: &str,
        code: Code,
    ) -> Duration {
        let end = clock::now();
        let took = end - stages.start();
        if let Some(span) = span.take() {
            let durations = if method.kind == CallKind::Unary {
                stages.durations(end)
            } else {
                Vec::new()
            };
            span.end(code, &durations);
        }
        if self.is_slow(method, took) {
            self.log_slow(&method.name, client, code, took, &stages.durations(end));
        }
        if took > self.slow_read_after {
            self.log_slow_read(&method.name, client, took, &stages.durations(end));
        }
        took
    }

    /// Logs a slow call if it is a range or a transaction that only reads.
    fn log_slow_read(
        &self,
        method: &str,
        client: &str,
        took: Duration,
        stages: &[(Stage, Duration)],
    ) {
        let prefix = match method {
            "etcdserverpb.KV/Range" => "read-only range ",
            "etcdserverpb.KV/Txn" if stages.iter().any(|(stage, _)| *stage == Stage::Read) => {
                "read-only txn "
            }
            _ => return,
        };
        let Some(left_out) = self.read_lines.admit() else {
            return;
        };
        let expected = self.slow_read_after;
        tracing::warn!(
            ?took,
            "expected-duration" = ?expected,
            prefix,
            "remote-addr" = client,
            left_out,
            "apply request took too long"
        );
    }

    /// Logs a slow request with its slowest stage. Above a limit per second, it is only counted.
    fn log_slow(
        &self,
        method: &str,
        client: &str,
        code: Code,
        took: Duration,
        stages: &[(Stage, Duration)],
    ) {
        let Some(left_out) = self.lines.admit() else {
            return;
        };
        let slowest = stages
            .iter()
            .max_by_key(|(_, took)| *took)
            .map(|(stage, _)| stage.name());
        let stages: Vec<_> = stages
            .iter()
            .map(|(stage, took)| format!("{} {took:.1?}", stage.name()))
            .collect();
        tracing::warn!(
            "remote-addr" = client,
            method = format!("/{method}"),
            ?code,
            ?took,
            expected = ?self.slow_after,
            "slowest-stage" = slowest,
            stages = stages.join(", "),
            left_out,
            "request took too long"
        );
    }
}
