//! Finds the operation that made each revision, and checks each response against the state it was
//! read from.
//!
//! The model replays the ledger, revision by revision:
//!
//! - A response to a write names its revision. Applying the request to the state before must give
//!   exactly the changes in the ledger and exactly this response.
//! - A response to a read names a revision too. Applying the request to the state at that revision
//!   must give this response.
//! - A revision without a response is the end of a lease, or the effect of an operation whose
//!   client received no response. Such an operation is recognized by its effect, since written
//!   values are unique.
//!
//! If several unanswered operations could have made several revisions, there must be a way to
//! assign each revision its own operation.

use std::collections::{BTreeMap, HashMap};

use quorate_proto::mvccpb::{Event, event::EventType};

use super::{
    super::{
        history::{Answer, History, LedgerRevision, Outcome},
        model::Model,
    },
    content::{Role, WriteIndex, assume_leases, role},
    finding::{self, Finding, Findings},
    known::ObservedRevisions,
    pairing::pair,
};

pub(crate) const LOST: &str = "what was acknowledged is in the ledger";
pub(crate) const WRONG_EFFECT: &str =
    "an operation does what was requested, on the state before it";
pub(crate) const ANSWER: &str = "an answer is taken from the state at its revision";
pub(crate) const TWICE: &str =
    "a revision is made by one operation, and an operation makes one revision";
pub(crate) const UNREQUESTED: &str = "every change was requested";
pub(crate) const REFUSED_BUT_APPLIED: &str = "what was refused or failed has no effect";

/// The cause of a revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The operation with this index.
    Operation(usize),
    /// All keys of a lease were deleted, as by expiry or revocation. Instead, one of these
    /// operations with unknown outcome may have done it.
    LeaseEnd {
        lease: i64,
        or_operations: Vec<usize>,
    },
    /// No operation could be determined.
    Unknown,
}

/// The effects of all operations.
#[derive(Debug, Default)]
pub struct Effects {
    /// The causes of revision 2, 3 and so on.
    pub causes: Vec<Cause>,
}

impl Effects {
    /// Returns the cause of a revision.
    pub fn cause(&self, revision: i64) -> Option<&Cause> {
        usize::try_from(revision - 2)
            .ok()
            .and_then(|at| self.causes.get(at))
    }
}

pub(crate) fn check(history: &History, known: &ObservedRevisions) -> (Effects, Vec<Finding>) {
    let mut replay = Replay::new(history, known);
    replay.check_reads(1);
    for revision in &history.ledger.revisions {
        replay.check_revision(revision);
        replay.check_reads(replay.model.revision());
    }
    replay.finish()
}

struct Replay<'a> {
    history: &'a History,
    known: &'a ObservedRevisions,
    model: Model,
    /// Operations by the revision that they created according to their responses, and by the one
    /// that they read.
    claims: BTreeMap<i64, Vec<usize>>,
    reads: BTreeMap<i64, Vec<usize>>,
    writes: WriteIndex,
    causes: Vec<Cause>,
    /// Revisions that no response claims, with the operations that may have made them.
    unclaimed: Vec<(i64, Vec<usize>)>,
    findings: Findings,
}

impl<'a> Replay<'a> {
    fn new(history: &'a History, known: &'a ObservedRevisions) -> Self {
        let mut claims = BTreeMap::<i64, Vec<usize>>::new();
        let mut reads = BTreeMap::<i64, Vec<usize>>::new();
        let mut findings = Findings::default();
        for (index, operation) in history.operations.iter().enumerate() {
            match role(operation) {
                Role::Made(revision) => claims.entry(revision).or_default().push(index),
                Role::Read(revision) => reads.entry(revision).or_default().push(index),
                Role::WrongKind => findings.add(ANSWER, || {
                    format!("of another kind: {}", finding::operation(history, index))
                }),
                Role::Other => {}
            }
        }
        let writes = WriteIndex::of(history);
        Self {
            history,
            known,
            model: Model::default(),
            claims,
            reads,
            writes,
            causes: Vec::new(),
            unclaimed: Vec::new(),
            findings,
        }
    }

    fn show(&self, index: usize) -> String {
        finding::operation(self.history, index)
    }

    /// Replays the next revision and finds its cause.
    fn check_revision(&mut self, revision: &LedgerRevision) {
        let main = self.model.revision() + 1;
        let claimants = self.claims.remove(&main).unwrap_or_default();
        let cause = match claimants[..] {
            [] => self.find_cause(main, &revision.events),
            [first, ref others @ ..] => {
                for other in others {
                    let first = self.show(first);
                    let other = self.show(*other);
                    self.findings.add(TWICE, || {
                        format!("{main} is claimed by {first} and by {other}")
                    });
                }
                self.check_writer(main, first, &revision.events);
                Cause::Operation(first)
            }
        };
        self.causes.push(cause);
        // After a mismatch, continue with the changes from the ledger.
        if self.model.past().events(main) != revision.events {
            if self.model.revision() == main {
                self.model.undo();
            }
            self.model.follow(revision);
        }
    }

    /// Applies the operation that claims a revision, and compares the changes and the response.
    fn check_writer(&mut self, main: i64, index: usize, events: &[Event]) {
        let operation = &self.history.operations[index];
        assume_leases(&mut self.model, &operation.call);
        let outcome = self.model.apply(&operation.call);
        let made = self.model.past().events(main);
        if made == events {
            return self.compare(index, outcome);
        }
        let shown = self.show(index);
        let made = finding::short(&format!("{made:?}"));
        let events = finding::short(&format!("{events:?}"));
        self.findings.add(WRONG_EFFECT, || {
            format!("{shown} would give at {main}: {made}; the ledger has {events}")
        });
    }

