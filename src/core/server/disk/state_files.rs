//! [`BackendFiles`]: creates, installs and removes the state files of a member.

use std::{
    fs::File,
    path::{Path, PathBuf},
    sync::Arc,
};

use quorate_storage::{
    backend::{BackendError, Durable, Lmdb},
    data_dir::DataDir,
    disk_space::DiskSpace,
};

/// The state files of this member: the one in use and its possible replacements.
pub trait BackendFiles: Send + Sync + 'static {
    /// A path for a new file.
    fn new_path(&self) -> PathBuf;
    /// Opens a file, or creates it.
    ///
    /// # Errors
    /// When that fails. A file of another format is not changed.
    fn open(&self, path: &Path) -> Result<Arc<dyn Durable>, BackendError>;
    /// Creates a file whose commits may not be durable before [`Self::seal`].
    ///
    /// # Errors
    /// If the file cannot be created or opened.
    fn create_unsynced(&self, path: &Path) -> Result<Arc<dyn Durable>, BackendError> {
        self.open(path)
    }

    /// Makes such a file durable, and returns it with synced commits.
    ///
    /// # Errors
    /// If the file cannot be synced or opened again.
    fn seal(
        &self,
        _path: &Path,
        filled: Arc<dyn Durable>,
    ) -> Result<Arc<dyn Durable>, BackendError> {
        Ok(filled)
    }

    /// Puts a file in use. After a restart it replaces the previous one.
    ///
    /// # Errors
    /// If the directory cannot be changed. It is then unknown which of the two files a restart
    /// uses; both exist.
    fn install(&self, path: &Path) -> Result<(), String>;
    /// The space of their own disk, if it is known.
    fn state_disk_space(&self) -> Option<DiskSpace> {
        None
    }
    /// The space of the log's disk, if it is known.
    fn log_disk_space(&self) -> Option<DiskSpace> {
        None
    }
    /// Tries to allocate disk space behind the file in use, which has this length. Small flushes then
    /// succeed although another program has filled the disk.
    fn allocate_behind(&self, _file_bytes: u64) {}
    /// Removes an unused file.
    fn remove(&self, path: &Path);
}

impl BackendFiles for DataDir {
    fn state_disk_space(&self) -> Option<DiskSpace> {
        DataDir::state_disk_space(self)
    }

    fn log_disk_space(&self) -> Option<DiskSpace> {
        DataDir::log_disk_space(self)
    }

    fn allocate_behind(&self, file_bytes: u64) {
        self.allocate_behind_state(file_bytes);
    }

    fn new_path(&self) -> PathBuf {
        self.new_state_path()
    }

    fn open(&self, path: &Path) -> Result<Arc<dyn Durable>, BackendError> {
        Ok(self.adopt_state(path, Lmdb::open(path)?))
    }

    fn create_unsynced(&self, path: &Path) -> Result<Arc<dyn Durable>, BackendError> {
        Ok(self.adopt_state(path, Lmdb::open_unsynced(path)?))
    }

    fn seal(
        &self,
        path: &Path,
        filled: Arc<dyn Durable>,
    ) -> Result<Arc<dyn Durable>, BackendError> {
        // The file is synced before it is closed, because the system may forget the write errors of
        // a closed file.
        let synced = File::open(path).and_then(|file| file.sync_all());
        synced.map_err(|source| BackendError::Io {
            path: path.display().to_string(),
            source,
        })?;
        drop(filled);
        BackendFiles::open(self, path)
    }

    fn install(&self, path: &Path) -> Result<(), String> {
        self.install_state(path).map_err(|error| error.to_string())
    }

    fn remove(&self, path: &Path) {
        self.remove_state_file(path);
    }
}
