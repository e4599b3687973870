//! The peak and the heap of a process's resident memory.

use std::fs;

use crate::ResidentMemory;

/// Returns the memory of a process, or `None` if it has ended.
pub fn resident_memory(pid: u32) -> Option<ResidentMemory> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    Some(ResidentMemory {
        peak_bytes: field_bytes(&status, "VmHWM:")?,
        heap_bytes: field_bytes(&status, "RssAnon:")?,
    })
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
