//! Metrics of the process, read from the kernel at each scrape.

use prometheus::{Counter, core::Collector, proto::MetricFamily};
use rustix::{
    process::{Resource, getrlimit},
    time::{ClockId, clock_gettime},
};

const CPU_SECONDS: &str = "process_cpu_seconds_total";
/// Metrics that etcd also reports under a second name.
const SECOND_NAMES: [(&str, &str); 2] = [("process_open_fds", "os_fd_used"), ("process_max_fds", "os_fd_limit")];

/// Returns the current metrics of this process. Outside Linux, there is only the CPU time.
pub(super) fn process_metrics() -> Vec<MetricFamily> {
    let mut families = cpu_seconds().collect();
    #[cfg(target_os = "linux")]
    for family in prometheus::process_collector::ProcessCollector::for_self().collect() {
        if let Some((_, second_name)) = SECOND_NAMES.iter().find(|(name, _)| *name == family.get_name()) {
            let mut copy = family.clone();
            copy.set_name((*second_name).to_owned());
            families.push(copy);
        }
        families.extend((family.get_name() != CPU_SECONDS).then_some(family));
    }
    families
}

/// Returns the CPU time. The library counts whole seconds, which is too coarse for `quorate bench`.
fn cpu_seconds() -> Counter {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    let counter = Counter::new(CPU_SECONDS, "CPU time used, in seconds").expect("the name is well-formed");
    counter.inc_by(time.tv_sec as f64 + time.tv_nsec as f64 / 1e9);
    counter
}

/// Returns the largest number of file descriptors that this process may open.
pub(crate) fn fd_limit() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}
