//! Tries the ranges of a transaction with writes, before it is proposed.
//!
//! The ranges run while the transaction is applied, and all other writes wait meanwhile. So their
//! work and their memory are limited. But an applied write cannot be refused any more. So the ranges
//! first run on the present data, where exceeding a limit changes nothing.

use std::sync::Arc;

use bytes::Bytes;
use quorate_proto::etcdserverpb::{
    RangeRequest, RequestOp, TxnRequest, request_op::Request as OpRequest,
};
use quorate_server::{Charge, Phase, ServerHandle, api_error::read_fault};
use quorate_state::{
    apply::range_options,
    key_range::KeyRange,
    lease::Lessor,
    mvcc::{RangeBudget, run_range_within},
};
use tonic::Status;

use super::range::ScanTurns;
use crate::grpc::{credentials::RequestCredentials, reads::short_read_budget};

/// This many ranges of single keys need no trial.
const SINGLE_KEYS_MAX: usize = 128;
/// The size of the largest gRPC message.
const RESPONSE_BYTES_MAX: usize = i32::MAX as usize;
/// The memory for the location of one record in a reply.
const LOCATION_BYTES: usize = 16;

/// Whether the ranges of a transaction could exceed a limit.
pub(super) fn is_needed(request: &TxnRequest) -> bool {
    let mut ranges = 0;
    let mut has_scan = false;
    for_each_operation(request, &mut |op| {
        if let OpRequest::RequestRange(range) = op {
            ranges += 1;
            has_scan |= !range.range_end.is_empty();
        }
    });
    has_scan || ranges > SINGLE_KEYS_MAX
}

/// Runs the ranges of each branch, and reserves the memory for the largest reply.
///
/// # Errors
/// [`too_many_keys`], and `DataLoss` if the store cannot be read.
pub(super) async fn try_ranges(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    request: &TxnRequest,
) -> Result<Option<Charge>, Status> {
    // The state machine refuses such a caller. A trial would show it how many keys there are.
    let permitted = credentials.authorize(server, |auth, author| {
        auth.check_txn(author, request, &Lessor::default())
    });
    if permitted.await.is_err() {
        return Ok(None);
    }

    let memory = Arc::clone(credentials.memory(server));
    let full = memory
        .budget
        .range_budget_for_trial(server.disk.flush.stored_keys());
    let short = RangeBudget {
        keys_max: short_read_budget(&memory).keys_max,
        ..full
    };
    let reserve = move |server: &ServerHandle, request: &TxnRequest, budget: RangeBudget| {
        let left = Trial::new(server, request).txn(request, Left::new(budget))?;
        let reserve = |left: Left| budget.memory_max - left.budget.memory_max;
        Ok(left.map(|left| memory.charge(Phase::Result, reserve(left))))
    };
    if let Some(reserved) = reserve(server, request, short)? {
        return Ok(Some(reserved));
    }

    let mut ranges = Vec::new();
    for_each_operation(request, &mut |op| {
        if let OpRequest::RequestRange(range) = op {
            ranges.push(range);
        }
    });
    let turns = ScanTurns::of(ranges);
    let on_thread = server.clone();
    let request = request.clone();
    let long = move |sort_bytes_max| {
        reserve(
            &on_thread,
            &request,
            RangeBudget {
                sort_bytes_max,
                ..full
            },
        )
    };
    let trial = turns.run(server, credentials.memory(server), long);
    let reserved = credentials.unless_gone(trial).await??;
    reserved.map(Some).ok_or_else(too_many_keys)
}

/// The error for a transaction whose ranges exceed their steps or their memory.
pub(super) fn too_many_keys() -> Status {
    Status::resource_exhausted(
        "quorate: the transaction is refused: its ranges have too many keys; request fewer at a \
         time",
    )
}

/// What the further ranges of a transaction may use.
#[derive(Clone, Copy)]
struct Left {
    budget: RangeBudget,
    response_bytes: usize,
}

