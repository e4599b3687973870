//! The backend on disk, with LMDB. Only this module uses the LMDB library.
//!
//! - Every commit is synced, except while a snapshot fills a new file.
//! - Read transactions are not tied to threads. The reader table is large, because each request
//!   that reads from disk opens a transaction for a short time.
//! - LMDB does not detect damaged pages. So each row ends with a checksum over its table, key and
//!   value, and each read verifies it. The links between pages are checked when the file is opened:
//!   see [`pages`]. Searches and scans also check the leaves that they use: see [`read`].
//! - If the disk fails to deliver a mapped page while the member runs, the operating system ends
//!   the process. No wrong data is returned.

mod packing;
mod read;
mod read_ahead;
mod records;
mod removal;
mod rows;
mod write;

use std::{fs::File, os::unix::fs::OpenOptionsExt, path::Path, sync::Arc};

use arc_swap::ArcSwap;
use heed::{Database, Env, EnvFlags, EnvOpenOptions, RwTxn, WithoutTls, types::Bytes as Raw};
use parking_lot::Mutex;

use self::{packing::Packing, read::LmdbRead, removal::GradualRemoval, write::LmdbBatch};
use super::{
    BackendError, Batch, DAMAGE_REMEDY, Dictionaries, Durable, DurableRead, Result, Sizes, Table, pages,
    table::SECOND_RECORD_TREE,
};
use crate::writeback::Writeback;

/// Address space to reserve for the file. It uses no memory until the file grows.
const MAP_BYTES: usize = 1 << 40;
/// If the system limits the address space, smaller reservations are tried down to this size.
const MAP_BYTES_MIN: usize = 1 << 32;
/// Maximum number of concurrent read transactions.
const READERS_MAX: u32 = 4096;
/// Size of a reader in LMDB's lock file: one cache line. The header of that file takes less than
/// four of them.
const READER_BYTES: u64 = 64;

/// With less free space than this, the disk counts as full. A flush needs more.
const DISK_FULL_BYTES: u64 = 16 * 1024 * 1024;

/// A B-tree in the file. Each table has one, and [`records`] have two.
type Tree = Database<Raw, Raw>;
/// Tables that files of earlier versions lack. A file that lacks any other table is damaged.
const ADDED_LATER: [Table; 5] = [Table::User, Table::Role, Table::Token, Table::Dictionary, Table::Quota];

/// An open LMDB file.
pub struct Lmdb {
    env: Env<WithoutTls>,
    file: Arc<OpenFile>,
    readers: Readers,
    packing: Mutex<Packing>,
    /// Present if commits are not synced.
    writeback: Option<Mutex<Writeback>>,
}

/// What all transactions of a file share.
struct OpenFile {
    /// `None` is a tree that does not exist in files of earlier versions. It is read as empty, and
    /// created when the file is opened for writing.
    trees: Vec<Option<Tree>>,
    second_records: Option<Tree>,
    page_bytes: usize,
    dictionaries: Dictionaries,
    /// The path of the file, for error messages.
    place: String,
    handle: GradualRemoval,
}

/// Tracks the open read transactions. There is one `Arc` for each commit, with the file size after
/// it. Each read transaction holds the `Arc` of the commit that it reads.
struct Readers {
    newest: ArcSwap<u64>,
    /// Earlier commits that are still being read, oldest first.
    older: Mutex<Vec<Arc<u64>>>,
}

impl Readers {
    fn new(env: &Env<WithoutTls>) -> Self {
        Self { newest: ArcSwap::from_pointee(allocated(env)), older: Mutex::default() }
    }

    fn committed(&self, allocated: u64) {
        let mut older = self.older.lock();
        older.push(self.newest.swap(Arc::new(allocated)));
        older.retain(|commit| Arc::strong_count(commit) > 1);
    }

    fn count(&self) -> usize {
        let readers = |commit: &Arc<u64>| Arc::strong_count(commit) - 1;
        self.older.lock().iter().map(readers).sum::<usize>() + readers(&self.newest.load())
    }

    /// Returns the file size at the oldest commit that is still being read. `None` if only the
    /// newest one is.
    fn oldest(&self) -> Option<u64> {
        self.older.lock().iter().find(|commit| Arc::strong_count(commit) > 1).map(|commit| **commit)
    }
}

