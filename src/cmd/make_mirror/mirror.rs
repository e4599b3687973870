//! Copies the keys of a prefix, and then their changes.
//!
//! A watch does not show directories and TTLs of the HTTP keys API. Their changes are read for each
//! revision that the watch reports, and written together with its keys.

use std::{cell::Cell, collections::HashMap, time::Duration};

use bytes::Bytes;
use prost::Message;
use quorate_proto::{
    etcdserverpb::{
        DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
        request_op::Request as Operation,
    },
    mvccpb::{Event, KeyValue, event::EventType},
    storage::{
        TreeChangesRequest, TreeChangesResponse, TreeEntry, TreeRevision, WriteTreeRequest,
        tree_entry::Action,
    },
};
use tonic::Code;

use crate::cmd::support::{
    client::{Client, RpcError, call},
    error::{CliError, Kind, note},
    gotext::quote,
    key,
    keys::{
        requests::{BATCH_KEYS_MAX, with_prefix},
        tree::{
            Tree, TreeChanges, {self},
        },
    },
    output, rpc_error,
    watcher::{Watch, Watcher},
};

/// Keys that the first copy reads at a time.
const PAGE_KEYS: i64 = 1000;
/// Size of a transaction of the first copy, well below a server's limit. A larger key is sent
/// alone.
const BATCH_BYTES: usize = 256 * 1024;
/// Time between two reports of the number of copied changes.
/// Source: etcd 3.7, `etcdctl/ctlv3/command/make_mirror_command.go`.
const REPORT_INTERVAL: Duration = Duration::from_secs(30);
/// After this time without events, the mirror asks for revisions that have changed only
/// directories.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

pub(super) struct Mirror {
    pub source: Client,
    pub destination: Client,
    pub prefix: Bytes,
    pub new_prefix: Bytes,
    pub operations_max: usize,
    pub copied: Cell<usize>,
    /// Whether it has reported a TTL that the destination does not get.
    pub has_warned: Cell<bool>,
}

/// A put or a delete at the destination.
struct Write {
    operation: Operation,
    ttl: Option<TreeEntry>,
}

impl Mirror {
    /// Copies the keys with a prefix as of one revision, or the newest for 0. Returns that
    /// revision.
    pub(super) async fn copy_keys(&self, prefix: &Bytes, revision: i64) -> Result<i64, CliError> {
        let mut request = RangeRequest {
            limit: PAGE_KEYS,
            ..with_prefix(prefix, revision)
        };
        let mut page = call!(
            self.source,
            Idempotent,
            kv.range(request.clone()),
            until = None
        )
        .await?;
        if request.revision == 0 {
            request.revision = page.header.unwrap_or_default().revision;
        }
        let tree = Tree::of_prefix(&self.source, prefix, request.revision).await?;
        let directories = tree
            .directories
            .iter()
            .map(|(key, ttl)| tree::entry(Action::Set, key.clone(), *ttl));
        self.write(
            Vec::new(),
            directories
                .filter_map(|entry| self.renamed_entry(&entry))
                .collect(),
        )
        .await?;
        loop {
            let largest = page.kvs.iter().map(Message::encoded_len).max().unwrap_or(1)
                + self.new_prefix.len();
            for batch in page.kvs.chunks((BATCH_BYTES / largest).max(1)) {
                self.write(
                    batch
                        .iter()
                        .map(|pair| self.copy_of(EventType::Put, pair, tree.ttl(pair)))
                        .collect(),
                    Vec::new(),
                )
                .await?;
            }
            match page.kvs.last() {
                Some(last) if page.more => request.key = [&last.key[..], &[0]].concat().into(),
                _ => return Ok(request.revision),
            }
            page = call!(
                self.source,
                Idempotent,
                kv.range(request.clone()),
                until = None
            )
            .await?;
        }
    }

