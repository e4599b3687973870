//! Decides each second whether the changes in memory are flushed.
//!
//! The raft log has made them durable already. A flush rewrites each leaf of the index that they
//! touch, so one large flush writes far less than many small ones. Changes therefore wait until
//! waiting has a cost. Their memory is limited by [`flush_signal`](super::flush_signal).

use std::time::Duration;

/// How often the flush thread checks whether a flush is due, and measures the disk.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Longest time between the beginnings of two flushes. Scripts copy the state file, and rely on it.
const AGE_MAX: Duration = Duration::from_secs(30);
/// Shortest time between two flushes while a long read transaction makes the file grow.
const AGE_MIN_GROWING: Duration = Duration::from_secs(10);
/// Limits for what a restart must apply again. They also cover entries that change no key.
const REPLAY_TIME_MAX: Duration = Duration::from_millis(500);
const REPLAY_ENTRIES_MAX: u64 = 50_000;
const REPLAY_BYTES_MAX: u64 = 64 << 20;
/// Only the time beyond this for each entry counts, because their number limits ordinary entries.
/// Otherwise a slow or busy processor would cause small flushes.
const ORDINARY_ENTRY_TIME: Duration = Duration::from_micros(100);
/// The log is cut only behind a flush, and may take this part (1/16) of the usable space until then.
const USABLE_PART: u64 = 16;
/// Steps that reads may take through the changes in memory, which is a few milliseconds of work.
const READ_STEPS_MAX: usize = 100_000;
/// Deletes of many keys that may be in memory. Each read must check all of them.
const RANGE_DELETES_MAX: usize = 8;

/// Finds the pauses of the writers that are worth a flush.
///
/// After a pause of a second, the state file shows a job that has ended. But a writer that pauses
/// regularly would cause a flush each time. So each such flush doubles the pause that the next one
/// needs, until the member has been idle for [`AGE_MAX`].
pub(super) struct Pauses {
    current: Duration,
    needed: Duration,
}

impl Default for Pauses {
    fn default() -> Self {
        Self {
            current: Duration::ZERO,
            needed: CHECK_INTERVAL,
        }
    }
}

impl Pauses {
    /// Notes the number of unflushed entries before and after a [`CHECK_INTERVAL`]. Returns whether
    /// the pause is long enough for a flush.
    pub(super) fn check(&mut self, entries_before: u64, entries: u64) -> bool {
        if entries != entries_before {
            self.current = Duration::ZERO;
            return false;
        }
        self.current += CHECK_INTERVAL;
        let is_long = self.current >= self.needed;
        if self.current >= AGE_MAX {
            self.needed = CHECK_INTERVAL;
        } else if is_long && entries > 0 {
            self.needed = AGE_MAX.min(2 * self.needed);
        }
        is_long
    }
}

/// The entries that were applied since the last flush began.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Replay {
    pub entries: u64,
    pub bytes: u64,
    /// How much longer than ordinary entries they took to apply.
    pub time: Duration,
}

impl Replay {
    /// Adds a batch that took `time` to apply.
    pub(super) fn add(&mut self, entries: usize, bytes: usize, time: Duration) {
        self.entries += entries as u64;
        self.bytes += bytes as u64;
        self.time += time.saturating_sub(ORDINARY_ENTRY_TIME * entries as u32);
    }
}

/// The facts about the changes in memory.
#[derive(Clone, Copy, Debug)]
pub(super) struct Unflushed {
    /// The time since the last flush began.
    pub age: Duration,
    pub replay: Replay,
    /// See [`Pauses`].
    pub is_quiet: bool,
    /// The changes that reads have stepped over.
    pub read_steps: usize,
    /// The number of deletes of many keys.
    pub range_deletes: usize,
    /// Whether a long read transaction makes the file grow with each flush.
    pub is_growing: bool,
    /// Disk space for new data.
    pub usable_bytes: u64,
}

impl Unflushed {
    /// Whether a flush must begin now.
    pub(super) fn is_due(&self) -> bool {
        if self.is_growing && self.age < AGE_MIN_GROWING {
            return false;
        }
        let Replay {
            entries,
            bytes,
            time,
        } = self.replay;
        let slows_restart =
            time >= REPLAY_TIME_MAX || entries >= REPLAY_ENTRIES_MAX || bytes >= REPLAY_BYTES_MAX;
        let fills_disk = bytes >= self.usable_bytes / USABLE_PART;
        let slows_reads =
            self.read_steps >= READ_STEPS_MAX || self.range_deletes >= RANGE_DELETES_MAX;
        self.is_quiet || self.age >= AGE_MAX || slows_restart || fills_disk || slows_reads
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression: a put every two seconds caused a flush each time, and twice the writes of etcd.
    #[test]
    fn regular_pauses_soon_cause_no_flush() {
        let mut pauses = Pauses::default();
        let mut flushes = |writes: u64, pause_seconds| {
            let mut unflushed = 0;
            let mut count = 0;
            for _ in 0..writes {
                assert!(!pauses.check(unflushed, unflushed + 1));
                unflushed += 1;
                for _ in 0..pause_seconds {
                    if pauses.check(unflushed, unflushed) && unflushed > 0 {
                        unflushed = 0;
                        count += 1;
                    }
                }
            }
            count
        };
        assert_eq!(flushes(100, 1), 1);
        assert_eq!(flushes(100, 10), 3);
        assert_eq!(flushes(1, 30), 1);
        assert_eq!(flushes(1, 1), 1);
    }

    #[test]
    fn steady_writes_wait_until_waiting_has_a_cost() {
        let mut steady = Unflushed {
            age: Duration::from_secs(9),
            replay: Replay {
                entries: 5000,
                bytes: 4 << 20,
                time: Duration::from_millis(50),
            },
            is_quiet: false,
            read_steps: 5000,
            range_deletes: 1,
            is_growing: false,
            usable_bytes: u64::MAX,
        };
        steady.replay.add(9000, 0, Duration::from_millis(900));
        assert!(!steady.is_due());
        let causes: [fn(&mut Unflushed); 8] = [
            |facts| facts.age = Duration::from_secs(30),
            |facts| facts.is_quiet = true,
            |facts| facts.replay.add(1, 0, Duration::from_millis(500)),
            |facts| facts.replay.entries *= 10,
            |facts| facts.replay.bytes *= 16,
            |facts| facts.usable_bytes = 60 << 20,
            |facts| facts.read_steps *= 20,
            |facts| facts.range_deletes *= 8,
        ];
        for cause in causes {
            let mut facts = steady;
            cause(&mut facts);
            assert!(facts.is_due(), "{facts:?}");
            facts.is_growing = true;
            assert_eq!(facts.is_due(), facts.age != steady.age, "{facts:?}");
        }
    }
}
