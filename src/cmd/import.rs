//! `import`: writes the keys of an export.
//!
//! Each batch is read from the cluster first, and only differences are written. So an import needs
//! no saved state to resume, even if the outcome of its last write is unknown.

use super::support::{
    client::Client,
    context::Session,
    error::{CliError, Kind, note},
    gotext::{parse_int, quote},
    keys::{
        progress::{self, RateLimit},
        requests::{self, BATCH_BYTES_MAX, BATCH_KEYS_MAX},
        ttl::Overwrites,
    },
    output::{from_lossless, row},
};
use quorate_proto::etcdserverpb::{PutRequest, RangeRequest, request_op::Request, response_op::Response};
use serde_json::Value;
use std::{
    num::NonZeroU32,
    path::{Path, PathBuf},
};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader};

/// Longest accepted line of the input.
const LINE_BYTES_MAX: u64 = 64 << 20;

/// Write the keys of an export to the cluster
///
/// The syntax of a file is checked before the first write. Keys that already have their value are not written again. So to resume
/// an interrupted import, run the same command again.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Lines of JSON with "key" and "value", or - for standard input
    file: PathBuf,

    /// What to do with a key that exists with another value
    #[arg(long, value_name = "ACTION", default_value = "fail")]
    existing: Existing,

    /// What to do with a key that had a lease
    #[arg(long, value_name = "ACTION", default_value = "skip")]
    leased: Leased,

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

#[derive(Default)]
struct Counts {
    written: u64,
    unchanged: u64,
    existing: u64,
    leased: u64,
    overwrites: Overwrites,
}

impl Args {
    pub(crate) async fn run(self, Session { client, output }: &Session) -> Result<(), CliError> {
        let mut counts = Counts::default();
        let done = progress::until_signal(Box::pin(self.import(client, &mut counts))).await;
        let (Counts { written, unchanged, .. }, skipped) = (&counts, counts.existing + counts.leased);
        if done.is_err() && *written > 0 && !self.dry_run {
            note(format_args!("Wrote at least {}. Run the command again to resume.", progress::keys(*written)));
        }
        done?;
        if counts.leased > 0 {
            note(format_args!("Warning: skipped {} with a lease; see --leased", progress::keys(counts.leased)));
        }
        let verb = if self.dry_run { "Would write" } else { "Wrote" };
        let text = format!("{verb} {}; {unchanged} unchanged, {skipped} skipped", progress::keys(*written));
        output.result(
            &text,
            row!["written" => *written, "unchanged" => *unchanged, "skipped" => skipped, "dry_run" => self.dry_run],
        )
    }

    async fn import(&self, client: &Client, counts: &mut Counts) -> Result<(), CliError> {
        let bar = progress::bar("Importing", self.check_file().await?);
        let (mut input, mut limit) = (Input::open(&self.file).await?, RateLimit::new(self.rate));
        let (mut batch, mut bytes) = (Vec::<PutRequest>::new(), 0);
        while let Some(mut put) = input.next().await? {
            bar.inc(1);
            if put.lease != 0 && self.leased == Leased::Skip {
                counts.leased += 1;
                continue;
            }
            if self.leased == Leased::Permanent {
                put.lease = 0;
            }
            let size = 2 * put.key.len() + put.value.len();
            let is_full = batch.len() == BATCH_KEYS_MAX.min(limit.step()) || bytes + size > BATCH_BYTES_MAX;
            // A transaction cannot write a key twice.
            if is_full || batch.iter().any(|earlier| earlier.key == put.key) {
                limit.admit(batch.len()).await;
                self.write(client, std::mem::take(&mut batch), counts).await?;
                bytes = 0;
            }
            bytes += size;
            batch.push(put);
        }
        limit.admit(batch.len()).await;
        self.write(client, batch, counts).await
    }

    /// Parses the input and counts its keys, if it can be read twice.
    async fn check_file(&self) -> Result<Option<u64>, CliError> {
        if self.file == Path::new("-") || !self.file.is_file() {
            return Ok(None);
        }
        let (mut input, bar) = (Input::open(&self.file).await?, progress::bar("Checking", None));
        while input.next().await?.is_some() {
            bar.inc(1);
        }
        Ok(Some(bar.position()))
    }