/// The file size according to LMDB.
fn allocated(env: &Env<WithoutTls>) -> u64 {
    (env.info().last_page_number as u64 + 1) * u64::from(env.stat().page_size)
}

fn fault(place: &str, operation: &'static str) -> impl Fn(heed::Error) -> BackendError {
    move |source| BackendError::Lmdb { operation, path: place.to_owned(), source }
}

impl Lmdb {
    /// Opens or creates the file at `path`. LMDB puts its lock file beside it.
    ///
    /// # Errors
    /// [`BackendError::DamagedFile`] if it is not a consistent LMDB file,
    /// [`BackendError::DiskFull`] if there is no space for the lock file, and the errors of LMDB
    /// and the system.
    pub fn open(path: &Path) -> Result<Self> {
        Self::open_for_writing(path, EnvFlags::empty())
    }

    /// Like [`Self::open`], but commits are not synced. For a new file that is discarded after a crash.
    /// The caller must sync it before it is put in use.
    pub fn open_unsynced(path: &Path) -> Result<Self> {
        Ok(Self { writeback: Some(Mutex::default()), ..Self::open_for_writing(path, EnvFlags::NO_SYNC)? })
    }

    fn open_for_writing(path: &Path, flags: EnvFlags) -> Result<Self> {
        let place = path.display().to_string();
        pages::check(path).map_err(|error| page_error(error, &place))?;
        allocate_lock_file(path)?;
        // These flags do not affect safety: NO_SUB_DIR says that the path is a file, and
        // NO_READ_AHEAD is a hint to the system.
        let env = open_env(path, &place, flags | EnvFlags::NO_SUB_DIR | EnvFlags::NO_READ_AHEAD)?;
        extend_file(&env, path)?;
        let mut txn = env.write_txn().map_err(fault(&place, "open"))?;
        let mut open = |name| env.create_database(&mut txn, Some(name)).map(Some).map_err(fault(&place, "open"));
        let trees = Table::ALL.into_iter().map(|table| open(table.name())).collect::<Result<_>>()?;
        let second_records = open(SECOND_RECORD_TREE)?;
        txn.commit().map_err(fault(&place, "open"))?;
        Self::new(env, trees, second_records, place)
    }

    fn new(env: Env<WithoutTls>, trees: Vec<Option<Tree>>, second_records: Option<Tree>, place: String) -> Result<Self> {
        let handle = GradualRemoval(env.try_clone_inner_file().map_err(fault(&place, "open"))?);
        let page_bytes = env.stat().page_size as usize;
        let file = OpenFile { trees, second_records, page_bytes, dictionaries: Dictionaries::default(), place, handle };
        Ok(Self { readers: Readers::new(&env), file: Arc::new(file), packing: Mutex::default(), writeback: None, env })
    }

    /// Opens the file at `path` for reading only. No file is changed or created. The caller must
    /// hold the lock of the data directory.
    ///
    /// All pages are checked, however large the file is. [`Self::open`] extends a file that ends
    /// early; this function does not.
    ///
    /// # Errors
    /// Those of [`Self::open`], and [`BackendError::DamagedFile`] if a table is missing.
    pub fn open_read_only(path: &Path) -> Result<Self> {
        let place = path.display().to_string();
        pages::check_all(path).map_err(|error| page_error(error, &place))?;
        // The data directory is locked, so no other process has the file open, and LMDB's lock file
        // is not needed.
        let flags = EnvFlags::NO_SUB_DIR | EnvFlags::NO_READ_AHEAD | EnvFlags::READ_ONLY | EnvFlags::NO_LOCK;
        let env = open_env(path, &place, flags)?;
        let txn = env.read_txn().map_err(fault(&place, "open"))?;
        let mut tables = Vec::with_capacity(Table::ALL.len());
        for table in Table::ALL {
            let opened = env.open_database(&txn, Some(table.name())).map_err(fault(&place, "open"))?;
            if opened.is_none() && !ADDED_LATER.contains(&table) {
                let detail = format!("it has no table {}", table.name());
                return Err(BackendError::DamagedFile { path: place, detail });
            }
            tables.push(opened);
        }
        let second_records = env.open_database(&txn, Some(SECOND_RECORD_TREE)).map_err(fault(&place, "open"))?;
        // The tables stay open only if the transaction is committed.
        txn.commit().map_err(fault(&place, "open"))?;
        Self::new(env, tables, second_records, place)
    }
}

