//! Exchanges etcd's files for ours in the same directory, and back.
//!
//! The format of `member/snap/db` decides whose directory it is. Each program stops at the other's
//! format, and ignores the other's remaining files. So both directions have the same steps:
//!
//! 1. Set a mark, and write the new files beside the old ones.
//! 2. Rename the new database to `member/snap/db`.
//! 3. Put the old files away, and remove the mark.
//!
//! After a crash, the next start undoes step 1 or completes step 3.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::{MetadataExt, chown},
    path::{Path, PathBuf},
};

pub use super::paths::kept_etcd_files;
use super::{
    error::{DataDirError, Result},
    files::{files_with_extension, io_error, make_dir, sync_dir},
    locked::{DataDir, unused_states},
    moves::{Mark, link_or_copy, move_files, remove_files},
    paths::{
        CRASHED, DAMAGED, IDENTITY, LAST_RUN, SYNCED_MARK, log_dir, log_files, member_dir,
        state_dir, state_file,
    },
};
use crate::{backend::is_state_file, bbolt::Database};

/// Removes the folder of [`kept_etcd_files`], if it exists.
///
/// # Errors
/// [`DataDirError::Io`] if the folder or a file in it cannot be removed.
pub fn remove_kept_etcd_files(root: &Path) -> Result<()> {
    let kept = kept_etcd_files(root);
    match fs::remove_dir_all(&kept) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(io_error(&kept)(error)),
        _ => Ok(()),
    }
}

/// Whether the directory has etcd's database, or other files of etcd without a member of ours.
///
/// # Errors
/// [`DataDirError::Io`] if `member/snap/db` or a folder exists but cannot be read.
pub fn has_etcd_files(root: &Path, wal_dir: Option<&Path>) -> Result<bool> {
    Ok(has_etcd_database(root)?
        || (!member_dir(root).join(IDENTITY).exists() && has_etcd_log_or_snapshot(root, wal_dir)?))
}

/// Whether the directory has files that etcd writes only after its member has begun.
///
/// # Errors
/// [`DataDirError::Io`] if a folder exists but cannot be listed.
pub fn has_etcd_log_or_snapshot(root: &Path, wal_dir: Option<&Path>) -> Result<bool> {
    Ok(etcd_log_dir(root, wal_dir)?.is_some() || !etcd_snapshots(root)?.is_empty())
}

/// Returns the bytes of etcd's files that a conversion must copy, because they are on another file
/// system than the folder that keeps them.
///
/// # Errors
/// [`DataDirError::Io`] if the folder `member` is missing, or a folder in it cannot be listed.
pub fn bytes_to_copy(root: &Path, wal_dir: Option<&Path>) -> Result<u64> {
    let device = member_dir(root)
        .metadata()
        .map_err(io_error(&member_dir(root)))?
        .dev();
    let mut files = etcd_snapshots(root)?;
    files.push(state_file(root));
    if let Some(log) = etcd_log_dir(root, wal_dir)? {
        files.extend(etcd_log_files(&log)?);
    }
    Ok(files
        .iter()
        .filter_map(|file| file.metadata().ok())
        .filter(|file| file.dev() != device)
        .map(|file| file.len())
        .sum())
}

/// Whether a conversion or an export has begun and not ended.
fn is_exchange_begun(root: &Path) -> bool {
    Mark::FromEtcd.is_set(root) || Mark::ToEtcd.is_set(root)
}

fn has_own_database(root: &Path) -> Result<bool> {
    has_database(root, is_state_file)
}

fn has_etcd_database(root: &Path) -> Result<bool> {
    has_database(root, Database::has_header)
}

/// A failed read is an error, because the answer decides which files are removed.
fn has_database(root: &Path, has_format: fn(&File) -> io::Result<bool>) -> Result<bool> {
    let path = state_file(root);
    match File::open(&path).and_then(|file| has_format(&file)) {
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
            ) =>
        {
            Ok(false)
        }
        found => found.map_err(io_error(&path)),
    }
}