    /// Copies changes until an error occurs. Each revision becomes one transaction, if it fits.
    pub(super) async fn follow(&self, start_revision: i64) -> Result<(), CliError> {
        let (key, range_end) = key::open_range(self.prefix.clone(), true, false);
        let mut watcher = Watcher::new(&self.source);
        watcher.add(Watch {
            key,
            range_end,
            start_revision,
            progress_notify: true,
            ..Watch::default()
        });
        let request = TreeChangesRequest {
            prefix: self.prefix.clone(),
            after: start_revision - 1,
            ..Default::default()
        };
        let mut changes = TreeChanges::new(request.clone());
        // etcd is not asked for its progress: some versions report it before they have sent all
        // events.
        watcher.progress_after = self.read_changes(request).await?.map(|_| PROGRESS_INTERVAL);
        let revision_of = |event: &Event| event.kv.as_ref().map_or(0, |pair| pair.mod_revision);
        loop {
            let (_, reply) = watcher.next().await;
            if reply.canceled {
                let reason = if reply.compact_revision == 0 {
                    &reply.cancel_reason
                } else {
                    rpc_error::REQUIRED_COMPACTED
                };
                return Err(CliError::new(Kind::General, reason));
            }
            let last = reply
                .events
                .last()
                .map_or(reply.header.unwrap_or_default().revision, revision_of);
            let mut revisions = reply
                .events
                .chunk_by(|a, b| revision_of(a) == revision_of(b))
                .peekable();
            loop {
                while let Some(request) = changes.request(last) {
                    let response = self.read_changes(request).await?;
                    watcher.progress_after = response.as_ref().map(|_| PROGRESS_INTERVAL);
                    changes.add(response.unwrap_or(TreeChangesResponse {
                        revision: last,
                        ..Default::default()
                    }));
                }
                let next = revisions.peek().map(|events| revision_of(&events[0]));
                let without_entries = next.map(|revision| TreeRevision {
                    revision,
                    ..Default::default()
                });
                let Some(changed) = changes.pop(next.unwrap_or(last)).or(without_entries) else {
                    break;
                };
                let revision = changed.revision;
                let events = revisions
                    .next_if(|_| next == Some(revision))
                    .unwrap_or_default();
                let written = self.copy_revision(events, changed).await;
                written.map_err(|error| error.hint(format!("Continue with --rev={revision}")))?;
            }
        }
    }

    pub(super) async fn report(&self) -> Result<(), CliError> {
        loop {
            tokio::time::sleep(REPORT_INTERVAL).await;
            output::line(&self.copied.get().to_string())?;
        }
    }

    /// Returns `None` if the source is etcd. Like the watch, it waits for a source that is away.
    async fn read_changes(
        &self,
        request: TreeChangesRequest,
    ) -> Result<Option<TreeChangesResponse>, CliError> {
        loop {
            match Box::pin(call!(
                self.source,
                Idempotent,
                storage.read_tree_changes(request.clone())
            ))
            .await
            {
                Err(error) if tree::is_unsupported(&error) => return Ok(None),
                Err(error)
                    if matches!(error.code(), Code::DeadlineExceeded | Code::Unavailable) =>
                {
                    note(format_args!("Waiting for the source: {error}"));
                    self.source.connection_without_deadline().await;
                }
                response => return Ok(Some(response?)),
            }
        }
    }

