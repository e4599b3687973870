//! The memory of a local server, which its metrics do not show.

use std::fs;

use crate::report::suite::Memory;

/// Returns the sum over these processes. `None` if the system does not report it, as on macOS.
pub(super) fn of_processes(pids: impl Iterator<Item = u32>) -> Option<Memory> {
    let mut sum = Memory::default();
    for pid in pids {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        sum.peak_bytes += field_bytes(&status, "VmHWM:")?;
        sum.heap_bytes += field_bytes(&status, "RssAnon:")?;
    }
    Some(sum)
}

/// Returns a size from a process's status. Source: `proc_pid_status(5)`, where "kB" means KiB.
fn field_bytes(status: &str, name: &str) -> Option<u64> {
    let value = status.lines().find_map(|line| line.strip_prefix(name))?;
    let kibibytes: u64 = value.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kibibytes * 1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_read_by_name() {
        let status = "Name:\tVmHWM: 1 kB\nVmHWM:\t    2048 kB\nVmRSS:\t     512 kB\n";
        assert_eq!(field_bytes(status, "VmHWM:"), Some(2 << 20));
        assert_eq!(field_bytes(status, "RssAnon:"), None);
    }
}
