//! Reports calls when they end: all to `quorate top`, slow ones to the log and to `quorate slow`,
//! and sampled ones as [`traces`](crate::traces).

use std::{sync::Arc, time::Duration};

use http::HeaderMap;
use quorate_net::log_limiter::LogLimiter;
use quorate_proto::storage::{SlowRequest, slow_request};
use quorate_runtime::clock;
use quorate_server::{
    Stage, Stages,
    metrics::{CallKind, MethodMetrics, Metrics},
};
use tonic::Code;

use crate::{
    body::PREFIX_BYTES,
    connection::client::Client,
    traces::{CallSpan, Traces},
};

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
    /// The bytes of the response so far, with the prefixes of its messages.
    pub response_bytes: usize,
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
            response_bytes: 0,
            span,
        }
    }

    /// Whether a call has taken too long. Streams and calls that wait for other clients are never
    /// slow.
    pub(crate) fn is_slow(&self, method: &MethodMetrics, took: Duration) -> bool {
        took > self.slow_after && method.responds_promptly()
    }

    /// Reports the end of a call, and returns how long it took.
    pub fn end(
        &self,
        report: &mut CallReport,
        method: &MethodMetrics,
        client: &Client,
        code: Code,
        metrics: &Metrics,
    ) -> Duration {
        let end = clock::now();
        let took = end - report.stages.start();
        if let Some(span) = report.span.take() {
            let durations = if method.kind == CallKind::Unary {
                report.stages.durations(end)
            } else {
                Vec::new()
            };
            span.end(code, &durations);
        }
        if metrics.activity.is_observed() {
            count(report, method, client, code, took, metrics);
        }
        if took <= self.slow_after.min(self.slow_read_after) {
            return took;
        }

        let applying_since = *metrics.activity.applying_since.lock();
        if let Some(committed) = applying_since {
            report.stages.note_apply_queue(committed);
        }
        let stages = report.stages.durations(end);
        let is_slow = self.is_slow(method, took);
        let slow_read =
            kind_of_read(&method.name, &report.stages).filter(|_| took > self.slow_read_after);
        if is_slow || slow_read.is_some() {
            let request = describe(report, &method.name, &client.address, code, took, &stages);
            if is_slow {
                self.log_slow(&request, took, &stages);
            }
            if let Some(kind) = slow_read {
                metrics.slow_apply.inc();
                self.log_slow_read(&request, took, kind);
            }
            metrics.activity.add_slow_request(request);
        }
        took
    }

    /// Logs a slow read with etcd's message. Above a limit per second, it is only counted.
    fn log_slow_read(&self, request: &SlowRequest, took: Duration, kind: &str) {
        let Some(left_out) = self.read_lines.admit() else {
            return;
        };
        tracing::warn!(
            ?took,
            "expected-duration" = ?self.slow_read_after,
            prefix = kind,
            key = printable(&request.key),
            "range-end" = printable(&request.range_end),
            user = printable(request.user.as_bytes()),
            "response-bytes" = request.response_bytes,
            "remote-addr" = request.client,
            left_out,
            "apply request took too long"
        );
    }

    /// Logs a slow request with its slowest stage. Above a limit per second, it is only counted.
    fn log_slow(&self, request: &SlowRequest, took: Duration, stages: &[(Stage, Duration)]) {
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
            "remote-addr" = request.client,
            method = format!("/{}", request.method),
            key = printable(&request.key),
            "range-end" = printable(&request.range_end),
            user = printable(request.user.as_bytes()),
            "request-bytes" = request.request_bytes,
            "response-bytes" = request.response_bytes,
            code = request.code,
            ?took,
            expected = ?self.slow_after,
            "slowest-stage" = slowest,
            stages = stages.join(", "),
            left_out,
            "request took too long"
        );
    }
}

/// Counts a call for `quorate top`. Streams of requests count each request instead.
fn count(
    report: &CallReport,
    method: &MethodMetrics,
    client: &Client,
    code: Code,
    took: Duration,
    metrics: &Metrics,
) {
    if method.kind == CallKind::BidiStream {
        return;
    }
    let subject = &report.stages.subject;
    let name = method.name.rsplit_once('/').map_or("", |(_, name)| name);
    let micros = if method.responds_promptly() {
        took.as_micros().max(1) as u64
    } else {
        0
    };
    let client = client.name_as(&subject.user);
    metrics
        .activity
        .calls(client, name, &subject.key, &|count| {
            count.calls += 1;
            if code != Code::Ok {
                count.errors += 1;
                count.last_error = format!("{code:?}");
            }
            count.request_bytes += subject.request_bytes as u64;
            count.response_bytes += report.response_bytes.saturating_sub(PREFIX_BYTES) as u64;
            count.micros += micros;
            count.micros_max = count.micros_max.max(micros);
        });
}

/// Returns etcd's name for a range or for a transaction that only reads, and `None` for other calls.
fn kind_of_read(method: &str, stages: &Stages) -> Option<&'static str> {
    match method {
        "etcdserverpb.KV/Range" => Some("read-only range "),
        "etcdserverpb.KV/Txn" if stages.subject.is_read_only_txn => Some("read-only txn "),
        _ => None,
    }
}

/// Returns the record of a call that has just ended.
fn describe(
    report: &CallReport,
    method: &str,
    client: &str,
    code: Code,
    took: Duration,
    stages: &[(Stage, Duration)],
) -> SlowRequest {
    let subject = report.stages.subject.clone();
    let stages = stages.iter().map(|(stage, took)| slow_request::Stage {
        name: stage.name().to_owned(),
        micros: took.as_micros() as u64,
    });
    SlowRequest {
        end_millis: clock::unix_millis(),
        micros: took.as_micros() as u64,
        method: method.to_owned(),
        code: format!("{code:?}"),
        key: subject.key.into(),
        range_end: subject.range_end.into(),
        user: subject.user,
        client: client.to_owned(),
        request_bytes: subject.request_bytes as u64,
        response_bytes: report.response_bytes.saturating_sub(PREFIX_BYTES) as u64,
        stages: stages.collect(),
    }
}

/// Escapes bytes for the log. Empty ones give `None`, which leaves their field out.
fn printable(bytes: &[u8]) -> Option<String> {
    (!bytes.is_empty()).then(|| bytes.escape_ascii().to_string())
}
