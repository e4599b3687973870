//! Checks all writes of a command before it makes the first one.
//!
//! A command that writes many keys needs several transactions. If the server refuses a later one,
//! the keys are left half changed. So `cp`, `mv`, `import` and `backup restore` first pass all their
//! writes to a [`Preflight`].
//!
//! | refusal | how it is found |
//! |---|---|
//! | a missing permission, an alarm | the server checks both branches of a transaction, so the writes are sent in the branch that does not run |
//! | a key that is too large | the same, with the size of the largest request |
//! | a prefix quota | the changes of the keys are added to its usage, which must fit after each transaction |
//! | a full store | the keys and values are compressed, which gives about the least space that they can take |

use std::collections::HashMap;

use bytes::Bytes;
use prost::Message;
use quorate_client::{
    Client, Error, call,
    gotext::{human_bytes, quote},
    keys::requests::{self, BATCH_BYTES_MAX, BATCH_KEYS_MAX},
    rpc_error,
};
use quorate_proto::{
    etcdserverpb::{
        PutRequest, RangeRequest, RequestOp, StatusRequest, TxnRequest, request_op::Request,
        response_op::Response,
    },
    mvccpb::KeyValue,
    storage::{ListQuotasRequest, Quota},
};
use tonic::Code;

use super::{parts::Parts, write::Write};

/// A check in progress. It changes no key.
pub struct Preflight<'c> {
    client: &'c Client,
    quotas: Vec<Usage>,
    /// The size of the value that each key below a quota has so far, or `None` if it is absent.
    sizes: HashMap<Bytes, Option<usize>>,
    largest: Write,
    /// The space that the store has left, if the server reports it, and the least that the writes take.
    free_bytes: Option<u64>,
    needed_bytes: u64,
}

/// A prefix quota, and what the writes add to its usage.
struct Usage {
    quota: Quota,
    added_keys: i64,
    added_bytes: i64,
    /// The most that was added after any transaction. Later ones may free some of it.
    peak_keys: i64,
    peak_bytes: i64,
}

impl<'c> Preflight<'c> {
    /// Reads the prefix quotas that the user may see.
    ///
    /// # Errors
    /// The error of a failed request.
    pub async fn start(client: &'c Client) -> Result<Self, Error> {
        let request = ListQuotasRequest {};
        let quotas = match Box::pin(call!(client, Idempotent, storage.list_quotas(request))).await {
            Ok(listed) => listed.quotas,
            // etcd has no prefix quotas, and a member of 0.1.0 shows them only to root.
            Err(error) if matches!(error.code(), Code::Unimplemented | Code::PermissionDenied) => {
                Vec::new()
            }
            Err(error) => return Err(error),
        };
        let quotas = quotas
            .into_iter()
            .filter(|quota| quota.user.is_empty())
            .map(|quota| Usage {
                quota,
                added_keys: 0,
                added_bytes: 0,
                peak_keys: 0,
                peak_bytes: 0,
            })
            .collect();
        Ok(Self {
            client,
            quotas,
            sizes: HashMap::new(),
            largest: Write::default(),
            free_bytes: free_bytes(client).await?,
            needed_bytes: 0,
        })
    }

    /// Leaves out a quota that the command replaces before its writes.
    pub(crate) fn ignore_quota(&mut self, prefix: &Bytes) {
        self.quotas.retain(|usage| usage.quota.prefix != prefix);
    }

    /// Checks the next puts and deletes. They must not name a key twice.
    ///
    /// # Errors
    /// The refusal of the server, or the error of a failed request.
    pub async fn add(&mut self, writes: &[Write]) -> Result<(), Error> {
        for transaction in writes.chunks(BATCH_KEYS_MAX) {
            self.add_transaction(transaction).await?;
            self.quotas.iter_mut().for_each(Usage::record_peak);
        }
        Ok(())
    }

