//! Makes mimalloc the allocator of each program that uses this crate.
//!
//! Every allocation passes through functions that are compiled in the crate that declares the
//! allocator. The crate of the commands is not optimised, so the declaration has its own crate.
//! The server's library does not depend on it: a program that embeds a member keeps its allocator.

#![expect(
    unsafe_code,
    reason = "mimalloc has no safe interface to its options and its collection"
)]

use std::ffi::c_long;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The number of `mi_option_purge_delay` in mimalloc 3.
const PURGE_DELAY_OPTION: i32 = 15;

/// With the default of a second, a busy server would keep half as much memory again as it uses. With
/// a much shorter delay, the buffers of large values would cause new page faults after each flush.
const PURGE_DELAY_MILLIS: c_long = 200;

/// Makes freed memory return to the system after 200 ms. Call it at the start of the program.
pub fn shorten_purge_delay() {
    // SAFETY: the option is a number, and mimalloc accepts any value for it at any time.
    unsafe { libmimalloc_sys::mi_option_set(PURGE_DELAY_OPTION, PURGE_DELAY_MILLIS) };
}

/// Returns the calling thread's free memory to the system.
///
/// mimalloc checks the pages of a thread only while that thread allocates. After a burst, each idle
/// thread would keep up to 10 MB.
pub fn collect() {
    // SAFETY: it may be called at any time, and frees only what is not in use.
    unsafe { libmimalloc_sys::mi_collect(true) };
}
