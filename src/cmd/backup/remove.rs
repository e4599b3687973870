//! `backup remove`.

use std::io::{self, IsTerminal};

use quorate_backup::{Catalog, Error, History, StretchKind, now};

use super::source::parse_history_id;
use crate::cmd::support::{
    backup::open_store,
    error::{CliError, Kind, note},
    output::{Output, row},
    terminal::confirm,
};

/// A history may still be written if its last moment is younger. `backup run` saves one at least every 30 s.
const RUNNING_MILLIS: i64 = 60_000;

/// Delete all objects of one history
///
/// A new history begins when a cluster is restored or replaced. `backup run` never deletes the last moment of the old one,
/// because it may be the only copy of the data. Remove it when you are sure that you do not need it.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The backup: a local folder, or a URL that begins with s3://, gs:// or az://
    #[arg(value_name = "URL")]
    url: String,

    /// The history of `backup list` to delete
    #[arg(long, value_name = "ID", value_parser = parse_history_id)]
    history: u64,

    /// Do not ask; without a terminal, nothing is deleted unless this is given
    #[arg(long)]
    yes: bool,
}

impl Args {
    pub(crate) async fn run(self, output: &Output) -> Result<(), CliError> {
        output.check_rows()?;
        let store = open_store(&self.url, false)?;
        let catalog = Catalog::read(&store).await?;
        let histories = catalog.histories();
        let history = histories.iter().find(|history| history.id == self.history).ok_or(Error::NoHistory(self.history))?;
        let stretches = catalog.stretches();
        if !stretches.iter().any(|stretch| stretch.kind == StretchKind::Complete && stretch.history != history.id) {
            let error = CliError::new(Kind::Unmet, "no other history can be restored, so nothing was deleted");
            return Err(error.hint("Wait until `quorate backup run` has saved a snapshot of the present cluster."));
        }
        let is_recent = |other: &&History| (now() - other.times[1]).abs() < RUNNING_MILLIS;
        if histories.iter().rfind(is_recent) == Some(history) {
            let error = CliError::new(Kind::Unmet, "`quorate backup run` may still write this history, so nothing was deleted");
            return Err(error.hint("Stop that process, and run this command again after a minute."));
        }
        note(format_args!("history {history}"));
        let is_confirmed = self.yes || (io::stdin().is_terminal() && confirm("Delete it permanently?")?);
        if !is_confirmed {
            return Err(CliError::new(Kind::Unmet, "nothing was deleted").hint("Give --yes to delete this history."));
        }
        let count = store.remove_history(&catalog, history.id).await?;
        let id = format!("{:x}", history.id);
        output.result(&format!("Deleted {count} objects of history {id}"), row!["history" => id.clone(), "objects" => count])
    }
}
