//! Joins a queue, waits to be the first in it, and leaves it.

use bytes::Bytes;
use quorate_proto::{
    etcdserverpb::{RangeRequest, ResponseHeader},
    mvccpb::{KeyValue, event::EventType},
};
use quorate_server::api_error::ApiError;
use quorate_watch::Filters;
use tonic::Status;

use super::{
    error::CoordinationError,
    local_client::{CallerClient, TxnResult, WatchEnd},
    queue_entry::{Queue, QueueEntry, get},
};

/// The position of a call's key in its queue.
pub(crate) struct Place {
    /// The header of the transaction that created or found the key.
    pub header: ResponseHeader,
    /// Revision at which the key was created. It determines the position in the queue.
    pub revision: i64,
    /// The key if it existed before.
    pub found: Option<KeyValue>,
}

/// Creates the caller's key in the queue if it does not exist.
///
/// # Errors
/// Those of a transaction, such as "permission denied" and "lease not found".
pub(crate) async fn join(
    client: &CallerClient,
    entry: &QueueEntry,
    value: Bytes,
) -> Result<Place, Status> {
    let TxnResult {
        header, mut found, ..
    } = client.txn(entry.join(value)).await?;
    let found = found.pop().flatten();
    let revision = found
        .as_ref()
        .map_or(header.revision, |kv| kv.create_revision);
    Ok(Place {
        header,
        revision,
        found,
    })
}

/// Returns the create revision of the caller's key in this member's data, which may be outdated.
///
/// # Errors
/// Those of a range.
pub(crate) async fn locally_created(
    client: &CallerClient,
    entry: &QueueEntry,
) -> Result<Option<i64>, Status> {
    let own = RangeRequest {
        serializable: true,
        keys_only: true,
        ..get(entry.key.clone())
    };
    let own = client.first_key(own).await?;
    Ok(own.kv.map(|kv| kv.create_revision))
}

/// Waits until the key is the first in its queue. Returns a header of that moment and the revision
/// of the key's last write, or `None` if the key was deleted.
/// May be cancelled at any time.
///
/// # Errors
/// Those of a range, "lost watcher" if the caller may not watch, and [`ApiError::Stopped`].
pub(crate) async fn wait_until_first(
    client: &CallerClient,
    entry: &QueueEntry,
    place: &Place,
) -> Result<Option<(ResponseHeader, i64)>, Status> {
    let is_own = |kv: &KeyValue| kv.key == entry.key && kv.create_revision == place.revision;
    if let Some(own) = local_holder(client, &entry.queue).await?.filter(is_own) {
        return Ok(Some((place.header, own.mod_revision)));
    }
    wait_for_predecessors(client, &entry.queue, place.revision).await?;
    let own = client.first_key(get(entry.key.clone())).await?;
    Ok(own
        .kv
        .filter(is_own)
        .map(|kv| (own.header, kv.mod_revision)))
}

/// Deletes the key with the create revision `created`, unless it is the first in its queue.
///
/// # Errors
/// Those of a range and of a transaction.
pub(crate) async fn delete_if_waiting(
    client: &CallerClient,
    entry: &QueueEntry,
    created: i64,
) -> Result<(), Status> {
    // Each further pass follows the deletion of one of the older keys.
    while let Some(holder) = older_holder(client, entry, created).await? {
        let result = client.txn(entry.delete_behind(&holder, created)).await?;
        let own = result.found.into_iter().flatten().next();
        if own.is_none_or(|own| own.create_revision != created) {
            break;
        }
    }
    Ok(())
}

/// Returns the first key of the queue, if it was created before the revision `created`.
///
/// # Errors
/// Those of a range.
pub(crate) async fn older_holder(
    client: &CallerClient,
    entry: &QueueEntry,
    created: i64,
) -> Result<Option<KeyValue>, Status> {
    let holder = local_holder(client, &entry.queue).await?;
    Ok(holder.filter(|holder| holder.create_revision < created))
}

/// Reads the first key of a queue without a quorum. That is enough after a call has joined: this
/// member has applied that entry, and so the creation of all older keys.
async fn local_holder(client: &CallerClient, queue: &Queue) -> Result<Option<KeyValue>, Status> {
    let holder = RangeRequest {
        serializable: true,
        keys_only: true,
        ..queue.holder()
    };
    Ok(client.first_key(holder).await?.kv)
}

/// Waits until all keys created before `revision` are deleted.
async fn wait_for_predecessors(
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
