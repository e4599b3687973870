//! `snapshot save`.

use std::{ffi::OsString, path::Path};

use quorate_backup::scratch_file;
use quorate_client::{Retry, ask_for_native_snapshot, rpc_error};
use quorate_command_line::Personality;
use quorate_core::offline::{
    OfflineError,
    etcd_files::{self, IncomingBackup},
};
use quorate_proto::etcdserverpb::SnapshotRequest;
use quorate_tools::cluster::{overview, status::StatusCollector};
use tokio::time::timeout_at;
use tonic::Response;

use crate::cmd::support::{
    backup::{object_at, one_path, progress_bar, restrict_new_files, would_empty},
    context::Context,
    error::{CliError, Kind, note},
    keys::progress::until_signal,
    output,
};

/// A larger snapshot is not searched for keys, because that takes as long as saving it.
const EMPTY_BYTES_MAX: u64 = 256 << 20;

/// Save a snapshot of one member to a file
///
/// Without --native, the file has the format of etcd's snapshots: it can be restored by quorate and
/// by etcd. It gets its name when it is complete, and replaces no snapshot with keys if it has
/// none. With several endpoints, quorate asks the healthy
/// member that has applied the most; etcdctl needs a single endpoint.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate snapshot save [options] <filename>")]
pub(crate) struct Args {
    /// File to write, or a URL that begins with s3://, gs:// or az://
    #[arg(value_name = "FILE", num_args = 0..)]
    args: Vec<OsString>,

    /// Keep the data as the member stores it, which is much smaller and faster for a large store;
    /// etcd cannot read such a file
    #[arg(long)]
    native: bool,
}

/// The format of a snapshot file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    Etcd,
    Native,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let path = one_path("snapshot save", &self.args)?;
        context.output()?;
        let endpoints = &context.global.endpoints;
        if endpoints.len() != 1 && context.personality != Personality::Quorate {
            let text = format!(
                "snapshot must be requested to one selected node, not multiple [{}]",
                endpoints.join(" ")
            );
            return Err(interrupted(text));
        }
        let format = if self.native {
            Format::Native
        } else {
            Format::Etcd
        };
        let saving = async { save_anywhere(&with_one_member(context).await?, &path, format).await };
        let version = until_signal(Box::pin(saving)).await?;
        if context.global.output.is_some() {
            return context
                .output()?
                .rows(&[output::row!["file" => path.to_string_lossy(), "version" => version]]);
        }
        output::line(&format!("Snapshot saved at {}", path.display()))?;
        if version.is_empty() {
            Ok(())
        } else {
            output::line(&format!("Server version {version}"))
        }
    }
}

/// Returns the context with a single endpoint. Of several, it chooses the member with the newest
/// data, and prefers a healthy one. That needs no quorum.
async fn with_one_member(context: &Context) -> Result<Context, CliError> {
    let mut context = context.clone();
    if context.global.endpoints.len() == 1 {
        return Ok(context);
    }
    context.global = context.global.with_password("Password: ")?;
    let client = context.global.client()?;
    let view = overview::view(&mut StatusCollector::new(client.clone())).await?;
    let answering = view
        .members
        .iter()
        .filter_map(|member| Some((member, member.status()?)))
        // A snapshot has all keys, and the hashes of passwords.
        .filter(|(_, status)| !client.options().leaves_tls(&status.endpoint));
    let (member, status) = answering
        .max_by_key(|(member, status)| (view.is_healthy(member), status.applied))
        .ok_or_else(|| {
            interrupted("no member reports its status")
                .hint("To ask a certain member, give only its endpoint.")
        })?;
    match view.problem(member) {
        Some(problem) => note(format_args!(
            "Warning: no member is healthy, so the snapshot may lack recent writes. {}: {problem}",
            member.title()
        )),
        None => note(format_args!(
            "Asking {} at {}",
            member.title(),
            status.endpoint
        )),
    }
    context.global.endpoints = vec![status.endpoint.clone()];
    Ok(context)
}

