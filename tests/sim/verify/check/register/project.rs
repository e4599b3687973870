//! Reduces each operation to what it does to a single key and sees of it.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use bytes::Bytes;
use quorate_proto::{
    etcdserverpb::{
        Compare, DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse, RangeRequest,
        RangeResponse, RequestOp, TxnRequest, TxnResponse,
        compare::{CompareResult, CompareTarget, TargetUnion},
        request_op::Request,
        response_op::Response,
    },
    mvccpb::KeyValue,
};

use super::{
    super::{
        super::{
            history::{Answer, Call, History, Moment, Operation, Outcome},
            model::refusal,
            span::Span,
        },
        content::each_op,
    },
    search::{Action, Step},
};

/// Limit of possible courses of an operation with unknown outcome. Keys with more are undecided.
const ALTERNATIVES_MAX: usize = 16;

/// The operations on one key.
#[derive(Debug, Default)]
pub(crate) struct Projected {
    pub steps: Vec<Step>,
    /// The index of the operation behind each step.
    pub operations: Vec<usize>,
    /// An operation has more possible courses than are followed.
    pub has_too_many_alternatives: bool,
}

pub(crate) fn project(history: &History) -> BTreeMap<Bytes, Projected> {
    let all = survey(history);
    let mut projected: BTreeMap<Bytes, Projected> = BTreeMap::new();
    let mut projector = Projector::default();
    for (index, operation) in history.operations.iter().enumerate() {
        let touched = touched(&operation.call);
        let ranges = touched
            .ranges
            .iter()
            .flat_map(|span| all.keys.iter().filter(|key| span.contains(key)));
        let attached = touched
            .revoked
            .and_then(|lease| all.attached.get(&lease))
            .into_iter()
            .flat_map(BTreeMap::keys);
        let keys: BTreeSet<Bytes> = touched
            .keys
            .iter()
            .chain(ranges)
            .chain(attached)
            .cloned()
            .collect();
        for key in keys {
            let Some(alternatives) = projector.alternatives(operation, &key) else {
                continue;
            };
            let is_known = !matches!(operation.outcome, Outcome::Unknown(_));
            let operations_on_key = projected.entry(key).or_default();
            operations_on_key.has_too_many_alternatives |= alternatives.len() > ALTERNATIVES_MAX;
            operations_on_key.steps.push(Step {
                begun: operation.begun,
                ended: is_known.then_some(operation.ended),
                alternatives,
            });
            operations_on_key.operations.push(index);
        }
    }
    // Each granted lease may end at any time after the first put that names it, and delete the key.
    for (lease, keys) in &all.attached {
        for (key, (begun, put)) in keys {
            let operations_on_key = projected.entry(key.clone()).or_default();
            for _ in 0..all.grants.get(lease).copied().unwrap_or(1) {
                operations_on_key.steps.push(Step {
                    begun: *begun,
                    ended: None,
                    alternatives: vec![vec![Action::DeleteLeased(*lease)]],
                });
                operations_on_key.operations.push(*put);
            }
        }
    }
    projected
}

/// What all operations together refer to.
#[derive(Default)]
struct Survey {
    keys: BTreeSet<Bytes>,
    /// The keys attached to each lease, with the time and the index of the first operation that
    /// attaches them.
    attached: BTreeMap<i64, BTreeMap<Bytes, (Moment, usize)>>,
    /// How often each lease may have been granted.
    grants: BTreeMap<i64, usize>,
}

fn survey(history: &History) -> Survey {
    let mut survey = Survey::default();
    for (index, operation) in history.operations.iter().enumerate() {
        let touched = touched(&operation.call);
        for (key, lease) in touched.leased {
            let first = survey
                .attached
                .entry(lease)
                .or_default()
                .entry(key)
                .or_insert((operation.begun, index));
            *first = (*first).min((operation.begun, index));
        }
        survey.keys.extend(touched.keys);
        let granted = match (&operation.call, operation.answer()) {
            (Call::LeaseGrant(_), Some(Answer::LeaseGrant(answer))) => Some(answer.id),
            (Call::LeaseGrant(request), _) => Some(request.id),
            _ => None,
        };
        granted
            .into_iter()
            .for_each(|id| *survey.grants.entry(id).or_default() += 1);
    }
    survey
}

