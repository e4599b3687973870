//! Makes mimalloc the allocator of each program that uses this crate.
//!
//! Every allocation passes through functions that are compiled in the crate that declares the
//! allocator. The crate of the commands is not optimised, so the declaration has its own crate.
//! The server's library does not depend on it: a program that embeds a member keeps its allocator.

#![expect(
    unsafe_code,
    reason = "mimalloc has no safe interface to its options and its collection"
)]

use std::{ffi::c_long, time::Duration};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The number of `mi_option_purge_delay` in mimalloc 3.
const PURGE_DELAY_OPTION: i32 = 15;

/// With mimalloc's default of a second, a busy server would keep half as much memory again as it uses.
/// With a much shorter delay, the buffers of large values cause new page faults after each flush.
pub const PURGE_DELAY_MAX: Duration = Duration::from_millis(200);

/// Sets how long freed memory waits before it returns to the system. The delay counts in whole
/// milliseconds, up to [`PURGE_DELAY_MAX`].
///
/// # Safety
/// No other thread may run, because mimalloc reads its options without a lock.
pub unsafe fn set_purge_delay(delay: Duration) {
    let millis = delay.min(PURGE_DELAY_MAX).as_millis() as c_long;
    // SAFETY: the option takes any number, and no other thread reads it.
    unsafe { libmimalloc_sys::mi_option_set(PURGE_DELAY_OPTION, millis) };
}

/// Returns the calling thread's free memory to the system.
///
/// mimalloc checks the pages of a thread only while that thread allocates. After a burst, each idle
/// thread would keep up to 10 MB.
pub fn collect() {
    // SAFETY: it may be called at any time, and frees only what is not in use.
    unsafe { libmimalloc_sys::mi_collect(true) };
}
