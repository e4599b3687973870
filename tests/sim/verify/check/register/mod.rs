//! Checks that the operations on each key are linearizable, without using any revision.
//!
//! This is independent of the checkers that trust revisions. It works in two steps:
//!
//! 1. [`mod@project`] reduces each operation to what it does to one key and sees of it.
//! 2. [`mod@search`] looks for an order of these steps that respects real time and explains every
//!    response.
//!
//! If a key has no such order, the whole history has none. The reverse does not hold: an order for
//! each key proves nothing about several keys together.
//!
//! Operations with unknown outcome may take effect at any time after they began, or never. So
//! may the end of a lease. Reads of several keys, at old revisions or serializable are left
//! out. The search is limited to a number of steps. If it reaches the limit, the key is
//! reported as undecided.

mod project;
mod search;

use std::collections::BTreeMap;

use project::{Projected, project};
use search::{Verdict, search};

use super::{
    super::history::History,
    finding::{self, Finding, Findings},
};

pub(crate) const REGISTER: &str = "the operations on a key have an order consistent with real time";

/// The result of the check.
#[derive(Debug, Default)]
pub(crate) struct Registers {
    pub findings: Vec<Finding>,
    pub undecided: Vec<String>,
    pub keys: usize,
}

pub(crate) fn check(history: &History, steps_max: usize) -> Registers {
    let mut findings = Findings::default();
    let mut undecided = Vec::new();
    let keys: BTreeMap<_, Projected> = project(history);
    for (key, projected) in &keys {
        if projected.has_too_many_alternatives {
            undecided.push(format!(
                "operations on {key:?} have too many possible orders"
            ));
            continue;
        }
        match search(&projected.steps, steps_max) {
            Verdict::Ordered => {}
            Verdict::GaveUp => {
                undecided.push(format!(
                    "no order of {} operations on {key:?} after {steps_max} steps",
                    projected.steps.len()
                ));
            }
            Verdict::Impossible { stuck, placed } => findings.add(REGISTER, || {
                let shown: Vec<_> = stuck
                    .iter()
                    .map(|step| finding::operation(history, projected.operations[*step]))
                    .collect();
                format!(
                    "{key:?}: of {} operations {placed} can be placed, then none of: {}",
                    projected.steps.len(),
                    shown.join("; ")
                )
            }),
        }
    }
    Registers {
        findings: findings.into_vec(),
        undecided,
        keys: keys.len(),
    }
}

#[cfg(test)]
mod tests;
