//! Metrics of the process, read from the kernel at each scrape.

use std::io;

use parking_lot::Mutex;
use prometheus::{Counter, Gauge, core::Collector, proto::MetricFamily};
use quorate_platform::ProcessFacts;
use rustix::{
    process::{Resource, getrlimit},
    time::{ClockId, clock_gettime},
};

/// The last known facts about this process. They stay while no file descriptor is free to read new
/// ones.
#[derive(Default)]
pub(super) struct ProcessMetrics(Mutex<Option<ProcessFacts>>);

impl ProcessMetrics {
    /// Returns the current metrics, with the names of Prometheus' client libraries and of etcd.
    pub(super) fn collect(&self) -> Vec<MetricFamily> {
        let mut metrics = cpu_seconds().collect();
        let mut add = |name: &str, help: &str, value: u64| {
            let gauge = Gauge::new(name, help).expect("the name is well-formed");
            gauge.set(value as f64);
            metrics.extend(gauge.collect());
        };
        for name in ["process_max_fds", "os_fd_limit"] {
            add(name, "Limit of open file descriptors", fd_limit());
        }
        if let Some(facts) = self.update(quorate_platform::process_facts()) {
            for name in ["process_open_fds", "os_fd_used"] {
                add(name, "Open file descriptors", facts.open_files);
            }
            add(
                "process_resident_memory_bytes",
                "Resident memory",
                facts.resident_bytes,
            );
            add(
                "process_virtual_memory_bytes",
                "Virtual memory",
                facts.virtual_bytes,
            );
            add("process_threads", "Number of threads", facts.threads);
            add(
                "process_start_time_seconds",
                "Start as Unix time",
                facts.start_seconds,
            );
        }
        metrics
    }

    /// Returns the facts that were just read, or else the last known ones.
    fn update(&self, read: io::Result<ProcessFacts>) -> Option<ProcessFacts> {
        let mut known = self.0.lock();
        match read {
            Ok(facts) => *known = Some(facts),
            Err(error) => tracing::debug!(%error, "the metrics of the process were not updated"),
        }
        *known
    }
}

fn cpu_seconds() -> Counter {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    let counter = Counter::new("process_cpu_seconds_total", "CPU time used, in seconds")
        .expect("the name is well-formed");
    counter.inc_by(time.tv_sec as f64 + time.tv_nsec as f64 / 1e9);
    counter
}

/// Returns the largest number of file descriptors that this process may open.
pub fn fd_limit() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_cannot_be_read_keep_their_last_value() {
        let metrics = ProcessMetrics::default();
        let failure = || Err(io::Error::other("too many open files"));
        assert_eq!(metrics.update(failure()), None);
        for open_files in [10, 30] {
            let facts = ProcessFacts {
                open_files,
                ..ProcessFacts::default()
            };
            assert_eq!(metrics.update(Ok(facts)), Some(facts));
            assert_eq!(metrics.update(failure()), Some(facts));
        }
    }
}
