//! Times in rows.

use std::time::Duration;

use quorate_client::gotext::format_duration;

/// Returns the whole seconds from one time to a later one. Both are in milliseconds since 1970.
pub(super) fn seconds_between(then_millis: u64, now_millis: u64) -> u64 {
    now_millis.saturating_sub(then_millis) / 1000
}

/// Formats seconds for a reader, such as `1h2m3s` or `24h`.
pub(super) fn seconds_text(seconds: u64) -> String {
    let text = format_duration(Duration::from_secs(seconds));
    text.replace("m0s", "m").replace("h0m", "h")
}

/// Formats a latency for a reader, such as `1.5ms`.
pub(super) fn micros_text(micros: u64) -> String {
    format!("{:.1?}", Duration::from_micros(micros))
}

pub(super) fn micros_as_seconds(micros: u64) -> f64 {
    Duration::from_micros(micros).as_secs_f64()
}
