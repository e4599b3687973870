//! Copies the keys of a prefix, and then their changes.
//!
//! A watch does not show directories and TTLs of the HTTP keys API. Their changes are read for each
//! revision that the watch reports, and written together with its keys.

mod destination;

use std::{
    collections::{HashMap, HashSet},
    num::NonZeroUsize,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    time::Duration,
};

use bytes::Bytes;
use destination::Destination;
use quorate_client::{
    Client, Error, call,
    gotext::quote,
    keys::{requests::with_prefix, scan::Scan},
    watcher::{self, Watch, Watcher},
};
use quorate_proto::{
    etcdserverpb::{LeaseGrantRequest, LeaseRevokeRequest, LeaseTimeToLiveRequest, WatchResponse},
    mvccpb::{Event, KeyValue, event::EventType},
    storage::{TreeChangesRequest, TreeChangesResponse, TreeRevision, tree_entry::Action},
};
use tonic::Code;

use crate::keys::tree::{self, TreeChanges, TreeEntries};

/// After this time without events, the mirror asks for revisions that have changed only
/// directories.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

/// The TTL in seconds of the lease that shows whether source and destination are one cluster.
const PROBE_TTL: i64 = 60;

/// What a mirror copies, and under which names.
pub struct MirrorOptions {
    /// Only keys with this prefix are copied.
    pub prefix: Bytes,
    /// Replaces the prefix at the destination.
    pub new_prefix: Bytes,
    /// Most operations in a transaction at the destination.
    pub operations_max: Option<NonZeroUsize>,
}

/// Copies keys from one cluster to another. Leases and revisions are not copied.
pub struct Mirror {
    source: Client,
    prefix: Bytes,
    destination: Destination,
}

impl Mirror {
    /// Creates a mirror. [`Mirror::run`] starts it.
    pub fn new(source: Client, destination: Client, options: MirrorOptions) -> Self {
        Self {
            source,
            prefix: options.prefix.clone(),
            destination: Destination {
                client: destination,
                prefix: options.prefix,
                new_prefix: options.new_prefix,
                operations_max: options.operations_max.map_or(usize::MAX, NonZeroUsize::get),
                copied: AtomicUsize::new(0),
                has_warned: AtomicBool::new(false),
            },
        }
    }

    /// Copies the present keys, and then every change until an error occurs. With a start
    /// revision, it copies only the changes from there on.
    ///
    /// # Errors
    /// [`Error::Deadline`] if the destination is unreachable at the start, or the error of a failed
    /// request. [`Error::Conflict`] if the copies would be written among their originals.
    /// [`Error::MirrorStopped`] if a revision cannot be copied. [`Error::Other`] if the
    /// source cancels the watch, for example after a compaction.
    pub async fn run(&self, start_revision: Option<i64>) -> Result<!, Error> {
        // A wrong destination is an error at the start. Later, the mirror waits for it.
        let destination = &self.destination.client;
        destination.connection(destination.deadline()).await?;
        let new_prefix = &self.destination.new_prefix;
        let overlaps = self.prefix.starts_with(new_prefix) || new_prefix.starts_with(&self.prefix);
        if overlaps && Box::pin(self.has_one_cluster()).await? {
            return Err(Error::Conflict(format!(
                "the destination is the source cluster, and the prefixes {} and {} overlap",
                quote(&self.prefix),
                quote(new_prefix)
            )));
        }

        let start_revision = match start_revision {
            Some(revision) => revision,
            None => self.copy_keys(&self.prefix, 0).await? + 1,
        };
        Box::pin(self.follow(start_revision)).await
    }

    /// Returns the number of puts and deletes that were copied so far.
    pub fn copied(&self) -> usize {
        self.destination.copied.load(Ordering::Relaxed)
    }

    /// Whether source and destination are the same cluster. Their ids do not show that: two
    /// clusters with the same settings have the same id. A new lease exists in only one of them.
    async fn has_one_cluster(&self) -> Result<bool, Error> {
        let (source, destination) = (&self.source, &self.destination.client);
        let request = LeaseGrantRequest {
            id: 0,
            ttl: PROBE_TTL,
        };
        let id = call!(destination, Idempotent, lease.lease_grant(request))
            .await?
            .id;
        let request = LeaseTimeToLiveRequest { id, keys: false };
        let found = call!(
            source,
            Idempotent,
            lease.lease_time_to_live(request),
            until = None
        )
        .await?;
        let request = LeaseRevokeRequest { id };
        match call!(destination, Idempotent, lease.lease_revoke(request)).await {
            Err(error) if error.code() != Code::NotFound => Err(error),
            _ => Ok(found.ttl >= 0),
        }
    }

    /// Copies the keys with a prefix as of one revision, or the newest for 0. Returns that
    /// revision.
    async fn copy_keys(&self, prefix: &Bytes, revision: i64) -> Result<i64, Error> {
        let request = with_prefix(prefix, revision);
        let mut scan = Scan::start_without_deadline(&self.source, request).await?;
        let tree = TreeEntries::of_prefix(&self.source, prefix, scan.revision()).await?;
        let directories: Vec<_> = tree
            .directories
            .iter()
            .map(|(key, ttl)| tree::entry(Action::Set, key.clone(), *ttl))
            .collect();
        self.destination
            .write_revision(Vec::new(), &directories)
            .await?;

        while let Some(page) = scan.page().await? {
            let writes: Vec<_> = page
                .iter()
                .map(|kv| self.destination.copy_of(EventType::Put, kv, tree.ttl(kv)))
                .collect();
            self.destination.write_page(&writes).await?;
        }
        Ok(scan.revision())
    }

