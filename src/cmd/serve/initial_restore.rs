//! `--initial-restore`: reads the newest restore point of a backup, for a member that founds a cluster.

use std::sync::Arc;

use anyhow::anyhow;
use quorate_backup::{RestorePoint, Store};
use quorate_core::startup::FetchSnapshot;

use super::{flags, settings::Settings};
use crate::cmd::{
    backup::source::{Source, parse_timeline},
    support::runtime::runtime,
};

/// Returns the function that downloads the backup, if one is given.
///
/// # Errors
/// If the flags can never work. A member with data reports that too, so that the mistake does not
/// show only after a disaster.
pub(super) fn fetcher(settings: &Settings) -> anyhow::Result<Option<FetchSnapshot>> {
    let url = settings.get(flags::INITIAL_RESTORE);
    if url.is_empty() {
        return Ok(None);
    }
    Store::check_place(&url).map_err(|error| anyhow!("--initial-restore: {error}"))?;
    let timeline = match settings.get(flags::INITIAL_RESTORE_TIMELINE).as_str() {
        "" => None,
        text => {
            Some(parse_timeline(text).map_err(|why| anyhow!("--initial-restore-timeline: {why}"))?)
        }
    };
    let source = Source {
        url,
        identity: Vec::from_iter(settings.get(flags::INITIAL_RESTORE_IDENTITY)),
        timeline,
    };
    Ok(Some(Arc::new(move || {
        let reading =
            source.read(async |backup| Ok(backup.rebuild(RestorePoint::Newest).await?.file));
        let runtime = runtime().map_err(|error| error.to_string())?;
        let file = runtime.block_on(reading);
        file.map_err(|error| with_flags_of_serve(&error.to_string()))
    })))
}

/// Renames the flags of `backup restore` in the text of an error.
fn with_flags_of_serve(text: &str) -> String {
    text.replace(" --timeline", " --initial-restore-timeline")
        .replace(" --identity", " --initial-restore-identity")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remedies_name_the_flags_of_serve() {
        let error = quorate_backup::Error::SeveralTimelines(Vec::new());
        let text = with_flags_of_serve(&error.to_string());
        assert!(text.contains("with --initial-restore-timeline"), "{text}");
    }
}
