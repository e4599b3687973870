//! `--initial-restore`: the backup with which a member founds a cluster.

use std::path::{Path, PathBuf};

use quorate_core::startup::FetchSnapshot;

use super::{flags, settings::Settings};

/// The values of `--initial-restore` and of the flags that belong to it.
#[derive(Debug)]
pub struct InitialRestore {
    pub url: String,
    /// Empty if the backup must have only one timeline.
    pub timeline: String,
    /// The file with the key of an encrypted backup.
    pub identity: Option<PathBuf>,
}

/// The access to backups. The program provides it, because the command `backup` needs the same.
#[derive(Clone, Copy)]
pub struct Backups {
    /// Returns the function that downloads the backup, or an error if the flags can never work.
    pub fetcher: fn(InitialRestore) -> anyhow::Result<FetchSnapshot>,
    /// Returns the URL of a backup without the parts that may be secret.
    pub without_secrets: fn(&str) -> String,
}

/// Returns the function that downloads the backup, if a cluster is to be founded with one.
///
/// # Errors
/// If the flags can never work. A member with data reports that too, so that the mistake does not
/// show only after a disaster.
pub(super) fn fetcher(
    settings: &Settings,
    backups: Backups,
    marker: Option<&Path>,
) -> anyhow::Result<Option<FetchSnapshot>> {
    let restore = InitialRestore {
        url: settings.get(flags::INITIAL_RESTORE),
        timeline: settings.get(flags::INITIAL_RESTORE_TIMELINE),
        identity: settings.get(flags::INITIAL_RESTORE_IDENTITY),
    };
    if restore.url.is_empty() {
        return Ok(None);
    }
    let fetch = (backups.fetcher)(restore)?;
    let is_wanted =
        !settings.get(flags::INITIAL_RESTORE_AFTER_LOSS) || marker.is_some_and(Path::is_file);
    Ok(is_wanted.then_some(fetch))
}