fn page_error(error: pages::PageError, place: &str) -> BackendError {
    match error {
        pages::PageError::Damage(detail) => BackendError::DamagedFile { path: place.to_owned(), detail },
        pages::PageError::Io(source) => BackendError::Io { path: place.to_owned(), source },
    }
}

/// Opens the file with as much address space as the system permits.
fn open_env(path: &Path, place: &str, flags: EnvFlags) -> Result<Env<WithoutTls>> {
    let mut map_bytes = MAP_BYTES;
    loop {
        let mut options = EnvOpenOptions::new().read_txn_without_tls();
        options.map_size(map_bytes).max_dbs(Table::ALL.len() as u32 + 1).max_readers(READERS_MAX);
        // SAFETY: NO_SYNC is used only for files that are never opened after a crash. NO_LOCK is
        // used only together with READ_ONLY.
        #[expect(unsafe_code, reason = "some of LMDB's flags give up safety; these do not")]
        unsafe {
            options.flags(flags)
        };
        // SAFETY: this process locks the data directory before it opens any file in it. So no other
        // process changes the file while it is mapped.
        #[expect(unsafe_code, reason = "a memory map is only as sound as the file is left alone")]
        let opened = unsafe { options.open(path) };
        match opened {
            Err(heed::Error::Io(error)) if error.kind() == std::io::ErrorKind::OutOfMemory && map_bytes > MAP_BYTES_MIN => {
                map_bytes /= 4;
            }
            opened => return opened.map_err(fault(place, "open")),
        }
    }
}

impl Lmdb {
    /// Writes a synced copy without unused pages to a new file.
    pub fn copy_compacted(&self, target: &Path) -> Result<()> {
        let copy = self.env.copy_to_path(target, heed::CompactionOption::Enabled).map_err(fault(&self.file.place, "copy"))?;
        sync(&copy, target)
    }

    /// Runs a write transaction and commits it.
    fn write<T>(&self, fill: impl FnOnce(&mut RwTxn<'_>) -> Result<T>) -> Result<T> {
        let mut txn = self.env.write_txn().map_err(fault(&self.file.place, "write"))?;
        let result = fill(&mut txn)
            .and_then(|result| txn.commit().map(|()| result).map_err(fault(&self.file.place, "commit")))
            .map_err(|error| self.explain_write_error(error))?;
        if let Some(writeback) = &self.writeback {
            writeback.lock().start(&self.file.handle.0);
        }
        self.readers.committed(allocated(&self.env));
        Ok(result)
    }

    /// Replaces the error of a failed write if the disk is full. LMDB reports a short write as
    /// "input/output error".
    fn explain_write_error(&self, error: BackendError) -> BackendError {
        let path = self.env.path();
        let full = rustix::fs::statvfs(path).is_ok_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) < DISK_FULL_BYTES);
        if full { BackendError::DiskFull { path: path.display().to_string(), reason: error.to_string() } } else { error }
    }
}

/// Returns whether LMDB found damage in its file.
pub(super) fn is_damage(error: &heed::Error) -> bool {
    use heed::MdbError::{BadDbi, BadTxn, Corrupted, Incompatible, Invalid, MapResized, PageFull, PageNotFound, Panic};
    matches!(
        error,
        heed::Error::Mdb(BadDbi | BadTxn | Corrupted | Incompatible | Invalid | MapResized | PageFull | PageNotFound | Panic)
    )
}

/// The part of an error message that says what an operator can do.
pub(super) fn remedy(error: &heed::Error) -> String {
    if is_damage(error) { format!("; {DAMAGE_REMEDY}") } else { String::new() }
}