    async fn add_transaction(&mut self, writes: &[Write]) -> Result<(), Error> {
        let largest = writes.iter().chain([&self.largest]);
        self.largest = largest
            .max_by_key(|it| it.bytes())
            .cloned()
            .unwrap_or_default();
        let mut without_values = Vec::new();
        let mut changes = Vec::new();
        let mut data = Vec::new();
        for operation in writes.iter().flat_map(Write::operations) {
            match operation {
                Request::RequestPut(put) => {
                    data.extend_from_slice(&put.key);
                    data.extend_from_slice(&put.value);
                    without_values.push(with_value(put, Bytes::new()));
                    changes.push((put.key.clone(), Some(put.value.len())));
                }
                Request::RequestDeleteRange(delete) => {
                    without_values.push(operation.clone());
                    changes.push((delete.key.clone(), None));
                }
                _ => unreachable!("only plain puts and deletes are checked"),
            }
        }
        if !data.is_empty() {
            let compressed = zstd::bulk::compress(&data, 1).expect("level 1 exists");
            self.needed_bytes += compressed.len() as u64;
        }
        let mut parts = Parts::new(&without_values, 2 * BATCH_KEYS_MAX)
            .with_bytes_max(BATCH_BYTES_MAX, Request::encoded_len);
        while let Some(part) = parts.current() {
            parts.record(self.send_without_effect(part).await)?;
        }
        self.count(changes).await
    }

    /// Checks what depends on all writes together.
    ///
    /// # Errors
    /// [`Error::Conflict`] if they exceed a prefix quota or the store, or if a key is too large. Also the error
    /// of a failed request.
    pub async fn finish(&self) -> Result<(), Error> {
        self.quotas.iter().try_for_each(Usage::check)?;
        if let Some(free) = self.free_bytes.filter(|free| *free < self.needed_bytes) {
            return Err(Error::Conflict(format!(
                "the keys need at least {}, and the store has {} left; compact it, or raise \
                 --quota-backend-bytes; nothing was changed",
                human_bytes(self.needed_bytes),
                human_bytes(free)
            )));
        }
        self.check_largest().await
    }

    /// Sends a put whose request has the size of the largest one.
    async fn check_largest(&self) -> Result<(), Error> {
        let puts = self.largest.operations().iter().filter_map(|it| match it {
            Request::RequestPut(put) => Some(put),
            _ => None,
        });
        let Some(put @ PutRequest { key, value, .. }) = puts.max_by_key(|it| it.value.len()) else {
            return Ok(());
        };
        let overhead =
            without_effect(&[with_value(put, value.clone())]).encoded_len() - value.len();
        let filler = vec![0; self.largest.request_bytes().saturating_sub(overhead)];
        match self
            .send_without_effect(&[with_value(put, filler.into())])
            .await
        {
            Err(Error::Status(status)) if rpc_error::is_too_large(&status) => {
                Err(Error::Conflict(format!(
                    "the value of {} has {} bytes, so its request is above --max-request-bytes of \
                     the server or of this command; nothing was changed",
                    quote(key),
                    value.len()
                )))
            }
            checked => checked,
        }
    }

    /// Lets the server check operations.
    async fn send_without_effect(&self, operations: &[Request]) -> Result<(), Error> {
        let request = without_effect(operations);
        Box::pin(call!(self.client, Idempotent, kv.txn(request))).await?;
        Ok(())
    }

    /// Adds changes to the usage of the quotas. Each has a key and the size of its new value.
    async fn count(&mut self, mut changes: Vec<(Bytes, Option<usize>)>) -> Result<(), Error> {
        changes.retain(|(key, _)| self.quotas.iter().any(|usage| usage.covers(key)));
        let keys: Vec<_> = changes.iter().map(|(key, _)| key.clone()).collect();
        let present = read_keys(self.client, &keys, 0).await?;
        for ((key, after), present) in changes.into_iter().zip(present) {
            // A copy, so that the response with this key is not kept.
            let planned = self.sizes.insert(Bytes::copy_from_slice(&key), after);
            let before = planned.unwrap_or(present.map(|kv| kv.value.len()));
            for usage in self.quotas.iter_mut().filter(|usage| usage.covers(&key)) {
                usage.add(&key, before, after);
            }
        }
        Ok(())
    }
}

