//! Limits, priorities and measurements of processes.

#![expect(unsafe_code, reason = "rustix lacks these calls of macOS")]

use std::{env, ffi::CStr, fs, io, mem, path::PathBuf, ptr, time::Duration};

use rustix::process::{Resource, getrlimit};

use crate::{ProcessFacts, ProcessUsage};

/// A limit of open files that every version of macOS accepts. Source: `setrlimit(2)`.
const OPEN_MAX: u64 = 10_240;

/// Returns the path from which this program was started.
///
/// # Errors
/// If the system does not report the path.
pub fn own_program() -> io::Result<PathBuf> {
    env::current_exe()
}

/// Returns the memory of the machine.
pub fn memory_bytes() -> u64 {
    sysctl(c"hw.memsize").expect("macOS reports the size of its memory")
}

/// Returns the highest limit of open files that this process may set. The hard limit is usually
/// "unlimited", but the kernel has a separate limit.
pub fn open_files_max() -> Option<u64> {
    let of_kernel = sysctl(c"kern.maxfilesperproc").unwrap_or(OPEN_MAX);
    let hard = getrlimit(Resource::Nofile).maximum;
    Some(hard.map_or(of_kernel, |hard| hard.min(of_kernel)))
}

/// Fails, because all threads of a process share their niceness.
///
/// # Errors
/// Always [`io::ErrorKind::Unsupported`].
pub fn lower_thread_priority(_niceness: i32) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Fails, because all threads of a process share their user.
///
/// # Errors
/// Always [`io::ErrorKind::Unsupported`].
pub fn switch_thread_user(_user: u32, _group: u32) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Returns the facts about this process.
///
/// # Errors
/// If its open files cannot be listed, for example while no file descriptor is free.
pub fn process_facts() -> io::Result<ProcessFacts> {
    let libc::proc_taskallinfo { pbsd, ptinfo } = task_info(std::process::id())?;
    Ok(ProcessFacts {
        resident_bytes: ptinfo.pti_resident_size,
        virtual_bytes: ptinfo.pti_virtual_size,
        threads: ptinfo.pti_threadnum as u64,
        start_seconds: pbsd.pbi_start_tvsec,
        open_files: fs::read_dir("/dev/fd")?.count() as u64,
    })
}

/// Returns the resources that a process uses.
///
/// # Errors
/// If the process does not exist, or belongs to another user.
pub fn process_usage(pid: u32) -> io::Result<ProcessUsage> {
    let task = task_info(pid)?.ptinfo;
    // The times are in ticks of the time base, which are nanoseconds only on Intel's processors.
    let ticks = task.pti_total_user + task.pti_total_system;
    Ok(ProcessUsage {
        cpu: Duration::from_secs_f64(ticks as f64 / sysctl(c"hw.tbfrequency")? as f64),
        memory_bytes: task.pti_resident_size,
    })
}

fn task_info(pid: u32) -> io::Result<libc::proc_taskallinfo> {
    let pid = i32::try_from(pid).map_err(io::Error::other)?;
    // SAFETY: the struct consists of integers.
    let mut info: libc::proc_taskallinfo = unsafe { mem::zeroed() };
    let size = size_of_val(&info) as i32;
    let buffer = (&raw mut info).cast();
    // SAFETY: the buffer has `size` bytes.
    if unsafe { libc::proc_pidinfo(pid, libc::PROC_PIDTASKALLINFO, 0, buffer, size) } != size {
        return Err(io::Error::last_os_error());
    }
    Ok(info)
}

/// Reads a number of 32 or 64 bits from the kernel. Both fit, because Macs are little-endian.
fn sysctl(name: &CStr) -> io::Result<u64> {
    let mut value = 0u64;
    let mut size = size_of_val(&value);
    let buffer = (&raw mut value).cast();
    // SAFETY: the name ends with a zero, the buffer has `size` bytes, and no new value is passed.
    if unsafe { libc::sysctlbyname(name.as_ptr(), buffer, &raw mut size, ptr::null_mut(), 0) } != 0
    {
        return Err(io::Error::last_os_error());
    }
    Ok(value)
}
