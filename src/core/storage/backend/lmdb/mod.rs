//! The backend on disk, with LMDB. Only this module uses the LMDB library.
//!
//! - Every commit is synced, except while a snapshot fills a new file.
//! - Read transactions are not tied to threads. The reader table is large, because each request
//!   that reads from disk opens a transaction for a short time.
//! - LMDB does not detect damaged pages. So each row ends with a checksum over its table, key and
//!   value, and each read verifies it. The links between pages are checked when the file is opened:
//!   see [`pages`]. Scans also check the leaves and branches that they use: see [`scan`].
//! - The process crashes if the disk fails to deliver a mapped page, and may crash if LMDB follows a
//!   damaged one. The next start then uses [`Lmdb::check_all_pages`].

mod environment;
mod estimate;
mod etcd_pages;
mod etcd_size;
mod late_trees;
mod leaf_requests;
mod lock_file;
mod packing;
mod packing_batch;
mod preload;
mod raw;
mod read;
mod read_ahead;
mod records;
mod removal;
pub(super) mod rows;
mod scan;
#[cfg(test)]
mod sound_tests;
mod trees;
mod write;

use std::{fs::File, io, os::unix::fs::OpenOptionsExt, path::Path, sync::Arc};

use heed::{Env, EnvFlags, EnvOpenOptions, WithoutTls};
use parking_lot::Mutex;
use rustix::process::{Resource, getrlimit};

pub(crate) use self::removal::Removal;
use self::{
    environment::{Environment, OpenFile, Readers, allocated, fault},
    etcd_pages::EtcdPages,
    late_trees::FirstRows,
    lock_file::{LockFile, READERS_MAX},
    packing::Packing,
    packing_batch::PackingBatch,
    read::LmdbRead,
    removal::GradualRemoval,
    trees::{TreeName, Trees},
    write::LmdbBatch,
};
pub use self::{estimate::SizeEstimate, etcd_size::etcd_record_bytes, preload::Preload};
use super::{
    BackendError, Batch, Dictionaries, Durable, DurableRead, Result, Sizes, Table, pages,
    pages::{CheckExtent, page_error},
    table::{ETCD_SIZE_TREE, FURTHER_RECORD_TREES, THIRD_RECORD_TREE, meta},
};
use crate::{directory_lock::DirectoryLock, revision::Revision};

/// Address space to reserve for the file. It uses no memory until the file grows.
const MAP_BYTES: usize = 1 << 40;
/// If the system refuses a reservation, smaller ones are tried down to this size.
const MAP_BYTES_MIN: usize = 1 << 28;
/// Under a limit of the address space (`ulimit -v`), a file gets this part of it. The rest is for
/// the heap, and for a defragmented copy or a received snapshot.
const ADDRESS_SPACE_PART: u64 = 3;

/// An open LMDB file.
pub struct Lmdb {
    environment: Environment,
    packing: Mutex<Packing>,
    etcd_pages: Mutex<EtcdPages>,
}

impl Lmdb {
    /// Returns whether this process has the file open. LMDB allows that only once at a time.
    pub(crate) fn is_open(path: &Path) -> bool {
        path.canonicalize()
            .is_ok_and(|path| heed::env_closing_event(path).is_some())
    }

    /// Keeps the directory locked until this file and all its transactions are closed.
    pub(crate) fn hold(&self, lock: &Arc<DirectoryLock>) {
        self.environment
            .file
            .directory_lock
            .get_or_init(|| Arc::clone(lock));
    }

    /// Sets what must succeed before the file gets the tables of [`Table::LATE`].
    pub(crate) fn before_late_tables(
        &self,
        prepare: impl Fn() -> io::Result<()> + Send + Sync + 'static,
    ) {
        let hook = &self.environment.before_late_trees;
        hook.get_or_init(|| Box::new(prepare));
    }

    /// Returns the means to report that this file has lost its name.
    pub(crate) fn removal(&self) -> Removal {
        self.environment.file.handle.removal.clone()
    }

