//! The backend on disk, with LMDB. Only this file uses the LMDB library.
//!
//! - Every commit is synced, except while a restore fills a new file.
//! - Read transactions are not tied to threads. The reader table is large, because each request
//!   that reads from disk opens a transaction for a short time.
//! - LMDB does not detect damaged pages. So each row ends with a checksum over its table, key and
//!   value, and each read verifies it. The links between pages are checked when the file is opened:
//!   see [`pages`].
//! - If the disk fails to deliver a mapped page while the member runs, the operating system ends
//!   the process. No wrong data is returned.

use std::{fs::File, ops::Bound, os::unix::fs::OpenOptionsExt, path::Path, sync::Arc};

use arc_swap::ArcSwap;
use heed::{Database, Env, EnvFlags, EnvOpenOptions, PutFlags, RoTxn, RwTxn, WithoutTls, types::Bytes as Raw};
use parking_lot::Mutex;

use super::{BackendError, Batch, DAMAGE_REMEDY, Dictionaries, Durable, DurableRead, Result, Row, Rows, Sizes, Table, pages};

/// Address space to reserve for the file. It uses no memory until the file grows.
const MAP_BYTES: usize = 1 << 40;
/// The least address space to try if the system limits it.
const MAP_BYTES_MIN: usize = 1 << 32;
/// Maximum number of concurrent read transactions.
const READERS_MAX: u32 = 4096;
/// Size of a reader in LMDB's lock file: one cache line. The header of that file takes less than
/// four of them.
const READER_BYTES: u64 = 64;

/// With less free space than this, the disk counts as full. A flush needs more.
const DISK_FULL_BYTES: u64 = 16 * 1024 * 1024;

/// `None` is a table that does not exist in files of earlier versions. It is read as empty, and
/// created when the file is opened for writing.
type Tables = [Option<Database<Raw, Raw>>; Table::ALL.len()];

/// Tables that do not exist in files of earlier versions.
const ADDED_LATER: [Table; 5] = [Table::User, Table::Role, Table::Token, Table::Dictionary, Table::Quota];

/// An open LMDB file.
pub struct Lmdb {
    env: Env<WithoutTls>,
    tables: Tables,
    snapshots: Snapshots,
    dictionaries: Arc<Dictionaries>,
    /// The path of the file, for error messages.
    place: Arc<str>,
}

/// Tracks the oldest open snapshot. There is one `Arc` for each commit, with the file size after
/// it. Each snapshot holds the `Arc` of the commit that it reads.
struct Snapshots {
    newest: ArcSwap<u64>,
    /// Earlier commits that are still being read, oldest first.
    older: Mutex<Vec<Arc<u64>>>,
}

impl Snapshots {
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
    /// When the file cannot be opened or is not an LMDB file.
    pub fn open(path: &Path) -> Result<Self> {
        Self::open_for_writing(path, EnvFlags::empty())
    }

    /// Like [`Self::open`], but commits are not synced. For a new file that is discarded after a crash.
    /// The caller must sync it before it is put in use.
    pub fn open_unsynced(path: &Path) -> Result<Self> {
        Self::open_for_writing(path, EnvFlags::NO_SYNC)
    }

    fn open_for_writing(path: &Path, flags: EnvFlags) -> Result<Self> {
        let place: Arc<str> = path.display().to_string().into();
        pages::check(path).map_err(|error| page_error(error, &place))?;
        allocate_lock_file(path)?;
        // These flags do not affect safety: NO_SUB_DIR says that the path is a file, and
        // NO_READ_AHEAD is a hint to the system.
        let env = open_env(path, &place, flags | EnvFlags::NO_SUB_DIR | EnvFlags::NO_READ_AHEAD)?;
        extend_file(&env, path)?;
        let mut txn = env.write_txn().map_err(fault(&place, "open"))?;
        let mut open = |table: Table| env.create_database(&mut txn, Some(table.name())).map_err(fault(&place, "open"));
        let mut tables = Vec::with_capacity(Table::ALL.len());
        for table in Table::ALL {
            tables.push(Some(open(table)?));
        }
        txn.commit().map_err(fault(&place, "open"))?;
        let tables = tables.try_into().expect("one database for each table");
        Ok(Self { snapshots: Snapshots::new(&env), dictionaries: Arc::default(), env, tables, place })
    }

