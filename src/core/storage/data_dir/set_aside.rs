//! Makes way for a new member in a used data directory, without deleting data.
//!
//! ```text
//! member/               the files in use
//! set-aside/N/member/   earlier files; `set-aside/N` is a complete data directory
//! staging/member/       files that a restore or a recovery is writing
//! ```

use std::{
    fs,
    path::{Path, PathBuf},
};

use super::{
    error::{DataDirError, Result},
    files::{io_error, make_dir, sync_dir},
    locked::DataDir,
    paths::member_dir,
};

/// How many directories are kept. At the limit, the member stops until an operator removes one.
const SET_ASIDE_MAX: usize = 3;
const FOLDER: &str = "set-aside";

/// Returns the data directories that were set aside.
pub fn directories(root: &Path) -> Vec<PathBuf> {
    places(root)
        .filter(|dir| member_dir(dir).exists())
        .collect()
}

/// Returns the path for the next directory that is set aside.
///
/// # Errors
/// [`DataDirError::TooManySetAside`] if 3 directories are set aside already.
pub fn next_place(root: &Path) -> Result<PathBuf> {
    let free = places(root).find(|dir| !member_dir(dir).exists());
    free.ok_or_else(|| DataDirError::TooManySetAside {
        path: root.join(FOLDER).display().to_string(),
        count: SET_ASIDE_MAX,
    })
}

/// Moves the files of a stopped member, with its log, to [`next_place`]. After a crash it can be
/// called again.
///
/// # Errors
/// [`DataDirError::Locked`] if the member still runs, [`DataDirError::Io`] if the files cannot be
/// moved, and those of [`next_place`] and [`super::check_layout`].
pub fn set_aside(root: &Path, wal_dir: Option<&Path>) -> Result<()> {
    let place = next_place(root)?;
    let dir = DataDir::lock(root, wal_dir)?;
    dir.move_log_inside()?;
    make_dir(&place)?;
    move_member(root, &place)?;
    tracing::warn!(to = %place.display(), "set the old data of this member aside");
    Ok(())
}

/// Lets `fill` write a data directory at another path, and then moves its files into `root`
/// atomically. `root` must have no member's files.
///
/// # Errors
/// Those of `fill`. [`DataDirError::Io`] if the folder `staging` cannot be removed, or its files
/// cannot be moved, for example because `root` has a member's files.
pub fn fill_atomically<E: From<DataDirError>>(
    root: &Path,
    fill: impl FnOnce(&Path) -> std::result::Result<(), E>,
) -> std::result::Result<(), E> {
    let staging = root.join("staging");
    if staging.exists() {
        // An interrupted attempt has left a copy, whose source still exists.
        fs::remove_dir_all(&staging).map_err(io_error(&staging))?;
    }
    fill(&staging)?;
    move_member(&staging, root)?;
    Ok(fs::remove_dir(&staging).map_err(io_error(&staging))?)
}

fn places(root: &Path) -> impl Iterator<Item = PathBuf> {
    (1..=SET_ASIDE_MAX).map(|number| root.join(FOLDER).join(number.to_string()))
}

fn move_member(from: &Path, to: &Path) -> Result<()> {
    fs::rename(member_dir(from), member_dir(to)).map_err(io_error(&member_dir(to)))?;
    sync_dir(to)?;
    sync_dir(from)
}
