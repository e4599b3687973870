//! The expected state after a number of log entries, computed by a member in memory that
//! never crashes.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, Mutex},
};

use quorate_core::internals::SweepProgress;
use quorate_raft::{Committed, EntryKind, LogEntry, LogKind, LogPoint};
use quorate_state::{
    apply::{Applier, ClosedGeneration, Effect, Reads, SharedState},
    mvcc::{Flush, StoredRevisions},
};
use quorate_storage::backend::{Backend, Durable, DurableRead, Table};
use quorate_testing::MemoryStore;

/// All log entries from the first one.
pub type History = BTreeMap<u64, LogEntry>;

/// Applies entries and flushes step by step, with any backend.
pub struct Machine {
    pub backend: Arc<Backend>,
    pub applier: Applier,
    sweep: SweepProgress,
    compact_on_disk: i64,
}

impl Machine {
    pub fn new(backend: Arc<Backend>, applier: Applier) -> Result<Self, String> {
        let revisions = stored(backend.state().durable.as_ref())?;
        let sweep = SweepProgress::new(revisions.compact, revisions.swept);
        Ok(Self {
            backend,
            applier,
            sweep,
            compact_on_disk: revisions.compact,
        })
    }

    pub fn in_memory() -> Self {
        let backend = Arc::new(Backend::open(Arc::new(MemoryStore::default())).unwrap());
        let state = SharedState::load(Arc::clone(&backend)).unwrap();
        let applier = Applier::open(state).unwrap();
        Self::new(backend, applier).unwrap()
    }

    pub fn apply(&mut self, entry: &LogEntry) -> Result<(), String> {
        let (kind, data) = match entry.kind {
            LogKind::Proposal => (EntryKind::Proposal, entry.data.clone()),
            LogKind::ConfChange => (EntryKind::ConfChange, entry.context.clone()),
        };
        let entry = Committed {
            index: entry.index,
            term: entry.term,
            kind,
            data,
        };
        let applied = self
            .applier
            .apply(&entry, |_| Reads::NONE)
            .map_err(|error| error.to_string())?;
        self.applier.end_batch();
        for effect in applied.effects {
            if let Effect::Compacted { revision, .. } = effect {
                self.sweep.compacted(revision);
            }
        }
        Ok(())
    }

    /// Flushes the applied entries and compacts about `rows` rows. Returns whether there is
    /// more to compact.
    pub fn flush(&mut self, rows: usize) -> Result<bool, String> {
        let slice = self.sweep.slice(self.compact_on_disk);
        let closed = self
            .applier
            .close_generation()
            .expect("one flush at a time");
        let ClosedGeneration {
            generation,
            state,
            compact_revision,
            ..
        } = closed;
        let rows = slice
            .map(|slice| self.sweep.rows(slice, &state, rows.saturating_mul(3), rows))
            .transpose();
        let flush = Flush::new(state, generation, rows.map_err(|error| error.to_string())?)
            .map_err(|error| error.to_string())?;
        flush.commit().map_err(|error| error.to_string())?;
        let swept = flush.finish(&self.backend);
        self.compact_on_disk = compact_revision;
        if let (Some(slice), Some(swept)) = (slice, swept) {
            self.sweep.advance(slice, swept.end);
        }
        Ok(self.sweep.slice(self.compact_on_disk).is_some())
    }

    pub fn flush_all(&mut self, rows: usize) -> Result<(), String> {
        while self.flush(rows)? {}
        Ok(())
    }

    /// Continues with the state of a received snapshot.
    pub fn install(&mut self, durable: Arc<dyn Durable>) -> Result<(), String> {
        let revisions = stored(durable.as_ref())?;
        self.applier
            .install(durable)
            .map_err(|error| error.to_string())?;
        self.sweep.reset(revisions.compact, revisions.swept);
        self.compact_on_disk = revisions.compact;
        Ok(())
    }

    pub fn applied(&self) -> LogPoint {
        self.applier.applied().point()
    }

    /// Returns a checksum of all rows of all tables.
    pub fn digest(&self) -> Result<u32, String> {
        digest(self.backend.state().durable.as_ref())
    }
}

fn stored(durable: &dyn Durable) -> Result<StoredRevisions, String> {
    let disk = durable.read().map_err(|error| error.to_string())?;
    StoredRevisions::read(disk.as_ref()).map_err(|error| error.to_string())
}

/// Returns a checksum of all rows of all tables.
pub fn digest(durable: &dyn Durable) -> Result<u32, String> {
    let mut digest = 0;
    each_row(
        durable.read().map_err(|error| error.to_string())?.as_ref(),
        |table, key, value| {
            digest = [table.name().as_bytes(), key, b"=", value, b";"]
                .iter()
                .fold(digest, |digest, part| crc32c::crc32c_append(digest, part));
        },
    )?;
    Ok(digest)
}

/// Calls `each` for every row of every table.
pub fn each_row(
    disk: &dyn DurableRead,
    mut each: impl FnMut(Table, &[u8], &[u8]),
) -> Result<(), String> {
    quorate_testing::comparable_rows(disk)
        .map_err(|error| error.to_string())?
        .iter()
        .for_each(|(table, key, value)| each(*table, key, value));
    Ok(())
}

/// Caches the expected checksums. The index and term of an entry identify the history up to it.
#[derive(Default)]
pub struct References(Mutex<HashMap<HistoryKey, u32>>);

type HistoryKey = (u64, u64);

impl References {
    /// Returns the expected checksum after everything up to `index` is applied and compacted.
    pub fn digest(&self, history: &History, index: u64) -> u32 {
        let key = (index, history[&index].term);
        if let Some(&known) = self.0.lock().unwrap().get(&key) {
            return known;
        }
        let digest = machine(history, index).digest().unwrap();
        self.0.lock().unwrap().insert(key, digest);
        digest
    }
}

/// Returns a member in memory that has applied, flushed and compacted everything up to `index`.
pub fn machine(history: &History, index: u64) -> Machine {
    let mut machine = Machine::in_memory();
    for entry in history.range(..=index).map(|(_, entry)| entry) {
        machine.apply(entry).unwrap();
    }
    machine.flush_all(usize::MAX).unwrap();
    machine
}