/// Like [`save`], where `path` may be a URL. Only a complete and checked file is uploaded.
async fn save_anywhere(context: &Context, path: &Path, format: Format) -> Result<String, CliError> {
    let Some((store, name)) = object_at(path)? else {
        return save(context, path, format).await;
    };
    restrict_new_files();
    let folder = tempfile::tempdir().map_err(quorate_backup::Error::Scratch)?;
    let local = folder.path().join("snapshot.db");
    let version = save(context, &local, format).await?;
    if has_no_keys(&local)? {
        let mut old = scratch_file()?;
        if Box::pin(store.get(&name, &mut old, &|_| true)).await? {
            refuse_to_replace(&quorate_platform::path_of(&old), path)?;
        }
    }
    store
        .put(
            &name,
            &mut std::fs::File::open(&local).map_err(CliError::of_file(&local))?,
        )
        .await?;
    Ok(version)
}

/// Saves a backup. Returns the version of the server. As in etcdctl, there is no time limit
/// unless `--command-timeout` is given.
///
/// # Errors
/// If the server cannot be reached or sends no complete backup, or the file cannot be written.
pub(crate) async fn save(
    context: &Context,
    path: &Path,
    format: Format,
) -> Result<String, CliError> {
    let client = context.global.client()?;
    let deadline = context
        .line
        .has("command-timeout")
        .then(|| client.deadline());
    let call = client.call_until(
        deadline,
        Retry::Idempotent,
        SnapshotRequest {},
        async |connection, mut request| {
            if format == Format::Native {
                ask_for_native_snapshot(&mut request);
            }
            // The request may be repeated until the first piece has arrived.
            let mut pieces = connection
                .maintenance()
                .snapshot(request)
                .await?
                .into_inner();
            Ok(Response::new((
                pieces.message().await?.unwrap_or_default(),
                pieces,
            )))
        },
    );
    let (first, mut pieces) = call.await.map_err(|error| interrupted(error.to_string()))?;
    let saving = async {
        let total = first.remaining_bytes + first.blob.len() as u64;
        let mut file = IncomingBackup::create(path, total, &first.blob).map_err(failure)?;
        if format == Format::Native && !file.is_native() {
            note("Warning: this server sends no native snapshots, so the file has etcd's format");
        }
        let bar = progress_bar("Saving");
        bar.set_length(total);
        bar.inc(first.blob.len() as u64);
        let failed = |status| interrupted(rpc_error::text(&status));
        while let Some(piece) = pieces.message().await.map_err(failed)? {
            file.add(&piece.blob).map_err(failure)?;
            bar.inc(piece.blob.len() as u64);
        }
        let complete = file.complete().map_err(failure)?;
        if path.is_file() && has_no_keys(complete)? {
            refuse_to_replace(path, path)?;
        }
        file.finish().map_err(failure)?;
        bar.finish_and_clear();
        Ok(first.version)
    };
    match deadline {
        Some(deadline) => timeout_at(deadline, saving)
            .await
            .map_err(|_| interrupted("context deadline exceeded"))?,
        None => saving.await,
    }
}

/// Whether a new snapshot is that of an empty cluster.
fn has_no_keys(snapshot: &Path) -> Result<bool, CliError> {
    let metadata = snapshot.metadata().map_err(CliError::of_file(snapshot))?;
    if metadata.len() > EMPTY_BYTES_MAX {
        return Ok(false);
    }
    // The snapshot of a damaged member is worth saving, even if its keys cannot be counted.
    Ok(etcd_files::status(snapshot).is_ok_and(|status| status.keys == 0))
}

/// Fails if the file `old`, which the user knows as `name`, is a snapshot with keys.
fn refuse_to_replace(old: &Path, name: &Path) -> Result<(), CliError> {
    if etcd_files::status(old).is_ok_and(|status| status.keys > 0) {
        return Err(would_empty(name));
    }
    Ok(())
}

fn interrupted(text: impl Into<String>) -> CliError {
    CliError::new(Kind::Interrupted, text)
}

fn failure(error: OfflineError) -> CliError {
    crate::cmd::support::backup::failure(error).with_kind(Kind::Interrupted)
}
