//! Evaluates the compares of a transaction against the state before it.
//!
//! The result must be the same on every member, so no compare is refused for its cost. But a
//! request can contain a hundred thousand compares, and each can cover all keys. So they are
//! evaluated one by one only up to a limit. Beyond it, a single [`sweep()`] over the keys evaluates
//! all compares of the request.

mod operands;
mod sweep;
#[cfg(test)]
mod tests;

use std::{cmp::Ordering, collections::HashMap, ptr};

use quorate_proto::etcdserverpb::{
    Compare, RequestOp, TxnRequest, compare::CompareTarget, request_op::Request,
};
use quorate_storage::backend::Result;

use self::{
    operands::{holds_without_keys, result_holds, wanted, with_value},
    sweep::sweep,
};
use crate::{
    key_range::KeyRange,
    mvcc::{Found, RangeBudget, View, WriteTxn},
};

/// What may be read to evaluate compares one by one: a few milliseconds of work.
const SEPARATE_LIMIT: RangeBudget = RangeBudget {
    keys_max: 50_000,
    bytes_max: 16 * 1024 * 1024,
    memory_max: 0,
    ..RangeBudget::UNLIMITED
};

/// Evaluates the compares of one request.
pub(crate) struct Compares<'a, 't> {
    txn: &'a WriteTxn<'t>,
    view: View,
    request: &'a TxnRequest,
    budget: RangeBudget,
    /// The result of each compare, after a sweep.
    swept: Option<HashMap<*const Compare, bool>>,
}

impl<'a, 't> Compares<'a, 't> {
    pub(crate) fn new(txn: &'a WriteTxn<'t>, request: &'a TxnRequest) -> Self {
        Self {
            txn,
            view: txn.view(),
            request,
            budget: SEPARATE_LIMIT,
            swept: None,
        }
    }

    /// Whether all these compares hold. They belong to the request or to a nested transaction.
    pub(crate) fn hold(&mut self, compares: &[Compare]) -> Result<bool> {
        for compare in compares {
            if !self.holds(compare)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn holds(&mut self, compare: &Compare) -> Result<bool> {
        let Ok(target) = CompareTarget::try_from(compare.target) else {
            // An unknown target counts as equal, for all keys. Source: etcd 3.7,
            // `server/etcdserver/txn/txn.go`.
            return Ok(result_holds(compare, Ordering::Equal));
        };
        if self.swept.is_none() {
            if let Some(holds) =
                holds_within(self.txn, &self.view, compare, target, &mut self.budget)?
            {
                return Ok(holds);
            }
            let mut all = Vec::new();
            add_all(self.request, &mut all);
            self.swept = Some(sweep(&self.view, &all)?);
        }
        let swept = self.swept.as_ref().expect("set just above");
        Ok(*swept
            .get(&ptr::from_ref(compare))
            .expect("the sweep was over all compares of the request"))
    }
}

/// Collects the compares of a transaction and of all nested ones, in both branches.
fn add_all<'a>(request: &'a TxnRequest, all: &mut Vec<&'a Compare>) {
    all.extend(&request.compare);
    for RequestOp { request } in request.success.iter().chain(&request.failure) {
        if let Some(Request::RequestTxn(nested)) = request {
            add_all(nested, all);
        }
    }
}

/// Whether a compare holds for every key of its range. `None` if that exceeds the budget.
///
/// If there is no key, revisions, version and lease count as 0. A compare of values is false then,
/// even if it tests for inequality.
///
/// Source: etcd 3.7, `server/etcdserver/txn/txn.go`.
fn holds_within(
    txn: &WriteTxn<'_>,
    view: &View,
    compare: &Compare,
    target: CompareTarget,
    budget: &mut RangeBudget,
) -> Result<Option<bool>> {
    let wanted = wanted(compare, target);
    let holds_for = |found: &Found, bytes_left: &mut RangeBudget| {
        let (holds, bytes) = with_value(view, found, target, |held| {
            (result_holds(compare, held.cmp(&wanted)), held.len())
        })?;
        Ok(bytes_left.take_bytes(bytes).then_some(holds))
    };
    let range = KeyRange::new(&compare.key, &compare.range_end);
    if let KeyRange::One(key) = &range {
        return match txn.get_compared(view, key)? {
            Some(found) => holds_for(&found, budget),
            None => Ok(Some(holds_without_keys(compare, target))),
        };
    }
    let mut scan = view.scan_within(&range, budget.keys_max)?;
    let mut has_keys = false;
    while let Some((_, found)) = scan.next_key()? {
        has_keys = true;
        let holds = holds_for(found, budget)?;
        if holds != Some(true) {
            budget.keys_max = scan.steps_left();
            return Ok(holds);
        }
    }
    budget.keys_max = scan.steps_left();
    if budget.keys_max == 0 {
        return Ok(None);
    }
    Ok(Some(has_keys || holds_without_keys(compare, target)))
}
