//! A clock that tests and the simulator move by hand.

use std::{
    collections::BTreeMap,
    task::{Context, Poll, Waker},
    time::Instant,
};

use parking_lot::Mutex;

/// A clock that moves only when [`SimulatedClock::set`] is called.
pub struct SimulatedClock {
    state: Mutex<Simulated>,
}

struct Simulated {
    now: Instant,
    unix_millis: u64,
    /// Wakers by deadline; the number distinguishes sleepers with the same deadline.
    sleepers: BTreeMap<(Instant, u64), Waker>,
    next_sleeper: u64,
}

impl SimulatedClock {
    pub fn new(now: Instant, unix_millis: u64) -> Self {
        let state = Simulated {
            now,
            unix_millis,
            sleepers: BTreeMap::new(),
            next_sleeper: 0,
        };
        Self {
            state: Mutex::new(state),
        }
    }

    /// Reads the monotonic time.
    pub fn now(&self) -> Instant {
        self.state.lock().now
    }

    /// Reads the wall clock, in milliseconds since 1970.
    pub fn unix_millis(&self) -> u64 {
        self.state.lock().unix_millis
    }

    /// Sets the time and wakes the sleepers whose deadline is reached.
    ///
    /// The monotonic time never goes back: an earlier `now` changes nothing. The wall clock may go
    /// back.
    pub fn set(&self, now: Instant, unix_millis: u64) {
        let mut state = self.state.lock();
        state.now = state.now.max(now);
        state.unix_millis = unix_millis;
        let now = state.now;
        let later = state.sleepers.split_off(&(now, u64::MAX));
        let due = std::mem::replace(&mut state.sleepers, later);
        drop(state);
        due.into_values().for_each(Waker::wake);
    }

    /// Returns the earliest deadline of a sleeper.
    pub fn next_wake(&self) -> Option<Instant> {
        self.state
            .lock()
            .sleepers
            .first_key_value()
            .map(|((when, _), _)| *when)
    }

    /// Returns `Ready` if the time has reached `deadline`. Otherwise the task is woken when it
    /// does.
    pub fn poll_reached(&self, deadline: Instant, cx: &mut Context<'_>) -> Poll<()> {
        let mut state = self.state.lock();
        if state.now >= deadline {
            return Poll::Ready(());
        }
        let number = state.next_sleeper;
        state.next_sleeper += 1;
        state
            .sleepers
            .insert((deadline, number), cx.waker().clone());
        Poll::Pending
    }
}
