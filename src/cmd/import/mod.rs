//! `import`: writes the keys of an export.

mod input;

use std::{
    num::NonZeroU32,
    path::{Path, PathBuf},
};

use indicatif::ProgressBar;
use input::Input;
use quorate_backup::{Error, scratch_file};
use quorate_client::Client;
use quorate_tools::keys::{
    import::{self, Counts, Import, ImportError, ImportOptions},
    spool::Spool,
};
use quorate_tools::reason::Reason;
use quorate_values::key_files::Line;

use super::support::{
    context::Session,
    error::{CliError, Kind, note},
    keys::progress::{self, RateLimit},
    output::row,
};

/// Write the keys of an export to the cluster
///
/// All lines are checked before the first write. Keys that already have their value are
/// not written again. So to resume an interrupted import, run the same command again. A TTL of the
/// HTTP keys API ends at its original time, and what has expired since the export is skipped.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// JSON, YAML or CSV with "key" and "value", or - for standard input
    file: PathBuf,

    /// What to do with a key or directory that exists with another value or TTL
    #[arg(long, value_name = "ACTION", default_value = "fail")]
    existing: Existing,

    /// What to do with a key that had a lease
    #[arg(long, value_name = "ACTION", default_value = "fail")]
    leased: Leased,

    /// What to do with a key or directory that has a TTL of the HTTP keys API
    #[arg(long, value_name = "ACTION", default_value = "keep")]
    expiring: Expiring,

    /// Limit of keys per second
    #[arg(long, value_name = "N")]
    rate: Option<NonZeroU32>,

    /// Check and count the changes, and write nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Existing {
    Fail,
    Skip,
    Overwrite,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Leased {
    /// Write nothing
    Fail,
    /// Leave it out, so that locks and registrations do not last for ever
    Skip,
    /// Write it without a lease
    Permanent,
    /// Attach it to the same lease, which must exist
    Keep,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Expiring {
    /// Write it with its TTL, which etcd cannot do
    Keep,
    /// Leave it out, and all that is in such a directory
    Skip,
    /// Write it without a TTL, unless it has expired
    Permanent,
}

impl Args {
    pub(crate) async fn run(self, Session { client, output }: &Session) -> Result<(), CliError> {
        let mut job = Import::new(client, self.options());
        let done = progress::until_signal(Box::pin(self.import(client, &mut job))).await;
        let counts = job.counts;
        let Counts {
            written, unchanged, ..
        } = counts;
        if done.is_err() && written > 0 {
            note(format_args!(
                "Wrote at least {}. Run the command again to resume.",
                progress::keys(written)
            ));
        }
        done?;
        self.warn_of_skipped(&counts);

        let verb = if self.dry_run { "Would write" } else { "Wrote" };
        let skipped = counts.existing + counts.leased + counts.expiring;
        let what = progress::keys_and_directories(written, counts.written_directories);
        let row = row![
            "written" => written,
            "directories" => counts.written_directories,
            "unchanged" => unchanged,
            "skipped" => skipped,
            "dry_run" => self.dry_run,
        ];
        output.result(
            &format!("{verb} {what}; {unchanged} unchanged, {skipped} skipped"),
            row,
        )
    }

    fn warn_of_skipped(&self, counts: &Counts) {
        if counts.leased > 0 {
            note(format_args!(
                "Warning: skipped {} with a lease",
                progress::keys(counts.leased)
            ));
        }
        if counts.expiring > 0 {
            let reason = if self.expiring == Expiring::Skip {
                "with a TTL"
            } else {
                "whose TTL has ended"
            };
            note(format_args!(
                "Warning: skipped {} {reason}",
                progress::keys(counts.expiring)
            ));
        }
        if counts.unsupported_directories > 0 {
            note(
                "Warning: etcd and a cluster in etcd mode have no directories, so empty ones are \
                 left out",
            );
        }
    }

    fn options(&self) -> ImportOptions {
        ImportOptions {
            existing: match self.existing {
                Existing::Fail => import::Existing::Fail,
                Existing::Skip => import::Existing::Skip,
                Existing::Overwrite => import::Existing::Overwrite,
            },
            leased: match self.leased {
                Leased::Fail => import::Leased::Fail,
                Leased::Skip => import::Leased::Skip,
                Leased::Permanent => import::Leased::Permanent,
                Leased::Keep => import::Leased::Keep,
            },
            expiring: match self.expiring {
                Expiring::Keep => import::Expiring::Keep,
                Expiring::Skip => import::Expiring::Skip,
                Expiring::Permanent => import::Expiring::Permanent,
            },
        }
    }

    /// Checks all lines, and then writes them unless this is a dry run.
    async fn import(&self, client: &Client, job: &mut Import<'_>) -> Result<(), CliError> {
        let open = || Input::open(&self.file, client.options().request_bytes_max);
        let mut input = open().await?;
        let can_read_twice = self.file != Path::new("-") && self.file.is_file();
        let mut spool = if can_read_twice || self.dry_run {
            None
        } else {
            Some(Spool::new(scratch_file()?))
        };

        let mut check = Import::checking(client, self.options()).await?;
        let bar = progress::bar("Checking", None);
        let read_and_keep = async || {
            let line = input.next().await?;
            if let (Some(spool), Some(line)) = (&mut spool, &line) {
                spool.push(line).map_err(Error::Scratch)?;
            }
            Ok(line)
        };
        feed(&mut check, read_and_keep, None, &bar).await?;
        if self.dry_run {
            job.counts = check.counts;
            return Ok(());
        }
        let lines = bar.position();
        drop((bar, check));

        let bar = progress::bar("Importing", Some(lines));
        if let Some(spool) = spool {
            let mut kept = spool.into_lines().map_err(Error::Scratch)?;
            let read = async || Ok(kept.read().map_err(Error::Scratch)?);
            feed(job, read, self.rate, &bar).await
        } else {
            let mut input = open().await?;
            feed(job, async || input.next().await, self.rate, &bar).await
        }
    }
}

/// Passes all lines to an import, at most `rate` in a second.
async fn feed(
    job: &mut Import<'_>,
    mut next_line: impl AsyncFnMut() -> Result<Option<Line>, CliError>,
    rate: Option<NonZeroU32>,
    bar: &ProgressBar,
) -> Result<(), CliError> {
    let mut limit = RateLimit::new(rate);
    while let Some(line) = next_line().await? {
        bar.inc(1);
        if !job.fits(&line) || job.pending() == limit.step() {
            limit.admit(job.pending()).await;
            job.write().await?;
        }
        job.add(line)?;
    }
    limit.admit(job.pending()).await;
    Ok(job.finish().await?)
}

impl From<ImportError> for CliError {
    fn from(error: ImportError) -> Self {
        let existing_hint = "Use --existing=overwrite or --existing=skip.";
        let expiring_hint = "Use --expiring=skip or --expiring=permanent.";
        let leased_hint =
            "Use --leased=skip or --leased=permanent, or --leased=keep if the lease exists.";
        let (kind, hint) = match error {
            ImportError::Client(error) => return error.into(),
            ImportError::Leased(_) | ImportError::LeaseMissing(..) => (Kind::Unmet, leased_hint),
            ImportError::KeyExists(_)
            | ImportError::KeyRepeated(_)
            | ImportError::DirectoryExists(_) => (Kind::Unmet, existing_hint),
            ImportError::TtlUnsupported(_) => (Kind::Unsupported, expiring_hint),
            ImportError::TtlNeedsPath(_) => (Kind::Unmet, expiring_hint),
        };
        let exists = hint == existing_hint;
        let failure = Self::caused(kind, error).hint(hint);
        if exists {
            failure.because(Reason::AlreadyExists)
        } else {
            failure
        }
    }
}
