//! Serves `/v2/auth/roles`.
//!
//! A pattern is a key, or a prefix followed by `*`. Other ranges, which only the v3 API can grant,
//! are shown as `[START, END)`.

use std::collections::BTreeSet;

use bytes::Bytes;
use http::StatusCode;
use quorate_proto::{
    authpb::{Permission, permission::Type},
    etcdserverpb::{
        AuthRoleAddRequest, AuthRoleDeleteRequest, AuthRoleGrantPermissionRequest,
        AuthRoleRevokePermissionRequest,
    },
};
use quorate_state::{
    auth::{AuthCommand, AuthStore, GUEST, ROOT, User},
    key_range::prefix_end,
    tree::path,
};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    admin::{Admin, conflict, missing},
    error::{Answer, Error, Invalid},
    response,
};

/// The body of a PUT. `permissions` is for a new role; `grant` and `revoke` are for an existing
/// one.
#[derive(Deserialize)]
pub(crate) struct RoleChange {
    role: String,
    permissions: Option<Permissions>,
    grant: Option<Permissions>,
    revoke: Option<Permissions>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Permissions {
    kv: Patterns,
}

#[derive(Default, Deserialize)]
struct Patterns {
    read: Option<Vec<String>>,
    write: Option<Vec<String>>,
}

/// A key and the end of its range.
type Range = (Bytes, Bytes);
/// Ranges, each with [`Type::Read`] or [`Type::Write`].
type Grants = BTreeSet<(Range, Type)>;

/// Returns the name of a role in the v3 API.
pub(crate) fn stored_name(name: &str) -> &str {
    if name == "guest" { GUEST } else { name }
}

/// Returns the name of a role in this API.
pub(crate) fn shown_name(name: &str) -> &str {
    if name == GUEST { "guest" } else { name }
}

pub(crate) fn list(auth: &AuthStore) -> Value {
    let names: BTreeSet<&str> = auth.role_names().map(shown_name).chain([ROOT]).collect();
    json!({"roles": names.into_iter().flat_map(|name| describe(auth, name)).collect::<Vec<_>>()})
}

pub(crate) fn describe(auth: &AuthStore, name: &str) -> Result<Value, Error> {
    let grants = held_by(auth, name).ok_or_else(|| missing("Role", name))?;
    let patterns = |kind| {
        grants
            .iter()
            .filter(|(_, granted)| *granted == kind)
            .map(|(range, _)| pattern_of(range))
            .collect::<Vec<_>>()
    };
    let access = json!({"read": patterns(Type::Read), "write": patterns(Type::Write)});
    Ok(json!({"role": shown_name(name), "permissions": {"kv": access}}))
}

/// Creates or changes a role.
pub(crate) async fn put(admin: Admin<'_>, name: &str, change: RoleChange) -> Answer {
    if change.role != name {
        return Err(Invalid::Field.because("Role JSON name does not match the name in the URL"));
    }
    check_changeable(name)?;
    let initial = parse(change.permissions)?;
    let granted = parse(change.grant)?;
    let revoked = parse(change.revoke)?;
    if stored_name(name) == GUEST && (opens_all_paths(&initial) || opens_all_paths(&granted)) {
        return Err(Error::new(
            StatusCode::FORBIDDEN,
            "auth: Guests cannot get all paths. Name a directory, such as /public/*.",
        ));
    }
    let creates = granted.is_empty() && revoked.is_empty();
    let (status, commands) = match admin.read(|auth| held_by(auth, name)) {
        None if creates => (StatusCode::CREATED, add(stored_name(name), &initial)),
        None => return Err(missing("Role", name)),
        Some(_) if creates || !initial.is_empty() => {
            return Err(conflict(&format!("Role {name} already exists.")));
        }
        Some(held) => {
            let mut wanted = held.clone();
            wanted.extend(granted);
            wanted.retain(|grant| !revoked.contains(grant));
            (StatusCode::OK, replace(stored_name(name), &held, &wanted))
        }
    };
    admin.change(commands).await?;
    Ok(response::json(
        status,
        &admin.read(|auth| describe(auth, name))?,
    ))
}

pub(crate) async fn delete(admin: Admin<'_>, name: &str) -> Result<(), Error> {
    check_changeable(name)?;
    admin.read(|auth| describe(auth, name))?;
    admin
        .change(vec![AuthCommand::RoleDelete(AuthRoleDeleteRequest {
            role: stored_name(name).to_owned(),
        })])
        .await
}

/// Whether clients without credentials act as the user of guests. That needs a permission for some
/// paths. One for all paths admits no guest, because it would expose the keys of v3 clients.
pub(crate) fn admits_guests(auth: &AuthStore) -> bool {
    let has_user = auth.user(GUEST).is_some_and(User::has_no_password);
    let is_limited = |grants: Grants| !grants.is_empty() && !opens_all_paths(&grants);
    has_user && held_by(auth, GUEST).is_some_and(is_limited)
}

/// Whether one of the grants covers all paths.
fn opens_all_paths(grants: &Grants) -> bool {
    let (first, end) = path::range_below(b"");
    grants.iter().any(|((key, range_end), _)| {
        let has_no_end = **range_end == [0];
        *key <= first && (has_no_end || *range_end >= end)
    })
}

fn check_changeable(name: &str) -> Result<(), Error> {
    if name == ROOT {
        Err(Error::new(
            StatusCode::FORBIDDEN,
            "auth: Cannot modify role root: is root role.",
        ))
    } else {
        Ok(())
    }
}

/// Returns the commands that create a role with these grants.
fn add(role: &str, grants: &Grants) -> Vec<AuthCommand> {
    let add = AuthCommand::RoleAdd(AuthRoleAddRequest {
        name: role.to_owned(),
    });
    [add]
        .into_iter()
        .chain(replace(role, &Grants::new(), grants))
        .collect()
}

/// Returns the commands that change the grants of a role from `before` to `after`.
fn replace(role: &str, before: &Grants, after: &Grants) -> Vec<AuthCommand> {
    let ranges = |grants: Grants| {
        grants
            .into_iter()
            .map(|(range, _)| range)
            .collect::<BTreeSet<_>>()
    };
    let mut commands = Vec::new();
    // A range is revoked as a whole, and what remains of it is granted again.
    for (key, range_end) in ranges(before - after) {
        commands.push(AuthCommand::RoleRevokePermission(
            AuthRoleRevokePermissionRequest {
                role: role.into(),
                key,
                range_end,
            },
        ));
    }
    let changed = before.symmetric_difference(after).cloned().collect();
    for range in ranges(changed) {
        let may_read = after.contains(&(range.clone(), Type::Read));
        let may_write = after.contains(&(range.clone(), Type::Write));
        let kind = match (may_read, may_write) {
            (true, true) => Type::Readwrite,
            (true, false) => Type::Read,
            (false, true) => Type::Write,
            (false, false) => continue,
        };
        let (key, range_end) = range;
        let perm = Some(Permission {
            perm_type: kind.into(),
            key,
            range_end,
        });
        commands.push(AuthCommand::RoleGrantPermission(
            AuthRoleGrantPermissionRequest {
                name: role.into(),
                perm,
            },
        ));
    }
    commands
}

/// Returns the grants of a role, or `None` if it does not exist.
fn held_by(auth: &AuthStore, name: &str) -> Option<Grants> {
    if name == ROOT {
        return Some(all_paths());
    }
    let mut grants = Grants::new();
    for held in &auth.role(stored_name(name))?.key_permission {
        let kinds = [Type::Read, Type::Write]
            .into_iter()
            .filter(|kind| [*kind, Type::Readwrite].contains(&held.perm_type()));
        grants.extend(kinds.map(|kind| ((held.key.clone(), held.range_end.clone()), kind)));
    }
    Some(grants)
}

fn all_paths() -> Grants {
    [Type::Read, Type::Write]
        .map(|kind| (path::range_below(b""), kind))
        .into()
}

fn parse(permissions: Option<Permissions>) -> Result<Grants, Error> {
    let Patterns { read, write } = permissions.unwrap_or_default().kv;
    let mut grants = Grants::new();
    for (patterns, kind) in [(read, Type::Read), (write, Type::Write)] {
        for pattern in patterns.unwrap_or_default() {
            let invalid =
                || Invalid::Field.because(format!("auth: {pattern:?} must be /KEY or /PREFIX*"));
            grants.insert((range_of(&pattern).ok_or_else(invalid)?, kind));
        }
    }
    Ok(grants)
}

/// Converts `/KEY` or `/PREFIX*` to a range. Returns `None` for any other pattern.
fn range_of(pattern: &str) -> Option<Range> {
    let pattern = if pattern == "*" { "/*" } else { pattern };
    let key = pattern.strip_suffix('*').unwrap_or(pattern);
    let end = if key == pattern {
        Bytes::new()
    } else {
        prefix_end(key.as_bytes()).unwrap_or_default()
    };
    (key.starts_with('/') && !key.contains('*')).then(|| (key.to_owned().into(), end))
}

fn pattern_of((key, end): &Range) -> String {
    let text = String::from_utf8_lossy(key);
    if end.is_empty() {
        text.into_owned()
    } else if *end == prefix_end(key).unwrap_or_default() {
        format!("{text}*")
    } else {
        format!("[{text}, {})", String::from_utf8_lossy(end))
    }
}