    /// Opens the file at `path` for reading only. No file is changed or created. The caller must
    /// hold the lock of the data directory.
    ///
    /// All pages are checked, however large the file is. [`Self::open`] extends a file that ends
    /// early; this function does not.
    ///
    /// # Errors
    /// When the file cannot be opened, is not an LMDB file, or lacks a table.
    pub fn open_read_only(path: &Path) -> Result<Self> {
        let place: Arc<str> = path.display().to_string().into();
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
                return Err(BackendError::DamagedFile { path: place.to_string(), detail });
            }
            tables.push(opened);
        }
        // The tables stay open only if the transaction is committed.
        txn.commit().map_err(fault(&place, "open"))?;
        let tables = tables.try_into().expect("one database for each table");
        Ok(Self { snapshots: Snapshots::new(&env), dictionaries: Arc::default(), env, tables, place })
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
        options.map_size(map_bytes).max_dbs(Table::ALL.len() as u32).max_readers(READERS_MAX);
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
        let copy = self.env.copy_to_path(target, heed::CompactionOption::Enabled).map_err(fault(&self.place, "copy"))?;
        sync(&copy, target)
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
    use heed::MdbError::{Corrupted, Incompatible, Invalid, PageFull, PageNotFound, Panic};
    matches!(error, heed::Error::Mdb(Corrupted | Incompatible | Invalid | PageFull | PageNotFound | Panic))
}

/// The part of an error message that says what an operator can do.
pub(super) fn remedy(error: &heed::Error) -> String {
    if is_damage(error) { format!("; {DAMAGE_REMEDY}") } else { String::new() }
}

/// Creates LMDB's lock file in its full size and allocates disk space for it.
///
/// LMDB maps this file and writes to it through the map. The file that LMDB itself creates is
/// sparse. If the disk is full, the first write to one of its pages would kill the process.
pub(super) fn allocate_lock_file(path: &Path) -> Result<()> {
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

/// Size of the checksum of a row.
const CHECKSUM_BYTES: usize = 4;

fn checksum(table: Table, key: &[u8], value: &[u8]) -> [u8; CHECKSUM_BYTES] {
    crc32c::crc32c_append(crc32c::crc32c_append(table as u32, key), value).to_le_bytes()
}

/// Verifies the checksum of a row and returns the value without it.
fn checked<'a>(table: Table, key: &[u8], stored: &'a [u8]) -> Result<&'a [u8]> {
    if let Some((value, sum)) = stored.split_last_chunk::<CHECKSUM_BYTES>()
        && *sum == checksum(table, key, value)
    {
        return Ok(value);
    }
    Err(BackendError::Damaged { table: table.name(), key: key.to_vec() })
}

