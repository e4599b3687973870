//! Writes the keys of an export.
//!
//! Each batch is read from the cluster first, and only differences are written. So an import needs
//! no saved state to resume, even if the outcome of its last write is unknown.

use bytes::Bytes;
use quorate_client::{
    Client, Error,
    gotext::quote,
    keys::requests::{self, BATCH_BYTES_MAX, BATCH_KEYS_MAX},
};
use quorate_proto::{
    etcdserverpb::{PutRequest, ResponseOp, request_op::Request, response_op::Response},
    storage::tree_entry::Action,
};

use super::{
    parts::Parts,
    tree::{self, ExpiringDirectories, TreeEntries},
    write::{KeyWriter, Write, write_directories},
};

/// A key or a directory.
pub struct Line {
    /// For a directory, only the key is set. It ends with a slash.
    pub put: PutRequest,
    pub is_directory: bool,
    /// Whether it is a directory above the exported prefix, so that the input lacks some of its
    /// nodes.
    pub is_partial: bool,
    /// When it expires, in milliseconds since 1970.
    pub ttl: Option<u64>,
}

/// The decisions of an import.
#[derive(Clone, Copy)]
pub struct ImportOptions {
    pub existing: Existing,
    pub leased: Leased,
    pub expiring: Expiring,
    /// Whether the changes are only counted.
    pub dry_run: bool,
}

/// What happens to a key or directory that exists with another value, lease or TTL.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Existing {
    Fail,
    Skip,
    Overwrite,
}

/// What happens to a key that had a lease.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Leased {
    Skip,
    /// It is written without a lease.
    Permanent,
    /// It is attached to the same lease, which must exist.
    Keep,
}

/// What happens to a key or directory that has a TTL of the HTTP keys API.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Expiring {
    /// Its TTL ends at the original time.
    Keep,
    /// It is left out, with all that is in such a directory.
    Skip,
    /// It is written without a TTL, unless it has expired.
    Permanent,
}

/// Numbers of keys, unless they name directories.
#[derive(Clone, Copy, Default)]
pub struct Counts {
    pub written: u64,
    pub unchanged: u64,
    pub existing: u64,
    pub leased: u64,
    /// Those with a TTL that has ended, or that [`Expiring::Skip`] leaves out.
    pub expiring: u64,
    pub written_directories: u64,
    /// The cluster cannot have directories.
    pub unsupported_directories: u64,
}

/// Why an import has stopped.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    #[error("{} exists with another value, lease or TTL", quote(.0))]
    KeyExists(Bytes),
    #[error("{} exists with another TTL", quote(.0))]
    DirectoryExists(Bytes),
    /// The cluster is etcd or in etcd mode, and this key or directory has a TTL.
    #[error("{}", tree::unsupported(.0))]
    TtlUnsupported(Bytes),
    #[error("{} is no path, so it cannot get the TTL of its directory", quote(.0))]
    TtlNeedsPath(Bytes),
    /// A request has failed, or another client has changed one of the keys.
    #[error(transparent)]
    Client(#[from] Error),
}

/// An import in progress. [`Self::add`] collects lines, and [`Self::write`] writes them.
pub struct Import<'c> {
    client: &'c Client,
    options: ImportOptions,
    directories: ExpiringDirectories,
    /// The lines that are not written yet. They are all keys or all directories.
    batch: Vec<Line>,
    batch_bytes: usize,
    pub counts: Counts,
}

impl<'c> Import<'c> {
    /// Prepares an import. Nothing is sent yet.
    pub fn new(client: &'c Client, options: ImportOptions) -> Self {
        Self {
            client,
            options,
            directories: ExpiringDirectories::default(),
            batch: Vec::new(),
            batch_bytes: 0,
            counts: Counts::default(),
        }
    }

    /// Returns the number of lines that are not written yet.
    pub fn pending(&self) -> usize {
        self.batch.len()
    }

    /// Whether the line may be added before the pending ones are written.
    pub fn fits(&self, line: &Line) -> bool {
        let is_full = self.batch.len() == BATCH_KEYS_MAX
            || self.batch_bytes + request_bytes(line) > BATCH_BYTES_MAX;
        // A transaction cannot write a key twice.
        let repeats_key = self
            .batch
            .iter()
            .any(|earlier| earlier.put.key == line.put.key);
        let changes_kind = self
            .batch
            .last()
            .is_some_and(|last| last.is_directory != line.is_directory);
        !(is_full || repeats_key || changes_kind)
    }

    /// Adds a line. Unless it [fits](Self::fits), no line may be pending.
    pub fn add(&mut self, mut line: Line) {
        assert!(self.batch.is_empty() || self.fits(&line));
        if line.put.lease != 0 && self.options.leased == Leased::Skip {
            self.counts.leased += 1;
            return;
        }
        if self.options.leased == Leased::Permanent {
            line.put.lease = 0;
        }
        self.batch_bytes += request_bytes(&line);
        self.batch.push(line);
    }

    /// Writes the lines that were added since the last call.
    ///
    /// # Errors
    /// An [`ImportError`]. What was written before stays, and is in [`Self::counts`].
    pub async fn write(&mut self) -> Result<(), ImportError> {
        let batch = std::mem::take(&mut self.batch);
        self.batch_bytes = 0;
        if batch.first().is_some_and(|line| line.is_directory) {
            return self.write_directories(batch).await;
        }
        let count = batch.len();
        let batch: Vec<_> = batch
            .into_iter()
            .filter_map(|line| self.with_final_ttl(line))
            .collect();
        self.counts.expiring += (count - batch.len()) as u64;
        self.write_keys(batch).await
    }

