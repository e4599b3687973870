//! Reads `--initial-users-file`, which is a file of `quorate apply` with only users and roles.

use std::{env, fmt, path::Path};

use quorate_core::config::{InitialUser, InitialUsers, Secret};
use quorate_tools::apply::{ApplyError, ROOT, Reader, State};

use super::join;
use crate::{error::ConfigError, flags, settings::Settings};

pub(super) fn read(settings: &Settings) -> Result<Option<InitialUsers>, ConfigError> {
    let Some(path) = settings.get(flags::INITIAL_USERS_FILE) else {
        return Ok(None);
    };
    let unusable = |why: &dyn fmt::Display| join::unusable(flags::INITIAL_USERS_FILE, &path, why);
    let has_certificates = settings.get(flags::CLIENT_CERT_AUTH);
    let state = read_state(&path, has_certificates).map_err(|error| match error {
        ApplyError::Unreadable { path: file, cause } if file == path => unusable(&cause),
        error => unusable(&error),
    })?;
    if !state.users.items.contains_key(ROOT) {
        return Err(unusable(&"it must have the user root"));
    }

    let mut initial = InitialUsers::default();
    initial.roles.insert(ROOT.to_owned(), Vec::new());
    for (name, role) in state.roles.items {
        initial.roles.insert(name, role.value.permissions());
    }
    for (name, user) in state.users.items {
        initial.users.push(InitialUser {
            name,
            password: user.value.password.map(Secret),
            roles: user.value.roles,
        });
    }
    Ok(Some(initial))
}

/// Reads the file, and refuses what a starting member cannot do.
fn read_state(path: &Path, has_certificates: bool) -> Result<State, ApplyError> {
    let mut reader = Reader::for_initial_users(|name| env::var_os(name));
    reader.add_path(path)?;
    let state = reader.finish();
    if let Some(place) = state.beyond_access() {
        return Err(place.invalid("a start creates only users and roles; use `quorate apply`"));
    }
    if let Some(auth) = state.auth.as_ref().filter(|auth| !auth.value) {
        let reason = "this flag turns authentication on; remove the line or the flag";
        return Err(auth.place.invalid(reason));
    }
    for (name, user) in &state.users.items {
        if user.value.password.is_none() && !has_certificates {
            let reason = format!("{name} needs a password, or none and --client-cert-auth");
            return Err(user.place.invalid(reason));
        }
        let is_missing = |role: &&String| *role != ROOT && !state.roles.items.contains_key(*role);
        if let Some(role) = user.value.roles.iter().find(is_missing) {
            let reason = format!("the role {role} would not exist; add it to the part roles");
            return Err(user.place.invalid(reason));
        }
    }
    Ok(state)
}
