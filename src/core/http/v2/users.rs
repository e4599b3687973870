//! Serves `/v2/auth/users`.

use base64::{Engine, prelude::BASE64_STANDARD};
use http::StatusCode;
use quorate_proto::etcdserverpb::{
    AuthUserAddRequest, AuthUserChangePasswordRequest, AuthUserDeleteRequest,
    AuthUserGrantRoleRequest, AuthUserRevokeRoleRequest,
};
use quorate_server::login::hash_password;
use quorate_state::auth::{AuthCommand, AuthStore, GUEST, ROOT};
use serde::Deserialize;
use serde_json::{Value, json};
use tonic::Status;

use super::{
    admin::{Admin, conflict, missing},
    error::{Answer, Error, Invalid},
    response, roles,
};

/// The body of a PUT. `roles` is for a new user; `grant` and `revoke` are for an existing one.
#[derive(Deserialize)]
pub(crate) struct UserChange {
    user: String,
    password: Option<String>,
    roles: Option<Vec<String>>,
    grant: Option<Vec<String>>,
    revoke: Option<Vec<String>>,
}

pub(crate) fn list(auth: &AuthStore) -> Value {
    let users = auth.users().filter(|user| user.name() != GUEST);
    json!({"users": users.flat_map(|user| describe(auth, user.name())).collect::<Vec<_>>()})
}

pub(crate) fn describe(auth: &AuthStore, name: &str) -> Result<Value, Error> {
    let user = auth.user(name).ok_or_else(|| missing("User", name))?;
    let roles: Vec<_> = user
        .roles()
        .iter()
        .flat_map(|role| roles::describe(auth, role))
        .collect();
    Ok(json!({"user": name, "roles": roles}))
}

/// Creates or changes a user.
pub(crate) async fn put(admin: Admin<'_>, name: &str, change: UserChange) -> Answer {
    if change.user != name {
        return Err(Invalid::Field.because("User JSON name does not match the name in the URL"));
    }
    let initial = change.roles.unwrap_or_default();
    let granted = change.grant.unwrap_or_default();
    let revoked = change.revoke.unwrap_or_default();
    let changes_roles = !granted.is_empty() || !revoked.is_empty();
    let is_new = admin.read(|auth| auth.user(name).is_none());
    if is_new && changes_roles {
        return Err(missing("User", name));
    }
    if !is_new && !initial.is_empty() {
        return Err(conflict(&format!("User {name} already exists.")));
    }

    let password = change.password.unwrap_or_default();
    let mut commands = Vec::new();
    commands.extend(set_password(admin, name, &password, is_new).await?);
    if name == ROOT {
        commands.push(grant(ROOT, ROOT));
    }
    for role in initial.iter().chain(&granted) {
        admin.read(|auth| roles::describe(auth, role))?;
        commands.push(grant(name, roles::stored_name(role)));
    }
    for role in &revoked {
        let role = roles::stored_name(role).to_owned();
        commands.push(AuthCommand::UserRevokeRole(AuthUserRevokeRoleRequest {
            name: name.to_owned(),
            role,
        }));
    }
    admin.change(commands).await?;
    let held = admin
        .read(|auth| auth.user(name).map(|user| user.roles().to_vec()))
        .unwrap_or_default();
    let held: Vec<&str> = held.iter().map(|role| roles::shown_name(role)).collect();
    // etcd answers 200 for a new user with roles.
    let status = if is_new && initial.is_empty() {
        StatusCode::CREATED
    } else {
        StatusCode::OK
    };
    Ok(response::json(
        status,
        &json!({"user": name, "roles": held}),
    ))
}

pub(crate) async fn delete(admin: Admin<'_>, name: &str) -> Result<(), Error> {
    admin.read(|auth| describe(auth, name))?;
    admin.change(vec![remove(name)]).await
}

/// Returns the command that gives a role to a user.
pub(crate) fn grant(user: &str, role: &str) -> AuthCommand {
    AuthCommand::UserGrantRole(AuthUserGrantRoleRequest {
        user: user.to_owned(),
        role: role.to_owned(),
    })
}

/// Returns the command that deletes a user.
fn remove(name: &str) -> AuthCommand {
    AuthCommand::UserDelete(AuthUserDeleteRequest {
        name: name.to_owned(),
    })
}

/// Returns the command that adds the user or changes the password.
async fn set_password(
    admin: Admin<'_>,
    name: &str,
    password: &str,
    is_new: bool,
) -> Result<Option<AuthCommand>, Error> {
    if password.is_empty() {
        let cause = format!("auth: Cannot create user {name} with an empty password");
        return if is_new {
            Err(Invalid::Field.because(cause))
        } else {
            Ok(None)
        };
    }
    let hashed_password = BASE64_STANDARD.encode(
        hash_password(admin.server, password)
            .await
            .map_err(Status::from)?,
    );
    let name = name.to_owned();
    Ok(Some(if is_new {
        AuthCommand::UserAdd(AuthUserAddRequest {
            name,
            hashed_password,
            ..Default::default()
        })
    } else {
        AuthCommand::UserChangePassword(AuthUserChangePasswordRequest {
            name,
            hashed_password,
            ..Default::default()
        })
    }))
}
