//! The snapshots of a backup: etcd's snapshot files, only encrypted.

use std::{
    fs::File,
    io::{self, Read, Seek, SeekFrom, Write},
    os::unix::fs::FileExt,
};

use quorate_state::etcd::{EtcdFileError, Users, check_version, revision_of_file};
use quorate_storage::{
    bbolt::{Database, digest},
    writeback::PacedWriter,
};

use super::{
    copy::copy_plain,
    encryption::{PublicKeys, SecretKeys},
};
use crate::{
    error::{Error, Result},
    names::{Millis, Object},
    store::{SnapshotFile, Upload, scratch_file},
};

/// A snapshot file whose SHA-256 is right. All its methods read the whole file.
pub(crate) struct Snapshot {
    pub(crate) database: Database<File>,
    pub(crate) revision: i64,
    /// The first 8 bytes of its SHA-256.
    digest: u64,
}

impl Snapshot {
    /// Checks the snapshot that a server has sent, and returns it with its users.
    pub(crate) fn received(file: &SnapshotFile) -> Result<(Self, Users)> {
        let unusable = |error: EtcdFileError| Error::Received(error.to_string());
        let snapshot = Self::open(file.handle()?).map_err(unusable)?;
        let users = Users::read(&snapshot.database).map_err(unusable)?;
        Ok((snapshot, users))
    }

    /// Makes the object from the `file` that was received. `place` is the open segment from before
    /// the request, and `time` is when the first bytes arrived.
    ///
    /// # Errors
    /// If the snapshot lacks revisions that were recorded before the request.
    pub(crate) fn pack(
        self,
        mut file: SnapshotFile,
        place: &Object,
        time: Millis,
        keys: &PublicKeys,
    ) -> Result<Upload> {
        let Self {
            revision, digest, ..
        } = self;
        if revision < place.last {
            return Err(Error::Received(format!(
                "it has revision {revision}, but {} was recorded before",
                place.last
            )));
        }
        if !keys.is_empty() {
            let encrypted = SnapshotFile::create()?;
            let mut encrypting = keys.encrypt(PacedWriter::new(encrypted.handle()?))?;
            file.rewind()?;
            io::copy(&mut file, &mut encrypting)?;
            encrypting.finish()?.flush()?;
            file = encrypted;
        }
        let bytes = file.seek(SeekFrom::End(0))?;
        let object = Object {
            is_snapshot: true,
            witness: 0,
            first: revision,
            last: revision,
            began: time,
            ended: time,
            digest,
            bytes,
            ..*place
        };
        Ok(Upload {
            object,
            contents: Box::new(file),
        })
    }

    /// Decrypts and checks a stored snapshot.
    pub(crate) fn unpack(object: &Object, mut file: File, keys: &SecretKeys) -> Result<Self> {
        if object.is_encrypted {
            file.rewind()?;
            let stored = std::mem::replace(&mut file, scratch_file()?);
            copy_plain(object, keys.decrypt(object, stored)?.by_ref(), &mut file)?;
        }
        let snapshot = Self::open(file).map_err(|error| object.damaged(error))?;
        if snapshot.revision != object.last || snapshot.digest != object.digest {
            return Err(object.damaged("it has the contents of another object"));
        }
        Ok(snapshot)
    }

    fn open(file: File) -> Result<Self, EtcdFileError> {
        digest::verify(&file)?;
        let mut digest = [0; 8];
        file.read_exact_at(
            &mut digest,
            file.metadata()?.len() - digest::DIGEST_BYTES as u64,
        )?;
        let database = Database::open(file)?;
        check_version(&database)?;
        Ok(Self {
            revision: revision_of_file(&database)?,
            database,
            digest: u64::from_be_bytes(digest),
        })
    }
}
