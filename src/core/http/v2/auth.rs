//! Serves `/v2/auth`. It manages the users and roles of the v3 API, with the same commands.

use http::{Method, StatusCode};
use quorate_listener::http::handler::{JSON, complete};
use quorate_proto::{
    authpb::UserAddOptions,
    etcdserverpb::{AuthDisableRequest, AuthEnableRequest, AuthRoleAddRequest, AuthUserAddRequest},
};
use quorate_security::audit::Change;
use quorate_server::api_error::ApiError;
use quorate_state::auth::{AuthCommand, AuthStore, GUEST, ROOT};
use serde::de::DeserializeOwned;
use serde_json::json;

use super::{
    admin::{Admin, conflict},
    error::{Answer, Error, Invalid},
    request::Call,
    response, roles, users,
};
use quorate_api::grpc::audited;

/// Bytes of a body. This also limits the commands of a request. A larger body is refused.
const BODY_BYTES_MAX: usize = 16 * 1024;

pub(crate) async fn serve(admin: Admin<'_>, call: &Call) -> Answer {
    if admin.server.is_learner() {
        return Err(ApiError::NotForLearner.into());
    }
    admin.server.linearizable().await?;
    let path = String::from_utf8_lossy(&call.path);
    let names: Vec<&str> = path.split('/').skip(1).collect();
    let method = &call.head.method;
    if method != Method::GET {
        let change = || Change::plain("v2 auth").detail(format!("{method} {path:.256}"));
        audited::check(
            admin.server,
            admin.credentials,
            change,
            admin.credentials.require_root(admin.server),
        )
        .await?;
    } else if names != ["enable"] {
        admin.credentials.require_root(admin.server).await?;
    }
    let found = |body| Ok(response::json(StatusCode::OK, &body));
    match (method, &names[..]) {
        (&Method::GET, ["enable"]) => {
            return found(json!({"enabled": admin.read(AuthStore::is_enabled)}));
        }
        (&Method::GET, ["users"]) => return found(admin.read(users::list)),
        (&Method::GET, ["roles"]) => return found(admin.read(roles::list)),
        (&Method::GET, ["users", name]) => {
            return found(admin.read(|auth| users::describe(auth, name))?);
        }
        (&Method::GET, ["roles", name]) => {
            return found(admin.read(|auth| roles::describe(auth, name))?);
        }
        (&Method::PUT, ["users", name]) => {
            return users::put(admin, name, parse(&call.body)?).await;
        }
        (&Method::PUT, ["roles", name]) => {
            return roles::put(admin, name, parse(&call.body)?).await;
        }
        (&Method::PUT, ["enable"]) => enable(admin).await?,
        (&Method::DELETE, ["enable"]) => disable(admin).await?,
        (&Method::DELETE, ["users", name]) => users::delete(admin, name).await?,
        (&Method::DELETE, ["roles", name]) => roles::delete(admin, name).await?,
        _ => return Ok(response::not_found()),
    }
    Ok(complete(StatusCode::OK, JSON, ""))
}

/// Turns authentication on. Unlike in etcd, the role of guests begins without permissions.
async fn enable(admin: Admin<'_>) -> Result<(), Error> {
    if admin.read(AuthStore::is_enabled) {
        return Err(conflict("already enabled"));
    }
    if !admin.read(|auth| auth.user(ROOT).is_some_and(|root| root.has_role(ROOT))) {
        return Err(conflict("No root user available, please create one"));
    }
    if admin.read(|auth| auth.role(GUEST).is_none()) {
        // As in etcd, this takes an index of its own.
        let name = GUEST.to_owned();
        let add = AuthCommand::RoleAdd(AuthRoleAddRequest { name });
        admin.change(vec![add]).await?;
    }
    let mut commands = Vec::new();
    if admin.read(|auth| auth.user(GUEST).is_none()) {
        let options = Some(UserAddOptions { no_password: true });
        commands.push(AuthCommand::UserAdd(AuthUserAddRequest {
            name: GUEST.to_owned(),
            options,
            ..Default::default()
        }));
    }
    commands.extend([
        users::grant(GUEST, GUEST),
        AuthCommand::Enable(AuthEnableRequest {}),
    ]);
    admin.change(commands).await
}

/// Turns authentication off.
async fn disable(admin: Admin<'_>) -> Result<(), Error> {
    if !admin.read(AuthStore::is_enabled) {
        return Err(conflict("already disabled"));
    }
    admin
        .change(vec![AuthCommand::Disable(AuthDisableRequest {})])
        .await
}

fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, Error> {
    if body.len() > BODY_BYTES_MAX {
        return Err(Error::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            format!("the body is larger than {BODY_BYTES_MAX} bytes"),
        ));
    }
    serde_json::from_slice(body)
        .map_err(|error| Invalid::Field.because(format!("Invalid JSON in request body: {error}")))
}
