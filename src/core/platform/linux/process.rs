//! Limits, priorities and measurements of processes.

use std::{env, fs, io, path::PathBuf, time::Duration};

use prometheus::{core::Collector, process_collector::ProcessCollector, proto::MetricFamily};
use rustix::{
    param::{clock_ticks_per_second, page_size},
    process::{Resource, getrlimit, nice},
};

use crate::ProcessUsage;

/// Returns a path of this program. If an upgrade has replaced its file, the path names the running
/// program.
pub fn own_program() -> io::Result<PathBuf> {
    let file = env::current_exe().ok().filter(|path| path.exists());
    Ok(file.unwrap_or_else(|| "/proc/self/exe".into()))
}

/// Returns the highest limit of open files that this process may set. `None` means unlimited.
pub fn open_files_max() -> Option<u64> {
    getrlimit(Resource::Nofile).maximum
}

/// Adds to the niceness of the calling thread.
pub fn lower_thread_priority(niceness: i32) -> io::Result<()> {
    nice(niceness)?;
    Ok(())
}

/// Returns Prometheus' standard metrics of this process. Unreadable ones are missing or 0.
pub fn process_metrics() -> Vec<MetricFamily> {
    ProcessCollector::for_self().collect()
}

/// Returns the resources that a process uses. Fails if it does not exist.
pub fn process_usage(pid: u32) -> io::Result<ProcessUsage> {
    let path = format!("/proc/{pid}/stat");
    let stat = fs::read_to_string(&path)?;
    let (ticks, pages) = ticks_and_pages(&stat)
        .ok_or_else(|| io::Error::other(format!("{path} is not as expected: {stat:?}")))?;
    Ok(ProcessUsage {
        cpu: Duration::from_secs_f64(ticks as f64 / clock_ticks_per_second() as f64),
        memory_bytes: pages * page_size() as u64,
    })
}

/// Returns `utime + stime` and `rss` of a `/proc/PID/stat` line. Fields are counted from the end of
/// the process name, which may contain anything.
fn ticks_and_pages(stat: &str) -> Option<(u64, u64)> {
    let (_, after_name) = stat.rsplit_once(") ")?;
    // The numbers are those of proc(5), where the name is field 2.
    let field = |number: usize| after_name.split(' ').nth(number - 3)?.parse::<u64>().ok();
    let user_ticks = field(14)?;
    let system_ticks = field(15)?;
    let resident_pages = field(24)?;
    Some((user_ticks + system_ticks, resident_pages))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_name_may_contain_anything() {
        let stat =
            "42 (a) S 1) (b) R 1 42 42 0 -1 4194304 111 222 333 444 700 55 0 0 20 0 1 0 0 0 9";
        assert_eq!(ticks_and_pages(stat), Some((755, 9)));
        assert_eq!(ticks_and_pages("42 (a) R 1"), None);
    }
}
