//! `import`: writes the keys of an export.

mod input;

use std::{
    num::NonZeroU32,
    path::{Path, PathBuf},
};

use input::Input;
use quorate_client::Client;
use quorate_tools::keys::{
    import::{self, Counts, Import, ImportError, ImportOptions},
    tree::{self, TreeEntries},
};

use super::support::{
    context::Session,
    error::{CliError, Kind, note},
    keys::progress::{self, RateLimit},
    output::row,
};

/// Write the keys of an export to the cluster
///
/// The syntax of a file is checked before the first write. Keys that already have their value are
/// not written again. So to resume an interrupted import, run the same command again. A TTL of the
/// HTTP keys API ends at its original time, and what has expired since the export is skipped.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Lines of JSON with "key" and "value", or - for standard input
    file: PathBuf,

    /// What to do with a key or directory that exists with another value or TTL
    #[arg(long, value_name = "ACTION", default_value = "fail")]
    existing: Existing,

    /// What to do with a key that had a lease
    #[arg(long, value_name = "ACTION", default_value = "skip")]
    leased: Leased,

    /// What to do with a key or directory that has a TTL of the HTTP keys API
    #[arg(long, value_name = "ACTION", default_value = "keep")]
    expiring: Expiring,

    /// Limit of keys per second
    #[arg(long, value_name = "N")]
    rate: Option<NonZeroU32>,

    /// Count the changes, and write nothing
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
        let done = progress::until_signal(Box::pin(self.import_file(client, &mut job))).await;
        let counts = job.counts;
        let Counts {
            written, unchanged, ..
        } = counts;
        if done.is_err() && written > 0 && !self.dry_run {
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
                "Warning: skipped {} with a lease; see --leased",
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
                Leased::Skip => import::Leased::Skip,
                Leased::Permanent => import::Leased::Permanent,
                Leased::Keep => import::Leased::Keep,
            },
            expiring: match self.expiring {
                Expiring::Keep => import::Expiring::Keep,
                Expiring::Skip => import::Expiring::Skip,
                Expiring::Permanent => import::Expiring::Permanent,
            },
            dry_run: self.dry_run,
        }
    }

    async fn import_file(&self, client: &Client, job: &mut Import<'_>) -> Result<(), CliError> {
        let bar = progress::bar("Importing", self.check_file(client).await?);
        let mut input = Input::open(&self.file, client.options().request_bytes_max).await?;
        let mut limit = RateLimit::new(self.rate);
        while let Some(line) = input.next().await? {
            bar.inc(1);
            if !job.fits(&line) || job.pending() == limit.step() {
                limit.admit(job.pending()).await;
                job.write().await?;
            }
            job.add(line);
        }
        limit.admit(job.pending()).await;
        Ok(job.write().await?)
    }

    /// Parses the input and counts its lines, if it can be read twice. Fails if the cluster cannot
    /// keep its TTLs.
    async fn check_file(&self, client: &Client) -> Result<Option<u64>, CliError> {
        let file = &self.file;
        if file == Path::new("-") || !file.is_file() {
            return Ok(None);
        }
        let mut input = Input::open(file, client.options().request_bytes_max).await?;
        let bar = progress::bar("Checking", None);
        let mut with_ttl = None;
        while let Some(line) = input.next().await? {
            bar.inc(1);
            if self.expiring == Expiring::Keep && line.ttl.is_some_and(|ttl| !tree::has_passed(ttl))
            {
                with_ttl.get_or_insert(line.put.key);
            }
        }
        if let Some(key) = with_ttl
            && TreeEntries::of_keys(client, vec![key.clone()], 0)
                .await?
                .is_unsupported
        {
            return Err(ImportError::TtlUnsupported(key).into());
        }
        Ok(Some(bar.position()))
    }
}

impl From<ImportError> for CliError {
    fn from(error: ImportError) -> Self {
        let existing_hint = "Use --existing=overwrite or --existing=skip.";
        let expiring_hint = "Use --expiring=skip or --expiring=permanent.";
        let (kind, hint) = match error {
            ImportError::Client(error) => return error.into(),
            ImportError::KeyExists(_) | ImportError::DirectoryExists(_) => {
                (Kind::Unmet, existing_hint)
            }
            ImportError::TtlUnsupported(_) => (Kind::Unsupported, expiring_hint),
            ImportError::TtlNeedsPath(_) => (Kind::Unmet, expiring_hint),
        };
        Self::caused(kind, error).hint(hint)
    }
}
