//! Counts successful requests over time, by the tenth of a second in which they began.

use std::time::{Duration, Instant, SystemTime};

pub const SLOTS_PER_SECOND: u64 = 10;
const SLOT_NANOS: u64 = 1_000_000_000 / SLOTS_PER_SECOND;
/// The timeline ends after one day. Later requests count only in the totals.
const SLOTS_MAX: usize = 86_400 * SLOTS_PER_SECOND as usize;

/// The requests of one period, and their latencies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Slot {
    /// The beginning of the period, in slots since the Unix epoch.
    pub number: u64,
    pub count: u64,
    pub fastest: Duration,
    pub slowest: Duration,
    /// The sum of the requests' latencies.
    pub sum: Duration,
}

impl Slot {
    /// Joins consecutive slots, at least one.
    pub fn join(slots: &[Slot]) -> Slot {
        Slot {
            number: slots[0].number,
            count: slots.iter().map(|slot| slot.count).sum(),
            fastest: slots
                .iter()
                .filter(|slot| slot.count > 0)
                .map(|slot| slot.fastest)
                .min()
                .unwrap_or_default(),
            slowest: slots
                .iter()
                .map(|slot| slot.slowest)
                .max()
                .unwrap_or_default(),
            sum: slots.iter().map(|slot| slot.sum).sum(),
        }
    }
}

/// The consecutive slots of a run, including empty ones.
pub(crate) struct Timeline {
    start: Instant,
    start_unix_nanos: u64,
    slots: Vec<Slot>,
}

impl Timeline {
    pub(crate) fn start() -> Timeline {
        let unix = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        Timeline {
            start: Instant::now(),
            start_unix_nanos: unix.as_nanos() as u64,
            slots: Vec::new(),
        }
    }

    /// Counts a request in the slot in which it began. Ignores requests beyond `SLOTS_MAX` slots.
    pub(crate) fn add(&mut self, started: Instant, latency: Duration) {
        let first = self.start_unix_nanos / SLOT_NANOS;
        let unix_nanos =
            self.start_unix_nanos + started.saturating_duration_since(self.start).as_nanos() as u64;
        let index = (unix_nanos / SLOT_NANOS - first) as usize;
        if index >= SLOTS_MAX {
            return;
        }
        while self.slots.len() <= index {
            self.slots.push(Slot {
                number: first + self.slots.len() as u64,
                ..Slot::default()
            });
        }
        let slot = &mut self.slots[index];
        slot.fastest = if slot.count == 0 {
            latency
        } else {
            slot.fastest.min(latency)
        };
        slot.slowest = slot.slowest.max(latency);
        slot.sum += latency;
        slot.count += 1;
    }

    /// Returns the slots from the first request to the last.
    pub(crate) fn slots(&self) -> Vec<Slot> {
        self.slots
            .iter()
            .copied()
            .skip_while(|slot| slot.count == 0)
            .collect()
    }
}
