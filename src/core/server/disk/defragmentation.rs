//! Defragmentation: copies the state to a new file with full pages, which then replaces the old
//! one.
//!
//! The flush thread copies in steps between its flushes, so requests never wait for it. A crash
//! before the end leaves the old file in use, so the copy is synced only once.

use std::{io, path::PathBuf, sync::Arc};

use quorate_storage::{
    backend::{BackendError, Batch, Durable, StoreCopy},
    disk_space::DiskSpace,
};

use super::state_files::BackendFiles;

/// Bytes that one step copies. A flush may wait for a step. But each step begins a new scan, which
/// waits for the disk at each of its first pages.
pub const DEFRAGMENT_STEP_BYTES: usize = 16 << 20;
/// On a nearly full disk, steps become smaller, down to this size.
const STEP_BYTES_MIN: u64 = 2 << 20;

/// Why a file was not defragmented.
#[derive(Debug, thiserror::Error)]
pub enum DefragmentError {
    #[error(
        "not enough disk space to defragment: the copy needs up to {needed} bytes, and {usable} \
         are available beyond a reserve; remove other files or enlarge the disk. On a running \
         member, you can also delete keys and compact"
    )]
    NoSpace { needed: u64, usable: u64 },
    #[error("the disk became full during the defragmentation; free space and try again")]
    DiskFull,
    #[error("the defragmentation failed, and the old state file stays in use: {0}")]
    Backend(BackendError),
}

impl From<BackendError> for DefragmentError {
    fn from(error: BackendError) -> Self {
        match error {
            // Its text asks for a restart, but the member goes on.
            BackendError::DiskFull { .. } => Self::DiskFull,
            other => Self::Backend(other),
        }
    }
}

/// A defragmentation in progress. Dropping it removes the copy.
pub struct Defragmentation {
    source: Arc<dyn Durable>,
    /// Dropped before the copy: a file is freed gradually only if it has no name when it is closed.
    file: NewStateFile,
    copy: StoreCopy,
    /// The free bytes without which the next step is given up.
    step_bytes_min: u64,
}

/// A state file that is removed unless it is installed.
pub struct NewStateFile {
    files: Arc<dyn BackendFiles>,
    path: PathBuf,
    is_kept: bool,
}

impl NewStateFile {
    /// Creates an empty file and opens it.
    ///
    /// # Errors
    /// If the file cannot be created or opened.
    pub fn create(files: Arc<dyn BackendFiles>) -> Result<(Self, Arc<dyn Durable>), BackendError> {
        let file = Self::with_new_path(files);
        let opened = file.files.open(&file.path)?;
        Ok((file, opened))
    }

    fn with_new_path(files: Arc<dyn BackendFiles>) -> Self {
        Self {
            path: files.new_path(),
            files,
            is_kept: false,
        }
    }

    /// Puts the file in use.
    ///
    /// # Errors
    /// [`BackendError::Io`] if the data directory cannot be changed. It is then unknown which file
    /// a restart uses.
    pub fn install(mut self) -> Result<(), BackendError> {
        self.is_kept = true;
        self.files
            .install(&self.path)
            .map_err(|error| BackendError::Io {
                path: self.path.display().to_string(),
                source: io::Error::other(error),
            })
    }
}

impl Drop for NewStateFile {
    fn drop(&mut self) {
        if !self.is_kept {
            self.files.remove(&self.path);
        }
    }
}

impl Defragmentation {
    /// Checks the disk space and creates the new file.
    ///
    /// # Errors
    /// [`DefragmentError::NoSpace`] if the copy would not fit on the disk, or
    /// [`DefragmentError::Backend`] if the source cannot be read or the new file cannot be created.
    pub fn begin(
        source: Arc<dyn Durable>,
        files: Arc<dyn BackendFiles>,
    ) -> Result<Self, DefragmentError> {
        let needed = source.sizes()?.in_use;
        let usable = usable_bytes(&*files);
        if usable < needed {
            return Err(DefragmentError::NoSpace { needed, usable });
        }
        let file = NewStateFile::with_new_path(files);
        let target = file.files.create_unsynced(&file.path)?;
        Ok(Self {
            source,
            copy: StoreCopy::new(target),
            file,
            step_bytes_min: needed.min(STEP_BYTES_MIN),
        })
    }

