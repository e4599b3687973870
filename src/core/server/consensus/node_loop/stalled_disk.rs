//! Detects a stalled disk: log writes are in progress, but none completes.
//!
//! A leader with a stalled disk still commits through the other members, but acknowledges nothing
//! itself, and its unwritten entries are limited. So it transfers leadership after about an
//! election timeout, when the others would have replaced a leader that had stopped.
//!
//! A busy disk is not stalled. Each completed write resets the timeout, and large writes get more
//! time: queued writes are synced together, up to tens of megabytes.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

/// Lowest throughput of a working disk, in bytes per second.
const BYTES_PER_SECOND_MIN: usize = 8 * 1024 * 1024;

/// The log writes in progress, and the time of their last progress.
pub(super) struct StalledDisk {
    timeout: Duration,
    in_flight: VecDeque<Write>,
    bytes: usize,
    /// When a write last completed, or the first one started.
    last_progress: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Write {
    number: u64,
    last_index: u64,
    bytes: usize,
}

/// A stalled write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Stall {
    /// Time without progress.
    pub duration: Duration,
    /// Last index of the log when the write started.
    pub last_index: u64,
}

impl StalledDisk {
    pub(crate) fn new(election_timeout: Duration, now: Instant) -> Self {
        Self {
            timeout: election_timeout,
            in_flight: VecDeque::new(),
            bytes: 0,
            last_progress: now,
        }
    }

    /// Records a write that was handed to the writer. With it, the log ends at `last_index`.
    pub(crate) fn writing(&mut self, number: u64, last_index: u64, bytes: usize, now: Instant) {
        if self.in_flight.is_empty() {
            self.last_progress = now;
        }
        self.bytes += bytes;
        self.in_flight.push_back(Write {
            number,
            last_index,
            bytes,
        });
    }

    /// Records that writes up to this number are durable.
    pub(crate) fn persisted(&mut self, number: u64, now: Instant) {
        self.last_progress = now;
        while let Some(write) = self.in_flight.front()
            && write.number <= number
        {
            self.bytes -= write.bytes;
            self.in_flight.pop_front();
        }
    }

    /// Returns the oldest write if it is stalled, and restarts the timeout.
    pub(crate) fn find_stall(&mut self, now: Instant) -> Option<Stall> {
        let last_index = self.in_flight.front()?.last_index;
        let duration = now.saturating_duration_since(self.last_progress);
        let time_to_write = Duration::from_secs(self.bytes as u64) / BYTES_PER_SECOND_MIN as u32;
        if duration < self.timeout + time_to_write {
            return None;
        }
        self.last_progress = now;
        Some(Stall {
            duration,
            last_index,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disk() -> (StalledDisk, impl Fn(u64) -> Instant) {
        let begin = Instant::now();
        (
            StalledDisk::new(Duration::from_secs(1), begin),
            move |millis| begin + Duration::from_millis(millis),
        )
    }

    #[test]
    fn disk_is_stalled_when_no_write_ends_for_an_election_timeout() {
        let (mut disk, at) = disk();
        assert_eq!(
            disk.find_stall(at(10_000)),
            None,
            "nothing is being written"
        );
        disk.writing(1, 100, 0, at(10_000));
        disk.writing(2, 200, 0, at(10_400));
        assert_eq!(disk.find_stall(at(10_999)), None);
        assert_eq!(
            disk.find_stall(at(11_000)),
            Some(Stall {
                duration: Duration::from_secs(1),
                last_index: 100
            })
        );
        assert_eq!(disk.find_stall(at(11_900)), None, "told once in a while");
        disk.persisted(1, at(11_950));
        assert_eq!(disk.find_stall(at(12_949)), None, "one has just ended");
        assert_eq!(
            disk.find_stall(at(12_950)),
            Some(Stall {
                duration: Duration::from_secs(1),
                last_index: 200
            })
        );
        disk.persisted(2, at(13_000));
        assert_eq!(disk.find_stall(at(99_000)), None);
    }

    /// Regression: the time of a write was counted from its submission, while the disk was still
    /// busy with earlier writes.
    #[test]
    fn slow_disk_with_progress_is_not_stalled() {
        let (mut disk, at) = disk();
        disk.writing(1, 1, 100, at(0));
        for number in 1..100 {
            // The next write is submitted while one is in progress.
            disk.writing(number + 1, number + 1, 100, at(900 * (number - 1) + 1));
            assert_eq!(disk.find_stall(at(900 * number)), None);
            disk.persisted(number, at(900 * number));
        }
    }

    #[test]
    fn large_write_may_take_longer() {
        let (mut disk, at) = disk();
        disk.writing(1, 100, 4 * BYTES_PER_SECOND_MIN, at(0));
        assert_eq!(disk.find_stall(at(4999)), None);
        assert_eq!(
            disk.find_stall(at(5000)),
            Some(Stall {
                duration: Duration::from_secs(5),
                last_index: 100
            })
        );
        disk.persisted(1, at(5000));
        disk.writing(2, 200, 100, at(6000));
        assert!(disk.find_stall(at(7001)).is_some());
    }
}