    /// Copies changes until an error occurs.
    async fn follow(&self, start_revision: i64) -> Result<!, Error> {
        let mut watcher = Watcher::new(&self.source);
        watcher.add(Watch {
            start_revision,
            progress_notify: true,
            ..Watch::prefix(self.prefix.clone())
        });
        let request = TreeChangesRequest {
            prefix: self.prefix.clone(),
            after: start_revision - 1,
            ..Default::default()
        };
        let mut changes = TreeChanges::new(request.clone());
        // etcd is not asked for its progress: some versions report it before they have sent all
        // events.
        let is_quorate = self.read_changes(request).await?.is_some();
        watcher.progress_after = is_quorate.then_some(PROGRESS_INTERVAL);

        loop {
            let (_, reply) = watcher.next().await;
            if reply.canceled {
                return Err(Error::Other(watcher::reason(&reply).to_owned()));
            }
            self.copy_reply(&reply, &mut changes, &mut watcher).await?;
        }
    }

    /// Copies the revisions that a reply of the watch covers, in order. Each may have events,
    /// changes of directories and TTLs, or both.
    async fn copy_reply(
        &self,
        reply: &WatchResponse,
        changes: &mut TreeChanges,
        watcher: &mut Watcher,
    ) -> Result<(), Error> {
        let last = watcher::last_revision(reply);
        let mut remaining = &reply.events[..];
        loop {
            while let Some(request) = changes.request(last) {
                let response = self.read_changes(request).await?;
                // The source may have been migrated from or to etcd meanwhile.
                watcher.progress_after = response.is_some().then_some(PROGRESS_INTERVAL);
                changes.add(response.unwrap_or(TreeChangesResponse {
                    revision: last,
                    ..Default::default()
                }));
            }

            let next_with_events = remaining.first().map(revision_of);
            let changed = if let Some(changed) = changes.pop(next_with_events.unwrap_or(last)) {
                changed
            } else if let Some(revision) = next_with_events {
                TreeRevision {
                    revision,
                    ..Default::default()
                }
            } else {
                return Ok(());
            };

            let revision = changed.revision;
            let count = remaining.partition_point(|event| revision_of(event) <= revision);
            if let Err(cause) = self.copy_revision(&remaining[..count], changed).await {
                return Err(Error::MirrorStopped {
                    revision,
                    cause: Box::new(cause),
                });
            }
            remaining = &remaining[count..];
        }
    }

    /// Returns `None` if the source is etcd. Like the watch, it waits for a source that is away.
    async fn read_changes(
        &self,
        request: TreeChangesRequest,
    ) -> Result<Option<TreeChangesResponse>, Error> {
        loop {
            let request = request.clone();
            match call!(self.source, Idempotent, storage.read_tree_changes(request)).await {
                Err(error) if tree::is_unsupported(&error) => return Ok(None),
                Err(error)
                    if matches!(error.code(), Code::DeadlineExceeded | Code::Unavailable) =>
                {
                    self.source
                        .warn(&format!("Waiting for the source: {error}"));
                    self.source.connection_without_deadline().await;
                }
                response => return Ok(Some(response?)),
            }
        }
    }

    /// Copies one revision, in one transaction if it fits.
    async fn copy_revision(&self, events: &[Event], changed: TreeRevision) -> Result<(), Error> {
        let (directories, files): (Vec<_>, Vec<_>) = changed
            .entries
            .into_iter()
            .partition(|entry| tree::is_directory(&entry.key));
        let ttls: HashMap<_, _> = files
            .into_iter()
            .filter_map(|file| Some((file.key, file.expires_millis?)))
            .collect();
        let writes = last_changes(events)
            .into_iter()
            .map(|(kind, pair)| {
                self.destination
                    .copy_of(kind, pair, ttls.get(&pair.key).copied())
            })
            .collect();
        self.destination
            .write_revision(writes, &directories)
            .await?;

        // If a refresh comes too late, the destination has deleted the directory's contents.
        for directory in &directories {
            let had_expired = directory.replaced_millis.is_some_and(tree::has_passed);
            let was_revived =
                had_expired && !directory.expires_millis.is_some_and(tree::has_passed);
            if was_revived && directory.key.starts_with(&self.prefix) {
                self.copy_keys(&directory.key, changed.revision).await?;
            }
        }
        Ok(())
    }
}

/// Returns the last change of each key, in the order of the events. One revision can put and delete
/// a key, but a server refuses a transaction that names it twice.
fn last_changes(events: &[Event]) -> Vec<(EventType, &KeyValue)> {
    let mut seen = HashSet::new();
    let mut changes: Vec<_> = events
        .iter()
        .rev()
        .filter_map(|event| Some((event.r#type(), event.kv.as_ref()?)))
        .filter(|(_, pair)| seen.insert(&pair.key))
        .collect();
    changes.reverse();
    changes
}

fn revision_of(event: &Event) -> i64 {
    event.kv.as_ref().map_or(0, |kv| kv.mod_revision)
}