impl Usage {
    fn covers(&self, key: &[u8]) -> bool {
        key.starts_with(&self.quota.prefix)
    }

    /// Counts the change of a key from one size of its value to another.
    fn add(&mut self, key: &[u8], before: Option<usize>, after: Option<usize>) {
        let bytes = |size: Option<usize>| size.map_or(0, |size| (key.len() + size) as i64);
        self.added_keys += i64::from(after.is_some()) - i64::from(before.is_some());
        self.added_bytes += bytes(after) - bytes(before);
    }

    fn record_peak(&mut self) {
        self.peak_keys = self.peak_keys.max(self.added_keys);
        self.peak_bytes = self.peak_bytes.max(self.added_bytes);
    }

    fn check(&self) -> Result<(), Error> {
        let quota = &self.quota;
        for (unit, used, added, limit) in [
            ("keys", quota.keys, self.peak_keys, quota.keys_max),
            ("bytes", quota.bytes, self.peak_bytes, quota.bytes_max),
        ] {
            let needed = used + added;
            if limit != 0 && added > 0 && needed > limit {
                return Err(Error::Conflict(format!(
                    "{} would have {needed} {unit}, and its quota allows {limit}; nothing was changed",
                    quote(&quota.prefix)
                )));
            }
        }
        Ok(())
    }
}

/// Returns the space that the store has left. etcd reports its quota from 3.6 on, and only to root.
async fn free_bytes(client: &Client) -> Result<Option<u64>, Error> {
    let request = StatusRequest {};
    let status = match Box::pin(call!(client, Idempotent, maintenance.status(request))).await {
        Ok(status) => status,
        Err(error) if matches!(error.code(), Code::Unimplemented | Code::PermissionDenied) => {
            return Ok(None);
        }
        Err(error) => return Err(error),
    };
    let free = (status.db_size_quota - status.db_size_in_use).max(0);
    Ok((status.db_size_quota > 0).then_some(free.cast_unsigned()))
}

/// Reads each key at a revision, or its newest version for 0.
///
/// # Errors
/// The error of a failed request. The server refuses a compacted or future revision.
pub async fn read_keys(
    client: &Client,
    keys: &[Bytes],
    revision: i64,
) -> Result<Vec<Option<KeyValue>>, Error> {
    let mut found = Vec::new();
    let mut parts = Parts::new(keys, BATCH_KEYS_MAX);
    while let Some(part) = parts.current() {
        let read = |key| RangeRequest {
            revision,
            ..requests::with_key(key)
        };
        let reads = part.iter().map(read).map(Request::RequestRange).collect();
        let reply = parts.record(requests::run_if(client, Vec::new(), reads).await)?;
        for response in reply.into_iter().flat_map(|reply| reply.responses) {
            if let Some(Response::ResponseRange(mut range)) = response.response {
                found.push(range.kvs.pop());
            }
        }
    }
    if found.len() != keys.len() {
        let text = "the server did not respond to a read in a transaction";
        return Err(Error::Other(text.to_owned()));
    }
    Ok(found)
}

fn with_value(put: &PutRequest, value: Bytes) -> Request {
    Request::RequestPut(PutRequest {
        value,
        ..put.clone()
    })
}

/// A transaction without conditions never runs its branch for a failure.
fn without_effect(operations: &[Request]) -> TxnRequest {
    let failure = operations.iter().map(|operation| RequestOp {
        request: Some(operation.clone()),
    });
    TxnRequest {
        failure: failure.collect(),
        ..TxnRequest::default()
    }
}
