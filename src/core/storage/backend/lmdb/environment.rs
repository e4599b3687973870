//! An open LMDB file: what its read transactions, its commits and the packing of records share.

use std::{
    io,
    sync::{
        Arc, OnceLock, Weak,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use arc_swap::ArcSwap;
use crossbeam_utils::CachePadded;
use heed::{Env, EnvFlags, RoTxn, RwTxn, WithoutTls};
use parking_lot::Mutex;
use quorate_platform::FSYNC_IS_DURABLE;

use super::{
    super::{
        BackendError, Dictionaries, NodeCache, Result, Table,
        pages::{self, LeafFinder, page_error},
    },
    late_trees::{FirstRows, LateTrees},
    raw::{LmdbTree, RawValue, ReadTxn, page_bytes},
    removal::GradualRemoval,
    rows::checked,
};
use crate::{directory_lock::DirectoryLock, disk_space::Disk};

/// With less free space than this, the disk counts as full. A flush needs more.
const DISK_FULL_BYTES: u64 = 16 * 1024 * 1024;

/// LMDB's handle for a file, with the open read transactions.
pub(super) struct Environment {
    pub env: Env<WithoutTls>,
    pub file: Arc<OpenFile>,
    pub readers: Arc<Readers>,
    /// Locked during each write transaction.
    pub writing: Mutex<()>,
    /// Runs before the commit that creates the trees of [`Table::LATE`].
    pub before_late_trees: OnceLock<Box<dyn Fn() -> io::Result<()> + Send + Sync>>,
}

impl Environment {
    /// Runs a write transaction and commits it.
    pub(super) fn write<T>(&self, fill: impl FnOnce(&mut RwTxn<'_>) -> Result<T>) -> Result<T> {
        self.write_with_first_rows(|txn| Ok((fill(txn)?, FirstRows::new())))
    }

    /// Like [`Self::write`]. `fill` also returns the rows for the trees that the file lacks.
    pub(super) fn write_with_first_rows<T>(
        &self,
        fill: impl FnOnce(&mut RwTxn<'_>) -> Result<(T, FirstRows)>,
    ) -> Result<T> {
        let _writing = self.writing.lock();
        let mut txn = self
            .env
            .write_txn()
            .map_err(fault(&self.file.place, "write"))?;
        let (result, created) = fill(&mut txn)
            .and_then(|(result, first_rows)| {
                if !first_rows.is_empty()
                    && let Some(prepare) = self.before_late_trees.get()
                {
                    prepare().map_err(|error| fault(&self.file.place, "commit")(error.into()))?;
                }
                commit(&self.env, txn, &first_rows)
                    .map(|created| (result, created))
                    .map_err(fault(&self.file.place, "commit"))
            })
            .map_err(|error| self.explain_write_error(error))?;
        self.readers.committed(allocated(&self.env), created);
        Ok(result)
    }

    /// Begins a read transaction. Returns it with its commit, or an earlier one with the same trees.
    pub(super) fn read(&self) -> heed::Result<(Arc<Commit>, ReadTxn)> {
        // This is loaded first, so the transaction may count as older than it is, but never newer.
        let commit = self.readers.newest.load_full();
        if let Some(idle) = self.readers.take_idle(&commit) {
            return Ok((commit, idle));
        }
        let txn = ReadTxn::begin(&self.env)?;
        let late_name = Table::LATE[0].name().as_bytes();
        if commit.late.is_some() || self.file.tree_records.get(&txn, late_name)?.is_none() {
            return Ok((commit, txn));
        }
        // The late trees have just been created. Their writer publishes them before it unlocks.
        let _writing = self.writing.lock();
        Ok((self.readers.newest.load_full(), ReadTxn::begin(&self.env)?))
    }

    /// Returns the size of the pages in use, which is measured once for each commit.
    pub(super) fn bytes_in_use(&self) -> Result<u64> {
        let commit = self.readers.newest.load();
        if let Some(bytes) = commit.in_use.get() {
            return Ok(*bytes);
        }
        let bytes = self
            .bytes_of_trees(commit.late)
            .map_err(fault(&self.file.place, "size"))?;
        // No check covers LMDB's counts of pages. A damaged one must not prevent the
        // defragmentation that replaces it.
        Ok(*commit
            .in_use
            .get_or_init(|| bytes.min(allocated(&self.env))))
    }

    fn bytes_of_trees(&self, late: Option<LateTrees>) -> heed::Result<u64> {
        let txn = self.env.read_txn()?;
        let file = &self.file;
        let late = late.iter().flat_map(|late| &late.0);
        let trees = file.trees.iter().chain(&file.further_records).chain(late);
        let mut bytes = 0_u64;
        for tree in trees.chain([&file.etcd_size, &file.tree_records]) {
            bytes = bytes.saturating_add(tree.stat(&txn)?.non_free_page_size() as u64);
        }
        Ok(bytes)
    }

    /// Replaces the error of a failed write if the disk is full. LMDB reports a short write as
    /// "input/output error".
    fn explain_write_error(&self, error: BackendError) -> BackendError {
        let folder = self.env.path().parent();
        let space = folder.and_then(|folder| Disk::examine(folder).space());
        let full = space.is_some_and(|space| space.free < DISK_FULL_BYTES);
        if full {
            BackendError::DiskFull {
                path: self.file.place.clone(),
                reason: error.to_string(),
            }
        } else {
            error
        }
    }
}

/// What all transactions of a file share.
pub(super) struct OpenFile {
    /// The tree of each table, in the order of [`Table::early`].
    pub trees: Vec<LmdbTree>,
    /// The other trees of [`Table::Record`].
    pub further_records: Vec<LmdbTree>,
    pub etcd_size: LmdbTree,
    /// Whether a backup has found more bytes of records than that tree has counted.
    pub is_etcd_size_wrong: AtomicBool,
    /// LMDB's main tree, which has a record of each other tree under its name.
    pub tree_records: LmdbTree,
    pub page_bytes: usize,
    pub dictionaries: Dictionaries,
    /// The path of the file, for error messages.
    pub place: String,
    pub handle: GradualRemoval,
    /// Whether a [`Preload`](super::Preload) of this file exists.
    pub is_preloading: Arc<AtomicBool>,
    /// Keeps the data directory locked while any transaction is open.
    pub directory_lock: OnceLock<Arc<DirectoryLock>>,
}

impl OpenFile {
    /// Returns the tree of a table, or the first one of the records. `None` if the file lacks it.
    pub(super) fn tree(&self, table: Table, late: Option<LateTrees>) -> Option<LmdbTree> {
        let early = self.trees.get(table as usize).copied();
        early.or_else(|| late?.of(table))
    }

    /// Verifies a row, and returns its value without the checksum.
    pub(super) fn checked_value<'a>(
        &self,
        table: Table,
        key: &[u8],
        value: RawValue<'a>,
    ) -> Result<&'a [u8]> {
        self.check_length(value)?;
        checked(table, key, value.bytes())
    }

    /// Returns a finder for the tree with this name. `None` if the tree is empty or does not exist.
    pub(super) fn leaf_finder(
        &self,
        txn: &RoTxn<'_>,
        name: &str,
    ) -> Result<Option<LeafFinder<'_>>> {
        let tree = self.tree_records.get(txn, name.as_bytes());
        let Some(tree) = tree.map_err(fault(&self.place, "read"))? else {
            return Ok(None);
        };
        LeafFinder::new(&self.handle.file, self.page_bytes, tree)
            .map_err(|error| page_error(error, &self.place))
    }

    /// Checks the length of a large value. Reading beyond the file would kill the process.
    pub(super) fn check_length(&self, value: RawValue<'_>) -> Result<()> {
        let length = value.bytes().len();
        if length <= self.page_bytes {
            return Ok(());
        }
        pages::check_large_value(value.page_head(), self.page_bytes, length)
            .map_err(|error| page_error(error, &self.place))
    }
}

/// What the read transactions of one commit share.
#[derive(Default)]
pub(super) struct Commit {
    /// The file size after it.
    allocated: u64,
    pub late: Option<LateTrees>,
    /// The size of the pages in use after it.
    in_use: OnceLock<u64>,
    /// The cache, with LMDB's number of the commit that it is for.
    nodes: OnceLock<(usize, NodeCache)>,
}

impl Commit {
    /// Returns the cache, unless `txn` reads other data: it may have begun just after the next
    /// commit.
    pub(super) fn node_cache(&self, txn: &ReadTxn) -> Option<&NodeCache> {
        let (id, nodes) = self.nodes.get_or_init(|| (txn.id(), NodeCache::default()));
        (*id == txn.id()).then_some(nodes)
    }
}

/// Tracks the open read transactions. Each holds the `Arc` of the commit that it reads.
pub(super) struct Readers {
    pub newest: ArcSwap<Commit>,
    /// Earlier commits that are still being read, oldest first.
    older: Mutex<Vec<Arc<Commit>>>,
    /// Transactions of the newest commit that wait to be used again. To begin a new one, a thread
    /// would have to take LMDB's lock, and find the roots of the trees again.
    idle: [CachePadded<Mutex<Option<IdleTxn>>>; IDLE_SLOTS],
}

/// A transaction with the commit that it reads.
type IdleTxn = (Weak<Commit>, ReadTxn);

/// Threads share a slot for idle transactions only if there are more threads than this.
const IDLE_SLOTS: usize = 128;

impl Readers {
    pub(super) fn new(env: &Env<WithoutTls>, late: Option<LateTrees>) -> Self {
        Self {
            newest: ArcSwap::from_pointee(Commit {
                allocated: allocated(env),
                late,
                ..Commit::default()
            }),
            older: Mutex::default(),
            idle: std::array::from_fn(|_| Default::default()),
        }
    }

    /// Makes later readers use the commit that has just ended with a file of this size.
    fn committed(&self, allocated: u64, created: Option<LateTrees>) {
        let late = created.or(self.newest.load().late);
        let mut older = self.older.lock();
        older.push(self.newest.swap(Arc::new(Commit {
            allocated,
            late,
            ..Commit::default()
        })));
        older.retain(|commit| Arc::strong_count(commit) > 1);
        for slot in &self.idle {
            *slot.lock() = None;
        }
    }

    /// Returns this thread's idle transaction if it reads `commit`.
    fn take_idle(&self, commit: &Arc<Commit>) -> Option<ReadTxn> {
        let (of, txn) = self.idle[slot_of_thread()].lock().take()?;
        (of.as_ptr() == Arc::as_ptr(commit)).then_some(txn)
    }

    /// Keeps a transaction for the next read, unless there is a later commit, whose pages it would
    /// block.
    pub(super) fn keep_idle(&self, commit: &Arc<Commit>, txn: ReadTxn) {
        // A commit empties the slots after it has replaced `newest`, so the check needs the lock.
        let mut slot = self.idle[slot_of_thread()].lock();
        if Arc::ptr_eq(&self.newest.load(), commit) {
            *slot = Some((Arc::downgrade(commit), txn));
        }
    }

    /// Returns the number of open read transactions.
    pub(super) fn count(&self) -> usize {
        // This struct holds one reference to each commit. All others belong to readers.
        let readers = |commit: &Arc<Commit>| Arc::strong_count(commit) - 1;
        self.older.lock().iter().map(readers).sum::<usize>() + readers(&self.newest.load())
    }

    /// Returns the file size at the oldest commit that is still being read. `None` if only the
    /// newest one is.
    pub(super) fn oldest(&self) -> Option<u64> {
        self.older
            .lock()
            .iter()
            .find(|commit| Arc::strong_count(commit) > 1)
            .map(|commit| commit.allocated)
    }
}

fn slot_of_thread() -> usize {
    static THREADS: AtomicUsize = AtomicUsize::new(0);
    thread_local!(static SLOT: usize = THREADS.fetch_add(1, Ordering::Relaxed) % IDLE_SLOTS);
    SLOT.with(|slot| *slot)
}

/// Commits a write transaction. It is then durable, unless the file was opened without syncs.
/// Returns the trees that it has created for `first_rows`.
///
/// LMDB syncs the data pages fully on every system, but writes the meta page only with `O_DSYNC`.
pub(super) fn commit<'e>(
    env: &'e Env<WithoutTls>,
    txn: RwTxn<'e>,
    first_rows: &FirstRows,
) -> heed::Result<Option<LateTrees>> {
    let created = if first_rows.is_empty() {
        txn.commit()?;
        None
    } else {
        Some(LateTrees::create_and_commit(env, txn, first_rows)?)
    };
    if !FSYNC_IS_DURABLE && (env.get_flags()? & EnvFlags::NO_SYNC.bits()) == 0 {
        env.force_sync()?;
    }
    Ok(created)
}

/// The file size according to LMDB.
pub(super) fn allocated(env: &Env<WithoutTls>) -> u64 {
    (env.info().last_page_number as u64 + 1) * page_bytes(env) as u64
}

/// Returns a function that adds the file and the operation to an error of LMDB.
pub(super) fn fault(place: &str, operation: &'static str) -> impl Fn(heed::Error) -> BackendError {
    move |source| BackendError::Lmdb {
        operation,
        path: place.to_owned(),
        source,
    }
}
