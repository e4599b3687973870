//! Put, delete and transactions.
//!
//! All operations of the chosen branches are first checked against the state before the
//! transaction. Then they are executed in order, in one revision.

use bytes::Bytes;
use quorate_proto::{
    etcdserverpb::{
        Compare, DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse, RangeRequest,
        RangeResponse, RequestOp, ResponseHeader, ResponseOp, TxnRequest, TxnResponse,
        compare::{CompareResult, CompareTarget, TargetUnion},
        request_op::Request,
        response_op::Response,
    },
    mvccpb::KeyValue,
};

use super::{super::span::Span, Model, header, range, refusal};

type Verdict = Result<(), &'static str>;

impl Model {
    pub(super) fn check_put(&self, put: &PutRequest) -> Verdict {
        if put.lease != 0 && !self.leases.contains_key(&put.lease) {
            return Err(refusal::LEASE_NOT_FOUND);
        }
        let missing = self.current().get(&put.key).is_none();
        if (put.ignore_lease || put.ignore_value) && missing {
            Err(refusal::KEY_NOT_FOUND)
        } else {
            Ok(())
        }
    }

    /// Checks the operations that the transaction would execute.
    pub(super) fn check_txn(&self, txn: &TxnRequest) -> Verdict {
        self.check_ops(txn)?;
        self.check_kept_keys(txn, &mut Vec::new())
    }

    /// A put with `ignore_value` or `ignore_lease` "returns an error if the key does not exist".
    /// That includes a key which the transaction has `deleted`. Source: `PutRequest` in `rpc.proto`.
    fn check_kept_keys(&self, txn: &TxnRequest, deleted: &mut Vec<Span>) -> Verdict {
        for op in self.chosen_ops(txn).1 {
            match &op.request {
                Some(Request::RequestDeleteRange(delete)) => {
                    deleted.push(Span::new(&delete.key, &delete.range_end));
                }
                Some(Request::RequestPut(put))
                    if (put.ignore_value || put.ignore_lease)
                        && deleted.iter().any(|span| span.contains(&put.key)) =>
                {
                    return Err(refusal::KEY_NOT_FOUND);
                }
                Some(Request::RequestTxn(nested)) => self.check_kept_keys(nested, deleted)?,
                _ => {}
            }
        }
        Ok(())
    }

    /// Checks each operation against the state before the transaction.
    fn check_ops(&self, txn: &TxnRequest) -> Verdict {
        self.chosen_ops(txn)
            .1
            .iter()
            .try_for_each(|op| match &op.request {
                // A negative revision is compared as it is. It lies below every compact revision
                // except the initial -1. Source: etcd 3.7, `server/etcdserver/txn/range.go`.
                Some(Request::RequestRange(range)) if range.revision > self.revision() => {
                    Err(refusal::FUTURE_REVISION)
                }
                Some(Request::RequestRange(range))
                    if range.revision != 0 && range.revision < self.compact =>
                {
                    Err(refusal::COMPACTED)
                }
                Some(Request::RequestPut(put)) => self.check_put(put),
                Some(Request::RequestTxn(nested)) => self.check_ops(nested),
                _ => Ok(()),
            })
    }

