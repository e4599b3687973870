//! Opens a snapshot, a backup or a data directory, and serves it in this process.

use std::path::{Path, PathBuf};

use quorate_backup::{
    Backup, Millis, Object, Rebuilt, RestorePoint, Store, StretchKind, TimelineChoice,
};
use quorate_client::{Client, Dialer};
use quorate_core::{offline::read_only::ReadOnlyState, startup::View};
use rustix::process::{Resource, Rlimit, setrlimit};
use tokio::sync::OnceCell;

use super::flags::{Revisions, SourceFlags};
use crate::cmd::support::{
    args::global::Global,
    backup::{failure, local_path, progress_bar, warn_if_lagging},
    backup_args::{BackupArgs, report},
    error::{CliError, Kind, note},
    snapshot_file::{names_snapshot, with_file},
};

/// A source that is being served.
#[derive(Debug)]
pub(crate) struct Source {
    dialer: Dialer,
    /// `None` unless it is a continuous backup.
    backup: Option<OpenBackup>,
}

/// The restore point of a backup that is being served.
#[derive(Debug)]
struct OpenBackup {
    /// As the user has named it.
    args: BackupArgs,
    timeline: u64,
    /// The backup may have grown since it was opened.
    revision: i64,
    time: Millis,
    /// Leads to the history before the restore point. It is downloaded when a command needs it.
    history: OnceCell<History>,
}

/// The revisions that lead to a restore point.
#[derive(Debug)]
struct History {
    dialer: Dialer,
    /// The objects that have kept it from beginning earlier.
    damaged: Vec<Object>,
}

impl Source {
    /// Opens the path or URL `place` for a command that reads `revisions`.
    ///
    /// # Errors
    /// The source is missing, damaged or in use, no key opens it, or it lacks the restore point.
    pub(crate) async fn open(
        place: &Path,
        flags: SourceFlags,
        revisions: Revisions,
    ) -> Result<Self, CliError> {
        if !flags.identity.is_empty() {
            forbid_core_dumps()?;
        }
        let place = local_path(place.to_owned())?;
        if flags.wal_dir.is_some() && !place.join("member").is_dir() {
            return Err(CliError::bad_args(
                "only a data directory has a separate log",
            ));
        }
        if is_backup(&place).await? {
            let point = flags.point()?;
            let url = place.to_string_lossy().into_owned();
            let args = BackupArgs::new(url, flags.identity, flags.timeline);
            return Box::pin(Self::of_backup(args, point, revisions)).await;
        }
        let name = place.to_string_lossy();
        if flags.point()?.is_some() || flags.timeline.is_some() {
            let text = format!("{name} is no continuous backup, so it has no restore points");
            return Err(CliError::bad_args(text)
                .hint("To read an earlier revision or time that it still has, give --rev."));
        }
        let open = |path: PathBuf| {
            let dialer = serve(&name, &path, flags.wal_dir.as_deref())?;
            warn_if_lagging(&path);
            Ok(dialer)
        };
        let dialer = if place.is_dir() {
            open(place.clone())?
        } else {
            Box::pin(with_file(place.clone(), &flags.identity, open)).await?
        };
        Ok(Self {
            dialer,
            backup: None,
        })
    }

    /// Opens a continuous backup at a restore point, by default its newest.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub(crate) async fn of_backup(
        args: BackupArgs,
        named_point: Option<RestorePoint>,
        revisions: Revisions,
    ) -> Result<Self, CliError> {
        let rebuild = async |mut backup: Backup<'_>| {
            if revisions == Revisions::Retained && named_point.is_none() {
                backup.choose(TimelineChoice::Newest)?;
            }
            let (point, with_history) = match (named_point, revisions) {
                (None, Revisions::One(revision)) => point_for(&backup, revision),
                _ => (
                    named_point.unwrap_or(RestorePoint::Newest),
                    revisions != Revisions::Last,
                ),
            };
            if !with_history {
                return Ok((backup.rebuild(point).await?, None));
            }
            let rebuilt = backup.rebuild_with_history(point).await?;
            Ok((rebuilt, Some(backup.damaged().to_vec())))
        };
        let (rebuilt, damaged) = args.read(rebuild).await?;
        report(&rebuilt);
        let dialer = serve_rebuilt(&args, &rebuilt)?;
        let history = damaged.map(|damaged| History {
            dialer: dialer.clone(),
            damaged,
        });
        let backup = OpenBackup {
            args,
            timeline: rebuilt.timeline,
            revision: rebuilt.revision,
            time: rebuilt.time,
            history: OnceCell::new_with(history),
        };
        Ok(Self {
            dialer,
            backup: Some(backup),
        })
    }

    /// Serves the parts of a backup that a gap or another timeline separates from its restore point.
    /// Returns a client for each, with the time of its end, oldest first.
    ///
    /// # Errors
    /// The store fails, or `TMPDIR` lacks space.
    pub(crate) async fn earlier_parts(
        &self,
        global: &Global,
    ) -> Result<Vec<(Client, Millis)>, CliError> {
        let Some(open) = &self.backup else {
            return Ok(Vec::new());
        };
        let damaged = &open.history().await?.damaged;
        // The choice of the newest timeline does not exclude those before it.
        let only = open
            .args
            .timeline
            .filter(|it| *it != TimelineChoice::Newest);
        let args = open.args.with_timeline(only);
        let rebuild =
            async |backup: Backup<'_>| Ok(backup.rebuild_parts_before(open.time, damaged).await?);
        let parts = args.read(rebuild).await?.into_iter();
        parts
            .map(|part| Ok((client_of(serve_rebuilt(&args, &part)?, global)?, part.time)))
            .collect()
    }

    /// Returns a client for reading `revisions`, with the limits in `global`.
    ///
    /// # Errors
    /// As [`Self::dialer_for`].
    pub(crate) async fn client(
        &self,
        global: &Global,
        revisions: Revisions,
    ) -> Result<Client, CliError> {
        client_of(self.dialer_for(revisions).await?, global)
    }

    /// Returns the dialer for a command that reads `revisions`.
    ///
    /// # Errors
    /// The earlier revisions of a backup cannot be downloaded.
    pub(super) async fn dialer_for(&self, revisions: Revisions) -> Result<Dialer, CliError> {
        let needs_history = |backup: &&OpenBackup| match revisions {
            Revisions::Last => false,
            Revisions::One(revision) => revision < backup.revision,
            Revisions::All | Revisions::Retained => true,
        };
        match self.backup.as_ref().filter(needs_history) {
            Some(backup) => Ok(backup.history().await?.dialer.clone()),
            None => Ok(self.dialer.clone()),
        }
    }
}

