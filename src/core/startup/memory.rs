//! Memory of this process: its limit, and returning unused memory to the system.

use std::fs;

use crate::config::limits;

/// Memory limits of the control group of a container or service: cgroup v2, then v1.
const GROUP_LIMITS: [&str; 2] = [
    "/sys/fs/cgroup/memory.max",
    "/sys/fs/cgroup/memory/memory.limit_in_bytes",
];

/// Returns the memory of the machine, or the control group's limit if that is lower.
fn memory_bytes() -> u64 {
    let machine = rustix::system::sysinfo();
    let machine_bytes = machine.totalram.saturating_mul(machine.mem_unit.into());
    // A missing file and the text "max" mean no limit.
    let of_group = GROUP_LIMITS
        .iter()
        .filter_map(|path| fs::read_to_string(path).ok()?.trim().parse().ok())
        .min();
    of_group.map_or(machine_bytes, |bytes: u64| bytes.min(machine_bytes))
}

/// Returns the part of the memory that clients may use.
pub(crate) fn client_memory_bytes() -> usize {
    usize::try_from(memory_bytes()).unwrap_or(usize::MAX) / limits::CLIENT_MEMORY_DIVISOR
}

/// Turns transparent huge pages off for this process. With them, each thread that touches a few
/// bytes of a new area would occupy 2 MiB.
pub(crate) fn avoid_huge_pages() {
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::debug!(%error, "huge pages stay in use");
    }
}

/// Makes glibc return the large blocks of the C libraries. By default it raises these limits as
/// they are reached, and would keep 12 MB after zstd has trained one dictionary.
pub(crate) fn limit_heap_of_libraries() {
    #[cfg(target_env = "gnu")]
    for (option, bytes) in [
        (libc::M_MMAP_THRESHOLD, 2 << 20),
        (libc::M_TRIM_THRESHOLD, 4 << 20),
    ] {
        // SAFETY: it takes glibc's lock, and changes only later allocations.
        #[expect(unsafe_code, reason = "glibc has no safe interface to its options")]
        unsafe {
            libc::mallopt(option, bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_does_not_exceed_that_of_the_machine() {
        let text = fs::read_to_string("/proc/meminfo").unwrap();
        let line = text
            .lines()
            .find_map(|line| line.strip_prefix("MemTotal:"))
            .unwrap();
        let kilobytes: u64 = line.trim().trim_end_matches(" kB").parse().unwrap();
        assert!(
            (1 << 20..=kilobytes * 1024).contains(&memory_bytes()),
            "{} of {kilobytes} kB",
            memory_bytes()
        );
    }
}
