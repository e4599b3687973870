//! The system's clocks. A member reads them only through these functions.

use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// Reads the monotonic clock.
#[expect(
    clippy::disallowed_methods,
    reason = "the one place that reads the monotonic clock"
)]
pub fn now() -> Instant {
    Instant::now()
}

/// Returns the wall-clock time in milliseconds since 1970; 0 if the clock is set to an earlier
/// date.
pub fn unix_millis() -> u64 {
    wall_time()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_millis() as u64)
}

/// Reads the wall clock.
#[expect(
    clippy::disallowed_methods,
    reason = "the one place that reads the wall clock"
)]
pub fn wall_time() -> SystemTime {
    SystemTime::now()
}
