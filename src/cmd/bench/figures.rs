//! The rate and the latencies of one kind of request, as reports show them.

use std::fmt::Write as _;

use serde::Serialize;

pub(crate) fn rounded(x: f64, digits: i32) -> f64 {
    let scale = 10f64.powi(digits);
    (x * scale).round() / scale
}

/// In microseconds, with one decimal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub(crate) struct LatencyUs {
    pub p50: f64,
    pub p90: f64,
    pub p99: f64,
    pub p999: f64,
    pub max: f64,
    pub mean: f64,
}

/// The results for one kind of request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub(crate) struct Figures {
    /// Successful and failed requests.
    pub requests: u64,
    pub errors: u64,
    pub seconds: f64,
    /// Successful requests only.
    pub requests_per_second: f64,
    pub latency_us: LatencyUs,
}

impl Figures {
    pub(crate) fn write(&self, title: &str, unit: &str, out: &mut String) {
        writeln!(out, "\n{title}:").expect("a string takes all");
        line(
            out,
            "Total",
            &format!(
                "{} {unit} in {:.4} s, {} failed",
                self.requests, self.seconds, self.errors
            ),
        );
        let unit = unit[..1].to_uppercase() + &unit[1..];
        line(
            out,
            &format!("{unit}/sec"),
            &format!("{:.1}", self.requests_per_second),
        );
        line(out, "Latency (µs)", &self.latency_us.text());
    }
}

impl LatencyUs {
    pub(crate) fn text(&self) -> String {
        let LatencyUs {
            p50,
            p90,
            p99,
            p999,
            max,
            mean,
        } = self;
        format!(
            "p50 {p50:.1}, p90 {p90:.1}, p99 {p99:.1}, p99.9 {p999:.1}, max {max:.1}, mean {mean:.1}"
        )
    }
}

/// Writes one aligned `name: text` line.
pub(crate) fn line(out: &mut String, name: &str, text: &str) {
    writeln!(out, "  {:<15}{text}", format!("{name}:")).expect("a string takes all");
}
