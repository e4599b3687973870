//! How much memory this process may use.

use std::fs;

use crate::config::limits;

/// Memory limits of the control group of a container or service: cgroup v2, then v1.
const GROUP_LIMITS: [&str; 2] = [
    "/sys/fs/cgroup/memory.max",
    "/sys/fs/cgroup/memory/memory.limit_in_bytes",
];

/// Returns the memory of the machine, or the control group's limit if that is lower.
pub(super) fn memory_bytes() -> u64 {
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
