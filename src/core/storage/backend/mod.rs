//! The backend: ordered tables on disk, with recent changes in memory on top.
//!
//! ```text
//!  writer ──► active generation ──rotate──► closed generation ──flush──► Durable (LMDB)
//!                    │                              │                          │
//!  reader ◄──────────┴──────────────────────────────┴──────────────────────────┘
//! ```
//!
//! - [`Durable`] is the disk: LMDB, or memory in tests. It has read transactions and atomic, synced
//!   commits.
//! - A [`Generation`] holds applied changes in memory. Committing each Raft batch to LMDB would
//!   limit the write rate, and the Raft log has already made the changes durable.
//! - From time to time the active generation is closed and replaced by an empty one. The closed one
//!   is then written to disk in one commit, together with the applied index.
//! - A [`State`] is what a reader uses. It must take the generations first and open the disk's read
//!   transaction after that. In the other order it could miss a generation that was just flushed.
//!
//! `quorate-state` gives revisions their meaning. `core/server/disk` decides when to flush.

mod compression;
mod copy;
mod lmdb;
mod long;
mod overlay;
mod pages;
pub mod table;

use std::sync::Arc;

use arc_swap::ArcSwap;
use parking_lot::{Condvar, Mutex};

pub use compression::{Compressor, Dictionaries, unpack_record, unpacked_len};
pub use copy::StoreCopy;
pub use lmdb::Lmdb;
pub use long::{LongIndex, Pin};
pub use overlay::{Generation, IndexKey, OverlayVersion};
pub use table::{Table, Version};

/// Ends the text of each error that means damaged data. Faults pass between threads as text, and
/// this marks those that a repair can cure.
pub const DAMAGE_REMEDY: &str = "restore this member from a snapshot or another member";

/// A failure of the disk, or damaged data. The member stops.
#[derive(Debug, thiserror::Error)]
pub enum BackendError {
    /// LMDB returned an error: disk full, I/O error, map full, damaged page.
    #[error("backend {operation} {path}: {source}{}", lmdb::remedy(source))]
    Lmdb { operation: &'static str, path: String, source: heed::Error },
    /// The pages of the file are inconsistent.
    #[error("state file {path} is damaged: {detail}; {DAMAGE_REMEDY}")]
    DamagedFile { path: String, detail: String },
    /// A write failed because the disk is full.
    #[error("the disk is full: {path} could not be written ({reason}); free space and start this member again")]
    DiskFull { path: String, reason: String },
    /// The operating system returned an error.
    #[error("backend {path}: {source}")]
    Io { path: String, source: std::io::Error },
    /// A row does not have the layout of its table, or its checksum is wrong.
    #[error("damaged row in table {table} at key {key:02x?}; {DAMAGE_REMEDY}")]
    Damaged { table: &'static str, key: Vec<u8> },
    #[error("table {table} should have {counted} rows, but {found} were found; {DAMAGE_REMEDY}")]
    RowCount { table: &'static str, counted: u64, found: u64 },
    /// The index refers to a record that does not exist.
    #[error("record of revision {0} is missing; {DAMAGE_REMEDY}")]
    Missing(crate::revision::Revision),
}

impl BackendError {
    /// Returns whether data on disk is damaged, rather than temporarily unreadable.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Damaged { .. } | Self::DamagedFile { .. } | Self::RowCount { .. } | Self::Missing(_) => true,
            Self::Lmdb { source, .. } => lmdb::is_damage(source),
            Self::Io { .. } | Self::DiskFull { .. } => false,
        }
    }
}

/// The result of operations that use the disk.
pub type Result<T> = std::result::Result<T, BackendError>;

/// Disk usage in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sizes {
    /// Size of the file.
    pub allocated: u64,
    /// Size of the pages that are in use.
    pub in_use: u64,
}

/// Ordered tables with read transactions and atomic, synced commits.
pub trait Durable: Send + Sync + 'static {
    /// Opens a read transaction. Close it soon: until then, pages that commits free are not reused.
    fn read(&self) -> Result<Box<dyn DurableRead>>;
    /// Fills a batch and commits it atomically. The batch is durable when this returns.
    fn commit(&self, fill: &mut dyn FnMut(&mut dyn Batch) -> Result<()>) -> Result<()>;
    fn sizes(&self) -> Result<Sizes>;
    /// Continues to fill the gaps that deleted records have left in pages. Handles about this many
    /// bytes, and changes no row. Returns whether there may be more to do.
    fn pack(&self, _bytes: usize) -> Result<bool> {
        Ok(false)
    }

    /// Returns how much the file has grown since the oldest open read transaction began, in bytes.
    ///
    /// Until that transaction is closed, commits cannot reuse freed pages, so the file grows by
    /// everything that they change.
    fn grown_under_reader(&self) -> u64 {
        0
    }
    /// Checks the structure of the file, if there is one.
    fn check_pages(&self) -> Result<()> {
        Ok(())
    }
    /// Returns the size of [`Table::Index`] in the file, if there is a file.
    fn index_bytes(&self) -> Result<u64> {
        Ok(0)
    }
    /// Returns the number of open read transactions, if they are counted.
    fn open_readers(&self) -> usize {
        0
    }
}

/// A key and its value, borrowed from a read transaction.
pub type Row<'a> = (&'a [u8], &'a [u8]);
/// Rows in ascending key order.
pub type Rows<'a> = Box<dyn Iterator<Item = Result<Row<'a>>> + 'a>;

