//! A directory that this process has locked, and the state files in it.

use std::{
    collections::HashMap,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use parking_lot::Mutex;

use super::{
    error::{DataDirError, Result},
    files::{files_with_extension, io_error, make_dir, private_file, remove_file, sync_dir},
    identity::{
        LAYOUT, LogOwner, PREVIOUS_LAYOUT, StoredIdentity, check_layout, is_unfinished, is_used,
        raise_layout, read_identity, write_identity,
    },
    paths::{
        DIRECTORIES, IDENTITY, LOCK, LogPaths, kept_etcd_files, log_dir, log_files, member_dir,
        state_dir, state_file, stored_state_file,
    },
};
use crate::{
    backend::{Lmdb, Removal, has_late_tables, repeat_last_commit},
    directory_lock::DirectoryLock,
    disk_space::{Disk, DiskSpace},
};

/// Locks the lock file of a directory, if it exists.
///
/// # Errors
/// [`DataDirError::Locked`] if another process holds the lock, and [`DataDirError::Io`].
pub fn lock_if_present(root: &Path) -> Result<Option<DirectoryLock>> {
    let path = member_dir(root).join(LOCK);
    let file = match File::options()
        .read(true)
        .write(true)
        .open(&path)
        .or_else(|_| File::open(&path))
    {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file.map_err(io_error(&path))?,
    };
    match DirectoryLock::take(file).map_err(io_error(&path))? {
        Some(lock) => Ok(Some(lock)),
        None => Err(DataDirError::Locked {
            path: root.display().to_string(),
        }),
    }
}

/// A locked data directory. No other process can use it until this is dropped.
pub struct DataDir {
    pub(super) root: PathBuf,
    pub(super) log: PathBuf,
    /// The open state files share it.
    lock: Option<Arc<DirectoryLock>>,
    /// Number in the name of the next new state file.
    next_state: AtomicU64,
    /// The state files that were opened, by their present name.
    opened_states: Mutex<HashMap<PathBuf, Removal>>,
    state_disk: Disk,
    log_disk: Disk,
}

impl DataDir {
    /// Returns whether the directory is locked, or a thread of this process reads its state file.
    pub fn is_open(root: &Path) -> bool {
        Lmdb::is_open(&state_file(root))
            || matches!(lock_if_present(root), Err(DataDirError::Locked { .. }))
    }

    /// Creates the folders of a directory with a known layout, and locks it.
    pub(super) fn lock(root: &Path, wal_dir: Option<&Path>) -> Result<Self> {
        check_layout(root)?;
        let member = member_dir(root);
        let log = log_dir(root, wal_dir);
        make_dir(root)?;
        make_dir(&member)?;
        private_file()
            .open(member.join(LOCK))
            .map_err(io_error(&member.join(LOCK)))?;
        let lock = lock_if_present(root)?;

        make_dir(&state_dir(root))?;
        // `member/wal` exists in any case, because installers look for it.
        make_dir(&log_dir(root, None))?;
        make_dir(&log)?;
        Ok(Self {
            root: root.to_path_buf(),
            opened_states: Mutex::default(),
            state_disk: Disk::examine(&state_dir(root)),
            log_disk: Disk::examine(&log),
            log,
            lock: lock.map(Arc::new),
            next_state: AtomicU64::new(0),
        })
    }

    /// The folders of the Raft log.
    pub fn log(&self) -> LogPaths {
        LogPaths::new(&self.root, Some(&self.log))
    }

    /// Whether a log was created in its directory.
    ///
    /// # Errors
    /// [`DataDirError::Io`] if that directory cannot be listed.
    pub fn has_log(&self) -> Result<bool> {
        Ok(!log_files(&self.log)?.is_empty())
    }

    fn states(&self) -> PathBuf {
        state_dir(&self.root)
    }

    /// Returns the identity of the member. `None` if the directory is new.
    ///
    /// # Errors
    /// [`DataDirError::Identity`] if it is damaged, [`DataDirError::Newer`] if a newer version
    /// wrote it, and [`DataDirError::Unfinished`] if filling the directory was interrupted.
    pub fn identity(&self) -> Result<Option<StoredIdentity>> {
        if is_unfinished(&self.root) {
            return Err(DataDirError::Unfinished {
                path: self.root.display().to_string(),
            });
        }
        read_identity(&self.root)
    }

    /// Writes the identity. From then on the directory counts as used.
    ///
    /// # Errors
    /// [`DataDirError::Io`] if the file cannot be written or synced.
    pub fn set_identity(&self, owner: LogOwner, name: &str) -> Result<()> {
        let is_new_layout = has_late_tables(&state_file(&self.root))?;
        let identity = StoredIdentity {
            layout: if is_new_layout {
                LAYOUT
            } else {
                PREVIOUS_LAYOUT
            },
            cluster_id: owner.cluster_id,
            member_id: owner.member_id,
            name: name.to_owned(),
            log_id: owner.log_id,
        };
        write_identity(&self.root, &identity)
    }

    /// Measures the disk of the state.
    pub fn state_disk_space(&self) -> Option<DiskSpace> {
        self.state_disk.space()
    }

    /// Tries to allocate disk space behind the state file, which has this length: 4 MiB, but at most
    /// 1/256 of the free space.
    pub fn allocate_behind_state(&self, file_bytes: u64) {
        const BYTES_MAX: u64 = 4 << 20;
        const FREE_PART: u64 = 256;
        let free = self.state_disk_space().map_or(0, |disk| disk.free);
        let bytes = BYTES_MAX.min(free / FREE_PART);
        // The next commit reports a file that cannot be written.
        if let Ok(file) = File::options().write(true).open(state_file(&self.root)) {
            quorate_platform::allocate(&file, file_bytes, bytes);
        }
    }

    /// Measures the disk of the log.
    pub fn log_disk_space(&self) -> Option<DiskSpace> {
        self.log_disk.space()
    }

    /// The error for a directory that was used but has no identity.
    pub fn identity_lost(&self) -> DataDirError {
        DataDirError::StateLost {
            path: member_dir(&self.root).join(IDENTITY).display().to_string(),
        }
    }

    /// Opens the state. Creates a new one if the directory was never used.
    ///
    /// # Errors
    /// [`DataDirError::StateLost`] if its file is missing or empty, or if only a part of a used
    /// directory is left, and those of [`Lmdb::open`].
    pub fn open_state(&self) -> Result<Arc<Lmdb>> {
        if !is_used(&self.root) {
            if member_dir(&self.root).join(DIRECTORIES).exists()
                || kept_etcd_files(&self.root).exists()
            {
                return Err(self.identity_lost());
            }
            if stored_state_file(&self.root).is_err() {
                self.create_state()?;
            }
        }
        let path = stored_state_file(&self.root)?;
        let state = Lmdb::open(&path)?;
        Ok(self.track_state(path, state))
    }

    /// Follows the name of an open state file, and lets the layout follow its tables.
    fn track_state(&self, path: PathBuf, state: Lmdb) -> Arc<Lmdb> {
        let root = self.root.clone();
        state.before_late_tables(move || raise_layout(&root).map_err(io::Error::other));
        self.opened_states.lock().insert(path, state.removal());
        Arc::new(state)
    }

    /// Creates an empty state. It gets its name when it is on disk, so a crash leaves no incomplete
    /// state in use.
    pub(super) fn create_state(&self) -> Result<()> {
        let path = self.new_state_path();
        drop(Lmdb::open(&path)?);
        self.install_state(&path)
    }

    /// Takes over the new state file at `path`, which keeps the directory locked while it is open.
    ///
    /// LMDB knows its readers under the file's first name. If the installed file were opened a
    /// second time, they would be overlooked.
    pub fn adopt_state(&self, path: &Path, state: Lmdb) -> Arc<Lmdb> {
        if let Some(lock) = &self.lock {
            state.hold(lock);
        }
        self.track_state(path.to_owned(), state)
    }

    /// Returns the path for a new state file.
    pub fn new_state_path(&self) -> PathBuf {
        self.states().join(format!(
            "{:06}.mdb",
            self.next_state.fetch_add(1, Ordering::Relaxed)
        ))
    }

    /// Replaces the state by a complete and synced file. Both files can still be used where they
    /// are open. Other new state files are kept, because they may still be written.
    ///
    /// # Errors
    /// When the directory cannot be changed. Then a restart may use either file. So the old one
    /// must not be written any more.
    pub fn install_state(&self, path: &Path) -> Result<()> {
        if !path.is_file() {
            return Err(DataDirError::StateLost {
                path: path.display().to_string(),
            });
        }
        repeat_last_commit(path)?;
        if has_late_tables(path)? {
            raise_layout(&self.root)?;
        }
        let in_use = state_file(&self.root);
        fs::rename(path, &in_use).map_err(io_error(path))?;
        sync_dir(&self.states())?;
        self.note_removal(&in_use);
        let installed = self.opened_states.lock().remove(path);
        self.opened_states
            .lock()
            .extend(installed.map(|removal| (in_use, removal)));
        // At most LMDB's lock file is left under the old name.
        self.remove_state_file(path);
        Ok(())
    }

    /// Removes a new state file that is not needed any more.
    pub fn remove_state_file(&self, path: &Path) {
        match remove_file(path).and_then(|()| remove_file(&path.with_extension("mdb-lock"))) {
            Ok(()) => self.note_removal(path),
            Err(error) => tracing::warn!(%error, "a left-over file was not removed"),
        }
    }

    /// Lets the open file that had this name be emptied when it is closed.
    fn note_removal(&self, path: &Path) {
        if let Some(removal) = self.opened_states.lock().remove(path) {
            removal.confirm();
        }
    }

    /// Removes the files of interrupted copies.
    pub(super) fn remove_unused_states(&self) -> Result<()> {
        unused_states(&self.root)?
            .iter()
            .try_for_each(|path| remove_file(path))
    }
}

pub(super) fn unused_states(root: &Path) -> Result<Vec<PathBuf>> {
    files_with_extension(&state_dir(root), &["mdb", "mdb-lock"])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn installed_state_keeps_the_directory_locked() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::open(root.path(), None).unwrap();
        let path = dir.new_state_path();
        let state = dir.adopt_state(&path, Lmdb::open(&path).unwrap());
        dir.install_state(&path).unwrap();
        drop(dir);
        assert!(DataDir::is_open(root.path()));
        drop(state);
        assert!(!DataDir::is_open(root.path()));
    }
}
