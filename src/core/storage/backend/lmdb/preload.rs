//! Reads a whole state file into the system's cache, in order and in large requests.
//!
//! After a reboot, a list would otherwise wait for the disk at nearly each record. A disk with
//! 3,000 operations a second delivers 12 MB a second in this way, and ten times as much in order.

use std::{
    fs::File,
    io,
    num::NonZero,
    os::unix::fs::FileExt,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use super::read_ahead::STEP_BYTES;

/// Bytes that are read at a time. A sync of the log waits behind one such read.
const CHUNK_BYTES: u64 = 1 << 20;

/// The reading of one file. While it exists, reads of records and nodes also request their
/// surroundings, which are about to be read anyway.
pub struct Preload {
    file: File,
    /// Shared with the open store.
    is_running: Arc<AtomicBool>,
}

impl Preload {
    pub(super) fn new(file: File, is_running: Arc<AtomicBool>) -> Self {
        is_running.store(true, Ordering::Relaxed);
        Self { file, is_running }
    }

    /// Reads the file until its end, or until the store is closed. Returns the number of bytes.
    /// Calls `pause` after each chunk of 1 MiB.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn run(self, mut pause: impl FnMut()) -> io::Result<u64> {
        let length = self.file.metadata()?.len();
        let mut at = 0;
        while at < length && Arc::strong_count(&self.is_running) > 1 {
            let end = length.min(at + CHUNK_BYTES);
            // Linux cuts the advice to the largest request of the disk, and skips cached pages.
            for start in (at..end).step_by(STEP_BYTES) {
                let bytes = NonZero::new(end - start).expect("the range excludes its end");
                quorate_platform::start_reading(&self.file, start, bytes)?;
            }
            // This waits for the chunk. A file that was replaced meanwhile may be shorter by now.
            if self.file.read_at(&mut [0], end - 1)? == 0 {
                break;
            }
            at = end;
            pause();
        }
        Ok(at)
    }
}

impl Drop for Preload {
    fn drop(&mut self) {
        self.is_running.store(false, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use crate::backend::{Durable, Lmdb, Table};

    #[test]
    fn preload_covers_the_file_and_ends_with_the_store() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("db");
        let lmdb = Lmdb::open(&path).unwrap();
        let value = vec![1; 3 << 20];
        lmdb.commit(&mut |batch| batch.put(Table::Meta, b"k", &value))
            .unwrap();
        let [first, second] = [(); 2].map(|()| lmdb.preload().unwrap().unwrap());
        let mut pauses = 0;
        let bytes = first.run(|| pauses += 1).unwrap();
        assert_eq!(bytes, path.metadata().unwrap().len());
        assert_eq!(pauses, bytes.div_ceil(super::CHUNK_BYTES));
        drop(lmdb);
        assert_eq!(second.run(|| {}).unwrap(), 0);
    }
}
