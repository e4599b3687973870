//! `backup restore`.

use std::{
    ffi::OsString,
    io::{self, Seek},
    path::{Path, PathBuf},
};

use jiff::{Timestamp, civil::DateTime, tz::TimeZone};
use quorate_backup::{Millis, Moment, Rebuilt, format_time};
use quorate_core::offline::backup::Source as RestoreSource;

use super::{source::Source, undo::Undo};
use crate::cmd::{
    snapshot::restore::RestoreTarget,
    support::{
        backup::path_of,
        context::Context,
        error::{CliError, Kind, note},
        key,
        output::{Output, row},
    },
};

/// The flags that describe a data directory.
const OF_DIRECTORY: [&str; 8] = [
    "data_dir",
    "name",
    "initial_advertise_peer_urls",
    "initial_cluster",
    "initial_cluster_token",
    "wal_dir",
    "bump_revision",
    "mark_compacted",
];

/// Restore a moment as a data directory or a snapshot, or undo the changes of a prefix
///
/// Without --at and --rev it takes the newest moment. For a cluster of several members, make one snapshot with --snapshot-file,
/// and restore that for each member.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    source: Source,

    /// Restore this time, such as 2026-03-01T14:02:59Z; without a zone it is local time
    #[arg(long, value_name = "TIME", value_parser = parse_time, conflicts_with = "rev")]
    at: Option<Millis>,

    /// Restore this revision
    #[arg(long, value_name = "REVISION", value_parser = clap::value_parser!(i64).range(1..))]
    rev: Option<i64>,

    /// Use only this history of `backup list`
    #[arg(long, value_name = "ID", value_parser = |id: &str| u64::from_str_radix(id, 16))]
    history: Option<u64>,

    #[command(flatten)]
    target: RestoreTarget,

    /// Write a snapshot to this new file instead of a data directory; etcd restores it too
    #[arg(long, value_name = "FILE", conflicts_with_all = OF_DIRECTORY)]
    snapshot_file: Option<PathBuf>,

    /// Write the keys of --prefix back into the running cluster, after showing the differences
    #[arg(long, requires = "prefix", conflicts_with = "snapshot_file", conflicts_with_all = OF_DIRECTORY)]
    into_cluster: bool,

    /// The keys to write back
    #[arg(long, value_name = "PREFIX", requires = "into_cluster")]
    prefix: Option<OsString>,

    /// Also delete the keys of the prefix that did not exist at that moment
    #[arg(long, requires = "into_cluster")]
    delete_added: bool,

    /// Only show the differences
    #[arg(long, requires = "into_cluster")]
    dry_run: bool,

    /// Do not ask at a terminal
    #[arg(long, requires = "into_cluster")]
    yes: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let output = context.output()?;
        let session = self.into_cluster.then(|| context.session()).transpose()?;
        // Mistakes are reported before the download.
        match &self.snapshot_file {
            Some(path) if path.symlink_metadata().is_ok() => {
                return Err(CliError::new(Kind::Io, format!("{} exists; remove it, or choose another name", path.display())));
            }
            Some(path) if !folder_of(path).is_dir() => {
                return Err(CliError::new(Kind::Io, format!("{} is no local folder", folder_of(path).display())));
            }
            None if session.is_none() => self.target.check()?,
            _ => output.check_rows()?,
        }
        let moment = self.at.map(Moment::Time).or(self.rev.map(Moment::Revision)).unwrap_or(Moment::Newest);
        let rebuilt = self.source.read(async |backup| backup.rebuild(moment, self.history).await).await?;
        note(format_args!(
            "read revision {} as of {}, from history {:x}",
            rebuilt.revision,
            format_time(rebuilt.time),
            rebuilt.history
        ));
        if let Some(session) = session {
            let prefix = key::bytes(self.prefix.unwrap_or_default());
            return Undo { prefix, deletes_added: self.delete_added, is_dry: self.dry_run, asks: !self.yes }
                .run(&session, rebuilt)
                .await;
        }
        match &self.snapshot_file {
            Some(path) => write_snapshot(rebuilt, path, &output),
            None => self.target.fill(&output, RestoreSource::Backup { path: path_of(&rebuilt.file), skip_hash_check: true }),
        }
    }
}

/// Writes the file, which gets its name when it is complete and on disk.
fn write_snapshot(Rebuilt { mut file, revision, time, .. }: Rebuilt, path: &Path, output: &Output) -> Result<(), CliError> {
    let folder = folder_of(path);
    let mut write = || {
        let mut part = tempfile::Builder::new().suffix(".part").tempfile_in(folder)?;
        file.rewind()?;
        io::copy(&mut file, part.as_file_mut())?;
        part.as_file().sync_all()?;
        part.persist_noclobber(path)?;
        std::fs::File::open(folder)?.sync_all()
    };
    write().map_err(CliError::of_file(path))?;
    let row = row!["file" => path.to_string_lossy(), "revision" => revision, "time" => format_time(time)];
    output.result(&format!("Snapshot saved at {}", path.display()), row)
}

fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn parse_time(text: &str) -> Result<Millis, String> {
    // A local time that a change of the clocks repeats or skips is refused.
    let local = || TimeZone::system().to_ambiguous_timestamp(text.parse::<DateTime>()?).unambiguous();
    let time = text.parse::<Timestamp>().or_else(|_| local());
    let time = time.map(Timestamp::as_millisecond).ok().filter(|time| *time > 0);
    time.ok_or_else(|| "expected a time after 1970, such as 2026-03-01T14:02:59Z or 2026-03-01T15:02:59+01:00".into())
}
