//! Checks that need only the request itself, before anything is read or replicated.
//!
//! Source: etcd 3.7, `server/etcdserver/api/v3rpc/key.go`. The order of the checks decides which
//! error a request with several mistakes gets.

use quorate_proto::{
    etcdserverpb::{
        DeleteRangeRequest, PutRequest, RangeRequest, TxnRequest,
        range_request::{SortOrder, SortTarget},
        request_op::Request,
    },
    nested_txn::TXN_LEVELS_MAX,
};
use quorate_server::api_error::ApiError;

use super::duplicate_keys::has_duplicate_key;

type Verdict = Result<(), ApiError>;

/// Refuses an empty key, and an unknown sort order or sort target.
pub(crate) fn range(request: &RangeRequest) -> Verdict {
    if request.key.is_empty() {
        return Err(ApiError::EmptyKey);
    }
    if SortOrder::try_from(request.sort_order).is_err()
        || SortTarget::try_from(request.sort_target).is_err()
    {
        return Err(ApiError::InvalidSortOption);
    }
    Ok(())
}

/// A streamed range must be in key order and without filters.
///
/// etcd 3.7.5 accepts a sort target without a sort order, and then skips and repeats keys. We
/// refuse it last, so that all requests that etcd refuses get etcd's error.
pub(crate) fn range_stream(request: &RangeRequest) -> Verdict {
    range(request)?;
    match (request.sort_order(), request.sort_target()) {
        (SortOrder::None, _) | (SortOrder::Ascend, SortTarget::Key) => {}
        _ => return Err(ApiError::RangeStreamSort),
    }
    let filters = [
        request.min_mod_revision,
        request.max_mod_revision,
        request.min_create_revision,
        request.max_create_revision,
    ];
    if filters.iter().any(|bound| *bound != 0) {
        return Err(ApiError::RangeStreamFilter);
    }
    if request.sort_target() != SortTarget::Key {
        return Err(ApiError::RangeStreamSort);
    }
    Ok(())
}

/// Refuses an empty key, a value with `ignore_value`, and a lease with `ignore_lease`.
pub(crate) fn put(request: &PutRequest) -> Verdict {
    if request.key.is_empty() {
        return Err(ApiError::EmptyKey);
    }
    if request.ignore_value && !request.value.is_empty() {
        return Err(ApiError::ValueProvided);
    }
    if request.ignore_lease && request.lease != 0 {
        return Err(ApiError::LeaseProvided);
    }
    Ok(())
}

/// Refuses an empty key.
pub(crate) fn delete_range(request: &DeleteRangeRequest) -> Verdict {
    if request.key.is_empty() {
        Err(ApiError::EmptyKey)
    } else {
        Ok(())
    }
}

/// Checks a transaction and all operations in it. No list may have more than `ops_max` entries.
/// Nested transactions share what is left of this limit. No key may be written twice.
pub(crate) fn txn(request: &TxnRequest, ops_max: usize) -> Verdict {
    ops(request, ops_max, TXN_LEVELS_MAX)?;
    if has_duplicate_key(request) {
        Err(ApiError::DuplicateKey)
    } else {
        Ok(())
    }
}

/// Checks the operations of a transaction, whose lists may have `budget` entries each.
fn ops(request: &TxnRequest, budget: usize, levels: usize) -> Verdict {
    let levels_left = levels.checked_sub(1).ok_or(ApiError::TooManyOps)?;
    let longest = request
        .compare
        .len()
        .max(request.success.len())
        .max(request.failure.len());
    let left = budget.checked_sub(longest).ok_or(ApiError::TooManyOps)?;
    if request.compare.iter().any(|compare| compare.key.is_empty()) {
        return Err(ApiError::EmptyKey);
    }
    request
        .success
        .iter()
        .chain(&request.failure)
        .try_for_each(|op| match &op.request {
            Some(Request::RequestRange(request)) => range(request),
            Some(Request::RequestPut(request)) => put(request),
            Some(Request::RequestDeleteRange(request)) => delete_range(request),
            Some(Request::RequestTxn(nested)) => ops(nested, left, levels_left),
            None => Err(ApiError::KeyNotFound),
        })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use prost::{Message, encoding::encode_varint};
    use quorate_proto::etcdserverpb::RequestOp;

    use super::*;

    fn put_op(key: &str) -> RequestOp {
        let put = PutRequest {
            key: Bytes::copy_from_slice(key.as_bytes()),
            ..PutRequest::default()
        };
        RequestOp {
            request: Some(Request::RequestPut(put)),
        }
    }

    fn txn_op(success: Vec<RequestOp>, failure: Vec<RequestOp>) -> RequestOp {
        RequestOp {
            request: Some(Request::RequestTxn(TxnRequest {
                compare: vec![],
                success,
                failure,
            })),
        }
    }

    fn check(success: Vec<RequestOp>) -> Verdict {
        txn(
            &TxnRequest {
                compare: vec![],
                success,
                failure: vec![],
            },
            128,
        )
    }

    #[test]
    fn nested_transactions_share_the_operation_limit() {
        let many = |n: usize| (0..n).map(|i| put_op(&format!("k{i}"))).collect::<Vec<_>>();
        assert_eq!(check(many(128)), Ok(()));
        assert_eq!(check(many(129)), Err(ApiError::TooManyOps));
        assert_eq!(check(vec![txn_op(many(127), vec![])]), Ok(()));
        assert_eq!(
            check(vec![txn_op(many(128), vec![])]),
            Err(ApiError::TooManyOps)
        );
    }

    #[test]
    fn a_key_that_is_written_twice_is_refused() {
        assert_eq!(
            check(vec![put_op("a"), put_op("a")]),
            Err(ApiError::DuplicateKey)
        );
    }

    #[test]
    fn an_operation_without_content_is_refused() {
        assert_eq!(
            check(vec![RequestOp { request: None }]),
            Err(ApiError::KeyNotFound)
        );
    }

    /// Very deep nesting must not overflow the stack.
    #[test]
    fn damaged_and_deeply_nested_requests_are_checked() {
        let operation = |request| RequestOp {
            request: Some(request),
        };
        let put = operation(Request::RequestPut(PutRequest {
            key: "k".into(),
            ..PutRequest::default()
        }));
        let range = operation(Request::RequestRange(RangeRequest {
            key: "a".into(),
            range_end: "b".into(),
            ..RangeRequest::default()
        }));
        let delete = operation(Request::RequestDeleteRange(DeleteRangeRequest {
            key: "k".into(),
            ..DeleteRangeRequest::default()
        }));
        let inner = TxnRequest {
            success: vec![put.clone(), range],
            failure: vec![delete],
            ..TxnRequest::default()
        };
        let outer = TxnRequest {
            success: vec![operation(Request::RequestTxn(inner)), put],
            ..TxnRequest::default()
        };
        let mut deep = Vec::new();
        for _ in 0..2_000 {
            // Wraps the previous transaction in another one, with the fields `success` and
            // `request_txn`.
            for field in [0x22, 0x12] {
                let mut around = vec![field];
                encode_varint(deep.len() as u64, &mut around);
                around.append(&mut deep);
                deep = around;
            }
        }
        quorate_testing::mangle::never_panics(&[outer.encode_to_vec(), deep], |bytes| {
            if let Ok(request) = TxnRequest::decode(bytes) {
                _ = txn(&request, 128);
            }
            if let Ok(request) = RangeRequest::decode(bytes) {
                _ = (super::range(&request), range_stream(&request));
            }
        });
    }
}