    async fn write(&self, client: &Client, batch: Vec<PutRequest>, counts: &mut Counts) -> Result<(), CliError> {
        let reads = batch.iter().map(|put| Request::RequestRange(RangeRequest { key: put.key.clone(), ..Default::default() }));
        let mut responses = requests::run_if(client, Vec::new(), reads.collect()).await?.responses.into_iter();
        let (mut compares, mut writes) = (Vec::new(), Vec::new());
        for put in batch {
            let Some(Response::ResponseRange(present)) = responses.next().and_then(|op| op.response) else {
                return Err(CliError::new(Kind::General, "the server did not respond to a read in a transaction"));
            };
            match (present.kvs.first(), self.existing) {
                (Some(kv), _) if kv.value == put.value && kv.lease == put.lease => counts.unchanged += 1,
                (Some(_), Existing::Skip) => counts.existing += 1,
                (Some(_), Existing::Fail) => {
                    let error = CliError::new(Kind::Unmet, format!("{} exists with another value or lease", quote(&put.key)));
                    return Err(error.hint("Use --existing=overwrite or --existing=skip."));
                }
                (kv, _) => {
                    if kv.is_some() {
                        counts.overwrites.check(client, &put.key).await?;
                    }
                    compares.push(requests::modified_at(&put.key, kv.map_or(0, |kv| kv.mod_revision)));
                    writes.push(Request::RequestPut(put));
                }
            }
        }
        let count = writes.len() as u64;
        if count > 0 && !self.dry_run && !requests::run_if(client, compares, writes).await?.succeeded {
            return Err(CliError::new(Kind::Unmet, "another client has changed one of the keys"));
        }
        counts.written += count;
        Ok(())
    }
}

struct Input<'p> {
    path: &'p Path,
    reader: BufReader<Box<dyn AsyncRead + Unpin>>,
    line_number: u64,
}

impl<'p> Input<'p> {
    async fn open(path: &'p Path) -> Result<Self, CliError> {
        let source: Box<dyn AsyncRead + Unpin> = match path.to_str() {
            Some("-") => Box::new(tokio::io::stdin()),
            _ => Box::new(tokio::fs::File::open(path).await.map_err(CliError::of_file(path))?),
        };
        Ok(Self { path, reader: BufReader::with_capacity(BATCH_BYTES_MAX, source), line_number: 0 })
    }

    async fn next(&mut self) -> Result<Option<PutRequest>, CliError> {
        let mut line = Vec::new();
        while line.trim_ascii().is_empty() {
            line.clear();
            self.line_number += 1;
            let read = (&mut self.reader).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await;
            if read.map_err(CliError::of_file(self.path))? == 0 {
                return Ok(None);
            }
        }
        parse(&line).map(Some).map_err(|reason| CliError::new(Kind::InvalidInput, format!("line {}: {reason}", self.line_number)))
    }
}

fn parse(line: &[u8]) -> Result<PutRequest, String> {
    if line.len() as u64 == LINE_BYTES_MAX {
        return Err(format!("longer than {LINE_BYTES_MAX} bytes"));
    }
    let record: Value =
        serde_json::from_slice(line.trim_ascii_end()).map_err(|error| format!("invalid JSON at column {}", error.column()))?;
    let field =
        |name: &str| from_lossless(&record[name]).ok_or_else(|| format!(r#""{name}" must be a string or {{"base64": "..."}}"#));
    let key = Some(field("key")?).filter(|key| !key.is_empty()).ok_or("the key is empty")?;
    let lease = match &record["lease"] {
        Value::Null => 0,
        id => id.as_str().and_then(|id| parse_int(id, 16).ok()).ok_or(r#""lease" must be a string of hexadecimal digits"#)?,
    };
    Ok(PutRequest { key: key.into(), value: field("value")?.into(), lease, ..Default::default() })
}