fn checked_row(table: Table, (key, stored): Row<'_>) -> Result<Row<'_>> {
    Ok((key, checked(table, key, stored)?))
}

fn sync(file: &File, path: &Path) -> Result<()> {
    file.sync_all().map_err(|source| BackendError::Io { path: path.display().to_string(), source })
}

impl Durable for Lmdb {
    fn read(&self) -> Result<Box<dyn DurableRead>> {
        // Read before the transaction begins. So a snapshot may count as older than it is, but
        // never as newer.
        let commit = self.snapshots.newest.load_full();
        let txn = self.env.clone().static_read_txn().map_err(fault(&self.place, "read"))?;
        Ok(Box::new(LmdbRead {
            txn,
            tables: self.tables,
            place: Arc::clone(&self.place),
            dictionaries: Arc::clone(&self.dictionaries),
            _commit: commit,
        }))
    }

    fn commit(&self, fill: &mut dyn FnMut(&mut dyn Batch) -> Result<()>) -> Result<()> {
        let mut batch = LmdbBatch {
            txn: self.env.write_txn().map_err(fault(&self.place, "write"))?,
            tables: &self.tables,
            place: &self.place,
            row: Vec::new(),
        };
        let filled = fill(&mut batch);
        filled
            .and_then(|()| batch.txn.commit().map_err(fault(&self.place, "commit")))
            .map_err(|error| self.explain_write_error(error))?;
        self.snapshots.committed(allocated(&self.env));
        Ok(())
    }

    fn sizes(&self) -> Result<Sizes> {
        let in_use = self.env.non_free_pages_size().map_err(fault(&self.place, "size"))?;
        Ok(Sizes { allocated: allocated(&self.env), in_use })
    }

    fn grown_under_snapshot(&self) -> u64 {
        self.snapshots.oldest().map_or(0, |before| allocated(&self.env).saturating_sub(before))
    }

    fn check_pages(&self) -> Result<()> {
        if allocated(&self.env) > pages::LEAVES_BYTES_MAX {
            return Ok(());
        }
        // The reader keeps the pages from being reused. No commit may change the meta pages while they are read.
        let _reader = self.read()?;
        let no_commits = self.env.write_txn().map_err(fault(&self.place, "check"))?;
        pages::check_in_use(self.env.path(), no_commits).map_err(|error| page_error(error, &self.place))
    }

    fn index_bytes(&self) -> Result<u64> {
        let Some(index) = self.tables[Table::Index as usize] else { return Ok(0) };
        let index = self.env.read_txn().and_then(|txn| index.stat(&txn)).map_err(fault(&self.place, "size"))?;
        Ok(index.leaf_pages as u64 * u64::from(index.page_size))
    }

    fn open_snapshots(&self) -> usize {
        self.snapshots.count()
    }
}

struct LmdbRead {
    txn: RoTxn<'static, WithoutTls>,
    tables: Tables,
    place: Arc<str>,
    dictionaries: Arc<Dictionaries>,
    /// Marks the commit as being read; see [`Snapshots`].
    _commit: Arc<u64>,
}

impl LmdbRead {
    /// Checks the row before `key`. A search may pass the wanted row if that row's key is damaged. It would
    /// then find a valid older version, or none.
    fn check_position(&self, table: Table, rows: Database<Raw, Raw>, key: &[u8]) -> Result<()> {
        if key.is_empty() {
            return Ok(());
        }
        match rows.get_lower_than(&self.txn, key).map_err(fault(&self.place, "read"))? {
            Some((before, _)) if before >= key => Err(BackendError::Damaged { table: table.name(), key: before.to_vec() }),
            Some(row) => checked_row(table, row).map(drop),
            None => Ok(()),
        }
    }
}

impl DurableRead for LmdbRead {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<&[u8]>> {
        let Some(rows) = &self.tables[table as usize] else { return Ok(None) };
        let stored = rows.get(&self.txn, key).map_err(fault(&self.place, "read"))?;
        stored.map(|stored| checked(table, key, stored)).transpose()
    }

    fn seek(&self, table: Table, key: &[u8]) -> Result<Option<Row<'_>>> {
        let Some(rows) = &self.tables[table as usize] else { return Ok(None) };
        self.check_position(table, *rows, key)?;
        let row = rows.get_greater_than_or_equal_to(&self.txn, key).map_err(fault(&self.place, "read"))?;
        if row.is_some_and(|(found, _)| found < key) {
            return Err(BackendError::Damaged { table: table.name(), key: key.to_vec() });
        }
        row.map(|row| checked_row(table, row)).transpose()
    }

    fn scan(&self, table: Table, from: &[u8]) -> Result<Rows<'_>> {
        let Some(rows) = &self.tables[table as usize] else { return Ok(Box::new(std::iter::empty())) };
        self.check_position(table, *rows, from)?;
        // LMDB does not accept an empty key.
        let start = if from.is_empty() { Bound::Unbounded } else { Bound::Included(from) };
        let bounds = (start, Bound::Unbounded);
        let rows = rows.range(&self.txn, &bounds).map_err(fault(&self.place, "read"))?;
        Ok(Box::new(rows.map(move |row| checked_row(table, row.map_err(fault(&self.place, "read"))?))))
    }

    fn dictionaries(&self) -> &Dictionaries {
        &self.dictionaries
    }

    fn last(&self, table: Table) -> Result<Option<Row<'_>>> {
        let Some(rows) = &self.tables[table as usize] else { return Ok(None) };
        let row = rows.last(&self.txn).map_err(fault(&self.place, "read"))?;
        row.map(|row| checked_row(table, row)).transpose()
    }
}

struct LmdbBatch<'a> {
    txn: RwTxn<'a>,
    tables: &'a Tables,
    place: &'a str,
    /// Buffer for the value and checksum of the row that is being written.
    row: Vec<u8>,
}

impl LmdbBatch<'_> {
    fn rows(&self, table: Table) -> Database<Raw, Raw> {
        self.tables[table as usize].expect("a file that is opened for writing has every table")
    }

    fn write(&mut self, table: Table, key: &[u8], value: &[u8], flags: PutFlags) -> Result<()> {
        self.row.clear();
        self.row.extend_from_slice(value);
        self.row.extend_from_slice(&checksum(table, key, value));
        self.rows(table).put_with_flags(&mut self.txn, flags, key, &self.row).map_err(fault(self.place, "write"))
    }
}

impl Batch for LmdbBatch<'_> {
    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        self.write(table, key, value, PutFlags::empty())
    }

    fn append(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        self.write(table, key, value, PutFlags::APPEND)
    }

    fn delete(&mut self, table: Table, key: &[u8]) -> Result<()> {
        self.rows(table).delete(&mut self.txn, key).map(drop).map_err(fault(self.place, "write"))
    }
}