/// A read transaction: a consistent view of all tables as of one commit.
pub trait DurableRead: Send {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<&[u8]>>;
    /// Returns the first row at or after `key`.
    fn seek(&self, table: Table, key: &[u8]) -> Result<Option<Row<'_>>>;
    /// Returns all rows from `from` on.
    fn scan(&self, table: Table, from: &[u8]) -> Result<Rows<'_>>;
    /// The dictionaries of this store that were prepared for reading.
    fn dictionaries(&self) -> &Dictionaries;
    /// Returns the number of rows as it was counted during writes, if it was.
    fn row_count(&self, _table: Table) -> Result<Option<u64>> {
        Ok(None)
    }

    /// Checks that a copy has got all rows. A damaged link between pages may hide some, and no later
    /// check of the copy would show that.
    fn check_row_count(&self, table: Table, found: u64) -> Result<()> {
        match self.row_count(table)? {
            Some(counted) if counted != found => Err(BackendError::RowCount { table: table.name(), counted, found }),
            _ => Ok(()),
        }
    }

    /// Returns the last row.
    fn last(&self, table: Table) -> Result<Option<Row<'_>>>;
}

/// The writes of one commit.
pub trait Batch {
    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()>;
    /// Like `put`, for a key that is greater than all others in the table.
    fn append(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()>;
    /// Deletes a row. It is no error if the row does not exist.
    fn delete(&mut self, table: Table, key: &[u8]) -> Result<()>;
}

/// The generations and the disk at one moment. A reader merges them, newest first.
#[derive(Clone)]
pub struct State {
    /// Receives the changes that are being applied.
    pub active: Arc<Generation>,
    /// Closed, and being written to disk.
    pub closed: Option<Arc<Generation>>,
    /// The index of keys that are too long for LMDB.
    pub long: Arc<LongIndex>,
    pub durable: Arc<dyn Durable>,
}

/// The tables and the changes on top of them. One thread writes and rotates, one flushes, and any
/// number of threads read.
pub struct Backend {
    state: ArcSwap<State>,
    /// Locked while `state` is being replaced.
    change: Mutex<()>,
    flushed: Condvar,
}

impl Backend {
    /// Creates a backend on top of `durable` and loads the index of long keys.
    pub fn open(durable: Arc<dyn Durable>) -> Result<Self> {
        let long = Arc::new(LongIndex::load(durable.read()?.as_ref())?);
        let state = State { active: Arc::default(), closed: None, long, durable };
        Ok(Self { state: ArcSwap::from_pointee(state), change: Mutex::new(()), flushed: Condvar::new() })
    }

    /// Returns the current state for a reader.
    pub fn state(&self) -> Arc<State> {
        self.state.load_full()
    }

    /// Returns approximately how many bytes the changes in memory will take on disk.
    pub fn unflushed_bytes(&self) -> usize {
        let state = self.state.load();
        state.active.bytes() + state.closed.as_ref().map_or(0, |closed| closed.bytes())
    }

    /// Closes the active generation so that it can be flushed. Returns `None` if the previous one
    /// is not flushed yet.
    ///
    /// Only the thread that writes may call this, or one that blocks it.
    pub fn rotate(&self) -> Option<Arc<Generation>> {
        let _change = self.change.lock();
        let state = self.state.load_full();
        if state.closed.is_some() {
            return None;
        }
        let closed = Arc::clone(&state.active);
        self.state.store(Arc::new(State { active: Arc::default(), closed: Some(Arc::clone(&closed)), ..(*state).clone() }));
        Some(closed)
    }

    /// Drops the closed generation after it was flushed. Does nothing if the state was replaced in
    /// the meantime.
    pub fn discard(&self, closed: &Arc<Generation>) {
        let _change = self.change.lock();
        let state = self.state.load_full();
        if state.closed.as_ref().is_some_and(|now| Arc::ptr_eq(now, closed)) {
            self.state.store(Arc::new(State { closed: None, ..(*state).clone() }));
        }
        self.flushed.notify_all();
    }

    /// Waits until no closed generation is left, or `should_stop`, called every 200 ms, is true.
    pub fn wait_flushed(&self, should_stop: impl Fn() -> bool) {
        let mut change = self.change.lock();
        while self.state.load().closed.is_some() && !should_stop() {
            self.flushed.wait_for(&mut change, std::time::Duration::from_millis(200));
        }
    }

    /// Replaces the whole content by that of another disk file, for example a received snapshot.
    /// Active readers keep the old one. If the new file cannot be read, nothing changes.
    ///
    /// `before` is called when no error can occur any more, and before a reader can see the new
    /// content.
    pub fn replace(&self, durable: Arc<dyn Durable>, before: impl FnOnce()) -> Result<()> {
        let long = Arc::new(LongIndex::load(durable.read()?.as_ref())?);
        let _change = self.change.lock();
        before();
        self.state.store(Arc::new(State { active: Arc::default(), closed: None, long, durable }));
        self.flushed.notify_all();
        Ok(())
    }

    /// Replaces the disk file by a copy with the same rows, after a defragmentation.
    pub fn exchange(&self, durable: Arc<dyn Durable>) {
        let _change = self.change.lock();
        let state = self.state.load_full();
        self.state.store(Arc::new(State { durable, ..(*state).clone() }));
    }
}
