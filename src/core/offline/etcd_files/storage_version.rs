//! Changes the storage version of an etcd member's directory, so that another etcd accepts it.
//!
//! Versions 3.5 to 3.7 differ only in the row `storageVersion`, which 3.5 lacks. The database is
//! copied with the new row, and the copy replaces it atomically.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{BufWriter, Write},
    os::unix::fs::{MetadataExt, fchown},
    path::Path,
};

use quorate_state::etcd::EtcdFileError;
use quorate_storage::{
    bbolt::{Buckets, Database, measure, write},
    data_dir,
};

use super::file::open;
use crate::{
    error::{OfflineError, at},
    support::{disk_space, files::sync_folder},
};

const META: &[u8] = b"meta";
const VERSION: &[u8] = b"storageVersion";

type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

/// What [`set_storage_version`] has done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VersionChange {
    Changed,
    UpToDate,
    /// The directory is quorate's, whose format does not depend on etcd's version.
    NotNeeded,
}

/// Sets the version, such as `3.6.0`. `None` stands for 3.5.
///
/// # Errors
/// If the directory is in use or damaged. Without `force`, also if it is older than 3.5.
pub fn set_storage_version(
    dir: &Path,
    version: Option<&str>,
    force: bool,
) -> Result<VersionChange, OfflineError> {
    if data_dir::is_used(dir) && !data_dir::etcd_files::has_etcd_files(dir, None)? {
        return Ok(VersionChange::NotNeeded);
    }
    let folder = dir.join("member/snap");
    let path = dir.join("member/snap/db");
    let database = open(&path, false)?;
    let mut meta = meta_rows(&database).map_err(at(&path))?;
    let old = meta.remove(VERSION);
    // etcd stores the term since 3.5, and the version since 3.6.
    let is_before_3_5 = old.is_none() && !meta.contains_key(&b"term"[..]);
    if is_before_3_5 && !force {
        return Err(OfflineError::NoStorageVersion {
            path: path.display().to_string(),
        });
    }
    if old.as_deref() == version.map(str::as_bytes) {
        return Ok(VersionChange::UpToDate);
    }
    if let Some(version) = version {
        meta.insert(VERSION.to_vec(), version.into());
    }

    let bytes = measure(|to| copy(&database, &meta, to)).map_err(at(&path))?;
    disk_space::check_file(&path, bytes)?;
    let replace = || {
        // etcd removes leftovers with this prefix at its start.
        let new = tempfile::Builder::new()
            .prefix("db.tmp.")
            .tempfile_in(&folder)?;
        let owner = path.metadata()?;
        let created = new.as_file().metadata()?;
        // A file system without owners may refuse the call.
        if (created.uid(), created.gid()) != (owner.uid(), owner.gid()) {
            fchown(new.as_file(), Some(owner.uid()), Some(owner.gid()))?;
        }
        let mut out = BufWriter::new(new.reopen()?);
        write(&mut out, bytes, |to| copy(&database, &meta, to))?;
        out.flush()?;
        new.as_file().sync_all()?;
        new.persist(&path).map_err(|failure| failure.error)?;
        Ok::<_, EtcdFileError>(())
    };
    replace().map_err(at(&path))?;
    sync_folder(&folder)?;
    Ok(VersionChange::Changed)
}

fn meta_rows(database: &Database<File>) -> Result<Rows, EtcdFileError> {
    let mut rows = Rows::new();
    let mut cursor = database
        .bucket(META)?
        .ok_or(EtcdFileError::NoBucket("meta"))?;
    while let Some((key, value)) = cursor.next()? {
        rows.insert(key.to_vec(), value.to_vec());
    }
    Ok(rows)
}

/// Copies all buckets, with `meta` in place of the bucket of that name.
fn copy(database: &Database<File>, meta: &Rows, to: &mut dyn Buckets) -> Result<(), EtcdFileError> {
    for name in database.buckets()? {
        to.bucket(&name)?;
        if name == META {
            meta.iter()
                .try_for_each(|(key, value)| to.row(key, value))?;
        } else if let Some(mut cursor) = database.bucket(&name)? {
            while let Some((key, value)) = cursor.next()? {
                to.row(key, value)?;
            }
        }
    }
    Ok(())
}