#[derive(Default)]
struct Touched {
    keys: Vec<Bytes>,
    /// Key ranges that are written.
    ranges: Vec<Span>,
    /// Keys that are attached to leases.
    leased: Vec<(Bytes, i64)>,
    revoked: Option<i64>,
}

fn touched(call: &Call) -> Touched {
    let mut touched = Touched::default();
    let mut op = |request: &Request| match request {
        Request::RequestPut(put) => {
            touched.keys.push(put.key.clone());
            if put.lease != 0 {
                touched.leased.push((put.key.clone(), put.lease));
            }
        }
        Request::RequestRange(range) if range.range_end.is_empty() => {
            touched.keys.push(range.key.clone());
        }
        Request::RequestDeleteRange(delete) if delete.range_end.is_empty() => {
            touched.keys.push(delete.key.clone());
        }
        Request::RequestDeleteRange(delete) => touched
            .ranges
            .push(Span::new(&delete.key, &delete.range_end)),
        Request::RequestRange(_) | Request::RequestTxn(_) => {}
    };
    match call {
        Call::Put(put) => op(&Request::RequestPut(put.clone())),
        Call::Range(range) if range.range_end.is_empty() => touched.keys.push(range.key.clone()),
        Call::DeleteRange(delete) => op(&Request::RequestDeleteRange(delete.clone())),
        Call::Txn(txn) => each_op(txn, &mut op),
        Call::LeaseRevoke(revoke) => touched.revoked = Some(revoke.id),
        _ => {}
    }
    touched
}

/// Projects operations, and replaces each value by a number.
#[derive(Default)]
struct Projector {
    values: HashMap<Bytes, u32>,
}

/// One possible course of an operation on a key. Tests come first, since compares see the state
/// before the transaction.
#[derive(Clone, Default)]
struct Alternative {
    tests: Vec<Action>,
    acts: Vec<Action>,
}

impl Projector {
    fn value(&mut self, value: &Bytes) -> u32 {
        let next = self.values.len() as u32;
        *self.values.entry(value.clone()).or_insert(next)
    }

    fn exactly(&mut self, kv: &KeyValue) -> Action {
        Action::Exactly(self.value(&kv.value), kv.lease)
    }

    /// Returns the possible courses of an operation on this key. `None` if it does not
    /// touch the key.
    fn alternatives(&mut self, operation: &Operation, key: &Bytes) -> Option<Vec<Vec<Action>>> {
        let alternatives = match &operation.outcome {
            Outcome::Answered(answer) => {
                let mut alternative = Alternative::default();
                self.answered(&operation.call, answer, key, &mut alternative);
                vec![alternative]
            }
            Outcome::Unknown(_) => self.unknown(&operation.call, key),
            // A put with `ignore_value` or `ignore_lease` was refused because the key
            // does not exist.
            Outcome::Refused(text)
                if matches!(operation.call, Call::Put(_))
                    && text.contains(refusal::KEY_NOT_FOUND) =>
            {
                vec![Alternative {
                    tests: vec![Action::Absent],
                    acts: Vec::new(),
                }]
            }
            Outcome::Refused(_) | Outcome::Failed(_) => return None,
        };
        let alternatives: Vec<Vec<Action>> = alternatives
            .into_iter()
            .map(|alternative| [alternative.tests, alternative.acts].concat())
            .collect();
        let says_anything = alternatives
            .iter()
            .any(|alternative| !alternative.is_empty());
        says_anything.then_some(alternatives)
    }

