//! `export`: writes the keys of one revision as lines of JSON.
//!
//! A file is written as `FILE.partial` and renamed when it is complete. After each step the data is
//! synced, and `FILE.resume` records how much of it is valid.
//!
//! The directories of the HTTP keys API come first, so that `import` knows their TTLs when it reads
//! their keys.

use std::{
    ffi::OsString,
    fs::{
        File, {self},
    },
    io::{
        IsTerminal, Write, {self},
    },
    num::NonZeroU32,
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

use bytes::Bytes;
use quorate_proto::{etcdserverpb::RangeRequest, mvccpb::KeyValue};
use rustix::{fs::OFlags, process::geteuid};
use serde_json::{Value, json};

use super::support::{
    client::Client,
    context::Session,
    error::{CliError, Kind},
    gotext::Hex16,
    key,
    keys::{
        progress::{
            RateLimit, {self},
        },
        requests::with_prefix,
        scan::{
            Scan, {self},
        },
        tree::Tree,
    },
    output::{Decode, Layout, lossless, row},
    rpc_error::REQUIRED_COMPACTED,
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

    /// Revision to read at, 0 for the newest
    #[arg(long, value_name = "REVISION", default_value = "0")]
    rev: i64,

    /// Limit of keys per second
    #[arg(long, value_name = "N")]
    rate: Option<NonZeroU32>,
}

/// The state of an export to a file.
#[derive(Default, serde::Serialize, serde::Deserialize)]
struct Checkpoint {
    cluster_id: u64,
    prefix: Vec<u8>,
    revision: i64,
    next_key: Vec<u8>,
    keys: u64,
    bytes: u64,
}

impl Args {
    pub(crate) async fn run(self, Session { client, output }: &Session) -> Result<(), CliError> {
        if output.decode() != Decode::Auto
            || self.file.is_none() && output.has_layout() && output.layout() != Layout::Ndjson
        {
            return Err(CliError::bad_args("export has only one format")
                .hint("For others, use `quorate get --prefix --output`."));
        }
        let prefix = key::bytes(self.prefix.clone().unwrap_or_default());
        let Some(path) = &self.file else {
            let mut scan = Scan::start(client, with_prefix(&prefix, self.rev)).await?;
            let tree = Tree::of_prefix(client, &prefix, scan.revision()).await?;
            io::stdout().write_all(directory_lines(&tree, &prefix).as_bytes())?;
            return self
                .copy(&mut scan, &mut |kvs| {
                    Ok(io::stdout().write_all(lines(kvs, &tree).as_bytes())?)
                })
                .await;
        };
        let Checkpoint { keys, revision, .. } =
            progress::until_signal(Box::pin(self.write_file(client, &prefix, path)))
                .await
                .map_err(|error| match error.kind() {
                    _ if !path.with_added_extension("resume").exists() => error,
                    kind if kind == Kind::BadArgs || error.to_string() == REQUIRED_COMPACTED => {
                        error.hint("Start again without --resume.")
                    }
                    _ => error.hint(format!(
                        "The keys so far are in {}.partial. Continue with --resume.",
                        path.display()
                    )),
                })?;
        let text = format!("Exported {} at revision {revision}", progress::keys(keys));
        output.result(&text, row!["keys" => keys, "revision" => revision])
    }

    async fn write_file(
        &self,
        client: &Client,
        prefix: &Bytes,
        path: &Path,
    ) -> Result<Checkpoint, CliError> {
        let range = with_prefix(prefix, self.rev);
        if path.exists() && !path.is_file() {
            return Err(CliError::bad_args(format!(
                "{} is not a regular file",
                path.display()
            )));
        }
        let [partial, resume] =
            ["partial", "resume"].map(|extension| path.with_added_extension(extension));
        let mut state = if self.resume {
            Checkpoint::load(&resume).map_err(CliError::of_file(&resume))?
        } else {
            Checkpoint {
                prefix: range.key.to_vec(),
                next_key: range.key.to_vec(),
                revision: self.rev,
                ..Default::default()
            }
        };
        let rest = RangeRequest {
            key: state.next_key.clone().into(),
            revision: state.revision,
            ..range.clone()
        };
        let mut scan = Scan::start(client, rest).await?;
        if self.resume
            && (state.prefix != range.key
                || state.cluster_id != scan.cluster_id
                || ![0, state.revision].contains(&self.rev))
        {
            return Err(CliError::bad_args(
                "the interrupted export is of another cluster, prefix or revision",
            ));
        }
        state.cluster_id = scan.cluster_id;
        state.revision = scan.revision();
        let tree = Tree::of_prefix(client, prefix, state.revision).await?;
        let mut file = open(&partial, state.bytes).map_err(CliError::of_file(&partial))?;
        if state.bytes == 0 {
            let text = directory_lines(&tree, prefix);
            file.write_all(text.as_bytes())
                .and_then(|()| file.sync_data())
                .map_err(CliError::of_file(&partial))?;
            state.bytes = text.len() as u64;
        }
        state.save(&resume).map_err(CliError::of_file(&resume))?;
        let mut write = |kvs: &[KeyValue]| {
            let text = lines(kvs, &tree);
            file.write_all(text.as_bytes())
                .and_then(|()| file.sync_data())
                .map_err(CliError::of_file(&partial))?;
            state.next_key = scan::after(&kvs.last().expect("a step has keys").key).into();
            state.keys += kvs.len() as u64;
            state.bytes += text.len() as u64;
            state.save(&resume).map_err(CliError::of_file(&resume))
        };
        self.copy(&mut scan, &mut write).await?;
        let renamed = fs::rename(&partial, path).and_then(|()| fs::remove_file(&resume));
        renamed
            .and_then(|()| File::open(path.with_file_name("."))?.sync_all())
            .map_err(CliError::of_file(path))?;
        Ok(state)
    }

    async fn copy(
        &self,
        scan: &mut Scan<'_>,
        write: &mut impl FnMut(&[KeyValue]) -> Result<(), CliError>,
    ) -> Result<(), CliError> {
        // The bar is shown only for output to a file. In a pipe, it would mix with the reader's
        // output.
        let is_to_file = self.file.is_some()
            || !io::stdout().is_terminal() && Path::new("/dev/stdout").is_file();
        let bar = is_to_file.then(|| progress::bar("Exporting", Some(scan.count)));
        let mut limit = RateLimit::new(self.rate);
        while let Some(page) = scan.page().await? {
            for step in page.chunks(limit.step()) {
                limit.admit(step.len()).await;
                write(step)?;
                bar.iter().for_each(|bar| bar.inc(step.len() as u64));
            }
        }
        Ok(())
    }
}

impl Checkpoint {
    fn load(path: &Path) -> io::Result<Self> {
        Ok(serde_json::from_slice(&fs::read(path)?)?)
    }

    fn save(&self, path: &Path) -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(path.with_file_name("."))?;
        file.write_all(&serde_json::to_vec(self)?)?;
        Ok(file.into_temp_path().persist(path)?)
    }
}

