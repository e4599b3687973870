//! Writes a backup that arrives in pieces to a file.
//!
//! The pieces go to a temporary file beside it. The file gets its name only when its checksum is
//! correct and it is on disk.

use std::{
    fs::{self, File, TryLockError},
    io::{self, Write},
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

use crc32c::Crc32cWriter;
use quorate_state::etcd::NATIVE_MAGIC;
use quorate_storage::{bbolt::digest::DigestWriter, writeback::PacedWriter};

use crate::{
    error::{OfflineError, io_at},
    support::{
        disk_space,
        files::{folder_of, sync_folder},
    },
};

/// A backup that is being saved. Dropping it removes the temporary file.
pub struct IncomingBackup {
    path: PathBuf,
    temporary: PathBuf,
    file: PacedWriter,
    /// That of the pieces before `last`.
    checksum: Checksum,
    /// The newest piece. It is written only when the next one arrives, because it may be the
    /// checksum, which does not cover itself.
    last: Vec<u8>,
}

/// The checksum of each format.
enum Checksum {
    Etcd(Box<DigestWriter<io::Sink>>),
    Native(Crc32cWriter<io::Sink>),
}

impl Checksum {
    fn add(&mut self, bytes: &[u8]) -> io::Result<()> {
        match self {
            Self::Etcd(digest) => digest.write_all(bytes),
            Self::Native(crc) => crc.write_all(bytes),
        }
    }

    /// Returns the bytes with which the file must end.
    fn encode(&self) -> Vec<u8> {
        match self {
            Self::Etcd(digest) => digest.digest().into(),
            Self::Native(crc) => crc.crc32c().to_be_bytes().into(),
        }
    }
}

impl IncomingBackup {
    /// Creates the temporary file for the backup that begins with the piece `first`. `expected` is
    /// the size of the backup in bytes.
    ///
    /// # Errors
    /// If the file cannot be created, or there is not enough space.
    pub fn create(path: &Path, expected: u64, first: &[u8]) -> Result<Self, OfflineError> {
        let mut temporary = path.as_os_str().to_owned();
        temporary.push(".part");
        let temporary = PathBuf::from(temporary);
        disk_space::check_file(path.parent().unwrap_or(path), expected)?;
        let file = create_locked(&temporary).map_err(io_at(&temporary))?;
        let checksum = if first.starts_with(NATIVE_MAGIC) {
            Checksum::Native(Crc32cWriter::new(io::sink()))
        } else {
            Checksum::Etcd(Box::new(DigestWriter::new(io::sink())))
        };
        Ok(Self {
            path: path.to_path_buf(),
            temporary,
            file: PacedWriter::uncached(file),
            checksum,
            last: first.to_vec(),
        })
    }

    /// Returns whether it is a native backup.
    pub fn is_native(&self) -> bool {
        matches!(self.checksum, Checksum::Native(_))
    }

    /// Adds a piece. The last piece must be the checksum alone.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn add(&mut self, piece: &[u8]) -> Result<(), OfflineError> {
        self.checksum
            .add(&self.last)
            .and_then(|()| self.file.write_all(&self.last))
            .map_err(io_at(&self.temporary))?;
        piece.clone_into(&mut self.last);
        Ok(())
    }

    /// Checks the checksum and syncs the file. Returns its temporary name, under which it can be read.
    ///
    /// # Errors
    /// [`OfflineError::Unfinished`] if the checksum is missing, [`OfflineError::DamagedInTransit`]
    /// if it is wrong, or an I/O error.
    pub fn complete(&mut self) -> Result<&Path, OfflineError> {
        let expected = self.checksum.encode();
        if self.last.len() != expected.len() {
            return Err(OfflineError::Unfinished);
        }
        if self.last != expected {
            return Err(OfflineError::DamagedInTransit);
        }
        let file = &mut self.file;
        file.write_all(&self.last)
            .and_then(|()| file.sync())
            .map_err(io_at(&self.temporary))?;
        // A shared lock admits readers, and still keeps other commands from saving here. Some file
        // systems have no locks.
        let _ = self.file.file().try_lock_shared();
        Ok(&self.temporary)
    }

    /// Gives the file its name, after [`Self::complete`] has succeeded.
    ///
    /// # Errors
    /// If the file cannot be renamed.
    pub fn finish(self) -> Result<(), OfflineError> {
        fs::rename(&self.temporary, &self.path).map_err(io_at(&self.path))?;
        sync_folder(folder_of(&self.path))
    }
}

