//! A log in memory for tests and the simulator. Completed writes survive a simulated crash, and
//! nothing else does.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::{LogEntry, LogFault, LogState, LogStore, LogWrite};

/// The log. To simulate a crash, drop the node with its unfinished writes and start a new node on
/// the same log.
#[derive(Debug, Default)]
pub struct MemoryLog {
    stored: Mutex<Stored>,
}

#[derive(Debug, Default)]
struct Stored {
    state: LogState,
    entries: BTreeMap<u64, LogEntry>,
    fail_writes: bool,
    most_entries_read: usize,
}

impl MemoryLog {
    /// Makes all further writes fail, like a broken disk.
    pub fn fail_writes(&self) {
        self.stored.lock().fail_writes = true;
    }

    /// Returns the number of entries in the largest read so far.
    pub fn most_entries_read(&self) -> usize {
        self.stored.lock().most_entries_read
    }

    /// Returns all entries, for checkers.
    pub fn all(&self) -> Vec<LogEntry> {
        self.stored.lock().entries.values().cloned().collect()
    }
}

impl Stored {
    /// Applies a write. Panics if it leaves a gap, rewrites discarded entries or lowers the term.
    fn take(&mut self, write: &LogWrite) {
        let next = self.state.after(write);
        assert!(
            next.hard_state.term >= self.state.hard_state.term,
            "terms never go back"
        );
        self.state = next;
        let entries = write.entries.iter();
        self.entries
            .extend(entries.map(|entry| (entry.index, entry.clone())));
        self.entries.split_off(&(next.last.index + 1));
        self.entries = self.entries.split_off(&(next.start.index + 1));
    }
}

impl LogStore for MemoryLog {
    fn place(&self) -> String {
        "in memory".into()
    }

    fn state(&self) -> Result<LogState, LogFault> {
        Ok(self.stored.lock().state)
    }

    fn entries(&self, low: u64, high: u64, bytes_max: u64) -> Result<Vec<LogEntry>, LogFault> {
        let mut stored = self.stored.lock();
        let LogState { start, last, .. } = stored.state;
        if low <= start.index || high > last.index + 1 {
            return Err(LogFault::Missing {
                place: self.place(),
                low,
                high,
                start: start.index,
                last: last.index,
            });
        }
        let mut bytes = 0;
        let entries: Vec<_> = stored
            .entries
            .range(low..high)
            .map(|(_, entry)| entry)
            .take_while(|entry| {
                let first = bytes == 0;
                bytes += entry.weight() as u64;
                first || bytes <= bytes_max
            })
            .cloned()
            .collect();
        stored.most_entries_read = stored.most_entries_read.max(entries.len());
        Ok(entries)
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
