//! The two sides of a compare, as bytes with the same order.

use std::{borrow::Cow, cmp::Ordering};

use quorate_proto::etcdserverpb::{
    Compare,
    compare::{CompareResult, CompareTarget, TargetUnion},
};
use quorate_storage::backend::Result;

use crate::mvcc::{Found, View, value_of};

pub(super) fn holds_without_keys(compare: &Compare, target: CompareTarget) -> bool {
    target != CompareTarget::Value
        && result_holds(compare, sortable(0)[..].cmp(&wanted(compare, target)))
}

/// Whether the order of stored and wanted value satisfies a compare. An unknown operator is always
/// satisfied. Source: etcd 3.7, `server/etcdserver/txn/txn.go`.
pub(super) fn result_holds(compare: &Compare, order: Ordering) -> bool {
    match CompareResult::try_from(compare.result) {
        Ok(CompareResult::Equal) => order.is_eq(),
        Ok(CompareResult::NotEqual) => order.is_ne(),
        Ok(CompareResult::Greater) => order.is_gt(),
        Ok(CompareResult::Less) => order.is_lt(),
        Err(_) => true,
    }
}

/// Encodes a number as bytes that have the same order.
fn sortable(int: i64) -> [u8; 8] {
    (int ^ i64::MIN).to_be_bytes()
}

/// Returns the wanted value of a compare as bytes with the same order. A value that does not belong
/// to the target counts as 0 or as empty.
pub(super) fn wanted(compare: &Compare, target: CompareTarget) -> Cow<'_, [u8]> {
    let int = match (target, &compare.target_union) {
        (CompareTarget::Value, Some(TargetUnion::Value(value))) => return Cow::Borrowed(value),
        (CompareTarget::Value, _) => return Cow::Borrowed(&[]),
        (CompareTarget::Version, Some(TargetUnion::Version(int)))
        | (CompareTarget::Create, Some(TargetUnion::CreateRevision(int)))
        | (CompareTarget::Mod, Some(TargetUnion::ModRevision(int)))
        | (CompareTarget::Lease, Some(TargetUnion::Lease(int))) => *int,
        _ => 0,
    };
    Cow::Owned(sortable(int).to_vec())
}

/// Calls `take` with the key's value for this target, in the same encoding.
pub(super) fn with_value<T>(
    view: &View,
    found: &Found,
    target: CompareTarget,
    take: impl FnOnce(&[u8]) -> T,
) -> Result<T> {
    let int = match target {
        CompareTarget::Value => {
            return Ok(take(value_of(
                &view.record_in_place(found)?,
                found.revision,
            )?));
        }
        CompareTarget::Version => found.version.version,
        CompareTarget::Create => found.version.create,
        CompareTarget::Mod => found.revision.main,
        CompareTarget::Lease => found.version.lease,
    };
    Ok(take(&sortable(int)))
}