    /// Returns whether the compares hold, and the operations of the chosen branch. This depends
    /// only on the state before the transaction, also while it is being executed.
    fn chosen_ops<'t>(&self, txn: &'t TxnRequest) -> (bool, &'t [RequestOp]) {
        let holds = txn.compare.iter().all(|compare| self.holds(compare));
        (holds, if holds { &txn.success } else { &txn.failure })
    }

    /// Whether the compare holds for every key of its range. If there are no keys, numbers count as
    /// 0, and a compare of values is false, even with `NotEqual`.
    fn holds(&self, compare: &Compare) -> bool {
        let mut keys = self
            .current()
            .keys(&Span::new(&compare.key, &compare.range_end))
            .peekable();
        if keys.peek().is_none() {
            return compare.target() != CompareTarget::Value
                && holds_for(compare, &KeyValue::default());
        }
        keys.all(|kv| holds_for(compare, kv))
    }

    pub(super) fn put(&mut self, put: &PutRequest) -> PutResponse {
        let main = self.revision() + 1;
        let old = self.past.newest().get(&put.key).cloned();
        let was = old.clone().unwrap_or_default();
        self.past.put(KeyValue {
            key: put.key.clone(),
            value: if put.ignore_value {
                was.value
            } else {
                put.value.clone()
            },
            lease: if put.ignore_lease {
                was.lease
            } else {
                put.lease
            },
            version: was.version + 1,
            create_revision: if old.is_some() {
                was.create_revision
            } else {
                main
            },
            mod_revision: main,
        });
        PutResponse {
            header: header(main),
            prev_kv: old.filter(|_| put.prev_kv),
        }
    }

    pub(super) fn delete_range(&mut self, delete: &DeleteRangeRequest) -> DeleteRangeResponse {
        let found: Vec<_> = self
            .past
            .newest()
            .keys(&Span::new(&delete.key, &delete.range_end))
            .cloned()
            .collect();
        found.iter().for_each(|kv| self.past.delete(&kv.key));
        let deleted = found.len() as i64;
        let prev_kvs = if delete.prev_kv { found } else { Vec::new() };
        DeleteRangeResponse {
            header: header(self.revision_in_txn()),
            deleted,
            prev_kvs,
        }
    }

    /// Returns the revision for the header of the next operation. It is the new revision as soon as
    /// there is a change.
    fn revision_in_txn(&self) -> i64 {
        self.revision() + i64::from(self.past.has_changes())
    }

    fn range_in_txn(&self, request: &RangeRequest) -> RangeResponse {
        let view = if request.revision > 0 {
            self.past.at(request.revision)
        } else {
            self.past.newest()
        };
        RangeResponse {
            header: header(self.revision_in_txn()),
            ..range(view, request)
        }
    }

    /// Executes a transaction that was checked.
    pub(super) fn txn(&mut self, txn: &TxnRequest) -> TxnResponse {
        let response = self.run(txn);
        TxnResponse {
            header: header(self.revision_in_txn()),
            ..response
        }
    }

    fn run(&mut self, txn: &TxnRequest) -> TxnResponse {
        let (succeeded, ops) = self.chosen_ops(txn);
        let responses = ops
            .iter()
            .map(|op| ResponseOp {
                response: self.op(op),
            })
            .collect();
        // Only the outermost response has a revision in its header. Nested ones have an empty
        // header. Source: etcd 3.7, `server/etcdserver/txn/txn.go`.
        TxnResponse {
            header: Some(ResponseHeader::default()),
            succeeded,
            responses,
        }
    }

    fn op(&mut self, op: &RequestOp) -> Option<Response> {
        Some(match op.request.as_ref()? {
            Request::RequestRange(range) => Response::ResponseRange(self.range_in_txn(range)),
            Request::RequestPut(put) => Response::ResponsePut(self.put(put)),
            Request::RequestDeleteRange(delete) => {
                Response::ResponseDeleteRange(self.delete_range(delete))
            }
            Request::RequestTxn(nested) => Response::ResponseTxn(self.run(nested)),
        })
    }
}

fn holds_for(compare: &Compare, kv: &KeyValue) -> bool {
    let union = compare.target_union.as_ref();
    // A value of a different type than the target counts as 0 or empty.
    let order = match compare.target() {
        CompareTarget::Version => kv
            .version
            .cmp(&if let Some(TargetUnion::Version(v)) = union {
                *v
            } else {
                0
            }),
        CompareTarget::Create => kv
            .create_revision
            .cmp(&if let Some(TargetUnion::CreateRevision(v)) = union {
                *v
            } else {
                0
            }),
        CompareTarget::Mod => {
            kv.mod_revision
                .cmp(&if let Some(TargetUnion::ModRevision(v)) = union {
                    *v
                } else {
                    0
                })
        }
        CompareTarget::Lease => kv.lease.cmp(&if let Some(TargetUnion::Lease(v)) = union {
            *v
        } else {
            0
        }),
        CompareTarget::Value => kv.value.cmp(&if let Some(TargetUnion::Value(v)) = union {
            v.clone()
        } else {
            Bytes::new()
        }),
    };
    match CompareResult::try_from(compare.result) {
        Ok(CompareResult::Equal) => order.is_eq(),
        Ok(CompareResult::NotEqual) => order.is_ne(),
        Ok(CompareResult::Greater) => order.is_gt(),
        Ok(CompareResult::Less) => order.is_lt(),
        // An unknown kind of comparison holds. Source: etcd 3.7, `server/etcdserver/txn/txn.go`.
        Err(_) => true,
    }
}
