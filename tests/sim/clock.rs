//! The clock of a simulated member.

use std::{
    sync::Arc,
    task::{Context, Poll},
    time::Instant,
};

use quorate_core::runtime::clock::{Clock, TimeSource};
use quorate_testing::SimulatedClock;

/// Returns a clock for the server's code that shows the time of `time`.
pub(crate) fn member_clock(time: &Arc<SimulatedClock>) -> Clock {
    Clock::Custom(Arc::new(Simulated(Arc::clone(time))))
}

struct Simulated(Arc<SimulatedClock>);

impl TimeSource for Simulated {
    fn now(&self) -> Instant {
        self.0.now()
    }

    fn unix_millis(&self) -> u64 {
        self.0.unix_millis()
    }

    fn poll_reached(&self, deadline: Instant, cx: &mut Context<'_>) -> Poll<()> {
        self.0.poll_reached(deadline, cx)
    }
}
