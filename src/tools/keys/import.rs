//! Writes the keys of an export.
//!
//! Each batch is read from the cluster first, and only differences are written. So an import needs
//! no saved state to resume, even if the outcome of its last write is unknown.
//!
//! All lines first pass an [`Import::checking`], which takes the same decisions and writes nothing.

use std::{
    collections::{HashMap, HashSet},
    hash::{BuildHasher, RandomState},
};

use bytes::Bytes;
use quorate_client::{
    Client, Error, call,
    gotext::{Hex16, quote},
    keys::requests::{self, BATCH_BYTES_MAX, BATCH_KEYS_MAX},
};
use quorate_proto::{
    etcdserverpb::{LeaseTimeToLiveRequest, PutRequest},
    storage::tree_entry::Action,
};
use quorate_values::key_files::Line;

use super::{
    preflight::{Preflight, read_keys},
    tree::{self, ExpiringDirectories, TreeEntries},
    write::{KeyWriter, Write, write_directories},
};

/// The decisions of an import.
#[derive(Clone, Copy)]
pub struct ImportOptions {
    pub existing: Existing,
    pub leased: Leased,
    pub expiring: Expiring,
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
    Fail,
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
    #[error("the input has {} twice, with different values, leases or TTLs", quote(.0))]
    KeyRepeated(Bytes),
    #[error("{} had a lease", quote(.0))]
    Leased(Bytes),
    #[error("the lease {} of {} does not exist", Hex16(*.1), quote(.0))]
    LeaseMissing(Bytes, i64),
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
    batch_keys: HashSet<Bytes>,
    batch_bytes: usize,
    /// If this is set, nothing is written.
    check: Option<Check<'c>>,
    pub counts: Counts,
}

/// What an import that only checks knows of the writes that it has left out.
struct Check<'c> {
    preflight: Preflight<'c>,
    /// For each key, a hash of its value, lease and TTL.
    planned: HashMap<Bytes, u64>,
    hasher: RandomState,
    /// The leases that exist.
    leases: HashSet<i64>,
}

impl<'c> Import<'c> {
    /// Prepares an import. Nothing is sent yet.
    pub fn new(client: &'c Client, options: ImportOptions) -> Self {
        Self {
            client,
            options,
            directories: ExpiringDirectories::default(),
            batch: Vec::new(),
            batch_keys: HashSet::new(),
            batch_bytes: 0,
            check: None,
            counts: Counts::default(),
        }
    }

    /// Prepares an import that checks and counts its writes, and makes none.
    ///
    /// # Errors
    /// The error of a failed request.
    pub async fn checking(client: &'c Client, options: ImportOptions) -> Result<Self, Error> {
        let check = Check {
            preflight: Preflight::start(client).await?,
            planned: HashMap::new(),
            hasher: RandomState::new(),
            leases: HashSet::new(),
        };
        Ok(Self {
            check: Some(check),
            ..Self::new(client, options)
        })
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
        let repeats_key = self.batch_keys.contains(&line.put.key);
        let changes_kind = self
            .batch
            .last()
            .is_some_and(|last| last.is_directory != line.is_directory);
        !(is_full || repeats_key || changes_kind)
    }

    /// Adds a line. Unless it [fits](Self::fits), no line may be pending.
    ///
    /// # Errors
    /// [`ImportError::Leased`].
    pub fn add(&mut self, mut line: Line) -> Result<(), ImportError> {
        assert!(self.batch.is_empty() || self.fits(&line));
        if line.put.lease != 0 {
            match self.options.leased {
                Leased::Fail => return Err(ImportError::Leased(line.put.key)),
                Leased::Skip => {
                    self.counts.leased += 1;
                    return Ok(());
                }
                Leased::Permanent => line.put.lease = 0,
                Leased::Keep => {}
            }
        }
        self.batch_bytes += request_bytes(&line);
        self.batch_keys.insert(line.put.key.clone());
        self.batch.push(line);
        Ok(())
    }

