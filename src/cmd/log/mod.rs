//! `log`: lists the changes of a key or a prefix, with their time, author and cause.
//!
//! - [`History`] reads them. A backup with gaps has one for each of its parts.
//! - [`period`] limits them to `--since` and `--until`.
//! - [`selection`] applies `--author`, and drops what two parts have in common.
//! - [`rows`] prints them, or [`authors`] counts them.

mod authors;
mod period;
mod rows;
mod selection;

use std::ffi::OsString;

use bytes::Bytes;
use quorate_backup::{Millis, format_time};
use quorate_client::{Watch, gotext::quote};
use quorate_tools::{keys::history::History, reason::Reason};

use self::{authors::Authors, period::Period, rows::Printer, selection::Selection};
use super::support::{
    context::{Context, Session},
    error::{CliError, Kind, note},
    key,
};

const ADD_PREFIX: &str = "For the keys that begin with this one, add --prefix.";

/// List the changes of a key or a prefix with their time, author and cause, oldest first
///
/// The list begins at the last compaction. With a backup as --source, it covers all that is kept.
/// With authentication on, only root sees authors. In JSON, `time` prefers the time that a Kubernetes
/// object names, and `recorded_time` is always the cluster's.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Key, which may have been deleted; without it, all keys
    #[arg(value_name = "KEY")]
    name: Option<OsString>,

    /// List the keys that begin with the key
    #[arg(long)]
    prefix: bool,

    #[command(flatten)]
    period: Period,

    /// Only the changes by this user, certificate or address
    #[arg(long, value_name = "NAME")]
    author: Option<String>,

    /// Only the last revisions
    #[arg(short = 'n', long, value_name = "COUNT")]
    last: Option<usize>,

    /// Then wait for further changes
    #[arg(short, long, conflicts_with_all = ["until", "by_author"])]
    follow: bool,

    /// Count the changes of each author, the busiest first
    #[arg(long)]
    by_author: bool,
}

/// A history without gaps.
struct Part {
    history: History,
    /// The time of its end, if a gap or another timeline follows.
    end: Option<Millis>,
}

impl Args {
    pub(crate) async fn run(self, session: &Session, context: &Context) -> Result<(), CliError> {
        self.period.check()?;
        if self.follow && context.source.is_some() {
            return Err(CliError::bad_args(
                "a source never changes, so it cannot be followed",
            ));
        }
        let keys = match self.name.clone().map(key::bytes) {
            None => Watch::prefix(Bytes::new()),
            Some(prefix) if self.prefix => Watch::prefix(prefix),
            Some(key) if key.is_empty() => return Err(CliError::bad_args("the key is empty")),
            Some(key) => Watch::key(key),
        };
        let is_range = !keys.range_end.is_empty();
        let mut parts = self.parts(session, context, keys).await?;
        let mut selection = Selection::new(self.author.clone(), self.by_author, parts.len() > 1);
        if !parts.iter().any(|part| part.history.has_origins) {
            selection.check_without_origins()?;
        }
        if let Some(count) = self.last {
            keep_last(&mut parts, count, selection.clone()).await?;
        }

        let mut printer = Printer::new(&session.output, is_range);
        let mut authors = Authors::default();
        let mut last_version = None;
        let mut exists = false;
        for Part { mut history, end } in parts {
            if self.follow {
                history.last = History::ENDLESS;
            }
            let mut reader = history.read();
            while let Some(batch) = reader.next().await? {
                if let Some(revision) = batch.compacted {
                    let is_only_part = end.is_none() && last_version.is_none();
                    self.period.report_compaction(revision, is_only_part)?;
                }
                for revision in &batch.revisions {
                    if !selection.admits(revision)? {
                        continue;
                    }
                    last_version = revision.changes.last().map(|kv| kv.version);
                    if self.by_author {
                        authors.count(revision);
                    } else {
                        printer.push(revision)?;
                    }
                }
                if self.follow {
                    printer.flush()?;
                }
            }
            if let Some(end) = end.map(format_time) {
                note(format_args!("A gap or another timeline follows {end}."));
            }
            exists = history.exists;
        }
        selection.finish()?;

        let is_filtered = self.period.is_limited() || self.author.is_some() || self.last == Some(0);
        match last_version {
            None if !is_filtered => return Err(self.no_history()),
            None if is_range => note("No change matches."),
            None => note(format_args!("No change matches. {ADD_PREFIX}")),
            Some(1..) if !is_range && !is_filtered && !exists => {
                note("The key no longer exists, but the backup lacks its deletion.");
            }
            Some(_) => {}
        }
        if self.by_author {
            return authors.print(&session.output);
        }
        printer.end()
    }

    /// Returns the parts of the history in the period, oldest first.
    async fn parts(
        &self,
        session: &Session,
        context: &Context,
        keys: Watch,
    ) -> Result<Vec<Part>, CliError> {
        let earlier = match &context.source {
            Some(source) => Box::pin(source.earlier_parts(&context.global)).await?,
            None => Vec::new(),
        };
        let mut parts = Vec::new();
        let earlier = earlier.into_iter().map(|(client, end)| (client, Some(end)));
        for (client, end) in earlier.chain([(session.client.clone(), None)]) {
            let mut history = History::of(&client, keys.clone()).await?;
            match self.period.limit(&mut history).await {
                Ok(()) => parts.push(Part { history, end }),
                Err(error) if end.is_none() && parts.is_empty() => return Err(error),
                Err(error) => note(format_args!("A part of the backup is left out: {error}.")),
            }
        }
        Ok(parts)
    }

    fn no_history(&self) -> CliError {
        let text = match &self.name {
            Some(name) => format!("{} has no history", quote(name.as_encoded_bytes())),
            None => "there is no history".to_owned(),
        };
        let error = CliError::new(Kind::General, text).because(Reason::NotFound);
        if self.name.is_some() && !self.prefix {
            return error.hint(ADD_PREFIX);
        }
        error
    }
}

/// Limits the parts to their last `count` selected revisions.
async fn keep_last(
    parts: &mut [Part],
    mut count: usize,
    mut selection: Selection,
) -> Result<(), CliError> {
    for Part { history, .. } in parts.iter_mut().rev() {
        count -= history
            .keep_last(count, |revision| selection.admits(revision))
            .await?;
    }
    Ok(())
}
