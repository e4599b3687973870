//! Tests of the search for an order on each key.

use quorate_proto::etcdserverpb::{PutRequest, TxnRequest};

use super::{
    super::{
        super::history::{Answer, Call, Outcome},
        testing::{Run, STEP, bytes, delete, get, grant, leased, put, put_all, revoke, swap},
    },
    *,
};

const STEPS: usize = 100_000;

fn found(history: &History) -> usize {
    let registers = check(history, STEPS);
    assert_eq!(registers.undecided, [""; 0]);
    registers.findings.len()
}

fn run() -> Run {
    let mut run = Run::default();
    run.ok(put("a", "1"));
    run.ok(swap("a", "1", "2"));
    run.ok(swap("a", "1", "3"));
    run.ok(get("a", ""));
    run.ok(put_all(&[("a", "4"), ("b", "5")]));
    run.ok(delete("a", "b"));
    run.ok(get("a", ""));
    run.ok(delete("a", ""));
    run.ok(grant(7, 2));
    run.ok(leased("b", "6", 7));
    run.ok(get("b", ""));
    run.ok(revoke(7));
    run.ok(get("b", ""));
    run
}

#[test]
fn correct_history_has_an_order() {
    let registers = check(&run().history(), STEPS);
    assert_eq!(
        (registers.findings, registers.undecided, registers.keys),
        (vec![], vec![], 2)
    );
}

#[test]
fn read_of_an_unwritten_value_is_found() {
    let mut history = run().history();
    history.kvs_mut(3)[0].value = "3".into();
    assert_eq!(found(&history), 1);
}

#[test]
fn wrong_result_of_a_swap_is_found() {
    for at in [1, 2] {
        let mut history = run().history();
        let Answer::Txn(answer) = history.answer_mut(at) else {
            panic!()
        };
        answer.succeeded = !answer.succeeded;
        answer.responses.clear();
        assert_eq!(found(&history), 1);
    }
}

#[test]
fn lost_part_of_a_range_deletion_is_found() {
    let mut history = run().history();
    let seen = history.kvs_mut(3).clone();
    let Answer::Range(read) = history.answer_mut(6) else {
        panic!()
    };
    read.kvs = seen;
    read.count = 1;
    assert_eq!(found(&history), 1);
}

#[test]
fn read_of_a_revoked_key_is_found() {
    let mut history = run().history();
    let seen = history.kvs_mut(10).clone();
    let Answer::Range(read) = history.answer_mut(12) else {
        panic!()
    };
    read.kvs = seen;
    read.count = 1;
    assert_eq!(found(&history), 1);
}

#[test]
fn lease_end_and_unanswered_swap_are_accepted() {
    let mut run = Run::default();
    run.ok(grant(7, 2));
    run.ok(leased("a", "1", 7));
    run.apply_without_client(revoke(7));
    run.ok(get("a", ""));
    run.ok(put("a", "2"));
    run.applied_without_answer(swap("a", "2", "3"));
    run.ok(get("a", ""));
    run.dropped(swap("a", "3", "4"));
    run.ok(get("a", ""));
    assert_eq!(found(&run.history()), 0);
}

#[test]
fn effect_of_a_refused_put_is_found() {
    let mut run = Run::default();
    let refused = run.ok(put("a", "1"));
    run.ok(get("a", ""));
    let mut history = run.history();
    history.operations[refused].outcome = Outcome::Refused(String::new());
    assert_eq!(found(&history), 1);
}

#[test]
fn existing_key_refused_as_missing_is_found() {
    let keeping = |key| {
        Call::Put(PutRequest {
            key: bytes(key),
            ignore_value: true,
            ..PutRequest::default()
        })
    };
    let mut run = Run::default();
    run.ok(put("a", "1"));
    let refused = run.refused(keeping("b"));
    let mut history = run.history();
    assert_eq!(found(&history), 0);
    history.operations[refused].call = keeping("a");
    assert_eq!(found(&history), 1);
}

#[test]
fn too_many_alternatives_are_undecided() {
    let nest = |txn: TxnRequest| {
        let op = quorate_proto::etcdserverpb::RequestOp {
            request: Some(quorate_proto::etcdserverpb::request_op::Request::RequestTxn(txn)),
        };
        let Call::Txn(outer) = swap("a", "1", "2") else {
            panic!()
        };
        TxnRequest {
            compare: outer.compare,
            success: vec![op.clone()],
            failure: vec![op],
        }
    };
    let Call::Txn(mut txn) = swap("a", "1", "2") else {
        panic!()
    };
    for _ in 0..4 {
        txn = nest(txn);
    }
    let mut run = Run::default();
    run.dropped(Call::Txn(txn));
    run.ok(Call::Put(PutRequest {
        key: bytes("a"),
        ..PutRequest::default()
    }));
    assert_eq!(check(&run.history(), STEPS).undecided.len(), 1);
}

#[test]
fn exceeded_step_limit_is_undecided() {
    let mut run = Run::default();
    for value in 0..12 {
        let index = run.ok(put("a", &value.to_string()));
        run.operations[index].begun = 0;
        run.operations[index].ended = 100 * STEP;
    }
    run.clock = 200 * STEP;
    let read = run.ok(get("a", ""));
    let mut history = run.history();
    history.kvs_mut(read)[0].value = "x".into();
    let registers = check(&history, 100);
    assert_eq!(
        (registers.findings.len(), registers.undecided.len()),
        (0, 1)
    );
}
