//! The checkers: each compares a history with one kind of rule and reports violations as text.
//!
//! | checker | rule |
//! |---|---|
//! | [`ledger`] | revisions have no gaps, and each change follows from the state before it |
//! | [`effects`] | every change has its request, and every response fits the state at its revision |
//! | [`order`] | operations respect real time, judged by the revisions in their responses |
//! | [`register`] | operations on each key are linearizable, judged without revisions |
//! | [`starts`] | a restarted member does not return older state than was seen before |
//! | [`watch`] | watchers receive every event once and in order |
//! | [`lease`] | leases do not end early, do not come back, and expire |
//! | [`locks`] | a lock or an election has one holder, which keeps its key |
//! | [`hashes`] | members have equal hashes |
//! | [`users`] | permissions, tokens and logins are enforced |
//!
//! Together, `ledger`, `effects` and `order` check strict serializability.

mod content;
pub(crate) mod effects;
mod finding;
pub(crate) mod hashes;
mod known;
pub mod lease;
pub(crate) mod ledger;
pub(crate) mod locks;
mod options;
pub(crate) mod order;
mod pairing;
#[cfg(test)]
mod random_tests;
pub(crate) mod register;
pub(crate) mod starts;
#[cfg(test)]
pub(super) mod testing;
#[cfg(test)]
mod tests;
pub mod users;
pub(crate) mod watch;

use std::fmt;

use effects::Cause;
pub use finding::Finding;
use known::ObservedRevisions;
pub use options::{Options, Quiet};

use super::{history::History, model::Past};

/// The result of a check.
#[derive(Debug, Default)]
pub struct Report {
    /// Rules that the run has broken.
    pub findings: Vec<Finding>,
    /// Cases that could not be decided, with the reason. They are neither findings nor successes.
    pub undecided: Vec<String>,
    pub judged: Judged,
}

/// How much was checked. An empty run must not count as a good one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Judged {
    pub operations: usize,
    pub revisions: usize,
    /// Revisions made by operations whose clients received no response.
    pub unacknowledged: usize,
    /// Revisions in which a lease ended.
    pub lease_ends: usize,
    /// Keys for which an order of operations was searched.
    pub registers: usize,
    pub watchers: usize,
    pub watch_events: usize,
    pub hashes: usize,
    /// Operations whose permissions were checked.
    pub permissions: usize,
}

impl Report {
    /// Whether there are no findings and no undecided cases.
    pub fn is_clean(&self) -> bool {
        self.findings.is_empty() && self.undecided.is_empty()
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for finding in &self.findings {
            writeln!(f, "{finding}")?;
        }
        for open in &self.undecided {
            writeln!(f, "undecided: {open}")?;
        }
        write!(f, "{:?}", self.judged)
    }
}

/// Runs all checkers on a history.
pub fn check_all(history: &History, options: &Options) -> Report {
    let known = ObservedRevisions::of(history);
    let past = Past::of(&history.ledger);
    let mut findings = ledger::check(&history.ledger);
    if let Some(tenures) = &history.tenures {
        // The services write on their own, so no operation of a client explains a revision.
        findings.extend(hashes::check(history, &past));
        findings.extend(locks::check(tenures));
        return Report {
            findings,
            ..Report::default()
        };
    }
    let (effects, effect_findings) = effects::check(history, &known);
    findings.extend(effect_findings);
    findings.extend(order::check(history, &known, options.external_compaction));
    findings.extend(starts::check(history, &known));
    findings.extend(lease::check(history, &past, &known, &effects, options));
    findings.extend(hashes::check(history, &past));
    let watched = watch::check(history, &past, options);
    findings.extend(watched.findings);
    let users = users::check(history, options);
    findings.extend(users.findings);
    let mut registers = register::check(history, options.register_steps_max);
    findings.extend(registers.findings);
    registers.undecided.extend(users.undecided);
    let count =
        |wanted: fn(&Cause) -> bool| effects.causes.iter().filter(|cause| wanted(cause)).count();
    let acknowledged = history
        .operations
        .iter()
        .filter(|operation| matches!(content::role(operation), content::Role::Made(_)))
        .count();
    let judged = Judged {
        operations: history.operations.len(),
        revisions: history.ledger.revisions.len(),
        unacknowledged: count(|cause| matches!(cause, Cause::Operation(_)))
            .saturating_sub(acknowledged),
        lease_ends: count(|cause| matches!(cause, Cause::LeaseEnd { .. })),
        registers: registers.keys,
        watchers: watched.watchers,
        watch_events: watched.events,
        hashes: history.hashes.len(),
        permissions: users.judged,
    };
    Report {
        findings,
        undecided: registers.undecided,
        judged,
    }
}