/// Returns the directory with etcd's log. That is `member/wal` if `wal_dir` has none, as after a
/// restore without that flag.
///
/// # Errors
/// [`DataDirError::Io`] if a folder exists but cannot be listed. It may hold the log.
pub fn etcd_log_dir(root: &Path, wal_dir: Option<&Path>) -> Result<Option<PathBuf>> {
    for dir in [log_dir(root, wal_dir), log_dir(root, None)] {
        if !etcd_log_files(&dir)?.is_empty() {
            return Ok(Some(dir));
        }
    }
    Ok(None)
}

/// Returns the files of etcd's log in a directory.
fn etcd_log_files(dir: &Path) -> Result<Vec<PathBuf>> {
    files_with_extension(dir, &["wal"])
}

/// Returns etcd's Raft snapshots, and the databases that it has received.
fn etcd_snapshots(root: &Path) -> Result<Vec<PathBuf>> {
    let mut files = files_with_extension(&state_dir(root), &["snap", "db"])?;
    files.retain(|file| {
        [&b".snap"[..], b".snap.db"]
            .iter()
            .any(|end| file.as_os_str().as_encoded_bytes().ends_with(end))
    });
    Ok(files)
}

/// Refuses etcd's files beside files of ours, unless an interrupted conversion or export has left
/// them.
///
/// # Errors
/// [`DataDirError::Mixed`] if there is an identity or a log of ours, and [`DataDirError::Io`] if a
/// log directory cannot be listed.
pub fn check_no_own_files(root: &Path, wal_dir: Option<&Path>) -> Result<()> {
    let mut own = vec![member_dir(root).join(IDENTITY)];
    own.extend(log_files(&log_dir(root, wal_dir))?);
    own.extend(log_files(&log_dir(root, None))?);
    match own.iter().find(|path| path.exists()) {
        Some(own) if !is_exchange_begun(root) => Err(DataDirError::Mixed {
            path: root.display().to_string(),
            own: own.display().to_string(),
        }),
        _ => Ok(()),
    }
}

/// Removes our files from a directory that has etcd's database.
///
/// The file `directories` stays. Members that were not exported recognize this one by it.
fn remove_own_files(root: &Path, log: &Path) -> Result<()> {
    remove_files(&[unused_states(root)?, vec![state_dir(root).join("db-lock")]].concat())?;
    for log in [log, &log_dir(root, None)]
        .into_iter()
        .filter(|log| log.is_dir())
    {
        remove_files(&log_files(log)?)?;
    }
    remove_kept_etcd_files(root)?;
    let small_files = [IDENTITY, LAST_RUN, CRASHED, DAMAGED, SYNCED_MARK];
    remove_files(&small_files.map(|name| member_dir(root).join(name)))?;
    Mark::FromEtcd.remove(root)?;
    Mark::ToEtcd.remove(root)
}

impl DataDir {
    /// Locks a directory of etcd, and begins its conversion. The caller writes a new state, the log
    /// and the identity, and then calls [`Self::finish_conversion`].
    ///
    /// # Errors
    /// [`DataDirError::Locked`], and those of [`check_no_own_files`].
    pub fn begin_conversion(root: &Path, wal_dir: Option<&Path>) -> Result<Self> {
        check_no_own_files(root, wal_dir)?;
        let dir = Self::lock(root, wal_dir)?;
        dir.cancel_conversion()?;
        Mark::FromEtcd.set(root)?;
        Ok(dir)
    }

    /// Removes what an unfinished conversion has written.
    ///
    /// # Errors
    /// [`DataDirError::Locked`] if another process has finished the conversion, and
    /// [`DataDirError::Io`] if a file cannot be read or removed.
    pub fn cancel_conversion(&self) -> Result<()> {
        // Another process may have finished a conversion just before this one got the lock.
        if has_own_database(&self.root)? {
            return Err(DataDirError::Locked {
                path: self.root.display().to_string(),
            });
        }
        remove_own_files(&self.root, &self.log)
    }

    /// Replaces etcd's database by a complete and synced state file.
    ///
    /// # Errors
    /// [`DataDirError::Io`] if etcd's files cannot be moved to [`kept_etcd_files`], and those of
    /// [`Self::install_state`]. The next start undoes or completes the conversion.
    pub fn finish_conversion(&self, state: &Path) -> Result<()> {
        let kept = kept_etcd_files(&self.root).join("snap");
        make_dir(&kept)?;
        link_or_copy(&state_file(&self.root), &kept.join("db"))?;
        sync_dir(&kept)?;
        self.install_state(state)?;
        self.put_etcd_files_away()
    }

