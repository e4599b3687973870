//! Writes many keys with their directories and TTLs. `cp`, `mv`, `import`, `make-mirror`,
//! `revert` and `backup restore` all write through it.
//!
//! A command describes each change as a [`Write`]. A [`KeyWriter`] packs the writes into
//! transactions that the server accepts, and sends each at most once. A repeated transaction could
//! overwrite a later change.

use bytes::Bytes;
use prost::Message;
use quorate_client::{
    Client, Error, call,
    keys::requests::{self, BATCH_BYTES_MAX, BATCH_KEYS_MAX},
};
use quorate_proto::{
    etcdserverpb::{
        Compare, DeleteRangeRequest, PutRequest, RequestOp, TxnRequest, TxnResponse,
        request_op::Request,
    },
    storage::{TreeEntry, WriteTreeRequest, tree_entry::Action},
};
use tokio::time::Instant;

use super::{
    parts::Parts,
    tree::{self, ExpiringDirectories},
};

/// Changes and conditions that always stay in one transaction.
#[derive(Clone, Default)]
pub struct Write {
    conditions: Vec<Compare>,
    operations: Vec<Request>,
    entries: Vec<TreeEntry>,
    /// The keys that are put.
    keys: Vec<Bytes>,
}

impl Write {
    /// Puts a key. With a `ttl` in milliseconds since 1970, the key must be a path.
    pub fn put(put: PutRequest, ttl: Option<u64>) -> Self {
        Self {
            entries: tree::file_entry(&put.key, ttl).into_iter().collect(),
            keys: vec![put.key.clone()],
            operations: vec![Request::RequestPut(put)],
            conditions: Vec::new(),
        }
    }

    /// Deletes one key.
    pub fn delete(key: Bytes) -> Self {
        let delete = DeleteRangeRequest {
            key,
            ..DeleteRangeRequest::default()
        };
        Self {
            operations: vec![Request::RequestDeleteRange(delete)],
            ..Self::default()
        }
    }

    /// Creates, changes or removes a directory.
    pub fn directory(entry: TreeEntry) -> Self {
        Self {
            entries: vec![entry],
            ..Self::default()
        }
    }

    /// Adds a condition. If it fails, the other writes of the transaction are not made either.
    pub fn only_if(mut self, condition: Compare) -> Self {
        self.conditions.push(condition);
        self
    }

    /// Lets the conditions decide about this write alone. It then has one response, that of a
    /// nested transaction.
    pub fn independent(self) -> Self {
        let nested = requests::conditional(self.conditions, self.operations);
        Self {
            conditions: Vec::new(),
            operations: vec![Request::RequestTxn(nested)],
            ..self
        }
    }

    /// Joins two writes, so that no transaction has only one of them.
    pub fn and(mut self, other: Self) -> Self {
        self.conditions.extend(other.conditions);
        self.operations.extend(other.operations);
        self.entries.extend(other.entries);
        self.keys.extend(other.keys);
        self
    }

    pub(super) fn operations(&self) -> &[Request] {
        &self.operations
    }

    /// Returns the size of the request that [`send`] makes for this write alone.
    pub(super) fn request_bytes(&self) -> usize {
        let txn = requests::conditional(self.conditions.clone(), self.operations.clone());
        if !self.entries.is_empty() {
            let (txn, entries) = (Some(txn), self.entries.clone());
            return WriteTreeRequest { txn, entries }.encoded_len();
        }
        lone_put(&txn).map_or_else(|| txn.encoded_len(), Message::encoded_len)
    }

    /// Returns the approximate number of bytes that the write adds to a request.
    pub fn bytes(&self) -> usize {
        let conditions = self.conditions.iter().map(Message::encoded_len);
        let operations = self.operations.iter().map(Request::encoded_len);
        let entries = self.entries.iter().map(Message::encoded_len);
        conditions.chain(operations).chain(entries).sum()
    }
}

/// A transaction that the server has run.
pub struct Sent {
    /// The number of its writes. They follow those of the previous transaction.
    pub count: usize,
    /// `succeeded` is false if a condition has failed, so that nothing was written.
    pub response: TxnResponse,
}

/// Sends writes in their order, in as many transactions as the server needs.
pub struct KeyWriter<'a> {
    client: &'a Client,
    parts: Parts<'a, Write>,
    expiring: Option<&'a ExpiringDirectories>,
    has_deadline: bool,
    sends_entries: bool,
}

impl<'a> KeyWriter<'a> {
    /// Prepares transactions that a server with the default limits accepts.
    pub fn new(client: &'a Client, writes: &'a [Write]) -> Self {
        Self::with_limits(client, writes, BATCH_KEYS_MAX, BATCH_BYTES_MAX)
    }

    /// Prepares transactions of up to `writes_max` writes and `bytes_max` bytes. If the server
    /// refuses one as too large, it is halved.
    pub fn with_limits(
        client: &'a Client,
        writes: &'a [Write],
        writes_max: usize,
        bytes_max: usize,
    ) -> Self {
        Self {
            client,
            parts: Parts::new(writes, writes_max).with_bytes_max(bytes_max, Write::bytes),
            expiring: None,
            has_deadline: true,
            sends_entries: true,
        }
    }

