//! What can be read from single operations: what a response claims, and what a request would write.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_proto::{
    etcdserverpb::{
        DeleteRangeRequest, RequestOp, TxnRequest, TxnResponse, request_op::Request,
        response_op::Response,
    },
    mvccpb::{Event, event::EventType},
};

use super::{
    super::{
        history::{Answer, Call, History, Operation},
        model::Model,
        span::Span,
    },
    effects::OperationsBy,
};

/// The relation of an operation to the ledger, according to its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// It created this revision.
    Made(i64),
    /// It changed no key and shows the state at this revision.
    Read(i64),
    /// The response is of a different kind than the request.
    WrongKind,
    /// It has no response, or does not concern keys.
    Other,
}

pub(crate) fn role(operation: &Operation) -> Role {
    let Some(answer) = operation.answer() else {
        return Role::Other;
    };
    let changes = match (&operation.call, answer) {
        (Call::Put(_), Answer::Put(_)) => true,
        (Call::DeleteRange(_), Answer::DeleteRange(answer)) => answer.deleted > 0,
        (Call::Txn(_), Answer::Txn(answer)) => wrote(answer),
        (Call::Range(_), Answer::Range(_)) => false,
        (Call::Compact(_), Answer::Compact(_))
        | (Call::LeaseGrant(_), Answer::LeaseGrant(_))
        | (Call::LeaseRevoke(_), Answer::LeaseRevoke(_))
        | (Call::LeaseKeepAlive(_), Answer::LeaseKeepAlive(_))
        | (Call::LeaseTimeToLive(_), Answer::LeaseTimeToLive(_))
        | (Call::Auth(_), Answer::Auth(_)) => return Role::Other,
        _ => return Role::WrongKind,
    };
    let revision = answer.header().map_or(0, |header| header.revision);
    if changes {
        Role::Made(revision)
    } else {
        Role::Read(revision)
    }
}

fn wrote(txn: &TxnResponse) -> bool {
    txn.responses
        .iter()
        .any(|response| match &response.response {
            Some(Response::ResponsePut(_)) => true,
            Some(Response::ResponseDeleteRange(delete)) => delete.deleted > 0,
            Some(Response::ResponseTxn(nested)) => wrote(nested),
            Some(Response::ResponseRange(_)) | None => false,
        })
}

/// Calls `visit` for every operation in a transaction, of both branches and of nested transactions.
pub(crate) fn each_op<'a>(txn: &'a TxnRequest, visit: &mut dyn FnMut(&'a Request)) {
    for request in txn
        .success
        .iter()
        .chain(&txn.failure)
        .filter_map(|op: &RequestOp| op.request.as_ref())
    {
        visit(request);
        if let Request::RequestTxn(nested) = request {
            each_op(nested, visit);
        }
    }
}

/// Whether a response shows state that was current at some time after the request began. Otherwise
/// it shows the state of one member, which may be old.
///
/// A transaction of serializable ranges alone, or without operations, is read from the member's own
/// state (etcd 3.7, `server/etcdserver/txn/txn.go`). Renewals and TTL queries carry the header of
/// the member that answers.
pub(crate) fn is_linearizable(call: &Call) -> bool {
    match call {
        Call::Range(range) => !range.serializable,
        Call::Txn(txn) => {
            let mut linearizable = false;
            each_op(txn, &mut |op| {
                linearizable |= !matches!(op, Request::RequestRange(range) if range.serializable);
            });
            linearizable
        }
        Call::LeaseKeepAlive(_) | Call::LeaseTimeToLive(_) => false,
        _ => true,
    }
}

/// The operations that would write a key, to find the possible writers of a change.
///
/// Revocations are missing here. Their changes are recognized as the end of a lease.
#[derive(Debug, Default)]
pub(crate) struct WriteIndex {
    puts: OperationsBy<(Bytes, Bytes)>,
    /// Puts with `ignore_value`.
    value_keeping_puts: OperationsBy<Bytes>,
    deletes: OperationsBy<Bytes>,
    /// Deletions of key ranges.
    range_deletes: Vec<(Span, usize)>,
}

impl WriteIndex {
    pub(crate) fn of(history: &History) -> Self {
        let mut index_of_writes = Self::default();
        for (index, operation) in history.operations.iter().enumerate() {
            match &operation.call {
                Call::Put(put) => index_of_writes.add(index, &Request::RequestPut(put.clone())),
                Call::DeleteRange(delete) => index_of_writes.add_delete(index, delete),
                Call::Txn(txn) => each_op(txn, &mut |op| index_of_writes.add(index, op)),
                _ => {}
            }
        }
        index_of_writes
    }

    fn add(&mut self, index: usize, op: &Request) {
        match op {
            Request::RequestPut(put) if put.ignore_value => {
                self.value_keeping_puts
                    .entry(put.key.clone())
                    .or_default()
                    .push(index);
            }
            Request::RequestPut(put) => self
                .puts
                .entry((put.key.clone(), put.value.clone()))
                .or_default()
                .push(index),
            Request::RequestDeleteRange(delete) => self.add_delete(index, delete),
            Request::RequestRange(_) | Request::RequestTxn(_) => {}
        }
    }

    fn add_delete(&mut self, index: usize, delete: &DeleteRangeRequest) {
        let span = Span::new(&delete.key, &delete.range_end);
        match span.single_key() {
            Some(key) => self.deletes.entry(key.clone()).or_default().push(index),
            None => self.range_deletes.push((span, index)),
        }
    }

    /// Returns the operations that would make the first of these changes, if they took effect.
    pub(crate) fn possible_writers(&self, events: &[Event]) -> BTreeSet<usize> {
        let Some((first, kv)) = events
            .first()
            .and_then(|event| Some((event, event.kv.as_ref()?)))
        else {
            return BTreeSet::new();
        };
        let mut possible_writers = BTreeSet::new();
        if first.r#type() == EventType::Put {
            possible_writers.extend(
                self.puts
                    .get(&(kv.key.clone(), kv.value.clone()))
                    .into_iter()
                    .flatten(),
            );
            possible_writers.extend(self.value_keeping_puts.get(&kv.key).into_iter().flatten());
        } else {
            possible_writers.extend(self.deletes.get(&kv.key).into_iter().flatten());
            possible_writers.extend(
                self.range_deletes
                    .iter()
                    .filter(|(span, _)| span.contains(&kv.key))
                    .map(|(_, index)| index),
            );
        }
        possible_writers
    }
}

/// Creates the leases that a request names in the model. Whether they exist is checked
/// in [`super::lease`].
pub(crate) fn assume_leases(model: &mut Model, call: &Call) {
    match call {
        Call::Put(put) if put.lease != 0 => model.assume_lease(put.lease),
        Call::LeaseRevoke(revoke) => model.assume_lease(revoke.id),
        Call::Txn(txn) => each_op(txn, &mut |op| {
            if let Request::RequestPut(put) = op
                && put.lease != 0
            {
                model.assume_lease(put.lease);
            }
        }),
        _ => {}
    }
}
