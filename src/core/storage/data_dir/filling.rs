//! Marks a data directory as unfinished while a recovery or a restore fills it.

use std::{fs, os::unix::ffi::OsStrExt, path::Path};

use super::{
    DataDir, DataDirError, Result,
    files::replace_file,
    is_unfinished,
    moves::remove_files,
    paths::{UNFINISHED, home, log_dir, log_files, member_dir, stored_log_dir},
    unchanged::is_vacant,
};

impl DataDir {
    /// Opens a directory and marks it as being filled. It removes the log of an interrupted earlier
    /// attempt. Until an identity is written, no server uses the directory.
    ///
    /// # Errors
    /// [`DataDirError::NotEmpty`] if the directory or the log's directory contains other files.
    pub fn begin_filling(root: &Path, wal_dir: Option<&Path>) -> Result<Self> {
        let check = || {
            let not_empty = |path: &Path| {
                Err(DataDirError::NotEmpty {
                    path: path.display().to_string(),
                })
            };
            if !is_unfinished(root) && !is_vacant(root)? {
                return not_empty(root);
            }
            // The log may be in any directory. Its files are removed only if the earlier attempt
            // has recorded the same one.
            let log = stored_log_dir(root, wal_dir);
            let ours = fs::read(home(root).join(UNFINISHED))
                .is_ok_and(|recorded| recorded == log.as_os_str().as_bytes());
            if wal_dir.is_none() || ours || is_vacant(&log)? {
                Ok(())
            } else {
                not_empty(&log)
            }
        };
        check()?;
        let dir = Self::lock(root, wal_dir)?;
        // Another process may have used the directory before this one got the lock.
        check()?;
        dir.move_old_layout()?;
        replace_file(
            &member_dir(root),
            UNFINISHED,
            dir.log.as_os_str().as_bytes(),
        )?;
        [&dir.log, &log_dir(root, None)]
            .into_iter()
            .try_for_each(|log| remove_files(&log_files(log)?))?;
        dir.remove_unused_states()?;
        // etcd stops at this file, and would otherwise start as an empty member.
        dir.create_state()?;
        Ok(dir)
    }

    /// Removes the mark of [`Self::begin_filling`]. Call it after the identity was written. From
    /// then on the mark is ignored, so a failure does no harm.
    pub fn end_filling(&self) -> Result<()> {
        remove_files(&[member_dir(&self.root).join(UNFINISHED)])
    }
}
