//! `export`: writes the keys of one revision as lines of JSON.
//!
//! A file is written as `FILE.partial` and renamed when it is complete. After each step the data is
//! synced, and `FILE.resume` records how much of it is valid.
//!
//! The directories of the HTTP keys API come first, so that `import` knows their TTLs when it reads
//! their keys. A [`Marker`] marks the first and the last line, so that `import` refuses a cut export.

mod lines;
mod resume;

use std::{
    ffi::OsString,
    fs::{self, File},
    io::{self, IsTerminal, Read, Write},
    num::NonZeroU32,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use lines::{directory_lines, lines};
use quorate_client::{
    Client,
    keys::{
        requests::with_prefix,
        scan::{self, Scan},
    },
    rpc_error::REQUIRED_COMPACTED,
};
use quorate_proto::{etcdserverpb::RangeRequest, mvccpb::KeyValue};
use quorate_tools::keys::tree::TreeEntries;
use quorate_values::key_files::marks::Marker;
use resume::{Checkpoint, open_partial};

use super::support::{
    args::time::Time,
    backup::would_empty,
    context::Session,
    destination::Destination,
    error::{CliError, Kind},
    key,
    keys::progress::{self, RateLimit},
    output::{Decode, Layout, row},
    point::Point,
};

/// Write keys and values as lines of JSON, for import
///
/// All keys are read at one revision. Bytes that are not UTF-8 are written in base64. Directories
/// and TTLs of the HTTP keys API are included. History and users are not exported: use
/// `snapshot save` for backups.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Export only the keys that begin with this
    prefix: Option<OsString>,

    /// Write to this file instead of standard output; it gets its name when it is complete
    #[arg(long)]
    file: Option<PathBuf>,

    /// Continue an interrupted export to the file, at the same revision
    #[arg(long, requires = "file")]
    resume: bool,

    /// Revision or time to read at, 0 for the newest
    #[arg(long, value_name = "REVISION", default_value = "0")]
    rev: Point,

    /// Limit of keys per second
    #[arg(long, value_name = "N")]
    rate: Option<NonZeroU32>,
}

impl Args {
    pub(crate) async fn run(self, Session { client, output }: &Session) -> Result<(), CliError> {
        // With --file, the layout is that of the summary, so any layout is allowed.
        let wants_other_layout =
            self.file.is_none() && output.has_layout() && output.layout() != Layout::Ndjson;
        if wants_other_layout || output.decode() != Decode::Auto {
            return Err(CliError::bad_args("export has only one format")
                .hint("For others, use `quorate get --prefix --output`."));
        }
        let prefix = key::bytes(self.prefix.clone().unwrap_or_default());
        let revision = match &self.rev {
            // The present has moved on, and the interrupted export has its revision.
            Point::Time(Time::Ago(_)) if self.resume => 0,
            point => point.revision(client).await?,
        };
        let Some(path) = &self.file else {
            let mut scan = Scan::start(client, with_prefix(&prefix, revision)).await?;
            let tree = TreeEntries::of_prefix(client, &prefix, scan.revision()).await?;
            let mut marker = Marker { has_begun: false };
            print(&marker.add(&directory_lines(&tree, &prefix)))?;
            self.copy(&mut scan, &mut |kvs| print(&marker.add(&lines(kvs, &tree))))
                .await?;
            return print(&marker.end());
        };
        let path = &Destination::regular_file(path)?;
        let written =
            progress::until_signal(Box::pin(self.write_file(client, &prefix, revision, path)));
        let Checkpoint { keys, revision, .. } = written
            .await
            .map_err(|error| with_resume_hint(error, path))?;
        let text = format!("Exported {} at revision {revision}", progress::keys(keys));
        output.result(&text, row!["keys" => keys, "revision" => revision])
    }