    /// The state that is being copied.
    pub fn source(&self) -> &Arc<dyn Durable> {
        &self.source
    }

    /// See [`StoreCopy::wrap`].
    pub fn wrap<'a>(&'a mut self, batch: &'a mut dyn Batch) -> impl Batch + 'a {
        self.copy.wrap(batch)
    }

    /// Copies about this many bytes. Returns whether the copy is complete.
    ///
    /// # Errors
    /// [`DefragmentError::DiskFull`] if the disk has no space for this step, or
    /// [`DefragmentError::Backend`] if reading the source or writing the copy fails.
    pub fn step(&mut self, bytes: usize) -> Result<bool, DefragmentError> {
        let usable = usable_bytes(&*self.file.files);
        if usable < self.step_bytes_min {
            return Err(DefragmentError::DiskFull);
        }
        let bytes = usable.min(bytes as u64) as usize;
        Ok(self.copy.step(&*self.source.read()?, bytes)?)
    }

    /// Syncs the complete copy. Returns its file, which is ready to be installed, and its state.
    ///
    /// # Errors
    /// [`DefragmentError::Backend`] if the copy cannot be synced or opened again. It is removed then.
    pub fn finish(self) -> Result<(NewStateFile, Arc<dyn Durable>), DefragmentError> {
        let Self { file, copy, .. } = self;
        let state = file.files.seal(&file.path, copy.into_target())?;
        Ok((file, state))
    }
}

fn usable_bytes(files: &dyn BackendFiles) -> u64 {
    let disk = files.state_disk_space();
    disk.map_or(u64::MAX, DiskSpace::usable_for_copy)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use parking_lot::Mutex;
    use quorate_storage::backend::Table;
    use quorate_testing::MemoryStore;

    use super::*;

    #[derive(Default)]
    struct OneFile {
        store: Arc<MemoryStore>,
        was_open_at_removal: Mutex<Option<bool>>,
        space: Option<DiskSpace>,
    }

    impl BackendFiles for OneFile {
        fn new_path(&self) -> PathBuf {
            "copy".into()
        }
        fn open(&self, _: &Path) -> Result<Arc<dyn Durable>, BackendError> {
            Ok(Arc::clone(&self.store) as _)
        }
        fn install(&self, _: &Path) -> Result<(), String> {
            unreachable!("the copy is abandoned")
        }
        fn state_disk_space(&self) -> Option<DiskSpace> {
            self.space
        }
        fn remove(&self, _: &Path) {
            *self.was_open_at_removal.lock() = Some(Arc::strong_count(&self.store) > 1);
        }
    }

    #[test]
    fn abandoned_copy_is_removed_before_it_is_closed() {
        let files = Arc::new(OneFile::default());
        drop(
            Defragmentation::begin(Arc::new(MemoryStore::default()), Arc::clone(&files) as _)
                .unwrap(),
        );
        assert_eq!(*files.was_open_at_removal.lock(), Some(true));
    }

    /// Regression: the last step failed, although the rest of the copy would have fitted.
    #[test]
    fn steps_shrink_to_the_usable_space() {
        const MIB: u64 = 1 << 20;
        let source = Arc::new(MemoryStore::default());
        let filled = source.commit(&mut |batch| {
            (0..12).try_for_each(|key| batch.append(Table::Token, &[key], &vec![0; MIB as usize]))
        });
        filled.unwrap();
        let total = 100 * MIB;
        let reserve = total - DiskSpace { free: total, total }.usable_for_copy();
        let free = reserve + 5 * MIB;
        let files = Arc::new(OneFile {
            space: Some(DiskSpace { free, total }),
            ..OneFile::default()
        });
        let mut running = Defragmentation {
            source,
            copy: StoreCopy::new(Arc::clone(&files.store) as _),
            file: NewStateFile::with_new_path(Arc::clone(&files) as _),
            step_bytes_min: STEP_BYTES_MIN,
        };
        assert!(!running.step(DEFRAGMENT_STEP_BYTES).unwrap());
        let copy = files.store.read().unwrap();
        assert_eq!(copy.scan(Table::Token, &[]).unwrap().count(), 5);
    }
}