    async fn copy_revision(&self, events: &[Event], changed: TreeRevision) -> Result<(), CliError> {
        let (directories, files): (Vec<_>, Vec<_>) = changed
            .entries
            .into_iter()
            .partition(|entry| tree::is_directory(&entry.key));
        let ttls: HashMap<_, _> = files
            .into_iter()
            .filter_map(|file| Some((file.key, file.expires_millis?)))
            .collect();
        let pairs = events
            .iter()
            .filter_map(|event| Some((event.r#type(), event.kv.as_ref()?)));
        let writes = pairs
            .map(|(kind, pair)| self.copy_of(kind, pair, ttls.get(&pair.key).copied()))
            .collect();
        self.write(
            writes,
            directories
                .iter()
                .filter_map(|entry| self.renamed_entry(entry))
                .collect(),
        )
        .await?;
        // If a refresh comes too late, the destination has deleted the directory's contents.
        for directory in directories
            .iter()
            .filter(|directory| directory.key.starts_with(&self.prefix))
        {
            if directory.replaced_millis.is_some_and(tree::has_passed)
                && !directory.expires_millis.is_some_and(tree::has_passed)
            {
                self.copy_keys(&directory.key, changed.revision).await?;
            }
        }
        Ok(())
    }

    fn renamed(&self, key: &[u8]) -> Option<Bytes> {
        Some(
            [&self.new_prefix[..], key.strip_prefix(&self.prefix[..])?]
                .concat()
                .into(),
        )
    }

    /// Returns the entry for the destination, unless it lies above the prefix or its new name is no
    /// path.
    fn renamed_entry(&self, entry: &TreeEntry) -> Option<TreeEntry> {
        let is_usable = |key: &Bytes| {
            quorate_core::is_entry_key(key)
                && tree::is_directory(key) == tree::is_directory(&entry.key)
        };
        let key = self.renamed(&entry.key).filter(is_usable);
        if key.is_none() && entry.expires_millis.is_some() {
            self.warn_of_ttl(&entry.key);
        }
        Some(tree::entry(entry.action(), key?, entry.expires_millis))
    }

    fn copy_of(&self, kind: EventType, pair: &KeyValue, ttl: Option<u64>) -> Write {
        let key = self
            .renamed(&pair.key)
            .expect("the source returns only keys with the prefix");
        let operation = match kind {
            EventType::Put => Operation::RequestPut(PutRequest {
                key,
                value: pair.value.clone(),
                ..PutRequest::default()
            }),
            EventType::Delete => Operation::RequestDeleteRange(DeleteRangeRequest {
                key,
                ..DeleteRangeRequest::default()
            }),
        };
        Write {
            operation,
            ttl: tree::file_entry(&pair.key, ttl).and_then(|entry| self.renamed_entry(&entry)),
        }
    }

    /// Writes keys and then directories. The last keys share a transaction with the first
    /// directories.
    async fn write(&self, writes: Vec<Write>, directories: Vec<TreeEntry>) -> Result<(), CliError> {
        let mut parts = writes.chunks(self.operations_max).peekable();
        let mut directories = directories.chunks(BATCH_KEYS_MAX);
        while let Some(part) = parts.next() {
            let with_part = if parts.peek().is_none() {
                directories.next()
            } else {
                None
            };
            self.send(part, with_part.unwrap_or_default()).await?;
        }
        for rest in directories {
            self.send(&[], rest).await?;
        }
        Ok(())
    }

    /// Sends one transaction. A destination that has no directories and TTLs gets only the keys.
    async fn send(&self, writes: &[Write], directories: &[TreeEntry]) -> Result<(), CliError> {
        let success = writes
            .iter()
            .map(|write| RequestOp {
                request: Some(write.operation.clone()),
            })
            .collect();
        let txn = TxnRequest {
            success,
            ..TxnRequest::default()
        };
        let mut entries: Vec<_> = writes
            .iter()
            .flat_map(|write| &write.ttl)
            .chain(directories)
            .cloned()
            .collect();
        while !(writes.is_empty() && entries.is_empty()) {
            // A write is sent at most once. Otherwise a delayed first attempt could overwrite a
            // later change.
            let sent = if entries.is_empty() {
                call!(
                    self.destination,
                    AtMostOnce,
                    kv.txn(txn.clone()),
                    until = None
                )
                .await
            } else {
                let request = WriteTreeRequest {
                    txn: Some(txn.clone()),
                    entries: entries.clone(),
                };
                call!(
                    self.destination,
                    AtMostOnce,
                    storage.write_tree(request),
                    until = None
                )
                .await
            };
            match sent {
                Ok(_) => break,
                // Only connecting has a deadline, so nothing was sent.
                Err(error @ RpcError::Deadline { .. }) => {
                    note(format_args!("Waiting for the destination: {error}"));
                    self.destination.connection_without_deadline().await;
                }
                Err(error) if tree::is_unsupported(&error) && !entries.is_empty() => {
                    entries
                        .drain(..)
                        .filter(|entry| entry.expires_millis.is_some())
                        .for_each(|entry| self.warn_of_ttl(&entry.key));
                }
                Err(error) => return Err(error.into()),
            }
        }
        self.copied.set(self.copied.get() + writes.len());
        Ok(())
    }

    fn warn_of_ttl(&self, key: &[u8]) {
        if !self.has_warned.replace(true) {
            note(format_args!(
                "Warning: the destination cannot keep the TTL of {}. Such copies expire only while this mirror runs",
                quote(key)
            ));
        }
    }
}