    /// Gives a line the TTL that its copy gets. Returns `None` if it is skipped.
    fn with_final_ttl(&self, line: Line) -> Option<Line> {
        let ttl = self.directories.ttl(&line.put.key, line.ttl);
        match self.options.expiring {
            _ if self.directories.has_expired(&line.put.key, ttl) => None,
            Expiring::Skip if ttl.is_some() => None,
            Expiring::Permanent => Some(Line { ttl: None, ..line }),
            Expiring::Keep | Expiring::Skip => Some(Line { ttl, ..line }),
        }
    }

    /// Creates directories or sets their TTLs. Where a directory is left as it is, its keys inherit
    /// the TTL from the input.
    async fn write_directories(&mut self, batch: Vec<Line>) -> Result<(), ImportError> {
        let present = TreeEntries::of_keys(
            self.client,
            batch.iter().map(|line| line.put.key.clone()).collect(),
            0,
        )
        .await?;
        let mut entries = Vec::new();
        for line in batch {
            let key = line.put.key.clone();
            let own = line.ttl;
            let Some(Line {
                ttl, is_partial, ..
            }) = self.with_final_ttl(line)
            else {
                self.directories.add_inherited(&key, own);
                continue;
            };
            if present.is_unsupported {
                if ttl.is_some() {
                    return Err(ImportError::TtlUnsupported(key));
                }
                self.counts.unsupported_directories += 1;
                continue;
            }
            let now = present.directories.get(&key).copied();
            // A new TTL would delete the keys that are there already.
            let differs = match now {
                Some(now) => now != ttl,
                None => ttl.is_some() && tree::has_keys(self.client, &key).await?,
            };
            match self.options.existing {
                // Its other keys are not part of the input, so --existing does not cover them.
                _ if differs && is_partial => self.directories.add_inherited(&key, ttl),
                Existing::Fail if differs => {
                    return Err(ImportError::DirectoryExists(key));
                }
                Existing::Skip if differs => self.directories.add_inherited(&key, ttl),
                _ => {
                    self.directories.add_copied(&key, ttl);
                    if differs {
                        entries.push(tree::entry(Action::Set, key, ttl));
                    } else if now.is_none() {
                        entries.push(tree::entry(Action::Keep, key, ttl));
                    }
                }
            }
        }
        let count = entries.len() as u64;
        if count > 0 && !self.options.dry_run {
            write_directories(self.client, &entries).await?;
        }
        self.counts.written_directories += count;
        Ok(())
    }

    /// Writes the keys that differ from the cluster's, unless another client changes one meanwhile.
    async fn write_keys(&mut self, batch: Vec<Line>) -> Result<(), ImportError> {
        let mut responses = read_keys(self.client, &batch).await?.into_iter();
        let paths = batch
            .iter()
            .map(|line| line.put.key.clone())
            .filter(|key| tree::is_path(key));
        let present_ttls = TreeEntries::of_keys(self.client, paths.collect(), 0).await?;
        let mut changes = Vec::new();
        for Line { put, ttl, .. } in batch {
            let Some(Response::ResponseRange(present)) =
                responses.next().and_then(|op| op.response)
            else {
                let text = "the server did not respond to a read in a transaction";
                return Err(Error::Other(text.to_owned()).into());
            };
            let present = present.kvs.first();
            if let Some(kv) = present {
                let is_unchanged =
                    kv.value == put.value && kv.lease == put.lease && present_ttls.ttl(kv) == ttl;
                if is_unchanged {
                    self.counts.unchanged += 1;
                    continue;
                }
                match self.options.existing {
                    Existing::Overwrite => {}
                    Existing::Skip => {
                        self.counts.existing += 1;
                        continue;
                    }
                    Existing::Fail => return Err(ImportError::KeyExists(put.key)),
                }
            }
            if ttl.is_some() {
                check_can_expire(&put.key, &present_ttls)?;
            }
            let revision = present.map_or(0, |kv| kv.mod_revision);
            let is_unchanged = requests::modified_at(&put.key, revision);
            changes.push(Write::put(put, ttl).only_if(is_unchanged));
        }
        if self.options.dry_run {
            self.counts.written += changes.len() as u64;
            return Ok(());
        }
        let writer = KeyWriter::new(self.client, &changes).below(&self.directories);
        let written = &mut self.counts.written;
        Ok(writer.send_all(&mut |count| *written += count).await?)
    }
}

/// Reads the present version of each line's key.
async fn read_keys(client: &Client, lines: &[Line]) -> Result<Vec<ResponseOp>, Error> {
    let mut responses = Vec::new();
    let mut parts = Parts::new(lines, BATCH_KEYS_MAX);
    while let Some(part) = parts.current() {
        let reads = part
            .iter()
            .map(|line| Request::RequestRange(requests::with_key(&line.put.key)))
            .collect();
        if let Some(reply) = parts.record(requests::run_if(client, Vec::new(), reads).await)? {
            responses.extend(reply.responses);
        }
    }
    Ok(responses)
}

/// Returns the bytes that a line adds to a request. Its key is in a condition and in the put.
fn request_bytes(line: &Line) -> usize {
    2 * line.put.key.len() + line.put.value.len()
}

/// Fails if the cluster cannot give this key a TTL.
fn check_can_expire(key: &Bytes, present: &TreeEntries) -> Result<(), ImportError> {
    if present.is_unsupported {
        return Err(ImportError::TtlUnsupported(key.clone()));
    }
    if !tree::is_path(key) {
        return Err(ImportError::TtlNeedsPath(key.clone()));
    }
    Ok(())
}
