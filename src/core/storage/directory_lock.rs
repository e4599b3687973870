//! The lock that keeps other processes out of a data directory.

use std::{fs::File, io};

use rustix::fs::{FlockOperation, flock};

/// An exclusive lock on a file. Dropping it releases the lock.
#[derive(Debug)]
pub struct DirectoryLock(File);

impl DirectoryLock {
    /// Locks `file`. Returns `None` if it is locked already.
    pub(crate) fn take(file: File) -> io::Result<Option<Self>> {
        match flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Some(Self(file))),
            Err(rustix::io::Errno::WOULDBLOCK) => Ok(None),
            Err(other) => Err(other.into()),
        }
    }
}

impl Drop for DirectoryLock {
    /// Closing the file is not enough. A child process that another thread is just starting has a
    /// copy of its descriptor, which would keep the lock for a moment.
    fn drop(&mut self) {
        // After an error, the lock ends with the last descriptor.
        let _ = flock(&self.0, FlockOperation::Unlock);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression: a program that started other programs sometimes could not reopen its directory.
    #[test]
    fn copy_of_the_descriptor_does_not_keep_the_lock() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let take = || DirectoryLock::take(file.reopen().unwrap()).unwrap();
        let lock = take().unwrap();
        let _of_child = lock.0.try_clone().unwrap();
        assert!(take().is_none());
        drop(lock);
        assert!(take().is_some());
    }
}
