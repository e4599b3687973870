//! Converts data of the layouts 8 and 9, which builds before 0.1.0 have written. No other module
//! knows what they look like.
//!
//! | part | layout 8 | layout 9 | result |
//! |---|---|---|---|
//! | log | files of `raft-engine` ([`engine_log`]) | as today | the entries after the applied index |
//! | state file | two trees of records | the same | three trees |
//! | format of the cluster | 5 | 6 to 12 | that of 0.1.0, so that it can run the member too |
//!
//! Each member converts its own directory, whatever it has applied. The state keeps its applied
//! index, and the log keeps the term, the vote and all later entries. So Raft sees an ordinary
//! restart. [`rules`] makes sure that those entries do here what they have done on other members.
//! Earlier entries cannot be checked, so they are cut. A member that needs them gets a snapshot.
//!
//! [`copy`] writes the result as a new directory, and changes no old file. A start then puts it in
//! place ([`exchange`]). Commands that only read use a temporary copy.

mod copy;
mod engine_log;
mod exchange;
mod rules;

use std::{fs::File, path::Path};

use quorate_state::membership::Membership;
use quorate_storage::{
    backend::{BackendError, Durable, Lmdb},
    data_dir::{DataDirError, StoredIdentity, is_of_witness, lock_if_present, read_any_identity},
    directory_lock::DirectoryLock,
};
use tempfile::TempDir;

pub(crate) use self::copy::raise_format;
use crate::{
    error::{OfflineError, io_at},
    support::data_paths::DataPaths,
};

/// The layout whose log was written by `raft-engine`.
const ENGINE_LAYOUT: u32 = 8;
/// The layouts that are converted, each with a commit of Quorate that reads it.
const LAYOUTS: [(u32, &str); 2] = [(ENGINE_LAYOUT, "7a36b9fb"), (9, "f0e917de")];

/// Returns whether [`convert`] has work in a data directory.
pub fn needs_conversion(root: &Path) -> bool {
    old_identity(root).is_some() || exchange::staging_dir(root).exists()
}

/// Converts a directory in place, or completes an interrupted conversion.
///
/// # Errors
/// If the directory is in use or damaged, or the disk lacks space. It is unchanged after
/// [`OfflineError::NotConverted`]. After any other error, or a crash, the next call continues.
pub fn convert(paths: &DataPaths) -> Result<(), OfflineError> {
    let root = &paths.data_dir;
    // A copy of a directory may lack this file.
    let lock_file = root.join("member/LOCK");
    let created = File::options().create(true).append(true).open(&lock_file);
    created.map_err(io_at(&lock_file))?;
    let _lock = lock_if_present(root)?;

    if let Some(old) = old_identity(root) {
        tracing::info!(layout = old.layout, "converting the data directory");
        if is_of_witness(root) {
            return exchange::convert_witness(root, old);
        }
        exchange::remove_staging_dir(root)?;
        if let Err(error) = copy::write(paths, &old, &exchange::staging_dir(root)) {
            exchange::remove_staging_dir(root)?;
            return Err(not_converted(root, &old, error));
        }
        exchange::begin(root, old)?;
    }
    exchange::finish(paths)
}

/// A converted copy in `TMPDIR`. Its files can be used for as long as they are open.
pub(crate) struct TemporaryCopy {
    pub folder: TempDir,
    /// Keeps members out of the original.
    pub lock: Option<DirectoryLock>,
}

/// Converts a copy of a directory. Returns `None` unless it has one of the old layouts.
pub(crate) fn temporary_copy(paths: &DataPaths) -> Result<Option<TemporaryCopy>, OfflineError> {
    let root = &paths.data_dir;
    if old_identity(root).is_none() {
        return Ok(None);
    }
    let lock = lock_if_present(root)?;
    // A member may have converted it just before the lock was taken.
    let Some(old) = old_identity(root) else {
        return Ok(None);
    };
    if is_of_witness(root) {
        let path = root.display().to_string();
        return Err(DataDirError::Witness { path }.into());
    }
    let folder = tempfile::tempdir().map_err(OfflineError::Scratch)?;
    copy::write(paths, &old, folder.path()).map_err(|error| not_converted(root, &old, error))?;
    Ok(Some(TemporaryCopy { folder, lock }))
}

/// Opens a state file without its log, for reading. An old one is converted in `TMPDIR`.
pub(crate) fn open_state_file(path: &Path) -> Result<Lmdb, OfflineError> {
    let opened = Lmdb::open_read_only(path).and_then(|state| {
        Membership::load(state.read()?.as_ref())?;
        Ok(state)
    });
    match opened {
        Err(BackendError::OlderLayout { .. } | BackendError::OlderFormat { .. }) => {
            let folder = tempfile::tempdir().map_err(OfflineError::Scratch)?;
            copy::copy_state(path, &folder.path().join("state.mdb"))
        }
        opened => Ok(opened?),
    }
}

/// Returns the identity of a directory that has one of the [`LAYOUTS`]. Whatever opens any other
/// directory reports its errors.
fn old_identity(root: &Path) -> Option<StoredIdentity> {
    let identity = read_any_identity(root).ok()??;
    commit_for(identity.layout).map(|_| identity)
}

fn commit_for(layout: u32) -> Option<&'static str> {
    let found = LAYOUTS.iter().find(|(known, _)| *known == layout);
    found.map(|(_, commit)| *commit)
}

fn not_converted(root: &Path, old: &StoredIdentity, error: OfflineError) -> OfflineError {
    OfflineError::NotConverted {
        path: root.display().to_string(),
        layout: old.layout,
        reason: error.to_string(),
        commit: commit_for(old.layout).expect("only these layouts are converted"),
    }
}
