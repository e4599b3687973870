//! Opens a data directory for reading only: locks it, but changes no file.
//!
//! Recovery uses this. The directory may be all that is left of a cluster, so nothing in it is
//! created, repaired or removed. No server can use it at the same time, because the existing lock
//! file is locked.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{
    super::{backend::Lmdb, directory_lock::DirectoryLock},
    error::DataDirError,
    etcd_files::has_etcd_files,
    files::{files_in, files_with_extension, io_error},
    identity::{StoredIdentity, check_layout, is_unfinished, read_identity},
    locked::lock_if_present,
    moves::Mark,
    paths::{CRASHED, IDENTITY, LOCK, member_dir, state_dir, stored_state_file},
};

/// A used data directory that is only read. No other process can use it until this is dropped.
pub struct ReadOnlyDir {
    root: PathBuf,
    identity: StoredIdentity,
    /// The lock is released when this file is closed.
    _lock: Option<DirectoryLock>,
}

impl ReadOnlyDir {
    /// Locks a directory that a member has used.
    ///
    /// # Errors
    /// Those of [`super::DataDir::open`] and [`super::DataDir::identity`],
    /// [`DataDirError::NoMemberFolder`], and [`DataDirError::StateLost`] if the identity is missing.
    pub fn open(root: &Path) -> Result<Self, DataDirError> {
        let held = lock_unchanged(root)?;
        let unused = || DataDirError::StateLost {
            path: member_dir(root).join(IDENTITY).display().to_string(),
        };
        let identity = read_identity(root)?.ok_or_else(unused)?;
        Ok(Self {
            root: root.to_path_buf(),
            identity,
            _lock: held,
        })
    }

    /// The identity of the member that has used the directory.
    pub fn identity(&self) -> &StoredIdentity {
        &self.identity
    }

    /// Opens the state for reading.
    ///
    /// # Errors
    /// [`DataDirError::StateLost`] if its file is missing or empty, and [`DataDirError::Backend`]
    /// with the errors of [`Lmdb::open_read_only`].
    pub fn open_state(&self) -> Result<Arc<Lmdb>, DataDirError> {
        Ok(Arc::new(Lmdb::open_read_only(&stored_state_file(
            &self.root,
        )?)?))
    }
}

/// A locked data directory of which any file may be damaged or missing.
pub struct DamagedDir {
    /// `None` if there is no state file at all.
    pub state: Option<PathBuf>,
    /// Whether the state file is missing, so that the largest other one was chosen.
    pub is_guessed: bool,
    /// `None` if it cannot be read.
    pub identity: Option<StoredIdentity>,
    _lock: Option<DirectoryLock>,
}

impl DamagedDir {
    /// Locks the directory, and finds its state file and its identity.
    ///
    /// # Errors
    /// Those of [`lock_unchanged`], [`DataDirError::Witness`], and [`DataDirError::Io`] if
    /// `member/snap` cannot be listed.
    pub fn open(root: &Path) -> Result<Self, DataDirError> {
        let held = lock_unchanged(root)?;
        let stored = match stored_state_file(root) {
            Err(error @ DataDirError::Witness { .. }) => return Err(error),
            stored => stored.ok(),
        };
        let others = files_with_extension(&state_dir(root), &["mdb"])?.into_iter();
        let largest = others.max_by_key(|path| path.metadata().map_or(0, |file| file.len()));
        Ok(Self {
            is_guessed: stored.is_none() && largest.is_some(),
            state: stored.or(largest),
            identity: read_identity(root).ok().flatten(),
            _lock: held,
        })
    }
}

/// Locks a complete directory of ours. A copy of a directory may lack the lock file; a server
/// creates it before any other file.
///
/// # Errors
/// - [`DataDirError::Locked`] if another process uses the directory.
/// - [`DataDirError::Etcd`], [`DataDirError::Older`], [`DataDirError::Newer`] or
///   [`DataDirError::NoMemberFolder`] if it does not have this program's layout.
/// - [`DataDirError::Moving`] if a move of its log was interrupted.
/// - [`DataDirError::Unfinished`] if a restore or a recovery has not finished filling it.
/// - [`DataDirError::Io`] if it is missing or cannot be read.
pub fn lock_unchanged(root: &Path) -> Result<Option<DirectoryLock>, DataDirError> {
    fs::read_dir(root).map_err(io_error(root))?;
    let path = root.display().to_string();
    match check_layout(root) {
        // A salvage does not need the identity, and other callers read it again.
        Ok(()) | Err(DataDirError::Io { .. }) => {}
        Err(error) => return Err(error),
    }
    if has_etcd_files(root, None)? {
        return Err(DataDirError::Etcd { path });
    }
    if !member_dir(root).exists() {
        return Err(DataDirError::NoMemberFolder { path });
    }
    let held = lock_if_present(root)?;
    if Mark::Log.is_set(root) {
        return Err(DataDirError::Moving { path });
    }
    if is_unfinished(root) {
        Err(DataDirError::Unfinished { path })
    } else {
        Ok(held)
    }
}

/// Returns whether a new member may use `folder`: it has no files at any depth, except those that
/// may be created before the first write.
///
/// # Errors
/// [`DataDirError::Io`] if a folder cannot be listed. A missing folder is vacant.
pub fn is_vacant(folder: &Path) -> Result<bool, DataDirError> {
    for path in files_in(folder)? {
        let precedes_writes = [LOCK, CRASHED, "unfinished.tmp"]
            .iter()
            .any(|name| path.ends_with(name));
        let is_unused = precedes_writes || (path.is_dir() && is_vacant(&path)?);
        if !is_unused {
            return Ok(false);
        }
    }
    Ok(true)
}
