//! Finds the steps from the present users and roles to the stated ones.
//!
//! A stated user or role gets exactly its stated roles or permissions. But root and the caller are
//! never removed, and never lose the role root.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::authpb::permission::Type;

use super::{
    caller::Caller,
    present::{Access, Password},
};
use crate::apply::{
    emit::{self, scalar},
    error::{Place, Result},
    report::{Change, Report},
    state::{Grants, KeyRange, Prune, ROOT, State, Stated, User},
    step::Step,
};

/// The steps, in groups that must run in this order.
#[derive(Default)]
pub(in crate::apply) struct AccessSteps {
    pub revocations: Vec<Step>,
    /// An old password must not get new permissions, nor a new password old ones.
    pub passwords: Vec<Step>,
    pub grants: Vec<Step>,
    /// They follow the grants, because hashes are slow, and existing users wait for those.
    pub new_users: Vec<Step>,
    pub enabling: Vec<Step>,
    pub disabling: Vec<Step>,
}

/// All that decides the steps.
pub(super) struct Comparison<'a> {
    pub state: &'a State,
    pub present: &'a Access,
    /// For the users that exist, and have a password in the file.
    pub passwords: BTreeMap<&'a str, Password>,
    pub caller: Caller,
    pub prune: Prune,
}

impl Comparison<'_> {
    /// `place` is a line that states users, roles or authentication.
    pub(super) fn steps(&self, place: &Place, report: &mut Report) -> Result<AccessSteps> {
        let mut steps = AccessSteps::default();
        let earlier = report.differences.len();
        let roles = self.present.roles.keys();
        let surplus_roles = self.state.roles.surplus(roles, self.prune)?;
        let surplus_roles: BTreeSet<_> = surplus_roles.into_iter().collect();

        self.remove_users(&mut steps, report)?;
        for (name, role) in &self.state.roles.items {
            self.change_role(name, &role.value, &mut steps, report);
        }
        for (name, user) in &self.state.users.items {
            self.check_roles_exist(user, &surplus_roles)?;
            self.check_own_role_is_free(name, user)?;
            self.change_user(name, user, &mut steps, report)?;
        }
        // This follows the changes of the users, because it revokes the role from all of them.
        for name in surplus_roles {
            steps.revocations.push(Step::RemoveRole(name.clone()));
            report.add(Change::Remove, "role", name, Vec::new());
        }
        self.change_auth(&mut steps, report)?;

        let has_changes = report.differences.len() > earlier;
        if has_changes && self.present.is_enabled && self.caller.name().is_none() {
            return Err(place.refused(
                "the caller is not known, so a change of users could lock it out; use --user or a \
                 certificate instead of a token",
            ));
        }
        if self.passwords.values().any(|it| *it == Password::Unknown) {
            let note =
                "Passwords cannot be checked while authentication is off, so they are set again.";
            report.notes.push(note.to_owned());
        }
        Ok(steps)
    }

    fn is_protected(&self, user: &str) -> bool {
        user == ROOT || self.caller.name() == Some(user)
    }

    fn remove_users(&self, steps: &mut AccessSteps, report: &mut Report) -> Result<()> {
        let users = self.present.users.keys();
        for name in self.state.users.surplus(users, self.prune)? {
            if self.is_protected(name) {
                let note = format!("The user {name} is kept: root and the caller are not pruned.");
                report.notes.push(note);
            } else {
                steps.revocations.push(Step::RemoveUser(name.clone()));
                report.add(Change::Remove, "user", name, Vec::new());
            }
        }
        Ok(())
    }

    fn change_role(
        &self,
        name: &str,
        wanted: &Grants,
        steps: &mut AccessSteps,
        report: &mut Report,
    ) {
        let present = self.present.roles.get(name);
        if present == Some(wanted) {
            return;
        }
        if present.is_none() {
            steps.grants.push(Step::AddRole(name.to_owned()));
        }
        let mut details = Vec::new();
        for (range, kind) in present.iter().flat_map(|grants| &grants.0) {
            // A grant alone may not narrow a permission: etcd can keep both.
            let is_covered = |it: &Type| it == kind || *it == Type::Readwrite;
            if !wanted.0.get(range).is_some_and(is_covered) {
                let step = Step::Revoke(name.to_owned(), range.clone());
                steps.revocations.push(step);
                details.push(describe('-', range, *kind));
            }
        }
        for (range, kind) in &wanted.0 {
            if present.and_then(|grants| grants.0.get(range)) != Some(kind) {
                let step = Step::Grant(name.to_owned(), range.with(*kind));
                steps.grants.push(step);
                details.push(describe('+', range, *kind));
            }
        }
        let change = Change::between(present.is_some(), true);
        report.add(change, "role", name, details);
    }

    fn check_roles_exist(&self, user: &Stated<User>, surplus: &BTreeSet<&String>) -> Result<()> {
        for role in &user.value.roles {
            let stays = self.present.roles.contains_key(role) && !surplus.contains(role);
            if role != ROOT && !stays && !self.state.roles.items.contains_key(role) {
                let reason = format!("the role {role} would not exist; add it to the part roles");
                return Err(user.place.invalid(reason));
            }
        }
        Ok(())
    }

    /// Refuses to give a user's own permissions to users that the file does not mention.
    fn check_own_role_is_free(&self, name: &str, user: &Stated<User>) -> Result<()> {
        let wanted = self.state.roles.items.get(name).map(|role| &role.value);
        if !user.value.has_own_role || self.present.roles.get(name) == wanted {
            return Ok(());
        }
        for (other, roles) in &self.present.users {
            let stays = self.prune == Prune::No || self.is_protected(other);
            if stays && roles.contains(name) && !self.state.users.items.contains_key(other) {
                return Err(user.place.refused(format_args!(
                    "the user {other} has the role {name}, and would get these permissions too; \
                     list that user, or state them in the part roles"
                )));
            }
        }
        Ok(())
    }

    fn change_user(
        &self,
        name: &str,
        user: &Stated<User>,
        steps: &mut AccessSteps,
        report: &mut Report,
    ) -> Result<()> {
        let none = BTreeSet::new();
        let present = self.present.users.get(name);
        let held = present.unwrap_or(&none);
        let wanted = self.final_roles(name);
        if wanted != user.value.roles {
            let note = format!("The user {name} keeps the role root, because it is the caller.");
            report.notes.push(note);
        }
        let lost = || held.difference(&wanted);
        let gained = || wanted.difference(held);
        let mut details: Vec<_> = lost()
            .map(|role| format!("-role {}", scalar(role)))
            .collect();
        details.extend(gained().map(|role| format!("+role {}", scalar(role))));

        let check = self.passwords.get(name).copied();
        let password = user.value.password.clone();
        details.extend(describe_password(
            present.is_some(),
            password.is_some(),
            check,
        ));
        let grant = |role: &String| Step::GrantRole {
            user: name.to_owned(),
            role: role.clone(),
        };
        // Only a new user is sure to accept a password.
        let is_replaced = matches!(check, Some(Password::Impossible | Password::Unknown));
        if is_replaced && self.present.is_enabled && self.is_protected(name) {
            return Err(user.place.refused(format_args!(
                "{name} was created without a password, and must be removed to get one; that would \
                 lock out root or the caller, so leave out the password"
            )));
        }
        if is_replaced {
            steps.revocations.push(Step::RemoveUser(name.to_owned()));
        }
        if is_replaced || present.is_none() {
            let name = name.to_owned();
            steps.new_users.push(Step::AddUser { name, password });
            steps.new_users.extend(wanted.iter().map(grant));
        } else {
            steps
                .revocations
                .extend(lost().map(|role| Step::RevokeRole {
                    user: name.to_owned(),
                    role: role.clone(),
                }));
            steps.grants.extend(gained().map(grant));
            if let Some(password) = password.filter(|_| check == Some(Password::Differs)) {
                self.set_password(name, password, steps);
            }
        }
        if !details.is_empty() {
            let change = Change::between(present.is_some(), true);
            report.add(change, "user", name, details);
        }
        Ok(())
    }

    /// Returns the roles that a user has after the steps.
    fn final_roles(&self, name: &str) -> BTreeSet<String> {
        let held = self.present.users.get(name);
        let Some(user) = self.state.users.items.get(name) else {
            return held.cloned().unwrap_or_default();
        };
        let mut roles = user.value.roles.clone();
        if self.is_protected(name) && held.is_some_and(|held| held.contains(ROOT)) {
            roles.insert(ROOT.to_owned());
        }
        roles
    }

    fn set_password(&self, name: &str, password: String, steps: &mut AccessSteps) {
        let is_own = matches!(&self.caller, Caller::Password(caller) if caller == name);
        let name = name.to_owned();
        steps.passwords.push(Step::SetPassword {
            name: name.clone(),
            password: password.clone(),
        });
        if is_own {
            steps.passwords.push(Step::LogIn { name, password });
        }
    }

    fn change_auth(&self, steps: &mut AccessSteps, report: &mut Report) -> Result<()> {
        let auth = self.state.auth.as_ref();
        let Some(auth) = auth.filter(|auth| auth.value != self.present.is_enabled) else {
            return Ok(());
        };
        let detail = if auth.value {
            steps.enabling = vec![Step::EnableAuth, self.first_login(&auth.place)?];
            "turn on"
        } else {
            steps.disabling = vec![Step::DisableAuth];
            "turn off"
        };
        report.add(Change::Update, "auth", "", vec![detail.to_owned()]);
        Ok(())
    }

    /// Returns the login for the time after authentication is turned on.
    ///
    /// Until then, a server does not show whether it accepts an old password, or takes users from
    /// certificates. Only a password that this run sets is sure to work.
    fn first_login(&self, place: &Place) -> Result<Step> {
        let refusal = |user: &str, need: &str| {
            place.refused(format_args!(
                "turning authentication on could lock out {user}; state that user with {need}, or \
                 run `quorate auth enable` yourself"
            ))
        };
        let password_of = |user| {
            let password = self.state.password_of(user);
            password.ok_or_else(|| refusal(user, "a password"))
        };
        password_of(ROOT)?;
        if let Some(name) = self.caller.name()
            && !self.final_roles(name).contains(ROOT)
        {
            return Err(refusal(name, "the role root"));
        }
        let name = match &self.caller {
            Caller::Password(name) => name,
            Caller::Certificate(_) | Caller::Unknown => ROOT,
        };
        Ok(Step::LogIn {
            name: name.to_owned(),
            password: password_of(name)?.to_owned(),
        })
    }
}

fn describe(sign: char, range: &KeyRange, kind: Type) -> String {
    match emit::permission(range, kind) {
        (field, Some(item)) => format!("{sign}{field} {item}"),
        (field, None) => format!("{sign}{field}"),
    }
}

fn describe_password(exists: bool, is_stated: bool, check: Option<Password>) -> Option<String> {
    let text = match check {
        Some(Password::Differs | Password::Impossible) => "new password",
        Some(Password::Unknown) => "password not checked",
        _ if exists => return None,
        _ if is_stated => "with a password",
        _ => "without a password",
    };
    Some(text.to_owned())
}