    fn answered(
        &mut self,
        call: &Call,
        answer: &Answer,
        key: &Bytes,
        alternative: &mut Alternative,
    ) {
        match (call, answer) {
            (Call::Put(put), Answer::Put(answer)) => self.put(put, Some(answer), alternative),
            (Call::DeleteRange(delete), Answer::DeleteRange(answer)) => {
                self.delete(delete, Some(answer), key, alternative);
            }
            (Call::Range(range), Answer::Range(answer)) if !range.serializable => {
                self.range(range, answer, alternative);
            }
            (Call::Txn(txn), Answer::Txn(answer)) => self.txn(txn, answer, key, alternative),
            (Call::LeaseRevoke(revoke), Answer::LeaseRevoke(_)) => {
                alternative.acts.push(Action::DeleteLeased(revoke.id));
            }
            _ => {}
        }
    }

    fn put(
        &mut self,
        put: &PutRequest,
        answer: Option<&PutResponse>,
        alternative: &mut Alternative,
    ) {
        if let Some(answer) = answer.filter(|_| put.prev_kv) {
            let before = answer
                .prev_kv
                .as_ref()
                .map_or(Action::Absent, |kv| self.exactly(kv));
            alternative.acts.push(before);
        }
        match (put.ignore_value, put.ignore_lease) {
            (false, false) => {
                let value = self.value(&put.value);
                alternative.acts.push(Action::Put(value, put.lease));
            }
            (false, true) => {
                let value = self.value(&put.value);
                alternative.acts.push(Action::PutValue(value));
            }
            (true, false) => alternative.acts.push(Action::PutLease(put.lease)),
            (true, true) => alternative.acts.push(Action::Present),
        }
    }

    fn delete(
        &mut self,
        delete: &DeleteRangeRequest,
        answer: Option<&DeleteRangeResponse>,
        key: &Bytes,
        alternative: &mut Alternative,
    ) {
        if !Span::new(&delete.key, &delete.range_end).contains(key) {
            return;
        }
        if let Some(answer) = answer {
            if answer.deleted == 0 {
                alternative.acts.push(Action::Absent);
                return;
            }
            if delete.prev_kv {
                let before = answer.prev_kvs.iter().find(|kv| kv.key == key);
                let before = before.map_or(Action::Absent, |kv| self.exactly(kv));
                alternative.acts.push(before);
            } else if delete.range_end.is_empty() {
                alternative.acts.push(Action::Present);
            }
        }
        alternative.acts.push(Action::Delete);
    }

    fn range(
        &mut self,
        range: &RangeRequest,
        answer: &RangeResponse,
        alternative: &mut Alternative,
    ) {
        let bounds = [
            range.min_mod_revision,
            range.max_mod_revision,
            range.min_create_revision,
            range.max_create_revision,
        ];
        if range.revision > 0 || bounds.iter().any(|bound| *bound != 0) {
            return;
        }
        alternative
            .acts
            .push(match answer.kvs.first().filter(|_| !range.keys_only) {
                Some(kv) => self.exactly(kv),
                None if answer.count > 0 => Action::Present,
                None => Action::Absent,
            });
    }

    fn txn(
        &mut self,
        txn: &TxnRequest,
        answer: &TxnResponse,
        key: &Bytes,
        alternative: &mut Alternative,
    ) {
        self.compares(txn, answer.succeeded, key, alternative);
        let ops = if answer.succeeded {
            &txn.success
        } else {
            &txn.failure
        };
        for (op, response) in ops.iter().zip(&answer.responses) {
            match (&op.request, &response.response) {
                (Some(Request::RequestPut(put)), Some(Response::ResponsePut(answer)))
                    if put.key == key =>
                {
                    self.put(put, Some(answer), alternative);
                }
                (
                    Some(Request::RequestDeleteRange(delete)),
                    Some(Response::ResponseDeleteRange(answer)),
                ) => {
                    self.delete(delete, Some(answer), key, alternative);
                }
                (Some(Request::RequestRange(range)), Some(Response::ResponseRange(answer)))
                    if range.key == key && range.range_end.is_empty() =>
                {
                    self.range(range, answer, alternative);
                }
                (Some(Request::RequestTxn(nested)), Some(Response::ResponseTxn(answer))) => {
                    self.txn(nested, answer, key, alternative);
                }
                _ => {}
            }
        }
    }