    /// Exports to a file, or continues to. Returns the final checkpoint.
    async fn write_file(
        &self,
        client: &Client,
        prefix: &Bytes,
        revision: i64,
        path: &Path,
    ) -> Result<Checkpoint, CliError> {
        let range = with_prefix(prefix, revision);
        let partial = path.with_added_extension("partial");
        let resume = path.with_added_extension("resume");
        let mut state = if self.resume {
            Checkpoint::load(&resume).map_err(CliError::of_file(&resume))?
        } else {
            Checkpoint {
                prefix: range.key.to_vec(),
                next_key: range.key.to_vec(),
                revision,
                ..Default::default()
            }
        };
        let rest = RangeRequest {
            key: state.next_key.clone().into(),
            revision: state.revision,
            ..range.clone()
        };
        let mut scan = Scan::start(client, rest).await?;
        let is_same_export = state.prefix == range.key
            && state.cluster_id == scan.cluster_id
            && (revision == 0 || revision == state.revision);
        if self.resume && !is_same_export {
            return Err(CliError::bad_args(
                "the interrupted export is of another cluster, prefix or revision",
            ));
        }
        state.cluster_id = scan.cluster_id;
        state.revision = scan.revision();

        let tree = TreeEntries::of_prefix(client, prefix, state.revision).await?;
        let is_empty = state.keys == 0 && scan.count == 0 && tree.directories.is_empty();
        if is_empty && has_content(path) {
            return Err(would_empty(path));
        }
        let mut file = open_partial(&partial, state.bytes).map_err(CliError::of_file(&partial))?;
        let mut marker = Marker {
            has_begun: state.bytes > 0,
        };
        if state.bytes == 0 {
            let text = marker.add(&directory_lines(&tree, prefix));
            file.write_all(text.as_bytes())
                .and_then(|()| file.sync_data())
                .map_err(CliError::of_file(&partial))?;
            state.bytes = text.len() as u64;
        }
        state.save(&resume).map_err(CliError::of_file(&resume))?;
        let mut write = |kvs: &[KeyValue]| {
            let text = marker.add(&lines(kvs, &tree));
            file.write_all(text.as_bytes())
                .and_then(|()| file.sync_data())
                .map_err(CliError::of_file(&partial))?;
            state.next_key = scan::after(&kvs.last().expect("a step has keys").key).into();
            state.keys += kvs.len() as u64;
            state.bytes += text.len() as u64;
            state.save(&resume).map_err(CliError::of_file(&resume))
        };
        self.copy(&mut scan, &mut write).await?;
        file.write_all(marker.end().as_bytes())
            .and_then(|()| file.sync_data())
            .map_err(CliError::of_file(&partial))?;

        let renamed = fs::rename(&partial, path).and_then(|()| fs::remove_file(&resume));
        renamed
            .and_then(|()| quorate_platform::sync_folder_if_supported(&path.with_file_name(".")))
            .map_err(CliError::of_file(path))?;
        Ok(state)
    }

    /// Passes all keys of the scan to `write`, in steps that keep to `--rate`.
    async fn copy(
        &self,
        scan: &mut Scan<'_>,
        write: &mut dyn FnMut(&[KeyValue]) -> Result<(), CliError>,
    ) -> Result<(), CliError> {
        // The bar is shown only for output to a file. In a pipe, it would mix with the reader's
        // output.
        let is_to_file = self.file.is_some()
            || (!io::stdout().is_terminal() && Path::new("/dev/stdout").is_file());
        let bar = is_to_file.then(|| progress::bar("Exporting", Some(scan.count)));
        let mut limit = RateLimit::new(self.rate);
        while let Some(page) = scan.page().await? {
            for step in page.chunks(limit.step()) {
                limit.admit(step.len()).await;
                write(step)?;
                if let Some(bar) = &bar {
                    bar.inc(step.len() as u64);
                }
            }
        }
        Ok(())
    }
}

fn print(text: &str) -> Result<(), CliError> {
    let mut out = io::stdout().lock();
    out.write_all(text.as_bytes())?;
    Ok(out.flush()?)
}

/// Adds advice on how to continue, if the failed export has left a checkpoint.
fn with_resume_hint(error: CliError, path: &Path) -> CliError {
    if !path.with_added_extension("resume").exists() {
        return error;
    }
    if error.kind() == Kind::BadArgs || error.to_string() == REQUIRED_COMPACTED {
        return error.hint("Start again without --resume.");
    }
    error.hint(format!(
        "The keys so far are in {}.partial. Continue with --resume.",
        path.display()
    ))
}

/// Whether a regular file has more than the white space of an export without keys.
fn has_content(path: &Path) -> bool {
    let Some(file) = path.is_file().then(|| File::open(path)) else {
        return false;
    };
    let is_blank = |byte: io::Result<u8>| byte.is_ok_and(|byte| byte.is_ascii_whitespace());
    !file.is_ok_and(|file| io::BufReader::new(file).bytes().all(is_blank))
}
