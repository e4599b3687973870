//! Metrics of requests: their number by client version, and their durations by kind.

use std::time::{Duration, Instant};

use super::Metrics;
use crate::clock;

/// Measures a request, or the read of a range, until it is dropped. It counts as failed unless
/// [`Self::succeeded`] is called.
pub(crate) struct RequestTimer<'a> {
    metrics: &'a Metrics,
    /// `None` for the read of a range.
    kind: Option<&'static str>,
    start: Instant,
    succeeded: bool,
}

impl RequestTimer<'_> {
    pub(crate) fn succeeded(mut self) {
        self.succeeded = true;
    }
}

impl Drop for RequestTimer<'_> {
    fn drop(&mut self) {
        let histogram = match self.kind {
            Some(kind) => self.metrics.request_duration.with_label_values(&[kind, label(self.succeeded)]),
            None => self.metrics.range_duration.with_label_values(&[label(self.succeeded)]),
        };
        histogram.observe(self.start.elapsed().as_secs_f64());
    }
}

impl Metrics {
    /// Starts to measure a request of this kind, such as `Put`.
    pub(crate) fn time_request(&self, kind: &'static str) -> RequestTimer<'_> {
        RequestTimer { metrics: self, kind: Some(kind), start: clock::now(), succeeded: false }
    }

    /// Counts the read of a range, and starts to measure it.
    pub(crate) fn time_range(&self) -> RequestTimer<'_> {
        self.range.inc();
        RequestTimer { metrics: self, kind: None, start: clock::now(), succeeded: false }
    }

    /// Records the time that an operation took to apply.
    pub fn applied(&self, operation: &str, succeeded: bool, took: Duration) {
        self.apply_duration.with_label_values(&["v3", operation, label(succeeded)]).observe(took.as_secs_f64());
    }

    /// Counts a call by the API version that its client reports.
    pub(crate) fn client_request(&self, is_unary: bool, version: Option<&str>) {
        // Other texts are not used as labels, or a client could create any number of series.
        let is_version = |text: &&str| matches!(text.as_bytes(), [b'3', b'.', b'0'..=b'9'] | [b'3', b'.', b'1', b'0'..=b'9']);
        let version = version.filter(is_version).unwrap_or("unknown");
        self.client_requests.with_label_values(&[if is_unary { "unary" } else { "stream" }, version]).inc();
    }
}

fn label(succeeded: bool) -> &'static str {
    if succeeded { "true" } else { "false" }
}