    /// Writes the last lines. A check also decides about all lines together.
    ///
    /// # Errors
    /// Those of [`Self::write`].
    pub async fn finish(&mut self) -> Result<(), ImportError> {
        self.write().await?;
        if let Some(check) = &self.check {
            check.preflight.finish().await?;
        }
        Ok(())
    }

    /// Writes the lines that were added since the last call.
    ///
    /// # Errors
    /// An [`ImportError`]. What was written before stays, and is in [`Self::counts`].
    pub async fn write(&mut self) -> Result<(), ImportError> {
        let batch = std::mem::take(&mut self.batch);
        self.batch_keys.clear();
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
        if count > 0 && self.check.is_none() {
            write_directories(self.client, &entries).await?;
        }
        self.counts.written_directories += count;
        Ok(())
    }

    /// Writes the keys that differ from the cluster's, unless another client changes one meanwhile.
    async fn write_keys(&mut self, batch: Vec<Line>) -> Result<(), ImportError> {
        let keys: Vec<_> = batch.iter().map(|line| line.put.key.clone()).collect();
        let versions = read_keys(self.client, &keys, 0).await?;
        let paths = keys.into_iter().filter(|key| tree::is_path(key));
        let present_ttls = TreeEntries::of_keys(self.client, paths.collect(), 0).await?;
        let mut changes = Vec::new();
        for (Line { put, ttl, .. }, present) in batch.into_iter().zip(versions) {
            let repeats_line = self.check.as_ref().and_then(|it| it.repeats(&put, ttl));
            let equals_present = present.as_ref().map(|kv| {
                kv.value == put.value && kv.lease == put.lease && present_ttls.ttl(kv) == ttl
            });
            match (repeats_line.or(equals_present), self.options.existing) {
                (Some(true), _) => {
                    self.counts.unchanged += 1;
                    continue;
                }
                (Some(false), Existing::Skip) => {
                    self.counts.existing += 1;
                    continue;
                }
                (Some(false), Existing::Fail) if repeats_line.is_some() => {
                    return Err(ImportError::KeyRepeated(put.key));
                }
                (Some(false), Existing::Fail) => return Err(ImportError::KeyExists(put.key)),
                (Some(false), Existing::Overwrite) | (None, _) => {}
            }
            if ttl.is_some() {
                check_can_expire(&put.key, &present_ttls)?;
            }
            if let Some(check) = &mut self.check {
                check.plan(self.client, &put, ttl).await?;
            }
            let revision = present.map_or(0, |kv| kv.mod_revision);
            let is_unchanged = requests::modified_at(&put.key, revision);
            changes.push(Write::put(put, ttl).only_if(is_unchanged));
        }
        if let Some(check) = &mut self.check {
            check.preflight.add(&changes).await?;
            self.counts.written += changes.len() as u64;
            return Ok(());
        }
        let writer = KeyWriter::new(self.client, &changes).below(&self.directories);
        let written = &mut self.counts.written;
        Ok(writer.send_all(&mut |count| *written += count).await?)
    }
}

impl Check<'_> {
    /// If an earlier line writes this key, returns whether it writes the same.
    fn repeats(&self, put: &PutRequest, ttl: Option<u64>) -> Option<bool> {
        Some(*self.planned.get(&put.key)? == self.hash(put, ttl))
    }

    /// Records a write, and checks that its lease exists.
    async fn plan(
        &mut self,
        client: &Client,
        put: &PutRequest,
        ttl: Option<u64>,
    ) -> Result<(), ImportError> {
        self.planned.insert(put.key.clone(), self.hash(put, ttl));
        let id = put.lease;
        if id == 0 || !self.leases.insert(id) {
            return Ok(());
        }
        let request = LeaseTimeToLiveRequest { id, keys: false };
        let lease = Box::pin(call!(client, Idempotent, lease.lease_time_to_live(request))).await?;
        if lease.ttl < 0 {
            return Err(ImportError::LeaseMissing(put.key.clone(), id));
        }
        Ok(())
    }

    fn hash(&self, put: &PutRequest, ttl: Option<u64>) -> u64 {
        self.hasher.hash_one((&put.value, put.lease, ttl))
    }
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
