//! All latencies and errors of a finished run.

use std::{collections::BTreeMap, time::Duration};

use crate::measure::timeline::Slot;

/// The distribution of a run's latencies, for plots and etcd's formats. Times are in seconds.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Distribution {
    pub elapsed: Duration,
    /// Latencies in ascending order, each with its number of requests.
    pub latencies: Vec<(f64, u64)>,
    pub mean: f64,
    pub stddev: f64,
    pub slots: Vec<Slot>,
    /// Errors in the words of etcd's client.
    pub errors: BTreeMap<String, u64>,
}

impl Distribution {
    /// Returns the number of successful requests.
    pub fn count(&self) -> u64 {
        self.latencies.iter().map(|(_, count)| count).sum()
    }

    /// Returns the rate of successful requests.
    pub fn per_second(&self) -> f64 {
        self.count() as f64 / self.elapsed.as_secs_f64()
    }

    /// Returns the highest latency, or 0 if no request has succeeded.
    pub fn slowest(&self) -> f64 {
        self.latencies.last().map_or(0.0, |(latency, _)| *latency)
    }

    /// Returns the latency at an index of all requests, counted from the fastest.
    pub fn at(&self, index: u64) -> Option<f64> {
        let mut seen = 0;
        for &(latency, count) in &self.latencies {
            seen += count;
            if seen > index {
                return Some(latency);
            }
        }
        None
    }
}
