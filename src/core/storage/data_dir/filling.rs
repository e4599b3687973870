//! Marks a data directory as unfinished while a recovery or a restore fills it.

use std::{fs, io, os::unix::ffi::OsStrExt, path::Path};

use super::{DataDir, DataDirError, UNFINISHED, files_in, io_error, is_unfinished, replace_file, sync_dir, unchanged};

impl DataDir {
    /// Marks the directory as being filled, and removes the files of an interrupted earlier
    /// attempt. Until an identity is written, no server uses the directory.
    ///
    /// # Errors
    /// [`DataDirError::NotEmpty`] if the directory or the log's directory contains other files.
    pub fn begin_filling(&self) -> Result<(), DataDirError> {
        let not_empty = |path: &Path| DataDirError::NotEmpty { path: path.display().to_string() };
        if !is_unfinished(&self.root) && !unchanged::is_vacant(&self.root)? {
            return Err(not_empty(&self.root));
        }
        // The log may be in any directory. Its files are removed only if the earlier attempt has
        // recorded the same log directory.
        let place = self.log.as_os_str().as_bytes();
        let ours = fs::read(self.root.join(UNFINISHED)).is_ok_and(|recorded| recorded == place);
        if !ours && !files_in(&self.log)?.is_empty() {
            return Err(not_empty(&self.log));
        }
        replace_file(&self.root, UNFINISHED, place)?;
        for folder in [self.state(), self.log.clone()] {
            for path in files_in(&folder)? {
                fs::remove_file(&path).map_err(io_error(&path))?;
            }
        }
        *self.newest.lock() = 0;
        Ok(())
    }

    /// Removes the mark of [`Self::begin_filling`]. Call it after the identity was written. From
    /// then on the mark is ignored, so a failure does no harm.
    pub fn end_filling(&self) -> Result<(), DataDirError> {
        let path = self.root.join(UNFINISHED);
        match fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(io_error(&path)(error)),
            _ => sync_dir(&self.root),
        }
    }
}