    /// Names the directories with a TTL that the keys are put into. Each transaction creates them
    /// again if they have expired meanwhile, so that none of the keys becomes permanent.
    pub fn below(self, expiring: &'a ExpiringDirectories) -> Self {
        Self {
            expiring: Some(expiring),
            ..self
        }
    }

    /// Waits for each response as long as it takes. Only connecting keeps its deadline, so
    /// [`Error::Deadline`] then means that nothing was sent.
    pub fn without_deadline(self) -> Self {
        Self {
            has_deadline: false,
            ..self
        }
    }

    /// Leaves out directories and TTLs from now on, for a server that has none. Returns a key or
    /// directory that thereby loses its TTL.
    pub fn drop_entries(&mut self) -> Option<Bytes> {
        self.sends_entries = false;
        let mut entries = self.parts.rest().iter().flat_map(|write| &write.entries);
        let lost = entries.find(|entry| entry.expires_millis.is_some())?;
        Some(lost.key.clone())
    }

    /// Sends the next transaction. Returns `None` when all writes were sent.
    ///
    /// # Errors
    /// The error of the request, such as the refusal of a single write that is too large. Earlier
    /// transactions stay in effect. Another call sends the failed transaction again.
    pub async fn send_next(&mut self) -> Result<Option<Sent>, Error> {
        while let Some(part) = self.parts.current() {
            let deadline = self.has_deadline.then(|| self.client.deadline());
            let result = send(self.client, self.request_for(part), deadline).await;
            if let Some(response) = self.parts.record(result)? {
                let count = part.len();
                return Ok(Some(Sent { count, response }));
            }
        }
        Ok(None)
    }

    /// Sends all transactions. `on_written` gets the number of writes in each.
    ///
    /// # Errors
    /// [`Error::Conflict`] if a condition has failed, and those of [`Self::send_next`].
    pub async fn send_all(mut self, on_written: &mut (dyn FnMut(u64) + Send)) -> Result<(), Error> {
        while let Some(sent) = self.send_next().await? {
            if !sent.response.succeeded {
                let text = "another client has changed one of the keys";
                return Err(Error::Conflict(text.to_owned()));
            }
            on_written(sent.count as u64);
        }
        Ok(())
    }

    fn request_for(&self, part: &[Write]) -> Write {
        let mut all = part.iter().cloned().fold(Write::default(), Write::and);
        // Each condition counts against the server's limit of operations.
        all.conditions.dedup();
        if let Some(expiring) = self.expiring {
            all.entries.extend(expiring.guards(all.keys.iter()));
        }
        if !self.sends_entries {
            all.entries.clear();
        }
        all
    }
}

/// Creates, changes or removes directories, in their order.
///
/// # Errors
/// Those of [`KeyWriter::send_next`]. etcd and a cluster in etcd mode refuse all directories.
pub async fn write_directories(client: &Client, entries: &[TreeEntry]) -> Result<(), Error> {
    let writes: Vec<_> = entries.iter().cloned().map(Write::directory).collect();
    KeyWriter::new(client, &writes).send_all(&mut |_| ()).await
}

/// Writes a value if the condition holds. A key that exists keeps its lease and its TTL.
///
/// # Errors
/// The error of the request. A failed condition is no error: the response shows it.
pub async fn set_value_if(
    client: &Client,
    condition: Compare,
    key: &Bytes,
    value: Bytes,
    exists: bool,
) -> Result<TxnResponse, Error> {
    let write = Write {
        conditions: vec![condition],
        operations: vec![requests::set_value(key, value, exists)],
        ..Write::default()
    };
    if exists && !tree::is_directory(key) {
        let keeping_ttl = Write {
            entries: vec![tree::entry(Action::Keep, key.clone(), None)],
            ..write.clone()
        };
        match send(client, keeping_ttl, Some(client.deadline())).await {
            Err(error) if tree::is_unsupported(&error) => {}
            response => return response,
        }
    }
    send(client, write, Some(client.deadline())).await
}

/// Sends one write with the simplest call that can carry it.
async fn send(
    client: &Client,
    write: Write,
    deadline: Option<Instant>,
) -> Result<TxnResponse, Error> {
    let txn = requests::conditional(write.conditions, write.operations);
    if !write.entries.is_empty() {
        let request = WriteTreeRequest {
            txn: Some(txn),
            entries: write.entries,
        };
        let sending = call!(
            client,
            AtMostOnce,
            storage.write_tree(request),
            until = deadline
        );
        return Box::pin(sending).await;
    }
    // The largest put that a server accepts does not fit into a transaction.
    if let Some(put) = lone_put(&txn) {
        let sending = call!(client, AtMostOnce, kv.put(put.clone()), until = deadline);
        return Ok(TxnResponse {
            header: Box::pin(sending).await?.header,
            succeeded: true,
            responses: Vec::new(),
        });
    }
    Box::pin(call!(client, AtMostOnce, kv.txn(txn), until = deadline)).await
}

/// Returns the put of a transaction that has no condition and no other operation.
fn lone_put(txn: &TxnRequest) -> Option<&PutRequest> {
    match (&txn.compare[..], &txn.success[..]) {
        (
            [],
            [
                RequestOp {
                    request: Some(Request::RequestPut(put)),
                },
            ],
        ) => Some(put),
        _ => None,
    }
}
