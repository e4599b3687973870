//! Memory of this process: its limit, and returning unused memory to the system.

use std::{fs, hint::black_box, time::Duration};

use tokio::time::{MissedTickBehavior, interval};

use crate::limits;

/// Interval at which free memory is returned.
const RETURN_INTERVAL: Duration = Duration::from_secs(1);
/// Size of the allocation in [`return_free_memory`]. It is large enough to get its own page from
/// the allocator.
const PAGE_BYTES: usize = 1 << 20;

/// Memory limits of the control group of a container or service: cgroup v2, then v1.
const GROUP_LIMITS: [&str; 2] = ["/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"];

/// Returns the memory of the machine, or the control group's limit if that is lower.
fn memory_bytes() -> u64 {
    let machine = rustix::system::sysinfo();
    let machine_bytes = machine.totalram.saturating_mul(machine.mem_unit.into());
    // A missing file and the text "max" mean no limit.
    let of_group = GROUP_LIMITS.iter().filter_map(|path| fs::read_to_string(path).ok()?.trim().parse().ok()).min();
    of_group.map_or(machine_bytes, |bytes: u64| bytes.min(machine_bytes))
}

/// Returns the part of the memory that clients may use.
pub(crate) fn client_memory_bytes() -> usize {
    usize::try_from(memory_bytes()).unwrap_or(usize::MAX) / limits::CLIENT_MEMORY_DIVISOR
}

/// Turns transparent huge pages off for this process. With them, each thread that touches a few bytes
/// of a new area would occupy 2 MiB.
pub(crate) fn avoid_huge_pages() {
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::debug!(%error, "huge pages stay in use");
    }
}

/// Makes the allocator return free memory to the system, as long as the member runs.
///
/// mimalloc does so only when one of its pages becomes free. An idle member would keep the memory
/// of earlier large responses. So this task allocates and frees a page without touching it, which
/// costs almost nothing.
pub(crate) async fn return_free_memory() {
    let mut ticks = interval(RETURN_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        drop(black_box(Vec::<u8>::with_capacity(PAGE_BYTES)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_does_not_exceed_that_of_the_machine() {
        let text = fs::read_to_string("/proc/meminfo").unwrap();
        let line = text.lines().find_map(|line| line.strip_prefix("MemTotal:")).unwrap();
        let kilobytes: u64 = line.trim().trim_end_matches(" kB").parse().unwrap();
        assert!((1 << 20..=kilobytes * 1024).contains(&memory_bytes()), "{} of {kilobytes} kB", memory_bytes());
    }
}
