//! Counts the waits for mapped pages.

/// Linux counts for each thread. macOS has only the count of the process.
#[cfg(target_os = "linux")]
const WHO: libc::c_int = libc::RUSAGE_THREAD;
#[cfg(target_os = "macos")]
const WHO: libc::c_int = libc::RUSAGE_SELF;

/// Returns how often this thread has waited for the disk to deliver a mapped page. On macOS it
/// includes all threads. It is 0 if the system does not tell.
#[expect(unsafe_code, reason = "rustix lacks this call")]
pub fn major_page_faults() -> u64 {
    // SAFETY: the struct consists of integers.
    let mut usage: libc::rusage = unsafe { std::mem::zeroed() };
    // SAFETY: the call only writes to the struct. If it fails, the zeros stay.
    unsafe { libc::getrusage(WHO, &raw mut usage) };
    usage.ru_majflt as u64
}
