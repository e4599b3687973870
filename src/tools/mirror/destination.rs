//! The writing side of a mirror: it renames keys and sends them in transactions.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use bytes::Bytes;
use quorate_client::{
    Client, Error, call,
    gotext::quote,
    keys::requests::{self, BATCH_KEYS_MAX},
};
use quorate_proto::{
    etcdserverpb::{
        DeleteRangeRequest, PutRequest, RequestOp, TxnRequest, request_op::Request as Operation,
    },
    mvccpb::{KeyValue, event::EventType},
    storage::{TreeEntry, WriteTreeRequest},
    tree_path::is_entry_key,
};

use crate::keys::{parts::Parts, tree};

pub(super) struct Destination {
    pub client: Client,
    /// The prefix of the keys at the source.
    pub prefix: Bytes,
    pub new_prefix: Bytes,
    pub operations_max: usize,
    /// The number of puts and deletes so far.
    pub copied: AtomicUsize,
    /// Whether it has reported a TTL that the destination does not get.
    pub has_warned: AtomicBool,
}

/// A put or a delete at the destination.
pub(super) struct Write {
    operation: Operation,
    ttl: Option<TreeEntry>,
}

impl Destination {
    fn renamed(&self, key: &[u8]) -> Option<Bytes> {
        let rest = key.strip_prefix(&self.prefix[..])?;
        Some([&self.new_prefix[..], rest].concat().into())
    }

    /// Returns the entry for the destination, unless it lies above the prefix or its new name is no
    /// path.
    fn renamed_entry(&self, entry: &TreeEntry) -> Option<TreeEntry> {
        let is_usable = |key: &Bytes| {
            is_entry_key(key) && tree::is_directory(key) == tree::is_directory(&entry.key)
        };
        let key = self.renamed(&entry.key).filter(is_usable);
        if key.is_none() && entry.expires_millis.is_some() {
            self.warn_of_ttl(&entry.key);
        }
        Some(tree::entry(entry.action(), key?, entry.expires_millis))
    }

    /// Returns the write that repeats a change of the source.
    pub(super) fn copy_of(&self, kind: EventType, pair: &KeyValue, ttl: Option<u64>) -> Write {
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

    /// Writes keys, and then the source's directories under their new names. The last keys share a
    /// transaction with the first directories. A transaction that is too large is split.
    pub(super) async fn write(
        &self,
        writes: Vec<Write>,
        directories: &[TreeEntry],
    ) -> Result<(), Error> {
        let directories: Vec<_> = directories
            .iter()
            .filter_map(|entry| self.renamed_entry(entry))
            .collect();
        let mut directories = directories.chunks(BATCH_KEYS_MAX).peekable();
        let mut parts = Parts::new(&writes, self.operations_max);
        let mut unsent = writes.len();
        while let Some(part) = parts.current() {
            let is_last = part.len() == unsent;
            let with_part = directories.peek().copied().filter(|_| is_last);
            let sent = self.send(part, with_part.unwrap_or_default()).await;
            if parts.record(sent)?.is_some() {
                unsent -= part.len();
                directories.next_if(|_| is_last);
            }
        }
        for rest in directories {
            self.send(&[], rest).await?;
        }
        Ok(())
    }

    /// Sends one transaction. A destination that has no directories and TTLs gets only the keys.
    async fn send(&self, writes: &[Write], directories: &[TreeEntry]) -> Result<(), Error> {
        let operations = writes.iter().map(|write| write.operation.clone()).collect();
        let txn = requests::conditional(Vec::new(), operations);
        let ttls = writes.iter().flat_map(|write| &write.ttl);
        let mut entries: Vec<_> = ttls.chain(directories).cloned().collect();

        while !writes.is_empty() || !entries.is_empty() {
            match self.send_once(txn.clone(), entries.clone()).await {
                Ok(()) => break,
                // Only connecting has a deadline, so nothing was sent.
                Err(error @ Error::Deadline { .. }) => {
                    self.client
                        .warn(&format!("Waiting for the destination: {error}"));
                    self.client.connection_without_deadline().await;
                }
                Err(error) if tree::is_unsupported(&error) && !entries.is_empty() => {
                    if let Some(lost) = entries.iter().find(|entry| entry.expires_millis.is_some())
                    {
                        self.warn_of_ttl(&lost.key);
                    }
                    entries.clear();
                }
                Err(error) => return Err(error),
            }
        }
        self.copied.fetch_add(writes.len(), Ordering::Relaxed);
        Ok(())
    }

    /// Sends a write at most once. Otherwise a delayed first attempt could overwrite a later
    /// change.
    async fn send_once(&self, txn: TxnRequest, entries: Vec<TreeEntry>) -> Result<(), Error> {
        if !entries.is_empty() {
            let request = WriteTreeRequest {
                txn: Some(txn),
                entries,
            };
            call!(
                self.client,
                AtMostOnce,
                storage.write_tree(request),
                until = None
            )
            .await?;
            return Ok(());
        }
        // The largest put that a server accepts does not fit into a transaction.
        if let [
            RequestOp {
                request: Some(Operation::RequestPut(put)),
            },
        ] = &txn.success[..]
        {
            call!(self.client, AtMostOnce, kv.put(put.clone()), until = None).await?;
        } else {
            call!(self.client, AtMostOnce, kv.txn(txn), until = None).await?;
        }
        Ok(())
    }

    /// Reports the first TTL that the destination does not get.
    fn warn_of_ttl(&self, key: &[u8]) {
        let had_warned = self.has_warned.swap(true, Ordering::Relaxed);
        if !had_warned {
            self.client.warn(&format!(
                "Warning: the destination cannot keep the TTL of {}. Such copies expire only \
                 while this mirror runs",
                quote(key)
            ));
        }
    }
}
