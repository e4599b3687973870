//! Marks a data directory as unfinished while a recovery or a restore fills it.

use std::{fs, os::unix::ffi::OsStrExt, path::Path};

use super::{
    error::{DataDirError, Result},
    files::replace_file,
    identity::is_unfinished,
    locked::DataDir,
    moves::remove_files,
    paths::{UNFINISHED, log_dir, log_files, member_dir},
    unchanged::is_vacant,
};

impl DataDir {
    /// Opens a directory and marks it as being filled. It removes the log of an interrupted earlier
    /// attempt. Until an identity is written, no server uses the directory.
    ///
    /// # Errors
    /// [`DataDirError::NotEmpty`] if the directory or the log's directory contains other files.
    pub fn begin_filling(root: &Path, wal_dir: Option<&Path>) -> Result<Self> {
        check_fillable(root, wal_dir)?;
        let dir = Self::lock(root, wal_dir)?;
        // Another process may have used the directory before this one got the lock.
        check_fillable(root, wal_dir)?;
        replace_file(
            &member_dir(root),
            UNFINISHED,
            dir.log.as_os_str().as_bytes(),
        )?;
        for log in [&dir.log, &log_dir(root, None)] {
            remove_files(&log_files(log)?)?;
        }
        dir.remove_unused_states()?;
        // etcd stops at this file, and would otherwise start as an empty member.
        dir.create_state()?;
        Ok(dir)
    }

    /// Removes the mark of [`Self::begin_filling`]. Call it after the identity was written.
    ///
    /// # Errors
    /// [`DataDirError::Io`] if the mark cannot be removed durably. That does no harm, because the
    /// mark is ignored once there is an identity.
    pub fn end_filling(&self) -> Result<()> {
        remove_files(&[member_dir(&self.root).join(UNFINISHED)])
    }
}

/// Checks that both directories are empty, or hold only the files of an interrupted attempt.
fn check_fillable(root: &Path, wal_dir: Option<&Path>) -> Result<()> {
    let not_empty = |path: &Path| DataDirError::NotEmpty {
        path: path.display().to_string(),
    };
    if !is_unfinished(root) && !is_vacant(root)? {
        return Err(not_empty(root));
    }
    let Some(log) = wal_dir else {
        return Ok(());
    };
    // The log may be in any directory. Its files are removed only if the earlier attempt has
    // recorded the same one.
    let is_recorded = fs::read(member_dir(root).join(UNFINISHED))
        .is_ok_and(|recorded| recorded == log.as_os_str().as_bytes());
    if !is_recorded && !is_vacant(log)? {
        return Err(not_empty(log));
    }
    Ok(())
}
