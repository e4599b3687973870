//! Metrics of the process, read from the kernel at each scrape.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use prometheus::{Counter, core::Collector, proto::MetricFamily};
use rustix::{
    process::{Resource, getrlimit},
    time::{ClockId, clock_gettime},
};

const CPU_SECONDS: &str = "process_cpu_seconds_total";
/// Metrics that etcd also reports under a second name.
const SECOND_NAMES: [(&str, &str); 2] = [
    ("process_open_fds", "os_fd_used"),
    ("process_max_fds", "os_fd_limit"),
];

/// The last known metrics of this process, by name.
#[derive(Default)]
pub(super) struct ProcessMetrics(Mutex<BTreeMap<String, MetricFamily>>);

impl ProcessMetrics {
    /// Returns the current metrics.
    pub(super) fn collect(&self) -> Vec<MetricFamily> {
        let mut known = self.0.lock();
        update(&mut known, quorate_platform::process_metrics());
        known
            .values()
            .cloned()
            .chain(cpu_seconds().collect())
            .collect()
    }
}

/// Takes the gauges that were read. While no file descriptor is free, the library omits them or
/// reports 0, and the last values stay.
fn update(known: &mut BTreeMap<String, MetricFamily>, read: Vec<MetricFamily>) {
    for family in read {
        let has_value = family
            .get_metric()
            .iter()
            .any(|one| one.get_gauge().get_value() > 0.0);
        if !has_value {
            continue;
        }
        if let Some((_, second_name)) = SECOND_NAMES
            .iter()
            .find(|(name, _)| *name == family.get_name())
        {
            let mut copy = family.clone();
            copy.set_name((*second_name).to_owned());
            known.insert((*second_name).to_owned(), copy);
        }
        known.insert(family.get_name().to_owned(), family);
    }
}

/// Returns the CPU time. The library counts whole seconds, which is too coarse for `quorate bench`.
fn cpu_seconds() -> Counter {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    let counter =
        Counter::new(CPU_SECONDS, "CPU time used, in seconds").expect("the name is well-formed");
    counter.inc_by(time.tv_sec as f64 + time.tv_nsec as f64 / 1e9);
    counter
}

/// Returns the largest number of file descriptors that this process may open.
pub fn fd_limit() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use prometheus::IntGauge;

    use super::*;

    #[test]
    fn values_that_cannot_be_read_keep_their_last_value() {
        let limit = |value| {
            let gauge = IntGauge::new("process_max_fds", "limit").unwrap();
            gauge.set(value);
            gauge.collect()
        };
        let mut known = BTreeMap::new();
        for read in [limit(10), limit(30), limit(0), Vec::new()] {
            update(&mut known, read);
        }
        let values: Vec<_> = known
            .values()
            .map(|family| {
                (
                    family.get_name(),
                    family.get_metric()[0].get_gauge().get_value(),
                )
            })
            .collect();
        assert_eq!(values, [("os_fd_limit", 30.0), ("process_max_fds", 30.0)]);
    }
}
