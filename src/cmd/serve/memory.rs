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

/// Returns the free memory of the calling thread, and that of the C libraries, to the system.
fn collect() {
    quorate_allocator::collect();
    quorate_platform::trim_c_heap();
}
