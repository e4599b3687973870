//! The results of two servers under the same load: medians of their rounds, and ratios.

use serde::Serialize;

use crate::{measure::figures::rounded, report::round::Report};

/// The results of the sides A and B under one load.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Comparison {
    pub operation: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub variant: Option<&'static str>,
    pub rounds: u32,
    /// The servers of `--endpoints`.
    pub a: Side,
    /// The servers of `--vs`.
    pub b: Side,
    /// Medians of A divided by medians of B. `None` if B's is zero or was not measured.
    pub ratio: Ratios,
}

/// The rounds of one side.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Side {
    pub endpoints: Vec<String>,
    pub median: Medians,
    pub runs: Vec<Report>,
}

/// The median of each value over all rounds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct Medians {
    pub requests_per_second: f64,
    pub p50_us: f64,
    pub p99_us: f64,
    pub max_us: f64,
    pub server_cpu_us_per_request: Option<f64>,
    pub server_memory_mb: Option<f64>,
    pub generator_cpu_us_per_request: f64,
    pub errors: u64,
}

/// A's median over B's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct Ratios {
    pub requests_per_second: Option<f64>,
    pub p50: Option<f64>,
    pub p99: Option<f64>,
    pub server_cpu: Option<f64>,
    pub server_memory: Option<f64>,
}

impl Comparison {
    /// Compares the rounds of both sides. Each must have at least one.
    pub fn new(a: Vec<Report>, b: Vec<Report>) -> Comparison {
        let a = Side::new(a);
        let b = Side::new(b);
        let ratio = Ratios {
            requests_per_second: ratio(a.median.requests_per_second, b.median.requests_per_second),
            p50: ratio(a.median.p50_us, b.median.p50_us),
            p99: ratio(a.median.p99_us, b.median.p99_us),
            server_memory: a
                .median
                .server_memory_mb
                .zip(b.median.server_memory_mb)
                .and_then(|(a, b)| ratio(a, b)),
            server_cpu: a
                .median
                .server_cpu_us_per_request
                .zip(b.median.server_cpu_us_per_request)
                .and_then(|(a, b)| ratio(a, b)),
        };
        Comparison {
            operation: a.runs[0].operation.clone(),
            variant: a.runs[0].variant,
            rounds: a.runs.len().min(b.runs.len()) as u32,
            a,
            b,
            ratio,
        }
    }
}

impl Side {
    /// Computes the medians of `runs`.
    pub fn new(runs: Vec<Report>) -> Side {
        let of = |figure: fn(&Report) -> f64| {
            median(runs.iter().map(figure).collect()).unwrap_or_default()
        };
        let median = Medians {
            requests_per_second: of(|run| run.figures.requests_per_second),
            p50_us: of(|run| run.figures.latency_us.p50),
            p99_us: of(|run| run.figures.latency_us.p99),
            max_us: of(|run| run.figures.latency_us.max),
            server_cpu_us_per_request: median(
                runs.iter()
                    .filter_map(|run| run.server_cpu_us_per_request)
                    .collect(),
            ),
            server_memory_mb: median(
                runs.iter()
                    .filter_map(|run| Some(run.server_memory_bytes? as f64 / 1e6))
                    .collect(),
            ),
            generator_cpu_us_per_request: of(|run| run.generator_cpu_us_per_request),
            errors: runs
                .iter()
                .flat_map(|run| run.error_distribution.values())
                .sum(),
        };
        Side {
            endpoints: runs.first().map_or_default(|run| run.endpoints.clone()),
            median,
            runs,
        }
    }
}

/// The middle value, or the mean of the two in the middle.
pub fn median(mut figures: Vec<f64>) -> Option<f64> {
    figures.sort_by(f64::total_cmp);
    let middle = figures.len() / 2;
    match figures.len() {
        0 => None,
        n if n % 2 == 1 => Some(figures[middle]),
        _ => Some(figures[middle - 1].midpoint(figures[middle])),
    }
}

fn ratio(a: f64, b: f64) -> Option<f64> {
    (b > 0.0).then(|| rounded(a / b, 3))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_ignores_outliers_and_order() {
        assert_eq!(median(vec![9.0, 1.0, 2.0]), Some(2.0));
        assert_eq!(median(vec![4.0, 1.0, 2.0, 100.0]), Some(3.0));
        assert_eq!(median(vec![]), None);
    }
}
