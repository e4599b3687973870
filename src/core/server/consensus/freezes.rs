//! Notices that this process was frozen, and keeps old writes from overtaking newer ones afterwards.
//!
//! During a freeze, a client may give up a write, and make the next one through another member.
//! After the thaw this member finds the old write, but not always its cancellation, which may wait
//! behind further data. So the first writes of each connection wait until it is *confirmed*: all
//! that the client has sent until the thaw is then read, and cancelled calls have ended.
//!
//! | where the write is | what holds it back |
//! |---|---|
//! | in a socket, or in a queue before its proposal | [`Freezes::confirm`] |
//! | proposed, but not with a leader | [`Freezes::holds_proposals`] |
//!
//! A freeze is a gap between two observations of the clock. The raft thread makes one with each tick.

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tokio::sync::Notify;

/// How late a tick may be. It is also the shortest time for which proposals are held.
const DELAY_MAX: Duration = Duration::from_millis(50);
/// Proposals are held at most this long, because a client may never answer.
const HOLD_MAX: Duration = Duration::from_secs(1);
/// How long a connection may have waited in the system's queue after a thaw.
const BACKLOG_TIME_MAX: Duration = Duration::from_secs(10);
/// How long the only member of a cluster ticks after a client's write, so that it notices a freeze.
const VIGIL: Duration = Duration::from_secs(10);

/// The freezes of one member.
pub struct Freezes {
    /// The longest usual time between two observations.
    gap_max: Duration,
    times: Mutex<Times>,
    /// The writes that wait in [`Self::confirm`].
    waiting: AtomicUsize,
}

#[derive(Default)]
struct Times {
    /// The last observation. `None` while the raft thread does not tick.
    observed: Option<Instant>,
    thawed: Option<Instant>,
    /// The last write of a client.
    written: Option<Instant>,
}

/// Up to when the input of one connection is known to be handled.
pub struct Confirmation {
    accepted: Instant,
    confirmed: Mutex<Option<Instant>>,
    requested: Notify,
    advanced: Notify,
}

impl Freezes {
    pub fn new(tick: Duration) -> Self {
        Self {
            // A follower waits an eighth of a tick for a late heartbeat.
            gap_max: tick + tick / 8 + DELAY_MAX,
            times: Mutex::default(),
            waiting: AtomicUsize::new(0),
        }
    }

    /// Whether a write of this connection may be proposed now.
    pub fn is_confirmed(&self, connection: &Confirmation, now: Instant) -> bool {
        let mut times = self.times.lock();
        times.written = Some(now);
        let thawed = self.observe(&mut times, now);
        drop(times);
        thawed.is_none_or(|thawed| connection.covers(thawed))
    }

    /// Waits until the connection is confirmed for the last freeze.
    pub(crate) async fn confirm(&self, connection: &Confirmation) {
        let Some(thawed) = self.times.lock().thawed else {
            return;
        };
        self.waiting.fetch_add(1, Ordering::Relaxed);
        scopeguard::defer! { self.waiting.fetch_sub(1, Ordering::Relaxed); }
        loop {
            let advanced = connection.advanced.notified();
            if connection.covers(thawed) {
                return;
            }
            connection.request();
            advanced.await;
        }
    }

    /// Whether cancellations from the time of a freeze may still be unread. The raft thread calls it
    /// before it passes proposals on.
    pub fn holds_proposals(&self, now: Instant) -> bool {
        let Some(thawed) = self.observe(&mut self.times.lock(), now) else {
            return false;
        };
        let is_reading = self.waiting.load(Ordering::Relaxed) > 0;
        now < thawed + if is_reading { HOLD_MAX } else { DELAY_MAX }
    }

    /// Whether a client has written recently, so that the raft thread should tick in any case.
    pub(super) fn needs_ticks(&self, now: Instant) -> bool {
        let written = self.times.lock().written;
        written.is_some_and(|written| now < written + VIGIL)
    }

    /// Records whether the raft thread ticks after its turn at `now`.
    pub fn expect_ticks(&self, ticks: bool, now: Instant) {
        let mut times = self.times.lock();
        times.observed = ticks.then(|| times.observed.unwrap_or(now));
    }

    /// Returns the end of the last freeze, which may be now.
    fn observe(&self, times: &mut Times, now: Instant) -> Option<Instant> {
        if let Some(observed) = &mut times.observed {
            if now > *observed + self.gap_max {
                times.thawed = Some(now);
            }
            *observed = now.max(*observed);
        }
        times.thawed
    }
}

impl Confirmation {
    pub fn new(accepted: Instant) -> Self {
        Self {
            accepted,
            confirmed: Mutex::default(),
            requested: Notify::new(),
            advanced: Notify::new(),
        }
    }

    /// Asks the connection to check its client.
    pub fn request(&self) {
        self.requested.notify_one();
    }

    /// Waits for [`Self::request`].
    pub async fn requested(&self) {
        self.requested.notified().await;
    }

    /// Records that all is handled which the client has sent before `time`.
    pub fn advance(&self, time: Instant) {
        *self.confirmed.lock() = Some(time);
        self.advanced.notify_waiters();
    }

    /// Whether the connection has no unhandled input from before this thaw.
    fn covers(&self, thawed: Instant) -> bool {
        let is_newer = self.accepted > thawed + BACKLOG_TIME_MAX;
        is_newer || self.confirmed.lock().is_some_and(|time| time >= thawed)
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt;
    use quorate_runtime::clock::now;

    use super::*;

    const TICK: Duration = Duration::from_millis(100);

    fn ticking(now: Instant) -> Freezes {
        let freezes = Freezes::new(TICK);
        freezes.expect_ticks(true, now);
        freezes
    }

    #[test]
    fn neither_ticks_nor_a_rest_are_a_freeze() {
        let start = now();
        let freezes = ticking(start);
        assert!(!freezes.holds_proposals(start + TICK));
        freezes.expect_ticks(false, start + TICK);
        assert!(freezes.is_confirmed(&Confirmation::new(start), start + 100 * TICK));
    }

    #[test]
    fn each_freeze_needs_a_later_confirmation() {
        let start = now();
        let freezes = ticking(start);
        let connection = Confirmation::new(start);
        for thawed in [start + 2 * TICK, start + 4 * TICK] {
            assert!(!freezes.is_confirmed(&connection, thawed));
            connection.advance(start);
            assert!(!freezes.is_confirmed(&connection, thawed));
            connection.advance(thawed);
            assert!(freezes.is_confirmed(&connection, thawed));
        }
    }

    #[test]
    fn connection_from_the_backlog_needs_a_confirmation() {
        let start = now();
        let freezes = ticking(start);
        let thawed = start + 2 * TICK;
        assert!(!freezes.is_confirmed(&Confirmation::new(thawed + TICK), thawed));
        let later = Confirmation::new(thawed + 2 * BACKLOG_TIME_MAX);
        assert!(freezes.is_confirmed(&later, thawed));
    }

    #[test]
    fn proposals_are_held_while_a_write_waits_but_not_for_ever() {
        let start = now();
        let freezes = ticking(start);
        let thawed = start + 2 * TICK;
        assert!(freezes.holds_proposals(thawed));
        assert!(!freezes.holds_proposals(thawed + TICK));

        let connection = Confirmation::new(start);
        let mut waiting = pin!(freezes.confirm(&connection));
        assert!(waiting.as_mut().now_or_never().is_none());
        for ticks in 2..=10 {
            assert_eq!(freezes.holds_proposals(thawed + ticks * TICK), ticks < 10);
        }
        connection.advance(thawed);
        assert!(waiting.now_or_never().is_some());
    }
}