/// Creates a file, unless another command writes to one of this name. The lock keeps two commands
/// from mixing their bytes.
fn create_locked(path: &Path) -> io::Result<File> {
    // A leftover is not reused. It may be a link, or be readable by other users.
    if let Ok(leftover) = File::open(path) {
        lock(&leftover, path)?;
        fs::remove_file(path)?;
    }
    let file = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    lock(&file, path)?;
    Ok(file)
}

fn lock(file: &File, path: &Path) -> io::Result<()> {
    // Some file systems have no locks. A backup must work there too.
    let is_taken = matches!(file.try_lock(), Err(TryLockError::WouldBlock));
    if is_taken || !has_name(file, path) {
        return Err(io::Error::other(
            "another command saves a snapshot under this name; wait for it, or choose another name",
        ));
    }
    Ok(())
}

/// Returns whether `path` still names the open file. Another command may have renamed it.
fn has_name(file: &File, path: &Path) -> bool {
    match (file.metadata(), fs::metadata(path)) {
        (Ok(open), Ok(named)) => open.ino() == named.ino(),
        _ => false,
    }
}

impl Drop for IncomingBackup {
    fn drop(&mut self) {
        if has_name(self.file.file(), &self.temporary) {
            // If the removal fails, the next attempt replaces the file.
            let _ = fs::remove_file(&self.temporary);
        }
    }
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::digest::{SHA256, digest};

    use super::*;

    #[test]
    fn two_snapshots_cannot_be_saved_under_one_name_at_a_time() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("snapshot.db");
        let _first = IncomingBackup::create(&path, 44, b"").unwrap();
        assert!(IncomingBackup::create(&path, 44, b"").is_err());
    }

    #[test]
    fn leftover_of_an_earlier_attempt_is_not_written_to() {
        let dir = tempfile::tempdir().unwrap();
        let other = dir.path().join("other");
        fs::write(&other, "kept").unwrap();
        std::os::unix::fs::symlink(&other, dir.path().join("snapshot.db.part")).unwrap();
        IncomingBackup::create(&dir.path().join("snapshot.db"), 44, b"").unwrap();
        assert_eq!(fs::read(other).unwrap(), b"kept");
    }

    #[test]
    fn only_a_complete_snapshot_gets_its_name() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("snapshot.db");
        let save = |pieces: &[&[u8]]| {
            let mut incoming = IncomingBackup::create(&path, 44, pieces[0]).unwrap();
            for piece in &pieces[1..] {
                incoming.add(piece).unwrap();
            }
            incoming.complete()?;
            incoming.finish()
        };
        let sum = digest(&SHA256, b"first second");
        assert!(matches!(
            save(&[b"first ", b"second"]),
            Err(OfflineError::Unfinished)
        ));
        assert!(matches!(
            save(&[b"first ", b"Second", sum.as_ref()]),
            Err(OfflineError::DamagedInTransit)
        ));
        let crc = crc32c::crc32c(b"quorate snapshot rows").to_be_bytes();
        assert!(matches!(
            save(&[NATIVE_MAGIC, b" Rows", &crc]),
            Err(OfflineError::DamagedInTransit)
        ));
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
        save(&[NATIVE_MAGIC, b" rows", &crc]).unwrap();
        save(&[b"first ", b"second", sum.as_ref()]).unwrap();
        assert_eq!(
            fs::read(&path).unwrap(),
            [b"first second", sum.as_ref()].concat()
        );
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
        let error = IncomingBackup::create(&path, u64::MAX, b"").err().unwrap();
        assert!(matches!(error, OfflineError::NoSpace { .. }), "{error}");
    }
}