    /// Opens or creates the file at `path`. See [`lock_file`] for LMDB's second file.
    ///
    /// # Errors
    /// [`BackendError::DamagedFile`] if it is not a consistent LMDB file,
    /// [`BackendError::DiskFull`] if there is no space for the lock file, and the errors of LMDB
    /// and the system.
    pub fn open(path: &Path) -> Result<Self> {
        Self::open_for_writing(path, EnvFlags::empty())
    }

    /// Like [`Self::open`], but commits are not synced. For a new file that is discarded after a
    /// crash. The caller must sync it before it is put in use.
    ///
    /// # Errors
    /// Those of [`Self::open`].
    pub fn open_unsynced(path: &Path) -> Result<Self> {
        Self::open_for_writing(path, EnvFlags::NO_SYNC)
    }

    fn open_for_writing(path: &Path, flags: EnvFlags) -> Result<Self> {
        // A new state file stays open when it is renamed. Errors use the name that it has from then
        // on. An unsynced file is closed before that.
        let is_state_file = path
            .parent()
            .is_some_and(|folder| folder.ends_with("member/snap"));
        let is_renamed = is_state_file && !flags.contains(EnvFlags::NO_SYNC);
        let final_path = if is_renamed {
            path.with_file_name("db")
        } else {
            path.to_owned()
        };
        let place = final_path.display().to_string();
        pages::check(path, CheckExtent::Start).map_err(|error| page_error(error, &place))?;
        let lock_file = LockFile::prepare(path)?;
        // These flags do not affect safety: NO_SUB_DIR says that the path is a file, and
        // NO_READ_AHEAD is a hint to the system.
        let env = open_env(
            path,
            &place,
            flags | EnvFlags::NO_SUB_DIR | EnvFlags::NO_READ_AHEAD,
        )?;
        drop(lock_file);
        extend_file(&env, path)?;
        let trees = Trees::open_or_create(&env).map_err(fault(&place, "open"))?;
        let lmdb = Self::new(env.clone(), &place, &trees)?;
        let mut txn = env.write_txn().map_err(fault(&place, "open"))?;
        // This counts the records if their sum is missing or damaged.
        lmdb.environment.file.change_etcd_size(&mut txn, 0)?;
        environment::commit(&env, txn, &FirstRows::new()).map_err(fault(&place, "open"))?;
        Ok(lmdb)
    }

    fn new(env: Env<WithoutTls>, place: &str, found: &Trees<'static>) -> Result<Self> {
        let open_tree = |name: TreeName| {
            found.get(name).ok_or_else(|| BackendError::DamagedFile {
                path: place.to_owned(),
                detail: format!("it has no table {}", name.unwrap_or_default()),
            })
        };
        let has_records = found.get(Some(Table::Record.name())).is_some();
        if has_records && found.get(Some(THIRD_RECORD_TREE)).is_none() {
            let path = place.to_owned();
            return Err(BackendError::OlderLayout { path });
        }
        let further_records = FURTHER_RECORD_TREES
            .into_iter()
            .map(|name| open_tree(Some(name)))
            .collect::<Result<_>>()?;
        let trees = Table::early()
            .map(|table| open_tree(Some(table.name())))
            .collect::<Result<_>>()?;
        let handle = GradualRemoval::new(env.try_clone_inner_file().map_err(fault(place, "open"))?);
        let page_bytes = raw::page_bytes(&env);
        let file = OpenFile {
            trees,
            further_records,
            etcd_size: open_tree(Some(ETCD_SIZE_TREE))?,
            is_etcd_size_wrong: false.into(),
            tree_records: open_tree(None)?,
            page_bytes,
            dictionaries: Dictionaries::default(),
            place: place.to_owned(),
            handle,
            is_preloading: Arc::default(),
            directory_lock: Default::default(),
        };
        let environment = Environment {
            readers: Arc::new(Readers::new(&env, found.late())),
            file: Arc::new(file),
            writing: Mutex::default(),
            before_late_trees: Default::default(),
            env,
        };
        Ok(Self {
            environment,
            packing: Mutex::default(),
            etcd_pages: Mutex::default(),
        })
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
        pages::check(path, CheckExtent::AllPages).map_err(|error| page_error(error, &place))?;
        // The data directory is locked, so no other process has the file open, and LMDB's lock file
        // is not needed.
        let flags = EnvFlags::NO_SUB_DIR
            | EnvFlags::NO_READ_AHEAD
            | EnvFlags::READ_ONLY
            | EnvFlags::NO_LOCK;
        let env = open_env(path, &place, flags)?;
        let trees = Trees::open(&env).map_err(fault(&place, "open"))?;
        Self::new(env, &place, &trees)
    }
}

