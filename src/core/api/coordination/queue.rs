//! Joins a queue, waits to be the first in it, and leaves it.

use bytes::Bytes;
use quorate_proto::{
    etcdserverpb::{RangeRequest, ResponseHeader},
    mvccpb::{KeyValue, event::EventType},
};
use tonic::Status;

use super::{
    error::CoordinationError,
    local_client::{CallerClient, TxnResult, WatchEnd},
    queue_entry::{Queue, QueueEntry, get, resign},
};
use crate::{api::grpc::error::ApiError, watch::Filters};

/// The caller's key in a queue.
pub(crate) struct Joined {
    /// The header of the transaction that created or read the key.
    pub header: ResponseHeader,
    /// Revision at which the key was created. It determines the position in the queue.
    pub revision: i64,
    /// The key if it existed before.
    pub found: Option<KeyValue>,
    /// No other key was created before this one.
    pub is_first: bool,
}

/// Where the lease of a key in a queue comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LeaseOwner {
    Client,
    /// The request named no lease, so the server granted one.
    Server,
}

impl LeaseOwner {
    pub(crate) fn of_request(lease: i64) -> Self {
        if lease == 0 {
            Self::Server
        } else {
            Self::Client
        }
    }
}

/// Creates the caller's key in the queue if it does not exist. Grants a lease if `lease` is 0.
///
/// Must run to its end even if the client disconnects. The key may have been created and must be
/// deleted then.
///
/// # Errors
/// Those of a transaction, such as "permission denied" and "lease not found". Then no key remains.
pub(crate) async fn join(
    client: &CallerClient,
    name: &[u8],
    lease: i64,
    value: Bytes,
) -> Result<(QueueEntry, Joined), Status> {
    let entry = QueueEntry::new(name, client.lease_or_new(lease).await?);
    // Callers without read permission may not join the queue.
    client
        .check_read(entry.queue.prefix(), entry.queue.end())
        .await?;
    let TxnResult {
        header,
        succeeded,
        mut found,
    } = client.txn(entry.join(value)).await?;
    let found = found.pop().flatten();
    let revision = match &found {
        Some(existing) if !succeeded => existing.create_revision,
        _ => header.revision,
    };
    // A local read is sufficient: this member has applied the entry, and so all entries before it.
    let predecessor = RangeRequest {
        serializable: true,
        keys_only: true,
        ..entry.queue.predecessor(revision)
    };
    match client.first_key(predecessor).await {
        Ok(predecessor) => Ok((
            entry,
            Joined {
                header,
                revision,
                found,
                is_first: predecessor.kv.is_none(),
            },
        )),
        Err(status) => {
            leave(client, &entry, revision, LeaseOwner::of_request(lease)).await;
            Err(status)
        }
    }
}

/// Waits until all keys created before `revision` are deleted. May be cancelled at any time.
///
/// # Errors
/// Those of a range, "lost watcher" if the caller may not watch, and [`ApiError::Stopped`].
pub(crate) async fn wait_for_predecessors(
    client: &CallerClient,
    queue: &Queue,
    revision: i64,
) -> Result<(), Status> {
    loop {
        let predecessor = client.first_key(queue.predecessor(revision)).await?;
        let Some(kv) = predecessor.kv else {
            return Ok(());
        };
        wait_for_deletion(client, kv.key, predecessor.header.revision).await?;
    }
}

/// Waits until a key that existed at `revision` is deleted. Also returns if the history was
/// compacted; the caller reads the queue again in any case.
async fn wait_for_deletion(client: &CallerClient, key: Bytes, revision: i64) -> Result<(), Status> {
    let filters = Filters {
        no_put: true,
        no_delete: false,
    };
    let deletion = async {
        let mut watch = client
            .watch(key, Bytes::new(), revision + 1, filters)
            .await?;
        loop {
            let (_, events) = watch.next().await?;
            if events
                .iter()
                .any(|event| event.r#type() == EventType::Delete)
            {
                return Ok(());
            }
        }
    };
    match deletion.await {
        Ok(()) | Err(WatchEnd::Compacted) => Ok(()),
        Err(WatchEnd::Refused) => Err(CoordinationError::LostWatcher.into()),
        Err(WatchEnd::Stopped) => Err(ApiError::Stopped.into()),
    }
}

/// Checks that the key created at `revision` still exists. Returns the response header, or `None`
/// if it was deleted.
///
/// # Errors
/// Those of a range, such as "permission denied".
pub(crate) async fn still_queued(
    client: &CallerClient,
    entry: &QueueEntry,
    revision: i64,
) -> Result<Option<ResponseHeader>, Status> {
    let own = client.first_key(get(entry.key.clone())).await?;
    let is_same_key = own.kv.is_some_and(|kv| kv.create_revision == revision);
    Ok(is_same_key.then_some(own.header))
}

/// Deletes the key created at `revision`. If the server granted the lease, revokes
/// the lease instead: the client does not know its id.
pub(crate) async fn leave(
    client: &CallerClient,
    entry: &QueueEntry,
    revision: i64,
    lease_owner: LeaseOwner,
) {
    let done = if lease_owner == LeaseOwner::Server {
        client.revoke(entry.lease).await
    } else {
        client
            .txn(resign(entry.key.clone(), revision))
            .await
            .map(|_| ())
    };
    if let Err(status) = done {
        // The key is deleted when its lease expires.
        tracing::debug!(%status, "failed to delete the key of a lock or election waiter");
    }
}
