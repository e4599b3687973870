//! Tests of the refusals that keep root and the caller from being locked out.

use super::{
    caller::Caller,
    compare::Comparison,
    present::{Access, Password},
};
use crate::apply::{error::Result, file::tests::read, report::Report, state::Prune};

/// Compares a pruning file with a cluster in which root and admin have the role root.
fn compare(text: &str, is_enabled: bool, caller: Caller, check: Password) -> Result<Report> {
    let state = read(text)?;
    let users = ["root", "admin"].map(|name| (name.to_owned(), ["root".to_owned()].into()));
    let present = Access {
        is_enabled,
        users: users.into(),
        ..Access::default()
    };
    let checked = ["root", "admin"].into_iter();
    let checked = checked.filter(|name| state.password_of(name).is_some());
    let comparison = Comparison {
        state: &state,
        present: &present,
        passwords: checked.map(|name| (name, check)).collect(),
        caller,
        prune: Prune::EvenIfEmpty,
    };
    let mut report = Report::default();
    comparison.steps(state.access().unwrap(), &mut report)?;
    Ok(report)
}

#[test]
fn own_permissions_do_not_reach_an_unlisted_user() {
    let state = read("users: {ops: {write_all: true}}").unwrap();
    let present = Access {
        users: [("intern".to_owned(), ["ops".to_owned()].into())].into(),
        roles: [("ops".to_owned(), Default::default())].into(),
        ..Access::default()
    };
    let comparison = Comparison {
        state: &state,
        present: &present,
        passwords: [].into(),
        caller: Caller::Password("root".into()),
        prune: Prune::No,
    };
    let steps = comparison.steps(state.access().unwrap(), &mut Report::default());
    let error = steps.err().unwrap().to_string();
    assert!(error.contains("intern has the role ops"), "{error}");
}

#[test]
fn root_and_the_caller_are_neither_pruned_nor_demoted() {
    for text in ["users: {}", "users: {root: {roles: []}, admin: {}}"] {
        for caller in [Caller::Password, Caller::Certificate] {
            let report = compare(text, true, caller("admin".into()), Password::Equal).unwrap();
            assert!(report.differences.is_empty(), "{report:?}");
            assert!(!report.notes.is_empty());
        }
    }
}

#[test]
fn authentication_is_turned_on_only_with_a_sure_login() {
    let with_root = "auth: true\nusers: {root: {password: a}}";
    for (text, caller, need) in [
        (
            "auth: true",
            Caller::Unknown,
            "root; state that user with a",
        ),
        ("root: {}", Caller::Certificate("root".into()), "a password"),
        (with_root, Caller::Password("admin".into()), "admin; state"),
        (
            with_root,
            Caller::Certificate("ann".into()),
            "the role root",
        ),
    ] {
        let error = compare(text, false, caller, Password::Unknown).unwrap_err();
        assert!(error.to_string().contains(need), "{error}");
    }
    let caller = Caller::Certificate("admin".into());
    compare(with_root, false, caller, Password::Unknown).unwrap();
}

#[test]
fn caller_is_not_replaced_to_get_a_password() {
    let text = "users: {admin: {password: a, roles: [root]}}";
    let caller = Caller::Certificate("admin".into());
    let error = compare(text, true, caller, Password::Impossible).unwrap_err();
    assert!(error.to_string().contains("created without a password"));
}

#[test]
fn unknown_caller_changes_no_user() {
    let error = compare("users: {}", true, Caller::Unknown, Password::Equal).unwrap_err();
    assert!(error.to_string().contains("the caller is not known"));
}