/// Returns the address space to reserve for a file, which cannot grow beyond it.
fn map_bytes(path: &Path) -> usize {
    let Some(limit) = getrlimit(Resource::As).current else {
        return MAP_BYTES;
    };
    // A file that does not exist yet is empty.
    let twice_the_file = path.metadata().map_or(0, |file| 2 * file.len());
    let wanted = (limit / ADDRESS_SPACE_PART).max(twice_the_file) as usize;
    wanted.min(MAP_BYTES).next_multiple_of(MAP_BYTES_MIN)
}

/// Opens the file with as much address space as the system permits.
fn open_env(path: &Path, place: &str, flags: EnvFlags) -> Result<Env<WithoutTls>> {
    let mut map_bytes = map_bytes(path);
    loop {
        let mut options = EnvOpenOptions::new().read_txn_without_tls();
        options
            .map_size(map_bytes)
            .max_dbs(Table::ALL.len() as u32 + 3)
            .max_readers(READERS_MAX);
        #[expect(
            unsafe_code,
            reason = "some of LMDB's flags give up safety; these do not"
        )]
        // SAFETY: NO_SYNC is used only for files that are never opened after a crash. NO_LOCK is
        // used only together with READ_ONLY.
        unsafe {
            options.flags(flags)
        };
        #[expect(
            unsafe_code,
            reason = "a memory map is only as sound as the file is left alone"
        )]
        // SAFETY: this process locks the data directory before it opens any file in it. So no other
        // process changes the file while it is mapped.
        let opened = unsafe { options.open(path) };
        match opened {
            Err(heed::Error::Io(error))
                if error.kind() == io::ErrorKind::OutOfMemory && map_bytes > MAP_BYTES_MIN =>
            {
                // The next attempt asks for three quarters, rounded down to whole units.
                map_bytes = (map_bytes / 4 * 3 / MAP_BYTES_MIN).max(1) * MAP_BYTES_MIN;
            }
            opened => return opened.map_err(fault(place, "open")),
        }
    }
}

impl Lmdb {
    /// Reads and checks all pages of the last commit of a file that is not open. [`Self::open`] checks
    /// only small files, and may crash on a damaged page of a large one.
    ///
    /// # Errors
    /// [`BackendError::DamagedFile`], [`BackendError::DiskFault`] if the disk fails to deliver a
    /// page, and [`BackendError::Io`] for other errors of the system.
    pub fn check_all_pages(path: &Path) -> Result<()> {
        pages::check(path, CheckExtent::AllPages)
            .map_err(|error| page_error(error, &path.display().to_string()))
    }

    /// Writes a synced copy without unused pages to a new, private file.
    ///
    /// # Errors
    /// [`BackendError::Io`] if `target` exists, or cannot be created or synced.
    /// [`BackendError::Lmdb`] if the copy fails, for example on a full disk. The incomplete file is
    /// not removed.
    pub fn copy_compacted(&self, target: &Path) -> Result<()> {
        let created = File::options()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(target);
        let mut copy = created.map_err(|source| BackendError::Io {
            path: target.display().to_string(),
            source,
        })?;
        self.environment
            .env
            .copy_to_file(&mut copy, heed::CompactionOption::Enabled)
            .map_err(fault(&self.environment.file.place, "copy"))?;
        sync(&copy, target)
    }
}

