//! Checks users: a request succeeds only with permission, and is not refused if it has permission.
//!
//! 1. [`timeline`] replays the log on the models of store and users. The result must be the ledger.
//!    This gives the users and keys after every log entry.
//! 2. [`checker`] compares each operation with the part of the log in which it was executed.
//! 3. [`age`] gives bounds for the age of tokens, since each member measures it by its own clock.
//!
//! The position of an operation in the log follows from the revision of its response. Otherwise it
//! is bounded by what its member had applied when the request arrived, and by what any member had
//! applied when the response arrived. Linearizable operations are not executed before the entries
//! that any member had applied when they began.

mod age;
mod checker;
#[cfg(test)]
mod tests;
mod timeline;

use checker::Checker;
use timeline::Timeline;

use super::{super::history::History, Options, finding::Finding};

pub(crate) const UNALLOWED: &str = "an applied command was permitted when it was applied";
pub(crate) const LOG: &str = "the ledger follows from the log";
pub(crate) const SERVED: &str = "a response goes only to a user with permission";
pub const DENIED: &str = "a permitted request is not refused";
pub const TOKEN: &str =
    "a token is valid until its user changes, authentication is disabled or it expires";
pub(crate) const RENEWED: &str = "a token in use is renewed";
pub(crate) const LOGIN: &str = "a login needs the correct password";
pub(crate) const CHANGED: &str = "a response about users follows from the log";
pub(crate) const SAME: &str = "the users of every member follow from the log";

/// The result of the check, and the reason if it is incomplete.
#[derive(Debug, Default)]
pub struct Users {
    pub findings: Vec<Finding>,
    pub undecided: Option<String>,
    /// Operations whose permissions were checked.
    pub judged: usize,
}

pub fn check(history: &History, options: &Options) -> Users {
    let Some(users) = &history.users else {
        return Users::default();
    };
    let timeline = Timeline::of(history, users);
    let mut checker = Checker::new(history, users, &timeline, options);
    // After a mismatch, the timeline says nothing about later operations.
    if timeline.findings.is_empty() {
        checker.check_expired_tokens();
        checker.check_operations();
        checker.check_members();
    }
    let (mut findings, judged) = checker.finish();
    findings.extend(timeline.findings);
    let undecided = users.log_incomplete_since.map(|from| {
        format!(
            "entries of the log are missing from {} on",
            super::finding::seconds(from)
        )
    });
    Users {
        findings,
        undecided,
        judged,
    }
}
