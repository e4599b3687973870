//! `backup restore`.

use std::{ffi::OsString, path::PathBuf};

use quorate_backup::{
    Backup, Millis, RestorePoint,
    undo::{LaterChanges, Namespace, Past, Selection, Undo, parse_name, parse_root},
};
use quorate_core::offline::etcd_files::Source as RestoreSource;

use super::snapshot_file::SnapshotFile;
use crate::cmd::{
    snapshot::restore::RestoreTarget,
    support::{
        args::time::parse_time,
        backup_args::{BackupArgs, report},
        context::{Context, Session},
        error::CliError,
        key,
        keys::undo::Dialogue,
        point::Point,
    },
};

/// The flags that describe a data directory.
const OF_DIRECTORY: [&str; 9] = [
    "data_dir",
    "name",
    "initial_advertise_peer_urls",
    "initial_cluster",
    "initial_cluster_token",
    "wal_dir",
    "bump_revision",
    "mark_compacted",
    "keep_revision",
];

/// Make a data directory or a snapshot from a restore point, or bring back a prefix or a Kubernetes
/// namespace
///
/// Without --at and --rev it takes the newest restore point. If several timelines could be meant, it lists
/// them and asks for --timeline.
///
/// For a cluster of several members, make one snapshot with --snapshot-file, and restore that for
/// each member. A data directory gets a revision above all that clients have seen, so that their
/// watches end and they read again.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("selection")
    .conflicts_with("snapshot_file")
    .conflicts_with_all(OF_DIRECTORY))]
pub(crate) struct Args {
    #[command(flatten)]
    source: BackupArgs,

    /// Restore this time, such as 2026-03-01T14:02:59Z or "20m ago"; without a zone it is local time
    #[arg(long, value_name = "TIME", value_parser = parse_time, conflicts_with = "rev")]
    at: Option<Millis>,

    /// Restore this revision
    #[arg(long, value_name = "REVISION", value_parser = Point::positive)]
    rev: Option<Point>,

    #[command(flatten)]
    target: RestoreTarget,

    /// Write a snapshot to this new file, pipe or - instead of a data directory; etcd restores it too
    #[arg(long, value_name = "FILE", conflicts_with_all = OF_DIRECTORY)]
    snapshot_file: Option<PathBuf>,

    /// Write the keys of --prefix back into the running cluster, after listing the differences
    #[arg(long, requires = "selection")]
    into_cluster: bool,

    /// The keys to write back
    #[arg(
        long,
        value_name = "PREFIX",
        group = "selection",
        requires = "into_cluster"
    )]
    prefix: Option<OsString>,

    /// Write all keys back, in place of --prefix
    #[arg(long, group = "selection", requires = "into_cluster")]
    all: bool,

    /// Write this namespace and its objects back into the running cluster; by default as they were
    /// before its deletion
    #[arg(long, value_name = "NAME", group = "selection", value_parser = parse_name)]
    kubernetes_namespace: Option<String>,

    /// The prefix of the keys of Kubernetes, which is --etcd-prefix of its API server
    #[arg(
        long,
        value_name = "PREFIX",
        default_value = "/registry",
        requires = "selection"
    )]
    kubernetes_prefix: String,

    /// Also delete the keys of the prefix or namespace that did not exist at that restore point
    #[arg(long, requires = "selection")]
    delete_added: bool,

    /// Show how the values differ, including secret ones
    #[arg(long, requires = "selection")]
    show_values: bool,

    /// Only list the differences
    #[arg(long, requires = "selection")]
    dry_run: bool,

    /// Do not ask; without a terminal, nothing is written unless this is given
    #[arg(long, requires = "selection")]
    yes: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        if let Some(selection) = self.selection() {
            return self.undo(&context.session()?, selection).await;
        }
        let output = context.output()?;
        // Mistakes are reported before the download.
        let snapshot_file = match &self.snapshot_file {
            Some(path) => {
                output.check_rows()?;
                Some(SnapshotFile::open(path).await?)
            }
            None => {
                self.target.check_for_point()?;
                None
            }
        };
        let point = self.named_point()?.unwrap_or(RestorePoint::Newest);
        let rebuilt = self
            .source
            .read(async |backup| Ok(backup.rebuild(point).await?))
            .await?;
        report(&rebuilt);
        match snapshot_file {
            Some(file) => file.write(rebuilt, &output),
            None => self.target.fill(
                &output,
                RestoreSource::Backup {
                    path: quorate_platform::path_of(&rebuilt.file),
                    skip_hash_check: true,
                },
                true,
            ),
        }
    }

    /// Writes keys back into the running cluster.
    async fn undo(&self, session: &Session, selection: Selection) -> Result<(), CliError> {
        session.output.check_rows()?;
        let present_namespace = match &selection {
            Selection::Namespace(namespace) => namespace.read_present(&session.client).await?,
            Selection::Prefix(_) => None,
        };
        let rebuild = async |mut backup: Backup<'_>| {
            let point = match (self.named_point()?, &selection) {
                (Some(point), _) => point,
                (None, Selection::Namespace(namespace)) => {
                    namespace
                        .point_before_deletion(&mut backup, present_namespace.as_ref())
                        .await?
                }
                (None, Selection::Prefix(_)) => RestorePoint::Newest,
            };
            Ok(backup.rebuild(point).await?)
        };
        let rebuilt = self.source.read(rebuild).await?;
        report(&rebuilt);
        let undo = Undo {
            selection,
            kubernetes_root: parse_root(&self.kubernetes_prefix),
            deletes_added: self.delete_added,
            later_changes: LaterChanges::Overwrite,
        };
        let dialogue = Dialogue {
            past_name: "that restore point".into(),
            shows_values: self.show_values,
            is_dry: self.dry_run,
            asks: !self.yes,
        };
        let past = Past::of_backup(&undo, rebuilt)?;
        dialogue.run(session, &undo, past).await
    }

    fn named_point(&self) -> Result<Option<RestorePoint>, CliError> {
        let other = self.rev.as_ref().map(Point::restore_point).transpose()?;
        Ok(self.at.map(RestorePoint::Time).or(other))
    }

    /// The keys to write back into the cluster, if that is the target.
    fn selection(&self) -> Option<Selection> {
        let namespace = self
            .kubernetes_namespace
            .clone()
            .map(|name| Namespace::new(name, parse_root(&self.kubernetes_prefix)));
        let everything = self.all.then(OsString::new);
        let prefix = self.prefix.clone().or(everything).map(key::bytes);
        namespace
            .map(Selection::Namespace)
            .or(prefix.map(Selection::Prefix))
    }
}
