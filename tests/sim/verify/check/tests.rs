//! Tests of `effects`, `order` and all checkers together, with correct histories and with mistakes.

use quorate_proto::etcdserverpb::ResponseHeader;

use super::{
    super::history::{Answer, Call, History, Moment, Outcome},
    testing::*,
    *,
};

fn rules(history: &History) -> Vec<&'static str> {
    let report = check_all(history, &Options::default());
    assert_eq!(report.undecided, [""; 0]);
    let mut rules: Vec<_> = report.findings.iter().map(|finding| finding.rule).collect();
    rules.dedup();
    rules
}

fn clean(history: &History) -> Judged {
    let report = check_all(history, &Options::default());
    assert!(report.is_clean(), "{report}");
    report.judged
}

/// A run with every kind of request. The last one is a put.
fn run() -> Run {
    let mut run = Run::default();
    run.ok(put("a", "1"));
    run.ok(put("b", "2"));
    run.ok(get("a", "z"));
    run.ok(swap("a", "1", "3"));
    run.ok(swap("a", "1", "4"));
    run.ok(get("a", ""));
    run.ok(get_at("a", "z", 2));
    run.ok(delete("b", "z"));
    run.ok(delete("b", ""));
    run.ok(put_all(&[("c", "5"), ("d", "6")]));
    run.ok(get("a", "z"));
    run.ok(put("e", "7"));
    run
}

#[test]
fn correct_history_is_clean() {
    let judged = clean(&run().history());
    assert_eq!(
        (judged.operations, judged.revisions, judged.registers),
        (12, 6, 5)
    );
}

#[test]
fn member_and_term_in_headers_are_ignored() {
    let mut history = run().history();
    for index in 0..history.operations.len() {
        let header = history.answer_mut(index).header_mut().as_mut().unwrap();
        *header = ResponseHeader {
            cluster_id: 7,
            member_id: index as u64,
            raft_term: 3,
            ..*header
        };
    }
    clean(&history);
}

#[test]
fn a_stale_read_is_found() {
    let mut run = Run::default();
    run.ok(put("a", "1"));
    let stale = run.ok(get("a", ""));
    run.ok(put("a", "2"));
    let mut history = run.history();
    history.operations[stale].begun += 100 * STEP;
    history.operations[stale].ended += 100 * STEP;
    assert_eq!(rules(&history), [order::STALE, register::REGISTER]);
}

#[test]
fn a_serializable_read_may_be_old_but_not_wrong() {
    let mut run = Run::default();
    run.ok(put("a", "1"));
    let old = run.ok(serializable("a"));
    run.ok(put("a", "2"));
    let mut history = run.history();
    history.operations[old].begun += 100 * STEP;
    history.operations[old].ended += 100 * STEP;
    clean(&history);
    history.kvs_mut(old)[0].value = "2".into();
    assert_eq!(rules(&history), [effects::ANSWER]);
}

#[test]
fn read_older_than_an_earlier_serializable_read_is_found() {
    let mut run = Run::default();
    run.ok(put("a", "1"));
    let stale = run.ok(get("a", ""));
    let put = run.ok(put("a", "2"));
    let seen = run.ok(serializable("a"));
    let mut history = run.history();
    // The put takes long, and the read begins after another client has seen it.
    history.operations[put].ended += 100 * STEP;
    let after = history.operations[seen].ended + STEP;
    history.operations[stale].begun = after;
    history.operations[stale].ended = after + STEP;
    assert_eq!(rules(&history), [order::STALE]);
}

