//! Opens a data directory for reading only: locks it, but changes no file.
//!
//! Recovery uses this. The directory may be all that is left of a cluster, so nothing in it is
//! created, repaired or removed. No server can use it at the same time, because the existing lock
//! file is locked.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{
    super::backend::Lmdb, DataDirError, LOST_AND_FOUND, StoredIdentity, files_in, io_error, is_unfinished, is_used, lock,
    read_identity,
};

/// A used data directory that is only read. No other process can use it until this is dropped.
pub struct ReadOnlyDir {
    root: PathBuf,
    identity: StoredIdentity,
    /// The lock is released when this file is closed.
    _lock: Option<File>,
}

impl ReadOnlyDir {
    /// Locks a directory that a member has used.
    ///
    /// # Errors
    /// Those of [`super::DataDir::open`] and [`super::DataDir::identity`], and
    /// [`DataDirError::StateLost`] if the directory was never used.
    pub fn open(root: &Path) -> Result<Self, DataDirError> {
        let held = lock_unchanged(root)?;
        let unused = || DataDirError::StateLost { path: root.join("identity").display().to_string() };
        let identity = read_identity(root)?.ok_or_else(unused)?;
        Ok(Self { root: root.to_path_buf(), identity, _lock: held })
    }

    /// The identity of the member that has used the directory.
    pub fn identity(&self) -> &StoredIdentity {
        &self.identity
    }

    /// Opens the state. Fails with [`DataDirError::StateLost`] if its file is missing or empty.
    pub fn open_state(&self) -> Result<Arc<Lmdb>, DataDirError> {
        Ok(Arc::new(Lmdb::open_read_only(&current_state(&self.root)?)?))
    }
}

/// A locked data directory of which any file may be damaged. Only its state file must exist.
pub struct DamagedDir {
    pub state: PathBuf,
    /// Whether `CURRENT` names no state file, so that the largest one was chosen.
    pub is_guessed: bool,
    _lock: Option<File>,
}

impl DamagedDir {
    /// Locks the directory. Fails if it is in use, has no state file, or a newer version wrote it.
    pub fn open(root: &Path) -> Result<Self, DataDirError> {
        let held = lock_unchanged(root)?;
        if let Err(newer @ DataDirError::Newer { .. }) = read_identity(root) {
            return Err(newer);
        }
        if let Ok(state) = current_state(root) {
            return Ok(Self { state, is_guessed: false, _lock: held });
        }
        let folder = root.join("state");
        let states = files_in(&folder)?.into_iter().filter(|path| path.extension().is_some_and(|kind| kind == "mdb"));
        let largest = states.max_by_key(|path| path.metadata().map_or(0, |file| file.len()));
        let state = largest.ok_or_else(|| io_error(&folder)(io::Error::other("it has no state file; restore a snapshot")))?;
        Ok(Self { state, is_guessed: true, _lock: held })
    }
}

/// Locks a complete directory of ours, if it has a lock file.
fn lock_unchanged(root: &Path) -> Result<Option<File>, DataDirError> {
    fs::read_dir(root).map_err(io_error(root))?;
    if root.join("member").join("wal").is_dir() {
        return Err(DataDirError::Etcd { path: root.display().to_string() });
    }
    let lock_path = root.join("LOCK");
    let held = match File::open(&lock_path) {
        Ok(file) => {
            lock(&file, root)?;
            Some(file)
        }
        // A copy of a directory may lack the lock file. A server creates it before any other
        // file.
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => return Err(io_error(&lock_path)(error)),
    };
    if is_unfinished(root) {
        return Err(DataDirError::Unfinished { path: root.display().to_string() });
    }
    Ok(held)
}

/// Returns the path of the state file. Fails if it is missing or empty.
fn current_state(root: &Path) -> Result<PathBuf, DataDirError> {
    let state = root.join("state");
    let current = state.join("CURRENT");
    let lost = |path: &Path| DataDirError::StateLost { path: path.display().to_string() };
    let name = match fs::read_to_string(&current) {
        Ok(name) => name,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(lost(&current)),
        Err(error) => return Err(io_error(&current)(error)),
    };
    let path = state.join(name.trim());
    if !path.metadata().is_ok_and(|file| file.is_file() && file.len() > 0) {
        return Err(lost(&path));
    }
    Ok(path)
}

/// Returns whether a new member may use `root`: it does not exist, or contains only what is created
/// before the first write.
pub fn is_vacant(root: &Path) -> Result<bool, DataDirError> {
    if is_used(root) {
        return Ok(false);
    }
    let entries = match fs::read_dir(root) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(true),
        Err(error) => return Err(io_error(root)(error)),
    };
    for entry in entries {
        let entry = entry.map_err(io_error(root))?;
        let vacant = match entry.file_name().to_str() {
            Some("LOCK" | LOST_AND_FOUND | "unfinished.tmp") => true,
            Some("state" | "log") => {
                let mut inner = fs::read_dir(entry.path()).map_err(io_error(&entry.path()))?;
                inner.next().is_none()
            }
            _ => false,
        };
        if !vacant {
            return Ok(false);
        }
    }
    Ok(true)
}