/// Extends the file to the size that LMDB expects.
///
/// A valid file may be shorter, because pages that a transaction allocated at the end and freed
/// before its commit are counted but never written. A truncated file looks the same. Reading a page
/// behind the end of the file would kill the process. Zeros are safe: LMDB refuses a page of zeros,
/// and a row of zeros has a wrong checksum.
fn extend_file(env: &Env<WithoutTls>, path: &Path) -> Result<()> {
    let io = |source| BackendError::Io {
        path: path.display().to_string(),
        source,
    };
    let found = std::fs::metadata(path).map_err(io)?.len();
    let counted = allocated(env);
    if found < counted {
        tracing::info!(
            path = %path.display(),
            found,
            counted,
            "padded the state file with unused pages"
        );
        File::options()
            .write(true)
            .open(path)
            .and_then(|file| file.set_len(counted))
            .map_err(io)?;
    }
    Ok(())
}

fn sync(file: &File, path: &Path) -> Result<()> {
    file.sync_all().map_err(|source| BackendError::Io {
        path: path.display().to_string(),
        source,
    })
}

impl Durable for Lmdb {
    fn read(&self) -> Result<Box<dyn DurableRead>> {
        Ok(Box::new(LmdbRead::begin(&self.environment)?))
    }

    fn commit(&self, fill: &mut dyn FnMut(&mut dyn Batch) -> Result<()>) -> Result<()> {
        let mut packing = self.packing.lock();
        let deleted = self.environment.write_with_first_rows(|txn| {
            let mut batch = LmdbBatch::new(txn, &self.environment)?;
            if packing.follows_sweep {
                PackingBatch::fill(&mut batch, &self.environment, fill)?;
            } else {
                fill(&mut batch)?;
            }
            let deleted = batch.deleted_records;
            let etcd_bytes = batch.etcd_bytes;
            let first_rows = batch.first_rows;
            self.environment.file.change_etcd_size(txn, etcd_bytes)?;
            Ok((deleted, first_rows))
        })?;
        packing.deleted += deleted;
        Ok(())
    }

    fn plan_sweep(&self, records: &[(Revision, bool)]) -> Result<()> {
        self.packing.lock().plan_sweep(&self.environment, records)
    }

    fn expect_deletes(&self, records: &[(Revision, bool)]) -> Result<()> {
        // A sweep that moves records scans them, and that scan requests the leaves.
        if !self.packing.lock().follows_sweep {
            let key_of =
                |(revision, is_tombstone): &(Revision, bool)| revision.record_key(*is_tombstone);
            let keys: Vec<_> = records.iter().map(key_of).collect();
            // The delete of a large record reads its first page.
            LmdbRead::begin(&self.environment)?.request_records(&keys, 1, usize::MAX)?;
        }
        Ok(())
    }

    fn pack(&self, bytes: usize) -> Result<bool> {
        let has_counted = self.etcd_pages.lock().recount_step(&*self.read()?)?;
        if has_counted {
            return Ok(true);
        }
        self.packing.lock().step(&self.environment, bytes)
    }

    fn sizes(&self) -> Result<Sizes> {
        let in_use = self.environment.bytes_in_use()?;
        let file = &self.environment.file;
        // The lock comes first, so that no count goes back to an older commit.
        let mut etcd_pages = self.etcd_pages.lock();
        let disk = LmdbRead::begin(&self.environment)?;
        let charged = if disk.get(Table::Meta, meta::ETCD_MODE)?.is_some() {
            file.size_in_etcd(disk.txn(), etcd_pages.bytes(&disk)?)?
        } else {
            *etcd_pages = EtcdPages::default();
            file.least_size_in_etcd(disk.txn())?
                .map_or(in_use, |in_etcd| in_etcd.min(in_use))
        };
        Ok(Sizes {
            allocated: allocated(&self.environment.env),
            in_use,
            charged,
        })
    }

