//! The rate and the latencies of one kind of request, as reports show them.

use serde::Serialize;

/// Rounds to `digits` decimal places.
pub fn rounded(x: f64, digits: i32) -> f64 {
    let scale = 10f64.powi(digits);
    (x * scale).round() / scale
}

/// Percentiles, maximum and mean of latencies, in microseconds with one decimal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct LatencyUs {
    pub p50: f64,
    pub p90: f64,
    pub p99: f64,
    pub p999: f64,
    pub max: f64,
    pub mean: f64,
}

/// The results for one kind of request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct Figures {
    /// Successful and failed requests.
    pub requests: u64,
    pub errors: u64,
    pub seconds: f64,
    /// Successful requests only.
    pub requests_per_second: f64,
    pub latency_us: LatencyUs,
}
