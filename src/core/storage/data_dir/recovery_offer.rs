//! The files by which `quorate recover in-place` and a running member agree on a recovery.
//!
//! A member that could replace its lost cluster writes `recovery-offered`. The command renames it to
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

/// What an operator must know before a recovery. The file has one line for each field.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Offer {
    /// The names of the members whose data is unknown; may be empty.
    pub silent: String,
    /// A sentence about the writes that may be lost; may be empty.
    pub loss: String,
}

/// Offers a recovery.
///
/// # Errors
/// `DataDirError::Io` if the offer cannot be written or synced.
pub fn offer(root: &Path, Offer { silent, loss }: &Offer) -> Result<()> {
    let text = format!("{silent}\n{loss}");
    replace_file(&member_dir(root), OFFERED, text.as_bytes())
}

/// Returns the offer, if there is one.
///
/// # Errors
/// `DataDirError::Io` if the offer exists but cannot be read.
pub fn offered(root: &Path) -> Result<Option<Offer>> {
    let Some(bytes) = read_file(&member_dir(root).join(OFFERED))? else {
        return Ok(None);
    };
    let text = String::from_utf8_lossy(&bytes);
    let (silent, loss) = text.rsplit_once('\n').unwrap_or((&text, ""));
    Ok(Some(Offer {
        silent: silent.to_owned(),
        loss: loss.to_owned(),
    }))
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
