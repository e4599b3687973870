//! The clocks of a simulated machine, which drift and stop.

use super::network::Nanos;

/// Deviation of a member's clocks from simulated time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MemberTime {
    /// Parts per million by which the monotonic clock runs fast.
    pub drift_ppm: i64,
    /// Nanoseconds for which the monotonic clock was stopped.
    pub suspended: Nanos,
    /// Milliseconds by which the wall clock is ahead.
    pub wall_ahead_millis: i64,
}

impl MemberTime {
    pub(super) fn local(self, now: Nanos) -> Nanos {
        let run = now.saturating_sub(self.suspended);
        run.saturating_add_signed((i128::from(run) * i128::from(self.drift_ppm) / 1_000_000) as i64)
    }

    /// Converts a time of the member's monotonic clock to simulated time, rounded up.
    pub(super) fn true_time(self, local: Nanos) -> Nanos {
        let run = (u128::from(local) * 1_000_000 / (1_000_000 + i128::from(self.drift_ppm)) as u128)
            as u64;
        run + self.suspended + 1
    }
}
