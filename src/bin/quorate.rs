//! The one binary of Quorate, a replicated key-value store with the etcd v3 API.
//!
//! Everything that it does is a command in [`cmd`]. The server is in the crate [`quorate_core`].
//!
//! The commands are no library, because cargo would compile all tests in `tests/` again after each
//! change of a library.

use std::process::ExitCode;

#[path = "../cmd/mod.rs"]
mod cmd;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The number of `mi_option_purge_delay` in mimalloc 3, and its value in milliseconds. With the
/// default of a second, a busy server would keep half as much memory again as it uses. With a much
/// shorter one, the buffers of large values would cause new page faults after each flush.
const PURGE_DELAY: (i32, std::ffi::c_long) = (15, 200);

fn main() -> ExitCode {
    // SAFETY: options may be set at any time, and no other thread runs yet.
    #[expect(unsafe_code, reason = "mimalloc has no safe interface to this")]
    unsafe {
        libmimalloc_sys::mi_option_set(PURGE_DELAY.0, PURGE_DELAY.1);
    }
    cmd::run(std::env::args_os())
}