    /// Completes a conversion that has replaced the database, or undoes an export that has not.
    pub(super) fn put_etcd_files_away(&self) -> Result<()> {
        let root = &self.root;
        if is_exchange_begun(root) && !has_own_database(root)? {
            // etcd may have used its files since.
            return Err(DataDirError::StateLost {
                path: state_file(root).display().to_string(),
            });
        }
        if Mark::FromEtcd.is_set(root) {
            let keep = |files: Vec<PathBuf>, folder: &str| {
                let to = kept_etcd_files(root).join(folder);
                if files.is_empty() {
                    Ok(())
                } else {
                    make_dir(&to).and_then(|()| move_files(&files, &to))
                }
            };
            keep(etcd_snapshots(root)?, "snap")?;
            for (log, folder) in [(&log_dir(root, None), "wal"), (&self.log, "wal-dir")] {
                keep(etcd_log_files(log)?, folder)?;
                // These are empty files that etcd has prepared for its log.
                remove_files(&["0.tmp", "1.tmp"].map(|name| log.join(name)))?;
            }
            Mark::FromEtcd.remove(root)?;
        }
        if Mark::ToEtcd.is_set(root) {
            undo_export(root, &self.log)
        } else {
            Ok(())
        }
    }
}

/// Completes or undoes an interrupted conversion or export. Returns whether the directory is
/// etcd's.
///
/// # Errors
/// Those of [`check_no_own_files`] and [`DataDir::open`]. [`DataDirError::StateLost`] if an
/// exchange was interrupted, and the database is neither etcd's nor ours.
pub fn settle(root: &Path, wal_dir: Option<&Path>) -> Result<bool> {
    let is_etcds = has_etcd_database(root)?;
    if is_etcds {
        check_no_own_files(root, wal_dir)?;
    }
    if is_exchange_begun(root) {
        if is_etcds {
            DataDir::lock(root, wal_dir)?.cancel_conversion()?;
        } else {
            drop(DataDir::open(root, wal_dir)?);
        }
    }
    Ok(is_etcds)
}

/// Replaces our files by etcd's. The caller holds the directory's lock.
///
/// `write` gets a path for the database. It writes that file, the Raft snapshot and the log, and
/// syncs them.
///
/// # Errors
/// [`DataDirError::StrayEtcdFile`] if a log or a snapshot of etcd is already there, and
/// [`DataDirError::Io`] if a file cannot be written, renamed or removed. Those of `write`, after
/// which the directory is left as it was.
pub fn export<E: From<DataDirError>>(
    root: &Path,
    log: &Path,
    write: impl FnOnce(&Path) -> std::result::Result<(), E>,
) -> std::result::Result<(), E> {
    if let Some(other) = [etcd_log_files(log)?, etcd_snapshots(root)?]
        .concat()
        .first()
    {
        return Err(DataDirError::StrayEtcdFile {
            path: other.display().to_string(),
        }
        .into());
    }
    Mark::ToEtcd.set(root)?;
    let states = state_dir(root);
    let database = state_dir(root).join("export.mdb");
    // If the removal fails too, the next start or export repeats it.
    write(&database).inspect_err(|_| drop(undo_export(root, log)))?;
    // The member may have run as root in the directory of etcd's user.
    let owner = states.metadata().map_err(io_error(&states))?;
    for file in [
        etcd_log_files(log)?,
        etcd_snapshots(root)?,
        vec![database.clone()],
    ]
    .concat()
    {
        if rustix::process::geteuid().is_root()
            && let Err(error) = chown(&file, Some(owner.uid()), Some(owner.gid()))
        {
            tracing::warn!(
                path = %file.display(),
                %error,
                "the file did not get the owner of its folder"
            );
        }
    }
    sync_dir(log)?;
    sync_dir(&states)?;
    fs::rename(&database, state_file(root)).map_err(io_error(&database))?;
    sync_dir(&states)?;
    Ok(remove_own_files(root, log)?)
}

fn undo_export(root: &Path, log: &Path) -> Result<()> {
    remove_files(&etcd_log_files(log)?)?;
    remove_files(&[etcd_snapshots(root)?, unused_states(root)?].concat())?;
    Mark::ToEtcd.remove(root)
}