#[test]
fn any_wrong_field_of_an_answer_is_found() {
    type Mistake = fn(&mut Answer);
    let mistakes: [(usize, Mistake); 5] = [
        (2, |answer| {
            if let Answer::Range(range) = answer {
                range.kvs[0].version = 2;
            }
        }),
        (2, |answer| {
            if let Answer::Range(range) = answer {
                range.count = 3;
            }
        }),
        (6, |answer| {
            if let Answer::Range(range) = answer {
                range.kvs[0].mod_revision = 4;
            }
        }),
        (7, |answer| {
            if let Answer::DeleteRange(delete) = answer {
                delete.deleted = 2;
            }
        }),
        (3, |answer| {
            if let Answer::Txn(txn) = answer {
                txn.responses.push(txn.responses[0].clone());
            }
        }),
    ];
    for (index, mistake) in mistakes {
        let mut history = run().history();
        mistake(history.answer_mut(index));
        assert_eq!(rules(&history), [effects::ANSWER], "{index}");
    }
}

#[test]
fn answer_of_another_kind_is_found() {
    let mut history = run().history();
    let Outcome::Answered(other) = history.operations[2].outcome.clone() else {
        panic!()
    };
    history.operations[0].outcome = Outcome::Answered(other);
    let rules = rules(&history);
    assert!(rules.contains(&effects::ANSWER), "{rules:?}");
}

#[test]
fn a_lost_write_is_found() {
    let mut history = run().history();
    history.ledger.revisions.pop();
    assert_eq!(rules(&history), [effects::LOST]);
    // A write is lost in the middle, and later writes take its revisions.
    let mut run = Run::default();
    run.ok(put("a", "1"));
    let read = run.ok(put("b", "2"));
    let mut history = run.history();
    history.events_mut(3)[0].kv.as_mut().unwrap().value = "x".into();
    history.operations[read].outcome = Outcome::Unknown(String::new());
    assert_eq!(rules(&history), [effects::UNREQUESTED]);
}

#[test]
fn write_with_another_effect_is_found() {
    let mut history = run().history();
    history.events_mut(6)[0].kv.as_mut().unwrap().value = "x".into();
    let rules = rules(&history);
    assert!(rules.contains(&effects::WRONG_EFFECT), "{rules:?}");
}

#[test]
fn a_failed_transaction_that_wrote_is_found() {
    let mut run = Run::default();
    run.ok(put("a", "1"));
    let txn = run.ok(swap("a", "1", "2"));
    let mut history = run.history();
    let Answer::Txn(answer) = history.answer_mut(txn) else {
        panic!()
    };
    answer.succeeded = false;
    answer.responses = vec![];
    let rules = rules(&history);
    assert!(
        rules.contains(&effects::TWICE) && rules.contains(&effects::ANSWER),
        "{rules:?}"
    );
}

#[test]
fn a_revision_claimed_twice_is_found() {
    let mut run = Run::default();
    let first = run.ok(put("a", "1"));
    let mut history = run.history();
    history.operations.push(history.operations[first].clone());
    assert_eq!(rules(&history), [effects::TWICE]);
}

#[test]
fn an_operation_applied_twice_is_found() {
    for outcome in [None, Some(Outcome::Unknown(String::new()))] {
        let mut run = Run::default();
        let first = run.ok(put("a", "1"));
        run.ok(put("a", "2"));
        run.apply_without_client(put("a", "1"));
        let mut history = run.history();
        if let Some(outcome) = outcome {
            history.operations[first].outcome = outcome;
        }
        assert_eq!(rules(&history), [effects::TWICE]);
    }
}

#[test]
fn unrequested_change_is_found() {
    let mut run = run();
    run.apply_without_client(put("f", "8"));
    assert_eq!(rules(&run.history()), [effects::UNREQUESTED]);
}

#[test]
fn effect_of_a_refused_or_failed_operation_is_found() {
    for outcome in [
        Outcome::Refused("etcdserver: key not found".to_owned()),
        Outcome::Failed("no link".to_owned()),
    ] {
        let mut run = Run::default();
        let index = run.ok(put("a", "1"));
        let mut history = run.history();
        history.operations[index].outcome = outcome;
        assert_eq!(rules(&history), [effects::REFUSED_BUT_APPLIED]);
    }
}

