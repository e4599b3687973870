//! `--since` and `--until`: which revisions are listed.

use quorate_backup::now;
use quorate_client::Client;
use quorate_tools::{keys::history::History, reason::Reason};

use crate::cmd::support::{
    args::time::Time,
    error::{CliError, Kind, note},
    point::{Lookup, Point, cluster_millis, local_text},
};

#[derive(Debug, clap::Args)]
pub(super) struct Period {
    /// Begin at this time or revision, such as 14:02 or 5m
    #[arg(long, value_name = "TIME")]
    since: Option<Point>,

    /// End at this time or revision
    #[arg(long, value_name = "TIME")]
    until: Option<Point>,
}

impl Period {
    pub(super) fn is_limited(&self) -> bool {
        self.since.is_some() || self.until.is_some()
    }

    /// Refuses a period that ends before it begins.
    pub(super) fn check(&self) -> Result<(), CliError> {
        let (since, until) = match (&self.since, &self.until) {
            (Some(Point::Revision(since)), Some(Point::Revision(until))) if since > until => {
                (since.to_string(), until.to_string())
            }
            (Some(Point::Time(since)), Some(Point::Time(until))) => {
                let now = now();
                let since = since.millis(now).map_err(CliError::bad_args)?;
                let until = until.millis(now).map_err(CliError::bad_args)?;
                if since <= until {
                    return Ok(());
                }
                (local_text(since), local_text(until))
            }
            _ => return Ok(()),
        };
        let text = format!("--since means {since}, which is after --until, {until}");
        Err(CliError::bad_args(text).hint("To list all up to now, leave out --until."))
    }

    /// Limits a history to the period.
    ///
    /// # Errors
    /// The cluster has no times, the period begins in the future, or it ends before the known times.
    pub(super) async fn limit(&self, history: &mut History) -> Result<(), CliError> {
        let client = &history.client;
        let last = match &self.until {
            None => History::ENDLESS,
            Some(Point::Revision(revision)) => *revision,
            Some(Point::Time(time)) => {
                let millis = cluster_millis(client, time).await?;
                Lookup::of(client, millis).await?.revision()?
            }
        };
        history.first = match &self.since {
            None => 1,
            Some(Point::Revision(revision)) => (*revision).max(1),
            Some(Point::Time(time)) => first_known_since(client, time).await?,
        };
        if history.first - 1 > last {
            return Err(CliError::bad_args("--since is after --until"));
        }
        history.last = history.last.min(last);
        Ok(())
    }

    /// Reports that the history before a revision is missing. That is an error if it has the whole
    /// period, and no other part of a backup can have it.
    pub(super) fn report_compaction(
        &self,
        revision: i64,
        is_only_part: bool,
    ) -> Result<(), CliError> {
        if is_only_part && matches!(self.until, Some(Point::Revision(until)) if until < revision) {
            let text = format!("the history before revision {revision} has been compacted");
            return Err(CliError::new(Kind::General, text).because(Reason::Compacted));
        }
        note(format_args!(
            "The history before revision {revision} has been compacted."
        ));
        Ok(())
    }
}

/// Returns the first revision from a time on. If the known times begin later, it reports that, and
/// returns the first revision that has one.
async fn first_known_since(client: &Client, time: &Time) -> Result<i64, CliError> {
    let millis = cluster_millis(client, time).await?;
    let before = Lookup::of(client, millis - 1).await?.in_past()?;
    let oldest = before.found.oldest_revision;
    let reason = match before.revision() {
        Ok(revision) => return Ok(revision + 1),
        Err(error) if oldest == 0 => return Err(error),
        Err(_) if before.is_limited_by_compaction() => "The history before it has been compacted",
        Err(_) => "The times before it are unknown",
    };
    note(format_args!(
        "The list begins only at {}, with revision {oldest}. {reason}.",
        local_text(before.found.oldest_millis.cast_signed())
    ));
    Ok(oldest)
}
