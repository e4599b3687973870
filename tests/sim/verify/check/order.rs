//! Checks real-time order: an operation sees everything that any client saw before it began.
//!
//! Revisions order all operations, so two comparisons are enough:
//!
//! - A write creates a revision above every revision that was seen when it began.
//! - A linearizable read returns a revision that is not below any of these.
//!
//! Serializable reads may return old state. But the revisions they return count as seen for later
//! operations. The same holds for all other headers and for watch events.

use quorate_proto::etcdserverpb::{
    TxnRequest, TxnResponse, request_op::Request, response_op::Response,
};

use super::{
    super::{
        history::{Answer, Call, History, Outcome},
        model::refusal,
    },
    content::{Role, each_op, is_linearizable, role},
    finding::{self, Finding, Findings, seconds},
    known::{Compactions, ObservedRevisions, Witness},
};
pub(crate) const STALE: &str = "a read sees what anyone had seen before it began";
pub(crate) const UNORDERED: &str =
    "a write comes after everything that anyone had seen before it began";
pub(crate) const COMPACTED: &str = "history below a compaction is unreadable once it is answered";
pub(crate) const REFUSED: &str = "a refusal has its reason in the state";

pub(crate) fn check(
    history: &History,
    known: &ObservedRevisions,
    external_compaction: bool,
) -> Vec<Finding> {
    let mut findings = Findings::default();
    let compactions = Compactions::of(history);
    for (index, operation) in history.operations.iter().enumerate() {
        match &operation.outcome {
            Outcome::Answered(_) if is_linearizable(&operation.call) => {
                check_revision(&mut findings, history, known, index);
                check_compacted_reads(&mut findings, history, &compactions, index);
            }
            Outcome::Refused(text) => {
                check_refusal(
                    &mut findings,
                    history,
                    known,
                    &compactions,
                    external_compaction,
                    index,
                    text,
                );
            }
            _ => {}
        }
    }
    findings.into_vec()
}

fn check_revision(
    findings: &mut Findings,
    history: &History,
    known: &ObservedRevisions,
    index: usize,
) {
    let operation = &history.operations[index];
    let Some(revision) = operation.header_revision() else {
        return;
    };
    let Some((seen, witness)) = known.before(operation.begun) else {
        return;
    };
    let (rule, holds) = if matches!(role(operation), Role::Made(_)) {
        (UNORDERED, revision > seen)
    } else {
        (STALE, revision >= seen)
    };
    if !holds {
        findings.add(rule, || {
            format!(
                "{} was at {revision}, but {seen} was seen by {}",
                finding::operation(history, index),
                show(history, witness)
            )
        });
    }
}

fn show(history: &History, witness: Witness) -> String {
    match witness {
        Witness::Operation(index) => finding::operation(history, index),
        Witness::Stream(index) => {
            let stream = &history.streams[index];
            format!(
                "stream {index} of client {} from member {:x}, begun {}",
                stream.client,
                stream.member,
                seconds(stream.begun)
            )
        }
    }
}

/// Returns the revisions at which a request wants to read.
fn requested_revisions(call: &Call) -> Vec<i64> {
    match call {
        Call::Range(range) => vec![range.revision],
        Call::Txn(txn) => {
            let mut requested_revisions = Vec::new();
            each_op(txn, &mut |op| {
                if let Request::RequestRange(range) = op {
                    requested_revisions.push(range.revision);
                }
            });
            requested_revisions
        }
        _ => Vec::new(),
    }
}

/// Returns the revisions at which an answered request has read.
fn read_revisions(call: &Call, answer: &Answer) -> Vec<i64> {
    match (call, answer) {
        (Call::Range(range), _) => vec![range.revision],
        (Call::Txn(txn), Answer::Txn(answer)) => {
            let mut read = Vec::new();
            collect_reads(txn, answer, &mut read);
            read
        }
        _ => Vec::new(),
    }
}

fn collect_reads(txn: &TxnRequest, answer: &TxnResponse, read: &mut Vec<i64>) {
    let ops = if answer.succeeded {
        &txn.success
    } else {
        &txn.failure
    };
    for (op, response) in ops.iter().zip(&answer.responses) {
        match (&op.request, &response.response) {
            (Some(Request::RequestRange(range)), _) => read.push(range.revision),
            (Some(Request::RequestTxn(nested)), Some(Response::ResponseTxn(answer))) => {
                collect_reads(nested, answer, read);
            }
            _ => {}
        }
    }
}

/// Checks that an answered request did not read below a compaction confirmed before it began, nor
/// repeat that compaction.
fn check_compacted_reads(
    findings: &mut Findings,
    history: &History,
    compactions: &Compactions,
    index: usize,
) {
    let operation = &history.operations[index];
    let Some((compact, by)) = compactions.certain(operation.begun) else {
        return;
    };
    let Some(answer) = operation.answer() else {
        return;
    };
    let repeats = matches!(&operation.call, Call::Compact(request) if request.revision <= compact);
    let below = read_revisions(&operation.call, answer)
        .iter()
        .any(|revision| *revision > 0 && *revision < compact);
    if repeats || below {
        findings.add(COMPACTED, || {
            format!(
                "{} although compacted by {}",
                finding::operation(history, index),
                finding::operation(history, by)
            )
        });
    }
}

/// Checks that a refusal has a possible reason. [`super::lease`] checks refusals about leases.
fn check_refusal(
    findings: &mut Findings,
    history: &History,
    known: &ObservedRevisions,
    compactions: &Compactions,
    external_compaction: bool,
    index: usize,
    text: &str,
) {
    let operation = &history.operations[index];
    let (asked, repeats) = match &operation.call {
        Call::Compact(request) => (vec![request.revision], true),
        call => (requested_revisions(call), false),
    };
    if text.contains(refusal::COMPACTED) && !external_compaction {
        // A second compaction at the same revision is refused like one at a lower revision.
        let possible = compactions.possible(operation.ended).unwrap_or(-1);
        if !asked
            .iter()
            .any(|revision| *revision < possible || (repeats && *revision <= possible))
        {
            findings.add(REFUSED, || {
                format!(
                    "nothing was compacted above {possible}: {}",
                    finding::operation(history, index)
                )
            });
        }
    }
    if text.contains(refusal::FUTURE_REVISION) {
        let seen = known.floor(operation.begun);
        let is_local = !is_linearizable(&operation.call);
        if !is_local && !asked.iter().any(|revision| *revision > seen) {
            findings.add(REFUSED, || {
                format!(
                    "{seen} had been seen: {}",
                    finding::operation(history, index)
                )
            });
        }
    }
}