/// Opens a file to append after its first `valid` bytes. Values may be secret, so it is private.
fn open(path: &Path, valid: u64) -> io::Result<File> {
    let not_private =
        || io::Error::other("it exists and is not a private file of this user; remove it");
    let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed();
    let opened = File::options()
        .append(true)
        .create(valid == 0)
        .mode(0o600)
        .custom_flags(flags)
        .open(path);
    let file = opened.map_err(|error| {
        if path.is_symlink() {
            not_private()
        } else {
            error
        }
    })?;
    let found = file.metadata()?;
    if !found.is_file()
        || found.nlink() != 1
        || found.uid() != geteuid().as_raw()
        || found.mode() & 0o077 != 0
    {
        return Err(not_private());
    }
    file.try_lock()
        .map_err(|error| io::Error::other(format!("another export may be writing it: {error}")))?;
    if file.metadata()?.len() < valid {
        return Err(io::Error::other(
            "it is shorter than the interrupted export left it",
        ));
    }
    file.set_len(valid)?;
    Ok(file)
}

fn directory_lines(tree: &Tree, prefix: &[u8]) -> String {
    tree.directories
        .iter()
        .fold(String::new(), |text, (key, ttl)| {
            let mut line = json!({"directory": lossless(key)});
            if !key.starts_with(prefix) {
                line["partial"] = true.into();
            }
            text + &with_ttl(line, *ttl)
        })
}

fn with_ttl(mut line: Value, ttl: Option<u64>) -> String {
    if let Some(ttl) = ttl {
        line["expires_millis"] = ttl.into();
    }
    line.to_string() + "\n"
}

fn lines(kvs: &[KeyValue], tree: &Tree) -> String {
    kvs.iter().fold(String::new(), |text, kv| {
        let mut line = json!({"key": lossless(&kv.key), "value": lossless(&kv.value)});
        if kv.lease != 0 {
            line["lease"] = Hex16(kv.lease).to_string().into();
        }
        text + &with_ttl(line, tree.ttl(kv))
    })
}