impl OpenBackup {
    async fn history(&self) -> Result<&History, CliError> {
        let rebuild = async |mut backup: Backup<'_>| {
            let point = RestorePoint::Revision(self.revision);
            let rebuilt = backup.rebuild_with_history(point).await?;
            Ok((rebuilt, backup.damaged().to_vec()))
        };
        let download = async {
            let timeline = TimelineChoice::Id(self.timeline);
            let args = self.args.with_timeline(Some(timeline));
            let (rebuilt, damaged) = args.read(rebuild).await?;
            let dialer = serve_rebuilt(&args, &rebuilt)?;
            Ok(History { dialer, damaged })
        };
        self.history.get_or_try_init(|| Box::pin(download)).await
    }
}

fn client_of(dialer: Dialer, global: &Global) -> Result<Client, CliError> {
    Global {
        dialer: Some(dialer),
        ..global.clone()
    }
    .client()
}

/// Returns the restore point at which a revision is read, and whether that needs its history. A
/// revision before a snapshot may be in the history that the snapshot has.
fn point_for(backup: &Backup<'_>, revision: i64) -> (RestorePoint, bool) {
    let mut stretches = backup.catalog().stretches();
    stretches.retain(|stretch| stretch.kind != StretchKind::Gap);
    let reaching = stretches.iter().filter(|it| it.revisions[1] >= revision);
    match reaching.map(|stretch| stretch.revisions[0]).min() {
        Some(first) if first > revision => (RestorePoint::Revision(first), true),
        _ => (RestorePoint::Revision(revision), false),
    }
}

fn serve_rebuilt(args: &BackupArgs, rebuilt: &Rebuilt) -> Result<Dialer, CliError> {
    serve(&args.url, &quorate_platform::path_of(&rebuilt.file), None)
}

/// Whether a place is meant as a continuous backup, and not as a snapshot or a data directory.
async fn is_backup(place: &Path) -> Result<bool, CliError> {
    if place.to_str().is_some_and(Store::is_url) {
        return Ok(!names_snapshot(place).await?);
    }
    if !place.is_dir() {
        return Ok(false);
    }
    let has = |name| {
        place
            .join(name)
            .try_exists()
            .map_err(CliError::of_file(place))
    };
    // The folder `member` itself has `snap/db`. Its error names the directory that is meant.
    Ok(!has("member")? && !has("snap/db")?)
}

/// Serves a local file or directory. The file may be closed afterwards.
fn serve(name: &str, path: &Path, wal_dir: Option<&Path>) -> Result<Dialer, CliError> {
    let bar = progress_bar("Reading");
    let opened = ReadOnlyState::open(path, wal_dir, &mut |bytes, total| {
        bar.set_length(total);
        bar.set_position(bytes);
    });
    bar.finish_and_clear();
    let on_damage = |problem: &str| note(format_args!("Error: {problem}"));
    let view = View::start(name, opened.map_err(failure)?, on_damage)
        .map_err(|error| CliError::new(Kind::General, error.to_string()))?;
    Ok(view.into_dialer())
}

/// Keeps a signal such as SIGQUIT from writing the decrypted data to a file.
fn forbid_core_dumps() -> std::io::Result<()> {
    let none = Rlimit {
        current: Some(0),
        maximum: Some(0),
    };
    Ok(setrlimit(Resource::Core, none)?)
}
