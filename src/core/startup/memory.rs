//! How much memory the clients of this process may use.

use quorate_platform::memory_bytes;

use crate::config::limits;

/// Returns the part of the memory that clients may use.
pub fn client_memory_bytes() -> usize {
    usize::try_from(memory_bytes()).unwrap_or(usize::MAX) / limits::CLIENT_MEMORY_DIVISOR
}
