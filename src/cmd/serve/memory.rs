//! Settings of the kernel and the allocators that keep a server small.
//!
//! They affect the whole process. So the command sets them, and an embedded member does not.

use quorate_core::runtime::set_memory_collector;

/// Applies all settings.
pub(super) fn keep_small() {
    avoid_huge_pages();
    limit_heap_of_libraries();
    set_memory_collector(collect);
}

/// Turns transparent huge pages off for this process. With them, each thread that touches a few
/// bytes of a new area would occupy 2 MiB.
fn avoid_huge_pages() {
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::debug!(%error, "huge pages stay in use");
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

/// Returns the calling thread's free memory to the system.
///
/// mimalloc checks the pages of a thread only while that thread allocates. After a burst, each idle
/// thread would keep up to 10 MB.
#[expect(unsafe_code, reason = "the allocators have no safe interface to this")]
fn collect() {
    // SAFETY: it may be called at any time, and frees only what is not in use.
    unsafe { libmimalloc_sys::mi_collect(true) };
    // SAFETY: the same holds for the allocator of the C libraries.
    #[cfg(target_env = "gnu")]
    unsafe {
        libc::malloc_trim(0)
    };
}