    /// Compares the responses of reads at this revision.
    fn check_reads(&mut self, main: i64) {
        for index in self.reads.remove(&main).unwrap_or_default() {
            let call = &self.history.operations[index].call;
            assume_leases(&mut self.model, call);
            let outcome = self.model.apply(call);
            if self.model.revision() > main {
                self.model.undo();
                let shown = self.show(index);
                self.findings.add(LOST, || {
                    format!("after {main} it would have changed something: {shown}")
                });
            } else {
                self.compare(index, outcome);
            }
        }
    }

    fn compare(&mut self, index: usize, outcome: Result<Answer, &'static str>) {
        let answer = self.history.operations[index]
            .answer()
            .expect("only answered operations claim to have made or read anything");
        let expected = match outcome {
            Ok(mut expected) => {
                // The responding member and its term are not compared. The revision has selected
                // the state.
                if expected.header().map(|header| header.revision)
                    == answer.header().map(|header| header.revision)
                {
                    *expected.header_mut() = answer.header().copied();
                }
                if expected == *answer {
                    return;
                }
                format!("{expected:?}")
            }
            Err(refusal) => refusal.to_owned(),
        };
        let shown = self.show(index);
        self.findings.add(ANSWER, || {
            format!("{shown}; expected: {}", finding::short(&expected))
        });
    }

    /// Finds the cause of a revision that no response claims.
    fn find_cause(&mut self, main: i64, events: &[Event]) -> Cause {
        let writers: Vec<usize> = self
            .writes
            .possible_writers(events)
            .into_iter()
            .filter(|index| {
                let call = &self.history.operations[*index].call;
                assume_leases(&mut self.model, call);
                self.model.preview(call).is_some_and(|made| made == events)
            })
            .collect();
        let of = |index: &usize| &self.history.operations[*index];
        let possible = |index: &usize| {
            let operation = of(index);
            matches!(operation.outcome, Outcome::Unknown(_))
                && self.known.floor(operation.begun) < main
        };
        let candidates: Vec<usize> = writers.iter().copied().filter(possible).collect();
        if let Some(lease) = self.ended_lease(main, events) {
            return Cause::LeaseEnd {
                lease,
                or_operations: candidates,
            };
        }
        if !candidates.is_empty() {
            self.unclaimed.push((main, candidates));
            return Cause::Unknown;
        }
        let events = finding::short(&format!("{events:?}"));
        let Some(writer) = writers.first() else {
            self.findings
                .add(UNREQUESTED, || format!("no request for {main}: {events}"));
            return Cause::Unknown;
        };
        let shown = self.show(*writer);
        match of(writer).outcome {
            Outcome::Answered(_) => self
                .findings
                .add(TWICE, || format!("{main} repeats {shown}")),
            Outcome::Unknown(_) => {
                self.findings.add(UNREQUESTED, || {
                    format!("{main} had been seen before its operation began: {shown}")
                });
            }
            Outcome::Refused(_) | Outcome::Failed(_) => {
                self.findings.add(REFUSED_BUT_APPLIED, || {
                    format!("{main} was made by {shown}")
                });
            }
        }
        Cause::Unknown
    }

    /// Returns the lease if the revision deletes exactly the keys of one lease, in order.
    fn ended_lease(&self, main: i64, events: &[Event]) -> Option<i64> {
        let before = self.model.past().at(main - 1);
        let mut keys = Vec::new();
        for event in events {
            keys.push(
                &event
                    .kv
                    .as_ref()
                    .filter(|_| event.r#type() == EventType::Delete)?
                    .key,
            );
        }
        let lease = before.get(keys.first()?)?.lease;
        (lease != 0 && before.attached(lease).map(|kv| &kv.key).eq(keys)).then_some(lease)
    }

    fn finish(mut self) -> (Effects, Vec<Finding>) {
        let last = self.model.revision();
        for index in std::mem::take(&mut self.claims).into_values().flatten() {
            let shown = self.show(index);
            self.findings
                .add(LOST, || format!("the ledger ends at {last}: {shown}"));
        }
        for index in std::mem::take(&mut self.reads).into_values().flatten() {
            let shown = self.show(index);
            self.findings
                .add(ANSWER, || format!("the ledger ends at {last}: {shown}"));
        }
        let choices: Vec<Vec<usize>> = self
            .unclaimed
            .iter()
            .map(|(_, candidates)| candidates.clone())
            .collect();
        for ((main, candidates), chosen) in self.unclaimed.iter().zip(pair(&choices)) {
            match chosen {
                Some(index) => self.causes[*main as usize - 2] = Cause::Operation(index),
                None => {
                    let shown = finding::operation(self.history, candidates[0]);
                    self.findings.add(TWICE, || {
                        format!(
                            "{main} is one revision too many for what may have made it: {shown}"
                        )
                    });
                }
            }
        }
        (
            Effects {
                causes: self.causes,
            },
            self.findings.into_vec(),
        )
    }
}

/// Operations by what they write.
pub(super) type OperationsBy<K> = HashMap<K, Vec<usize>>;