impl Left {
    fn new(budget: RangeBudget) -> Self {
        Self {
            budget,
            response_bytes: RESPONSE_BYTES_MAX,
        }
    }

    /// Returns what is left whichever of two branches runs.
    fn least(mut self, other: Self) -> Self {
        self.budget.keys_max = self.budget.keys_max.min(other.budget.keys_max);
        self.budget.memory_max = self.budget.memory_max.min(other.budget.memory_max);
        self.response_bytes = self.response_bytes.min(other.response_bytes);
        self
    }

    fn take(mut self, steps: usize, memory_bytes: usize, response_bytes: usize) -> Option<Self> {
        self.budget.keys_max = self.budget.keys_max.checked_sub(steps)?;
        self.budget.memory_max = self.budget.memory_max.checked_sub(memory_bytes)?;
        self.response_bytes = self.response_bytes.checked_sub(response_bytes)?;
        Some(self)
    }
}

/// One run of the ranges. Each method returns what is left, or `None` if a limit is exceeded.
struct Trial<'a> {
    server: &'a ServerHandle,
    /// The keys of the transaction's puts, in order. Its ranges may find them too.
    put_keys: Vec<&'a Bytes>,
}

impl<'a> Trial<'a> {
    fn new(server: &'a ServerHandle, request: &'a TxnRequest) -> Self {
        let mut put_keys = Vec::new();
        for_each_operation(request, &mut |op| {
            if let OpRequest::RequestPut(put) = op {
                put_keys.push(&put.key);
            }
        });
        put_keys.sort_unstable();
        Self { server, put_keys }
    }

    fn txn(&self, request: &TxnRequest, left: Left) -> Result<Option<Left>, Status> {
        let Some(after_success) = self.branch(&request.success, left)? else {
            return Ok(None);
        };
        let after_failure = self.branch(&request.failure, left)?;
        Ok(after_failure.map(|left| left.least(after_success)))
    }

    fn branch(&self, ops: &[RequestOp], mut left: Left) -> Result<Option<Left>, Status> {
        for op in ops {
            let after = match &op.request {
                Some(OpRequest::RequestRange(range)) => self.range(range, left)?,
                Some(OpRequest::RequestTxn(nested)) => self.txn(nested, left)?,
                _ => continue,
            };
            let Some(after) = after else { return Ok(None) };
            left = after;
        }
        Ok(Some(left))
    }

    fn range(&self, request: &RangeRequest, left: Left) -> Result<Option<Left>, Status> {
        let options = range_options(request);
        let store = &self.server.state.store;
        // This member may not have applied the requested revision yet.
        let revision = request.revision.min(store.current_revision());
        let read = store.read_at(revision, |view| {
            let mut budget = left.budget;
            let found = run_range_within(view, &options, &mut budget)?;
            Ok(found.map(|found| (budget, found.kvs.response_bytes())))
        });
        let Ok((found, _)) = read.map_err(|fault| read_fault(self.server, fault))? else {
            // The revision is compacted, so the state machine refuses this branch.
            return Ok(Some(left));
        };
        let new_keys = options.visited_of(self.puts_in(&options.range) as i64) as usize;
        Ok(found.and_then(|(budget, response_bytes)| {
            // An empty range takes a step too.
            Left { budget, ..left }.take(1 + new_keys, new_keys * LOCATION_BYTES, response_bytes)
        }))
    }

    fn puts_in(&self, range: &KeyRange) -> usize {
        let first = self.put_keys.partition_point(|key| *key < range.start());
        self.put_keys[first..].partition_point(|key| range.contains(key))
    }
}

/// Calls `each` with the operations of all branches, also those of nested transactions.
fn for_each_operation<'a>(request: &'a TxnRequest, each: &mut impl FnMut(&'a OpRequest)) {
    for op in request.success.iter().chain(&request.failure) {
        match &op.request {
            Some(OpRequest::RequestTxn(nested)) => for_each_operation(nested, each),
            Some(op) => each(op),
            None => {}
        }
    }
}
