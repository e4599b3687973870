//! Makes mimalloc the allocator of each program that uses this crate.
//!
//! Every allocation passes through functions that are compiled in the crate that declares the
//! allocator. The crate of the commands is not optimised, so the declaration has its own crate.
//! The server's library does not depend on it: a program that embeds a member keeps its allocator.

use std::{ffi::c_long, time::Duration};

use mimalloc::{
    MiMalloc,
    sys::{mi_option_arena_purge_mult, mi_option_purge_delay},
};

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// With a delay of a second, a busy server would keep half as much memory again as it uses.
/// With a much shorter delay, the buffers of large values cause new page faults after each flush.
pub const PURGE_DELAY_MAX: Duration = Duration::from_millis(200);

/// Sets how long freed memory waits before it returns to the system. The delay counts in whole
/// milliseconds, up to [`PURGE_DELAY_MAX`].
pub fn set_purge_delay(delay: Duration) {
    let millis = delay.min(PURGE_DELAY_MAX).as_millis() as c_long;
    mimalloc::option_set(mi_option_purge_delay, millis);
    // mimalloc multiplies the delay by this option, which is 4 by default in version 3.7.
    mimalloc::option_set(mi_option_arena_purge_mult, 1);
}

/// Lets other threads use the calling thread's free memory. It returns to the system after the
/// [delay](set_purge_delay), unless they do.
pub fn share() {
    mimalloc::collect(false);
}

/// Returns the calling thread's free memory to the system.
///
/// mimalloc checks the pages of a thread only while that thread allocates. After a burst, each idle
/// thread would keep up to 10 MB.
pub fn collect() {
    mimalloc::collect(true);
}
