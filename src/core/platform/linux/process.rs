//! Limits, priorities and measurements of processes.

use std::{env, fs, io, path::PathBuf, time::Duration};

use rustix::{
    param::{clock_ticks_per_second, page_size},
    process::{Gid, Resource, Uid, getrlimit, nice},
    thread::{set_thread_gid, set_thread_groups, set_thread_uid},
};

use crate::{ProcessFacts, ProcessUsage};

/// Returns a path of this program. If an upgrade has replaced its file, the path names the running
/// program.
///
/// # Errors
/// Never on Linux. The signature is the same as on macOS.
pub fn own_program() -> io::Result<PathBuf> {
    let file = env::current_exe().ok().filter(|path| path.exists());
    Ok(file.unwrap_or_else(|| "/proc/self/exe".into()))
}

/// Returns the highest limit of open files that this process may set. `None` means unlimited.
pub fn open_files_max() -> Option<u64> {
    getrlimit(Resource::Nofile).maximum
}

/// Adds to the niceness of the calling thread.
///
/// # Errors
/// If the system forbids the change, as it does for a negative `niceness` without privileges.
pub fn lower_thread_priority(niceness: i32) -> io::Result<()> {
    nice(niceness)?;
    Ok(())
}

/// Lets the calling thread run as another user, with one group and without privileges. That cannot
/// be undone. Other threads do not change.
///
/// # Errors
/// If the process lacks the privileges of root.
pub fn switch_thread_user(user: u32, group: u32) -> io::Result<()> {
    set_thread_groups(&[])?;
    set_thread_gid(Gid::from_raw(group))?;
    set_thread_uid(Uid::from_raw(user))?;
    Ok(())
}

/// Returns the facts about this process.
///
/// # Errors
/// If `/proc` cannot be read, for example while no file descriptor is free.
pub fn process_facts() -> io::Result<ProcessFacts> {
    let stat = Stat::read("self")?;
    let system = fs::read_to_string("/proc/stat")?;
    let boot_seconds: u64 = system
        .lines()
        .find_map(|line| line.strip_prefix("btime ")?.parse().ok())
        .ok_or_else(|| io::Error::other("/proc/stat lacks the time of the boot"))?;
    Ok(ProcessFacts {
        resident_bytes: stat.resident_pages * page_size() as u64,
        virtual_bytes: stat.virtual_bytes,
        threads: stat.threads,
        start_seconds: boot_seconds + stat.start_ticks / clock_ticks_per_second(),
        open_files: fs::read_dir("/proc/self/fd")?.count() as u64,
    })
}

/// Returns the resources that a process uses.
///
/// # Errors
/// If the process does not exist, or its file `/proc/PID/stat` cannot be read or parsed.
pub fn process_usage(pid: u32) -> io::Result<ProcessUsage> {
    let stat = Stat::read(&pid.to_string())?;
    Ok(ProcessUsage {
        cpu: Duration::from_secs_f64(stat.cpu_ticks as f64 / clock_ticks_per_second() as f64),
        memory_bytes: stat.resident_pages * page_size() as u64,
    })
}

/// Fields of `/proc/PID/stat`.
#[derive(Debug, PartialEq, Eq)]
struct Stat {
    /// In user code and in the kernel.
    cpu_ticks: u64,
    threads: u64,
    /// Counted from the boot.
    start_ticks: u64,
    virtual_bytes: u64,
    resident_pages: u64,
}

impl Stat {
    fn read(process: &str) -> io::Result<Self> {
        let path = format!("/proc/{process}/stat");
        let line = fs::read_to_string(&path)?;
        Self::parse(&line)
            .ok_or_else(|| io::Error::other(format!("{path} is not as expected: {line:?}")))
    }

    /// Fields are counted from the end of the process name, which may contain anything.
    fn parse(line: &str) -> Option<Self> {
        let (_, after_name) = line.rsplit_once(") ")?;
        // The numbers are those of proc(5), where the name is field 2.
        let field = |number: usize| after_name.split(' ').nth(number - 3)?.parse::<u64>().ok();
        Some(Self {
            cpu_ticks: field(14)? + field(15)?,
            threads: field(20)?,
            start_ticks: field(22)?,
            virtual_bytes: field(23)?,
            resident_pages: field(24)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_name_may_contain_anything() {
        let line =
            "42 (a) S 1) (b) R 1 42 42 0 -1 4194304 111 222 333 444 700 55 0 0 20 0 3 0 66 88 9";
        let expected = Stat {
            cpu_ticks: 755,
            threads: 3,
            start_ticks: 66,
            virtual_bytes: 88,
            resident_pages: 9,
        };
        assert_eq!(Stat::parse(line), Some(expected));
        assert_eq!(Stat::parse("42 (a) R 1"), None);
    }
}
