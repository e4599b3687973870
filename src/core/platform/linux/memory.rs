//! How much memory this process may use, and settings that keep it small.

use std::{fs, io, path::Path};

/// Where systemd and container runtimes mount the control groups.
const GROUPS: &str = "/sys/fs/cgroup";

/// Returns the lowest memory limit of a process's control group and its ancestors. `membership` is
/// the text of `/proc/PID/cgroup`.
///
/// A container may have its own group mounted at `root`, while `membership` has the path on the
/// host. That path is then missing, and its last ancestor has the limit.
fn group_limit(root: &Path, membership: &str) -> Option<u64> {
    let limit_of = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        // Version 2 names no controllers. systemd calls its limits `MemoryMax` and `MemoryHigh`.
        let names: &[&str] = match controllers {
            "" => &["memory.max", "memory.high"],
            _ => &["memory.limit_in_bytes"],
        };
        let groups = Path::new(group).ancestors();
        let files = groups.flat_map(|group| names.iter().map(move |name| group.join(name)));
        // A missing file and the text "max" mean no limit.
        files
            .filter_map(|file| fs::read_to_string(root.join(controllers).join(file)).ok())
            .filter_map(|text| text.trim().parse::<u64>().ok())
            .min()
    };
    membership.lines().filter_map(limit_of).min()
}

/// Returns the memory of the machine, or the control group's limit if that is lower.
pub fn memory_bytes() -> u64 {
    let machine = rustix::system::sysinfo();
    let machine_bytes = machine.totalram.saturating_mul(machine.mem_unit.into());
    // A system without control groups lacks this file.
    let membership = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let of_group = group_limit(Path::new(GROUPS), &membership);
    of_group.map_or(machine_bytes, |bytes: u64| bytes.min(machine_bytes))
}

/// Limits the heap of the C libraries, and turns transparent huge pages off for this process. With
/// them, each thread that touches a few bytes of a new area would occupy 2 MiB.
///
/// # Errors
/// If huge pages stay in use.
pub fn keep_memory_small() -> io::Result<()> {
    limit_heap_of_libraries();
    Ok(rustix::thread::disable_transparent_huge_pages(true)?)
}

/// Returns the free memory of the C libraries to the system.
pub fn trim_c_heap() {
    #[cfg(target_env = "gnu")]
    #[expect(unsafe_code, reason = "glibc has no safe interface to this")]
    // SAFETY: it may be called at any time, and frees only what is not in use.
    unsafe {
        libc::malloc_trim(0);
    }
}

/// Makes glibc return the large blocks of the C libraries. By default it raises these limits as
/// they are reached, and would keep 12 MB after zstd has trained one dictionary.
fn limit_heap_of_libraries() {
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
    fn lowest_limit_of_the_group_and_its_ancestors_counts() {
        let root = tempfile::tempdir().unwrap();
        for (file, limit) in [
            ("slice/memory.max", "500"),
            ("slice/free/memory.max", "max"),
            ("slice/service/memory.max", "300"),
            ("slice/throttled/memory.high", "200"),
            ("memory/memory.limit_in_bytes", "900"),
            ("memory/service/memory.limit_in_bytes", "100"),
        ] {
            let file = root.path().join(file);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, format!("{limit}\n")).unwrap();
        }
        for (membership, limit) in [
            ("0::/", None),
            ("0::/slice/free", Some(500)),
            ("0::/slice/service", Some(300)),
            ("0::/slice/throttled", Some(200)),
            ("5:cpu:/slice\n4:memory:/service\n0::/", Some(100)),
            ("4:memory:/docker/on-the-host", Some(900)),
        ] {
            assert_eq!(group_limit(root.path(), membership), limit, "{membership}");
        }
    }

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
