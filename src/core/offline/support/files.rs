//! Writes files and folders durably.

use std::{
    fs::File,
    io::{BufWriter, Write},
    os::unix::fs::OpenOptionsExt,
    path::Path,
};

use quorate_state::etcd::EtcdFileError;

use crate::error::{OfflineError, at, io_at};

/// Creates or replaces a file that only its owner can read, lets `fill` write it, and syncs it.
pub(crate) fn create_file(
    path: &Path,
    fill: impl FnOnce(&mut dyn Write) -> Result<(), EtcdFileError>,
) -> Result<(), OfflineError> {
    let file = File::options()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(path)
        .map_err(io_at(path))?;
    let mut writer = BufWriter::new(&file);
    fill(&mut writer).map_err(at(path))?;
    writer.flush().map_err(io_at(path))?;
    file.sync_all().map_err(io_at(path))
}

/// Makes the names in a folder durable, after a file was created or renamed there.
pub(crate) fn sync_folder(folder: &Path) -> Result<(), OfflineError> {
    File::open(folder)
        .and_then(|folder| folder.sync_all())
        .map_err(io_at(folder))
}

/// Returns the folder that contains a file. For a bare name, that is the current directory.
pub(crate) fn folder_of(file: &Path) -> &Path {
    match file.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        _ => Path::new("."),
    }
}
