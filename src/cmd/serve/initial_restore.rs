//! `--initial-restore`: reads the newest moment of a backup, for a member that founds a cluster.

use std::sync::Arc;

use anyhow::anyhow;
use quorate_backup::{Moment, Store};
use quorate_core::startup::FetchSnapshot;

use super::{flags, settings::Settings};
use crate::cmd::{
    backup::source::{Source, parse_history},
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
    let history = match settings.get(flags::INITIAL_RESTORE_HISTORY).as_str() {
        "" => None,
        text => {
            Some(parse_history(text).map_err(|why| anyhow!("--initial-restore-history: {why}"))?)
        }
    };
    let source = Source {
        url,
        identity: Vec::from_iter(settings.get(flags::INITIAL_RESTORE_IDENTITY)),
        history,
    };
    Ok(Some(Arc::new(move || {
        let reading = source.read(async |backup| Ok(backup.rebuild(Moment::Newest).await?.file));
        let runtime = runtime().map_err(|error| error.to_string())?;
        let file = runtime.block_on(reading);
        file.map_err(|error| with_flags_of_serve(&error.to_string()))
    })))
}

/// Renames the flags of `backup restore` in the text of an error.
fn with_flags_of_serve(text: &str) -> String {
    text.replace(" --history", " --initial-restore-history")
        .replace(" --identity", " --initial-restore-identity")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remedies_name_the_flags_of_serve() {
        let error = quorate_backup::Error::SeveralHistories(Vec::new());
        let text = with_flags_of_serve(&error.to_string());
        assert!(text.contains("with --initial-restore-history"), "{text}");
    }
}
