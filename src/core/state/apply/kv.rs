//! Put, delete and range inside a write transaction.

use std::sync::Arc;

use bytes::Bytes;
use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, PutRequest, RangeRequest,
    range_request::{SortOrder, SortTarget},
};
use quorate_storage::backend::Result;

use super::{
    super::{
        lease::Lessor,
        mvcc::{Collector, KvList, RangeOptions, Shown, SortBy, View, WriteTxn, decode_record},
        refusal::Refusal,
    },
    reads::Reads,
    reply::{DeleteReply, PutReply, RangeReply},
};
use crate::key_range::KeyRange;

/// Converts a range request to options. Invalid sort values were refused when the request arrived.
pub fn range_options(request: &RangeRequest) -> RangeOptions {
    let sort_by = match request.sort_target() {
        SortTarget::Key => SortBy::Key,
        SortTarget::Version => SortBy::Version,
        SortTarget::Create => SortBy::Create,
        SortTarget::Mod => SortBy::Mod,
        SortTarget::Value => SortBy::Value,
    };
    RangeOptions {
        range: KeyRange::new(&request.key, &request.range_end),
        limit: request.limit,
        sort_by,
        descend: request.sort_order() == SortOrder::Descend,
        unordered: request.sort_order() == SortOrder::None,
        keys_only: request.keys_only,
        keys_have_leases: false,
        count_only: request.count_only,
        min_mod: request.min_mod_revision,
        max_mod: request.max_mod_revision,
        min_create: request.min_create_revision,
        max_create: request.max_create_revision,
    }
}

/// Checks a put against the state before the transaction. It is refused with
/// [`Refusal::LeaseNotFound`] for an unknown lease, and otherwise with [`Refusal::KeyNotFound`] if
/// it keeps the value or lease of a key that does not exist. Source: etcd 3.7,
/// `server/etcdserver/txn/put.go`.
pub(crate) fn check_put(
    txn: &WriteTxn<'_>,
    lessor: &Lessor,
    put: &PutRequest,
) -> Result<std::result::Result<(), Refusal>> {
    if put.lease != 0 && lessor.get(put.lease).is_none() {
        return Ok(Err(Refusal::LeaseNotFound));
    }
    if (put.ignore_value || put.ignore_lease) && txn.get(&put.key)?.is_none() {
        return Ok(Err(Refusal::KeyNotFound));
    }
    Ok(Ok(()))
}

/// Returns the key and value size of a put, for prefix quotas. `None` if it keeps the old value.
pub(crate) fn planned_write(put: &PutRequest) -> Option<(Bytes, Option<usize>)> {
    (!put.ignore_value).then(|| (put.key.clone(), Some(put.value.len())))
}

/// Puts a key. [`check_put`] must have succeeded.
pub(crate) fn put(
    txn: &mut WriteTxn<'_>,
    lessor: &mut Lessor,
    put: &PutRequest,
    reads: &mut Reads,
) -> Result<PutReply> {
    let before = txn.get(&put.key)?;
    let mut value = put.value.clone();
    let mut previous = KvList::default();
    if let Some(found) = &before {
        if put.ignore_value {
            value = decode_record(txn.view().record(found)?, found.revision)?.value;
        }
        if put.prev_kv {
            previous = reads.replaced(&txn.view(), &put.key, found)?;
        }
    }
    let old_lease = before.as_ref().map_or(0, |found| found.version.lease);
    let lease = if put.ignore_lease {
        old_lease
    } else {
        put.lease
    };
    let revision = txn.put(&put.key, &value, lease, before.as_ref());
    if old_lease != 0 || lease != 0 {
        let generation = txn.generation();
        if old_lease != 0 && old_lease != lease {
            lessor.detach(old_lease, &put.key, generation);
        }
        if lease != 0 {
            lessor.attach(lease, &put.key, revision, generation);
        }
    }
    Ok(PutReply {
        revision: revision.main,
        previous,
    })
}

/// Deletes all keys of the range, in key order.
pub(crate) fn delete_range(
    txn: &mut WriteTxn<'_>,
    lessor: &mut Lessor,
    request: &DeleteRangeRequest,
    reads: &mut Reads,
) -> Result<DeleteReply> {
    let mut previous = Collector::new(Shown::Record);
    let generation = Arc::clone(txn.generation());
    let range = KeyRange::new(&request.key, &request.range_end);
    // Without the keys, each lease must be searched. That pays only if the keys outnumber them.
    let deleted = if !request.prev_kv
        && let Some(deleted) = txn.delete_unread(&range, lessor.len())?
    {
        lessor.detach_range(&range, &generation);
        deleted
    } else {
        txn.delete_range(&range, |key, found| {
            if request.prev_kv {
                reads.deleted(&mut previous, key, found);
            }
            if found.version.lease != 0 {
                lessor.detach(found.version.lease, key, &generation);
            }
        })?
    };
    let previous = previous.finish(&txn.view())?;
    reads.count(&previous);
    Ok(DeleteReply {
        revision: txn.revision(),
        deleted: deleted as i64,
        previous,
    })
}

/// Reads a range at this point of a transaction, or at the requested revision.
pub(crate) fn range(
    txn: &WriteTxn<'_>,
    request: &RangeRequest,
    reads: &mut Reads,
) -> Result<RangeReply> {
    let view: View = if request.revision > 0 {
        txn.view_at(request.revision)
    } else {
        txn.view()
    };
    let options = RangeOptions {
        keys_have_leases: reads.keys_have_leases,
        ..range_options(request)
    };
    let found = reads.range(&view, &options)?;
    Ok(RangeReply {
        revision: txn.revision(),
        kvs: found.kvs,
        more: found.more,
        count: found.count,
    })
}
