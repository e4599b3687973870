//! The snapshots of a backup: the files of `snapshot save` with the origins of their revisions.

use std::{
    fs::File,
    io::{self, BufWriter, Read, Seek, SeekFrom, Write},
    os::unix::fs::FileExt,
};

use quorate_state::etcd::{
    EtcdFileError, NativeBackup, Users, check_version, export, export_history, revision_of_file,
};
use quorate_storage::{
    backend::{BackendError, Durable, Lmdb},
    bbolt::{self, BboltError, Buckets, Database, digest},
    writeback::PacedWriter,
};

use super::{
    copy::copy_plain,
    encryption::{PublicKeys, SecretKeys},
};
use crate::{
    error::{Error, Result},
    names::{Millis, Object},
    store::{BUFFER_BYTES, SnapshotFile, Upload, scratch_file},
};

/// A snapshot that a server has sent, and whose checksum is right.
pub(crate) struct Received {
    pub(crate) is_native: bool,
    revision: i64,
    /// See [`Snapshot::digest`].
    digest: u64,
}

/// A checked snapshot in etcd's format.
pub(crate) struct Snapshot {
    pub(crate) database: Database<File>,
    pub(crate) revision: i64,
    /// The first 8 bytes of its SHA-256, or the checksum of the native snapshot that it is made of.
    digest: u64,
}

impl Received {
    /// Reads a whole snapshot to check it, and returns it with its users.
    pub(crate) fn check(file: &SnapshotFile) -> Result<(Self, Users)> {
        let unusable = |error: EtcdFileError| Error::Received(error.to_string());
        if let Some(mut native) = NativeBackup::open(file.handle()?).map_err(unusable)? {
            let received = Self {
                is_native: true,
                revision: native.status.revision,
                digest: native.status.hash.into(),
            };
            return Ok((received, native.users().map_err(unusable)?));
        }
        let Snapshot {
            database,
            revision,
            digest,
        } = Snapshot::open(file.handle()?).map_err(unusable)?;
        let users = Users::read(&database).map_err(unusable)?;
        let received = Self {
            is_native: false,
            revision,
            digest,
        };
        Ok((received, users))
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
}

impl Snapshot {
    /// Decrypts and checks a stored snapshot. A native one is converted.
    pub(crate) fn unpack(object: &Object, mut file: File, keys: &SecretKeys) -> Result<Self> {
        if object.is_encrypted {
            file.rewind()?;
            let stored = std::mem::replace(&mut file, scratch_file()?);
            copy_plain(object, keys.decrypt(object, stored)?.by_ref(), &mut file)?;
        }
        let damaged = |error| object.damaged(error);
        let snapshot = match NativeBackup::open(file.try_clone()?).map_err(damaged)? {
            Some(native) => {
                Self::convert(native).map_err(|error| conversion_error(object, error))?
            }
            None => Self::open(file).map_err(damaged)?,
        };
        if snapshot.revision != object.last || snapshot.digest != object.digest {
            return Err(object.damaged("it has the contents of another object"));
        }
        Ok(snapshot)
    }

    /// Writes the data of a native snapshot to a temporary file in etcd's format.
    fn convert(mut native: NativeBackup<File>) -> Result<Self, EtcdFileError> {
        let state = temporary_state()?;
        native.copy_to(&state, &mut |_| {})?;

        let disk = state.read()?;
        let fill = |file: &mut dyn Buckets| {
            export(disk.as_ref(), file)?;
            export_history(disk.as_ref(), file)
        };
        let mut file = BufWriter::with_capacity(BUFFER_BYTES, tempfile::tempfile()?);
        bbolt::write(&mut file, bbolt::measure(fill)?, fill)?;
        Ok(Self {
            database: Database::open(file.into_inner().map_err(io::Error::from)?)?,
            revision: native.status.revision,
            digest: native.status.hash.into(),
        })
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

/// Creates an empty state in a file without a name, so that nothing remains of it after a kill.
pub(crate) fn temporary_state() -> Result<Lmdb, EtcdFileError> {
    let folder = tempfile::tempdir()?;
    Ok(Lmdb::open_unsynced(&folder.path().join("state.mdb"))?)
}

/// Tells the failure of a temporary file from damage of the snapshot that was copied to it.
pub(crate) fn conversion_error(snapshot: &Object, error: EtcdFileError) -> Error {
    match error {
        error if error.is_disk_full() => Error::Scratch(io::ErrorKind::StorageFull.into()),
        EtcdFileError::File(BboltError::Io(error)) => Error::Scratch(error),
        EtcdFileError::Backend(
            error @ (BackendError::Io { .. }
            | BackendError::DiskFault { .. }
            | BackendError::Lmdb { .. }),
        ) => Error::Scratch(io::Error::other(error)),
        error => snapshot.damaged(error),
    }
}
