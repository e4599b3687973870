//! The files by which `quorate recover in-place` and a running member agree on a recovery.
//!
//! The best survivor of a lost quorum writes `recovery-offered`. The command renames it to
//! `recovery-requested`. So no recovery can be requested from any other member, and the right to
//! request one is the right to write the data directory.

use std::{fs, path::Path};

use super::{
    error::Result,
    files::{io_error, read_file, replace_file},
    moves::remove_files,
    paths::member_dir,
};

const OFFERED: &str = "recovery-offered";
const REQUESTED: &str = "recovery-requested";

/// Offers a recovery. `silent` names the members whose data is unknown.
///
/// # Errors
/// `DataDirError::Io` if the offer cannot be written or synced.
pub fn offer(root: &Path, silent: &str) -> Result<()> {
    replace_file(&member_dir(root), OFFERED, silent.as_bytes())
}

/// Returns the silent members of the offer, if there is one.
///
/// # Errors
/// `DataDirError::Io` if the offer exists but cannot be read.
pub fn offered(root: &Path) -> Result<Option<String>> {
    let bytes = read_file(&member_dir(root).join(OFFERED))?;
    Ok(bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
}

/// Turns the offer into a request.
///
/// # Errors
/// `DataDirError::Io` if there is no offer, or its file cannot be renamed.
pub fn request(root: &Path) -> Result<()> {
    let offer = member_dir(root).join(OFFERED);
    fs::rename(&offer, member_dir(root).join(REQUESTED)).map_err(io_error(&offer))
}

/// Returns whether a recovery from this directory is requested and not finished.
pub fn is_requested(root: &Path) -> bool {
    member_dir(root).join(REQUESTED).exists()
}

/// Makes a request durable, so that the next start completes an interrupted recovery.
///
/// # Errors
/// `DataDirError::Io` if the request cannot be written or synced.
pub fn accept(root: &Path) -> Result<()> {
    replace_file(&member_dir(root), REQUESTED, b"")
}

/// Removes the offer and the request.
///
/// # Errors
/// `DataDirError::Io` if they cannot be removed durably. A missing file is no error.
pub fn withdraw(root: &Path) -> Result<()> {
    remove_files(&[OFFERED, REQUESTED].map(|name| member_dir(root).join(name)))
}