#[test]
fn unanswered_operation_may_have_taken_effect() {
    let mut run = Run::default();
    run.ok(put("a", "1"));
    run.applied_without_answer(put("a", "2"));
    run.dropped(put("a", "3"));
    run.applied_without_answer(swap("a", "2", "4"));
    run.dropped(delete("a", ""));
    run.applied_without_answer(delete("a", "z"));
    run.ok(get("a", ""));
    assert_eq!(clean(&run.history()).unacknowledged, 3);
}

#[test]
fn unanswered_deletion_takes_effect_once_at_most() {
    let mut run = Run::default();
    for value in ["1", "2"] {
        run.ok(put("a", value));
        run.applied_without_answer(delete("a", ""));
    }
    assert_eq!(clean(&run.history()).unacknowledged, 2);
    let mut run = Run::default();
    run.ok(put("a", "1"));
    run.applied_without_answer(delete("a", ""));
    run.ok(put("a", "2"));
    run.apply_without_client(delete("a", ""));
    assert_eq!(rules(&run.history()), [effects::TWICE]);
}

#[test]
fn effect_before_its_request_is_found() {
    let mut run = Run::default();
    let early = run.applied_without_answer(put("a", "1"));
    run.ok(get("a", ""));
    let mut history = run.history();
    history.operations[early].begun += 100 * STEP;
    history.operations[early].ended += 100 * STEP;
    let rules = rules(&history);
    assert!(
        rules.contains(&effects::UNREQUESTED) && rules.contains(&register::REGISTER),
        "{rules:?}"
    );
}

#[test]
fn writes_against_real_time_order_are_found() {
    let mut run = Run::default();
    let first = run.ok(put("a", "1"));
    run.ok(put("b", "2"));
    let mut history = run.history();
    history.operations[first].begun += 100 * STEP;
    history.operations[first].ended += 100 * STEP;
    assert_eq!(rules(&history), [order::UNORDERED], "no single key tells");
}

#[test]
fn read_of_a_later_write_is_found() {
    let mut run = Run::default();
    let read = run.ok(put("a", "1"));
    let read = read + run.ok(get("a", ""));
    let mut history = run.history();
    history.operations[read].begun = 0;
    history.operations[read].ended = 1 as Moment;
    let rules = rules(&history);
    assert_eq!(rules, [order::UNORDERED, register::REGISTER]);
}

#[test]
fn read_below_a_compaction_is_found() {
    let mut run = run();
    run.ok(compact(4));
    run.refused(get_at("a", "", 3));
    run.ok(get_at("a", "", 4));
    run.refused(compact(4));
    run.ok(compact(5));
    clean(&run.history());
    let mut run = self::run();
    let read = run.ok(get_at("a", "", 3));
    run.ok(compact(4));
    let mut history = run.history();
    clean(&history);
    history.operations[read].begun += 100 * STEP;
    history.operations[read].ended += 100 * STEP;
    assert_eq!(rules(&history), [order::COMPACTED]);
}

#[test]
fn refusal_without_a_reason_is_found() {
    let mut run = run();
    let compacted = Outcome::Refused(super::super::model::refusal::COMPACTED.to_owned());
    let future = Outcome::Refused(super::super::model::refusal::FUTURE_REVISION.to_owned());
    let read = run.ok(get_at("a", "", 3));
    let mut history = run.history();
    history.operations[read].outcome = compacted;
    assert_eq!(rules(&history), [order::REFUSED]);
    history.operations[read].outcome = future;
    assert_eq!(rules(&history), [order::REFUSED]);
    let Call::Range(request) = &mut history.operations[read].call else {
        panic!()
    };
    request.revision = 8;
    clean(&history);
}

#[test]
fn a_read_beyond_the_ledger_is_found() {
    let mut history = run().history();
    history
        .answer_mut(10)
        .header_mut()
        .as_mut()
        .unwrap()
        .revision = 9;
    history.operations.truncate(11);
    let rules = rules(&history);
    assert!(rules.contains(&effects::ANSWER), "{rules:?}");
}