    fn bytes_max(&self) -> u64 {
        self.environment.env.info().map_size as u64
    }

    fn grown_under_reader(&self) -> u64 {
        self.environment.readers.oldest().map_or(0, |before| {
            allocated(&self.environment.env).saturating_sub(before)
        })
    }

    fn check_pages(&self) -> Result<()> {
        // The read transaction keeps pages from being reused during the check. The lock
        // prevents commits while the meta pages are read.
        let _reader = self.read()?;
        let no_commits = self.environment.writing.lock();
        pages::check_in_use(&self.environment.file.handle.file, no_commits)
            .map_err(|error| page_error(error, &self.environment.file.place))
    }

    fn preload(&self) -> io::Result<Option<Preload>> {
        let file = &self.environment.file;
        let handle = file.handle.file.try_clone()?;
        Ok(Some(Preload::new(handle, Arc::clone(&file.is_preloading))))
    }

    fn open_readers(&self) -> usize {
        self.environment.readers.count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{backend::salvage_rows, memory_store::MemoryStore};

    #[test]
    fn error_of_an_unsynced_copy_names_the_copy() {
        let directory = tempfile::tempdir().unwrap();
        let folder = directory.path().join("member/snap");
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join("copy"), "some text").unwrap();
        let error = Lmdb::open_unsynced(&folder.join("copy")).err().unwrap();
        assert!(error.to_string().contains("snap/copy "), "{error}");
    }

    /// 0.1.0 refuses a file with a tree that it does not know.
    #[test]
    fn late_trees_are_created_with_their_first_row() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("db");
        let has_trees = |lmdb: &Lmdb| lmdb.environment.readers.newest.load().late.is_some();
        let lmdb = Lmdb::open_unsynced(&path).unwrap();
        lmdb.commit(&mut |batch| {
            batch.put(Table::Event, b"k", b"v")?;
            batch.delete(Table::Event, b"k")
        })
        .unwrap();
        drop(lmdb);
        assert!(!has_trees(&Lmdb::open_read_only(&path).unwrap()));

        let lmdb = Lmdb::open_unsynced(&path).unwrap();
        let before = lmdb.read().unwrap();
        for value in [b"1", b"2"] {
            lmdb.commit(&mut |batch| {
                batch.put(Table::Origin, b"k", value)?;
                assert_eq!(batch.get(Table::Origin, b"k")?, Some(&value[..]));
                Ok(())
            })
            .unwrap();
            let after = lmdb.read().unwrap();
            assert_eq!(after.get(Table::Origin, b"k").unwrap(), Some(&value[..]));
        }
        assert_eq!(before.scan(Table::Origin, &[]).unwrap().count(), 0);
        assert_eq!(before.last(Table::Origin).unwrap(), None);
        drop((before, lmdb));
        let disk = Lmdb::open_read_only(&path).unwrap().read().unwrap();
        assert_eq!(disk.row_count(Table::Origin).unwrap(), Some(1));
    }

    #[test]
    fn file_of_an_old_layout_is_refused_and_left_unchanged() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("db");
        let env = open_env(&path, "db", EnvFlags::NO_SUB_DIR).unwrap();
        env.create_databases_and_commit(env.write_txn().unwrap(), |opener, txn| {
            let tree = opener.create_database::<(), ()>(txn, Some("index"));
            tree.map(heed::CommitOrAbort::<_, ()>::Commit)
        })
        .unwrap()
        .unwrap_commit();
        drop(env);
        let before = std::fs::read(&path).unwrap();

        for error in [
            Lmdb::open(&path).err(),
            Lmdb::open_read_only(&path).err(),
            salvage_rows(&path, &MemoryStore::default()).err(),
        ] {
            assert!(
                matches!(error, Some(BackendError::OlderLayout { .. })),
                "{error:?}"
            );
        }
        assert!(std::fs::read(&path).unwrap() == before);
    }
}
