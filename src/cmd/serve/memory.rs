//! Settings of the kernel and the allocators that keep a server small.
//!
//! They affect the whole process. So the command sets them, and an embedded member does not.

use quorate_core::runtime::set_memory_collector;

/// Applies all settings.
pub(super) fn keep_small() {
    if let Err(error) = quorate_platform::keep_memory_small() {
        tracing::debug!(%error, "huge pages stay in use");
    }
    set_memory_collector(collect);
}

/// Returns the calling thread's free memory to the system.
///
/// mimalloc checks the pages of a thread only while that thread allocates. After a burst, each idle
/// thread would keep up to 10 MB.
#[expect(unsafe_code, reason = "mimalloc has no safe interface to this")]
fn collect() {
    // SAFETY: it may be called at any time, and frees only what is not in use.
    unsafe { libmimalloc_sys::mi_collect(true) };
    quorate_platform::trim_c_heap();
}
