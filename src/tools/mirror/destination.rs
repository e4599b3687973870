//! The writing side of a mirror: it renames keys and sends them in transactions.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use bytes::Bytes;
use quorate_client::{Client, Error, gotext::quote, keys::requests::BATCH_KEYS_MAX};
use quorate_proto::{
    etcdserverpb::PutRequest,
    mvccpb::{KeyValue, event::EventType},
    storage::TreeEntry,
    tree_path::is_entry_key,
};

use crate::keys::{
    tree,
    write::{KeyWriter, Sent, Write},
};

/// The size of a transaction of the first copy, well below a server's limit. A larger key is sent
/// alone.
const FIRST_COPY_BYTES_MAX: usize = 256 * 1024;
/// The keys in such a transaction. A server refuses more than 8,192 TTLs in one.
const FIRST_COPY_KEYS_MAX: usize = 1000;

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
        if kind == EventType::Delete {
            return Write::delete(key);
        }
        let can_expire = tree::is_path(&key);
        if ttl.is_some() && !can_expire {
            self.warn_of_ttl(&pair.key);
        }
        let put = PutRequest {
            key,
            value: pair.value.clone(),
            ..PutRequest::default()
        };
        Write::put(put, ttl.filter(|_| can_expire))
    }

    /// Writes keys of the first copy.
    pub(super) async fn write_page(&self, writes: &[Write]) -> Result<(), Error> {
        for batch in writes.chunks(FIRST_COPY_KEYS_MAX) {
            self.write_keys(batch, FIRST_COPY_BYTES_MAX).await?;
        }
        Ok(())
    }

    /// Writes keys, and then the source's directories under their new names. The last key shares
    /// its transaction with the first directories. A transaction is split only if it is too large.
    pub(super) async fn write_revision(
        &self,
        mut writes: Vec<Write>,
        directories: &[TreeEntry],
    ) -> Result<(), Error> {
        let mut directories = directories
            .iter()
            .filter_map(|entry| self.renamed_entry(entry))
            .map(Write::directory);
        if let Some(last) = writes.pop() {
            let first_directories = directories.by_ref().take(BATCH_KEYS_MAX);
            writes.push(first_directories.fold(last, Write::and));
        }
        let other_directories: Vec<_> = directories.collect();

        self.write_keys(&writes, usize::MAX).await?;
        let mut writer = KeyWriter::new(&self.client, &other_directories).without_deadline();
        while self.send_next(&mut writer).await?.is_some() {}
        Ok(())
    }

    async fn write_keys(&self, writes: &[Write], bytes_max: usize) -> Result<(), Error> {
        let mut writer =
            KeyWriter::with_limits(&self.client, writes, self.operations_max, bytes_max)
                .without_deadline();
        while let Some(sent) = self.send_next(&mut writer).await? {
            self.copied.fetch_add(sent.count, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Sends the next transaction, and waits for a destination that is away. A destination that has
    /// no directories and TTLs gets only the keys.
    async fn send_next(&self, writer: &mut KeyWriter<'_>) -> Result<Option<Sent>, Error> {
        let mut sent = self.send_when_connected(writer).await;
        if sent.as_ref().is_err_and(tree::is_unsupported) {
            if let Some(key) = writer.drop_entries() {
                self.warn_of_ttl(&key);
            }
            sent = self.send_when_connected(writer).await;
        }
        sent
    }

    async fn send_when_connected(&self, writer: &mut KeyWriter<'_>) -> Result<Option<Sent>, Error> {
        loop {
            match writer.send_next().await {
                // Only connecting has a deadline, so nothing was sent.
                Err(error @ Error::Deadline { .. }) => {
                    self.client
                        .warn(&format!("Waiting for the destination: {error}"));
                    self.client.connection_without_deadline().await;
                }
                sent => return sent,
            }
        }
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
