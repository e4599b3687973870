//! A log in memory for tests and the simulator. Completed writes survive a simulated crash, and
//! nothing else does.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::{HardState, LogEntry, LogFault, LogPoint, LogState, LogStore, LogWrite};

/// The log. To simulate a crash, drop the node with its unfinished writes and start a new node on
/// the same log.
#[derive(Debug, Default)]
pub struct MemoryLog {
    stored: Mutex<Stored>,
}

#[derive(Debug, Default)]
struct Stored {
    start: LogPoint,
    entries: BTreeMap<u64, LogEntry>,
    hard_state: HardState,
    fail_writes: bool,
}

impl MemoryLog {
    /// Makes all further writes fail, like a broken disk.
    pub fn fail_writes(&self) {
        self.stored.lock().fail_writes = true;
    }

    /// Returns all entries, for checkers.
    pub fn all(&self) -> Vec<LogEntry> {
        self.stored.lock().entries.values().cloned().collect()
    }
}

impl Stored {
    fn last(&self) -> LogPoint {
        self.entries
            .last_key_value()
            .map_or(self.start, |(&index, entry)| LogPoint {
                index,
                term: entry.term,
            })
    }

    /// Applies a write. Panics if it leaves a gap, rewrites discarded entries or lowers the term.
    fn take(&mut self, write: &LogWrite) {
        if let Some(point) = write.reset {
            self.start = point;
            self.entries.clear();
        }
        if let Some(first) = write.entries.first() {
            let last = self.last();
            assert!(
                first.index > self.start.index && first.index <= last.index + 1,
                "no hole and no rewriting of the forgotten"
            );
            self.entries.split_off(&first.index);
            self.entries.extend(
                write
                    .entries
                    .iter()
                    .map(|entry| (entry.index, entry.clone())),
            );
        }
        if let Some(hard_state) = write.hard_state {
            assert!(
                hard_state.term >= self.hard_state.term,
                "terms never go back"
            );
            self.hard_state = hard_state;
        }
        if let Some(point) = write.cut
            && point.index > self.start.index
        {
            self.start = point;
            self.entries = self.entries.split_off(&(point.index + 1));
        }
    }
}

impl LogStore for MemoryLog {
    fn place(&self) -> String {
        "in memory".into()
    }

    fn state(&self) -> Result<LogState, LogFault> {
        let stored = self.stored.lock();
        Ok(LogState {
            start: stored.start,
            last: stored.last(),
            hard_state: stored.hard_state,
        })
    }

    fn entries(&self, low: u64, high: u64, bytes_max: u64) -> Result<Vec<LogEntry>, LogFault> {
        let stored = self.stored.lock();
        let last = stored.last().index;
        if low <= stored.start.index || high > last + 1 {
            return Err(LogFault::Missing {
                place: self.place(),
                low,
                high,
                start: stored.start.index,
                last,
            });
        }
        let mut bytes = 0;
        Ok(stored
            .entries
            .range(low..high)
            .map(|(_, entry)| entry)
            .take_while(|entry| {
                let first = bytes == 0;
                bytes += entry.weight() as u64;
                first || bytes <= bytes_max
            })
            .cloned()
            .collect())
    }

    fn write(&self, writes: &[LogWrite]) -> Result<(), LogFault> {
        let mut stored = self.stored.lock();
        if stored.fail_writes {
            return Err(LogFault::Io {
                place: self.place(),
                detail: "told to fail".into(),
            });
        }
        for write in writes {
            stored.take(write);
        }
        Ok(())
    }
}
