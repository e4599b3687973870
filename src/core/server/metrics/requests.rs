//! Measures requests: their number by client version, and their durations by kind.

use std::time::{Duration, Instant};

use prometheus::IntCounter;
use quorate_runtime::clock;

use super::table::Metrics;

/// Measures a request, or the read of a range, until it is dropped. It counts as failed unless
/// [`Self::succeeded`] is called.
pub struct RequestTimer<'a> {
    metrics: &'a Metrics,
    /// `None` for the read of a range.
    kind: Option<&'static str>,
    start: Instant,
    success: Option<Instant>,
}

impl RequestTimer<'_> {
    /// Ends the measurement at this time. Callers pass a time that they have read anyway.
    pub fn succeeded(mut self, at: Instant) {
        self.success = Some(at);
    }
}

impl Drop for RequestTimer<'_> {
    fn drop(&mut self) {
        let Self {
            metrics,
            kind,
            start,
            success,
        } = *self;
        let find = || match kind {
            Some(kind) => metrics
                .request_duration
                .with_label_values(&[kind, label(success.is_some())]),
            None => metrics
                .range_duration
                .with_label_values(&[label(success.is_some())]),
        };
        let seconds = (success.unwrap_or_else(clock::now) - start).as_secs_f64();
        metrics
            .request_series
            .durations
            .update((success.is_some(), kind), find, |histogram| {
                histogram.observe(seconds);
            });
    }
}

impl Metrics {
    /// Starts to measure a request of this kind, such as `Put`.
    pub fn time_request(&self, kind: &'static str, start: Instant) -> RequestTimer<'_> {
        RequestTimer {
            metrics: self,
            kind: Some(kind),
            start,
            success: None,
        }
    }

    /// Counts the read of a range, and starts to measure it.
    pub fn time_range(&self, start: Instant) -> RequestTimer<'_> {
        self.range.inc();
        RequestTimer {
            metrics: self,
            kind: None,
            start,
            success: None,
        }
    }

    /// Records the time that an operation took to apply.
    pub fn applied(&self, operation: &'static str, succeeded: bool, took: Duration) {
        let find = || {
            self.apply_duration
                .with_label_values(&["v3", operation, label(succeeded)])
        };
        self.request_series
            .applies
            .update((succeeded, operation), find, |histogram| {
                histogram.observe(took.as_secs_f64());
            });
    }

    /// Counts a call by the API version that its client reports.
    pub fn client_request(&self, is_unary: bool, version: Option<&str>) {
        // Other texts are not used as labels, or a client could create any number of series.
        let is_version = |text: &&str| {
            matches!(
                text.as_bytes(),
                [b'3', b'.', b'0'..=b'9'] | [b'3', b'.', b'1', b'0'..=b'9']
            )
        };
        let version = version.filter(is_version).unwrap_or("unknown");
        let kind = if is_unary { "unary" } else { "stream" };
        let find = || self.client_requests.with_label_values(&[kind, version]);
        // The length and the last character tell all these versions apart.
        let key = (is_unary, version.len(), version.bytes().last());
        self.request_series
            .clients
            .update(key, find, IntCounter::inc);
    }
}

fn label(succeeded: bool) -> &'static str {
    if succeeded { "true" } else { "false" }
}