    /// Adds what the result of the compares says about the key. If they fail, this is only known
    /// for a single compare.
    fn compares(
        &mut self,
        txn: &TxnRequest,
        held: bool,
        key: &Bytes,
        alternative: &mut Alternative,
    ) {
        let judged = if held || txn.compare.len() == 1 {
            txn.compare.as_slice()
        } else {
            &[]
        };
        for compare in judged
            .iter()
            .filter(|compare| compare.range_end.is_empty() && compare.key == key)
        {
            let test = self.compare(compare, held);
            alternative.tests.extend(test);
        }
    }

    fn compare(&mut self, compare: &Compare, held: bool) -> Option<Action> {
        let union = compare.target_union.as_ref();
        let number = match (compare.target(), union) {
            (CompareTarget::Value, Some(TargetUnion::Value(value))) => {
                let value = self.value(value);
                return match (compare.result(), held) {
                    (CompareResult::Equal, true) => Some(Action::Value(value)),
                    (CompareResult::Equal, false) => Some(Action::NotValue(value)),
                    (CompareResult::NotEqual, true) => Some(Action::OtherValue(value)),
                    (CompareResult::NotEqual, false) => Some(Action::NoneOrValue(value)),
                    (_, true) => Some(Action::Present),
                    (_, false) => None,
                };
            }
            (CompareTarget::Version, Some(TargetUnion::Version(number)))
            | (CompareTarget::Create, Some(TargetUnion::CreateRevision(number)))
            | (CompareTarget::Mod, Some(TargetUnion::ModRevision(number))) => *number,
            _ => return None,
        };
        // For a missing key, all these numbers are 0. For an existing key, they are positive.
        match (compare.result(), number, held) {
            (CompareResult::Equal, 0, true)
            | (CompareResult::Greater | CompareResult::NotEqual, 0, false) => Some(Action::Absent),
            (CompareResult::Equal, 0, false) | (CompareResult::NotEqual, 0, true) => {
                Some(Action::Present)
            }
            (CompareResult::Equal, 1.., true) | (CompareResult::Greater, 0.., true) => {
                Some(Action::Present)
            }
            _ => None,
        }
    }

    fn unknown(&mut self, call: &Call, key: &Bytes) -> Vec<Alternative> {
        let mut alternative = Alternative::default();
        match call {
            Call::Put(put) => self.put(put, None, &mut alternative),
            Call::DeleteRange(delete) => self.delete(delete, None, key, &mut alternative),
            Call::LeaseRevoke(revoke) => alternative.acts.push(Action::DeleteLeased(revoke.id)),
            Call::Txn(txn) => return self.unknown_txn(txn, key, vec![alternative]),
            _ => {}
        }
        vec![alternative]
    }

    fn unknown_txn(
        &mut self,
        txn: &TxnRequest,
        key: &Bytes,
        before: Vec<Alternative>,
    ) -> Vec<Alternative> {
        let mut alternatives = Vec::new();
        for held in [true, false] {
            let mut taken = before.clone();
            for alternative in &mut taken {
                self.compares(txn, held, key, alternative);
            }
            // Without compares, a transaction cannot fail.
            if held || !txn.compare.is_empty() {
                let ops = if held { &txn.success } else { &txn.failure };
                alternatives.extend(self.unknown_ops(ops, key, taken));
            }
        }
        // One more than the limit is enough to detect that it was exceeded.
        alternatives.truncate(ALTERNATIVES_MAX + 1);
        alternatives
    }

    fn unknown_ops(
        &mut self,
        ops: &[RequestOp],
        key: &Bytes,
        mut alternatives: Vec<Alternative>,
    ) -> Vec<Alternative> {
        for op in ops {
            match &op.request {
                Some(Request::RequestPut(put)) if put.key == key => {
                    alternatives
                        .iter_mut()
                        .for_each(|alternative| self.put(put, None, alternative));
                }
                Some(Request::RequestDeleteRange(delete)) => {
                    alternatives
                        .iter_mut()
                        .for_each(|alternative| self.delete(delete, None, key, alternative));
                }
                Some(Request::RequestTxn(nested)) => {
                    alternatives = self.unknown_txn(nested, key, alternatives);
                }
                _ => {}
            }
        }
        alternatives
    }
}