/// Creates LMDB's lock file in its full size and allocates disk space for it.
///
/// LMDB maps this file and writes to it through the map. The file that LMDB itself creates is
/// sparse. If the disk is full, the first write to one of its pages would kill the process.
fn allocate_lock_file(path: &Path) -> Result<()> {
    let mut lock = path.as_os_str().to_owned();
    lock.push("-lock");
    let io = |source: std::io::Error| match source.kind() {
        std::io::ErrorKind::StorageFull => {
            BackendError::DiskFull { path: Path::new(&lock).display().to_string(), reason: source.to_string() }
        }
        _ => BackendError::Io { path: Path::new(&lock).display().to_string(), source },
    };
    let mut options = File::options();
    let file = options.read(true).write(true).create(true).truncate(false).mode(0o600).open(&lock).map_err(io)?;
    match rustix::fs::fallocate(&file, rustix::fs::FallocateFlags::empty(), 0, (u64::from(READERS_MAX) + 4) * READER_BYTES) {
        // Some file systems cannot allocate space in advance.
        Ok(()) | Err(rustix::io::Errno::OPNOTSUPP) => Ok(()),
        Err(errno) => Err(io(errno.into())),
    }
}

/// Extends the file to the size that LMDB expects.
///
/// A valid file may be shorter, because pages that a transaction allocated at the end and freed
/// before its commit are counted but never written. A truncated file looks the same. Reading a page
/// behind the end of the file would kill the process. Zeros are safe: LMDB refuses a page of zeros,
/// and a row of zeros has a wrong checksum.
fn extend_file(env: &Env<WithoutTls>, path: &Path) -> Result<()> {
    let io = |source| BackendError::Io { path: path.display().to_string(), source };
    let found = std::fs::metadata(path).map_err(io)?.len();
    let counted = allocated(env);
    if found < counted {
        tracing::info!(path = %path.display(), found, counted, "padded the state file with unused pages");
        File::options().write(true).open(path).and_then(|file| file.set_len(counted)).map_err(io)?;
    }
    Ok(())
}

fn sync(file: &File, path: &Path) -> Result<()> {
    file.sync_all().map_err(|source| BackendError::Io { path: path.display().to_string(), source })
}

impl Durable for Lmdb {
    fn read(&self) -> Result<Box<dyn DurableRead>> {
        Ok(Box::new(LmdbRead::begin(self)?))
    }

    fn commit(&self, fill: &mut dyn FnMut(&mut dyn Batch) -> Result<()>) -> Result<()> {
        let deleted = self.write(|txn| {
            let mut batch = LmdbBatch::new(txn, &self.file)?;
            fill(&mut batch)?;
            Ok(batch.deleted_records)
        })?;
        self.packing.lock().deleted += deleted;
        Ok(())
    }

    fn pack(&self, bytes: usize) -> Result<bool> {
        self.packing.lock().step(self, bytes)
    }

    fn sizes(&self) -> Result<Sizes> {
        let in_use = self.env.non_free_pages_size().map_err(fault(&self.file.place, "size"))?;
        Ok(Sizes { allocated: allocated(&self.env), in_use })
    }

    fn grown_under_reader(&self) -> u64 {
        self.readers.oldest().map_or(0, |before| allocated(&self.env).saturating_sub(before))
    }

    fn check_pages(&self) -> Result<()> {
        // The read transaction keeps pages from being reused during the check. The write
        // transaction prevents commits while the meta pages are read.
        let _reader = self.read()?;
        let no_commits = self.env.write_txn().map_err(fault(&self.file.place, "check"))?;
        pages::check_in_use(self.env.path(), no_commits).map_err(|error| page_error(error, &self.file.place))
    }

    fn index_bytes(&self) -> Result<u64> {
        let Some(index) = self.file.trees[Table::Index as usize] else { return Ok(0) };
        let index = self.env.read_txn().and_then(|txn| index.stat(&txn)).map_err(fault(&self.file.place, "size"))?;
        Ok(index.leaf_pages as u64 * u64::from(index.page_size))
    }

    fn open_readers(&self) -> usize {
        self.readers.count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression test: LMDB's lock file was sparse. When a member opened a received snapshot on a full
    /// disk, SIGBUS killed it.
    #[test]
    fn lock_file_is_allocated_before_it_is_mapped() {
        use std::os::unix::fs::MetadataExt;
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("state.mdb");
        let lock = directory.path().join("state.mdb-lock");
        allocate_lock_file(&path).unwrap();
        let before = std::fs::metadata(&lock).unwrap();
        assert!(before.blocks() * 512 >= before.len(), "{before:?}");
        drop(Lmdb::open(&path).unwrap());
        assert_eq!(std::fs::metadata(&lock).unwrap().len(), before.len(), "LMDB asks for no more");
    }
}
