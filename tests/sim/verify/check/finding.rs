//! Findings: broken rules with the evidence that helps to locate them.

use std::{collections::BTreeMap, fmt};

use super::super::history::{History, Moment, Operation, Outcome};

/// Findings reported for each rule. A run that breaks a rule often does so many times.
const FINDINGS_PER_RULE_MAX: usize = 20;
/// Characters of a request or a response that are printed.
const TEXT_CHARS_MAX: usize = 400;

/// A rule that a run has broken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// A short constant text, for counting and comparing.
    pub rule: &'static str,
    /// The evidence: operations, times and revisions.
    pub text: String,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.rule, self.text)
    }
}

/// Collects findings, with a limit for each rule.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    findings: Vec<Finding>,
    count: BTreeMap<&'static str, usize>,
}

impl Findings {
    pub(crate) fn add(&mut self, rule: &'static str, text: impl FnOnce() -> String) {
        let count = self.count.entry(rule).or_default();
        *count += 1;
        if *count <= FINDINGS_PER_RULE_MAX {
            self.findings.push(Finding { rule, text: text() });
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.findings.is_empty()
    }

    /// Returns the findings, followed by the number of omitted ones for each rule.
    pub(crate) fn into_vec(mut self) -> Vec<Finding> {
        for (rule, count) in self.count {
            if count > FINDINGS_PER_RULE_MAX {
                self.findings.push(Finding {
                    rule,
                    text: format!("and {} more", count - FINDINGS_PER_RULE_MAX),
                });
            }
        }
        self.findings
    }
}

/// Formats a time in seconds.
pub(crate) fn seconds(moment: Moment) -> String {
    format!(
        "{}.{:06}s",
        moment / 1_000_000_000,
        moment % 1_000_000_000 / 1000
    )
}

/// Describes an operation in one line.
pub(crate) fn operation(history: &History, index: usize) -> String {
    let Operation {
        client,
        member,
        call,
        begun,
        ended,
        outcome,
    } = &history.operations[index];
    let begun = seconds(*begun);
    let ended = seconds(*ended);
    let outcome = match outcome {
        Outcome::Answered(answer) => short(&format!("{answer:?}")),
        other => short(&format!("{other:?}")),
    };
    let call = short(&format!("{call:?}"));
    format!(
        "operation {index} (client {client} at member {member:x}, {begun} to {ended}) {call} => {outcome}"
    )
}

/// Truncates a long text.
pub(crate) fn short(text: &str) -> String {
    match text.char_indices().nth(TEXT_CHARS_MAX) {
        Some((at, _)) => format!("{}…", &text[..at]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn findings_per_rule_are_limited_and_counted() {
        let mut findings = Findings::default();
        (0..50).for_each(|at| findings.add("a rule", || at.to_string()));
        let findings = findings.into_vec();
        assert_eq!(findings.len(), FINDINGS_PER_RULE_MAX + 1);
        assert_eq!(findings.last().unwrap().to_string(), "a rule: and 30 more");
    }
}
