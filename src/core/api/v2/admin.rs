//! Serves `/v2/auth`. It manages the users and roles of the v3 API, with the same commands.
//!
//! A request may need several commands. If one is refused, those before it remain in effect.

use http::{Method, StatusCode};
use quorate_proto::{
    authpb::UserAddOptions,
    etcdserverpb::{AuthDisableRequest, AuthEnableRequest, AuthUserAddRequest},
};
use serde::de::DeserializeOwned;
use serde_json::json;

use super::{
    Answer, Call,
    error::{Error, Invalid},
    response, roles, users,
};
use crate::{
    api::grpc::{audited, credentials::RequestCredentials, error::ApiError},
    listener::http::{JSON, complete},
    security::audit::Change,
    server::ServerHandle,
};
use quorate_state::{
    apply::Command,
    auth::{AuthCommand, AuthStore, GUEST, ROOT},
    refusal::{AuthRefusal, Refusal},
    tree::{Action, TreeWrite},
};

/// Bytes of a body. This also limits the commands of a request. A larger body is refused.
const BODY_BYTES_MAX: usize = 16 * 1024;
/// Indexes that etcd takes to prepare its storage, before the first user or role.
const SETUP_INDEXES: usize = 4;

/// Reads and changes users and roles for one request.
#[derive(Clone, Copy)]
pub(crate) struct Admin<'a> {
    pub server: &'a ServerHandle,
    pub credentials: &'a RequestCredentials,
}

impl Admin<'_> {
    pub(crate) async fn serve(self, call: &Call) -> Answer {
        if self.server.is_learner() {
            return Err(ApiError::NotForLearner.into());
        }
        self.server.linearizable().await?;
        let path = String::from_utf8_lossy(&call.path);
        let names: Vec<&str> = path.split('/').skip(1).collect();
        let method = &call.head.method;
        if method != Method::GET {
            let change = || Change::plain("v2 auth").detail(format!("{method} {path:.256}"));
            audited::check(self.server, self.credentials, change, self.credentials.require_root(self.server)).await?;
        } else if names != ["enable"] {
            self.credentials.require_root(self.server).await?;
        }
        let found = |body| Ok(response::json(StatusCode::OK, &body));
        match (method, &names[..]) {
            (&Method::GET, ["enable"]) => return found(json!({"enabled": self.read(AuthStore::is_enabled)})),
            (&Method::GET, ["users"]) => return found(self.read(users::list)),
            (&Method::GET, ["roles"]) => return found(self.read(roles::list)),
            (&Method::GET, ["users", name]) => return found(self.read(|auth| users::describe(auth, name))?),
            (&Method::GET, ["roles", name]) => return found(self.read(|auth| roles::describe(auth, name))?),
            (&Method::PUT, ["users", name]) => return users::put(self, name, parse(&call.body)?).await,
            (&Method::PUT, ["roles", name]) => return roles::put(self, name, parse(&call.body)?).await,
            (&Method::PUT, ["enable"]) => self.enable().await?,
            (&Method::DELETE, ["enable"]) => self.disable().await?,
            (&Method::DELETE, ["users", name]) => users::delete(self, name).await?,
            (&Method::DELETE, ["roles", name]) => roles::delete(self, name).await?,
            _ => return Ok(response::not_found()),
        }
        Ok(complete(StatusCode::OK, JSON, ""))
    }

    pub(crate) fn read<T>(self, read: impl FnOnce(&AuthStore) -> T) -> T {
        read(&self.server.state().auth.read())
    }

    /// Replicates the commands of one change, in order.
    pub(crate) async fn change(self, commands: Vec<AuthCommand>) -> Result<(), Error> {
        self.take_indexes().await?;
        for command in commands {
            let check = async |_: &AuthCommand| self.credentials.caller(self.server).await;
            audited::propose(self.server, self.credentials, command, check, Command::Auth).await?.map_err(refused)?;
        }
        Ok(())
    }

    /// Raises the index as etcd does, which stores users in the same tree as keys.
    async fn take_indexes(self) -> Result<(), Error> {
        let is_first = self.read(|auth| auth.users().next().is_none() && auth.role_names().next().is_none());
        let count = if is_first { SETUP_INDEXES + 1 } else { 1 };
        let author = self.credentials.caller(self.server).await?.author;
        for _ in 0..count {
            let advance = TreeWrite { action: Action::Advance.into(), ..TreeWrite::default() };
            // A refusal is ignored: the change itself gets its own verdict.
            let _ = self.server.propose_for(&author, None, Command::Tree(Box::new(advance))).await?;
        }
        Ok(())
    }

    /// Turns authentication on. As in etcd, guests may use all paths unless their role exists already.
    async fn enable(self) -> Result<(), Error> {
        if self.read(AuthStore::is_enabled) {
            return Err(conflict("already enabled"));
        }
        if !self.read(|auth| auth.user(ROOT).is_some_and(|root| root.has_role(ROOT))) {
            return Err(conflict("No root user available, please create one"));
        }
        if self.read(|auth| auth.role(GUEST).is_none()) {
            // The operator has made the role with the v3 API, and does not expect the default permissions.
            if self.read(|auth| auth.role("guest").is_some()) {
                return self.change(vec![AuthCommand::Enable(AuthEnableRequest {})]).await;
            }
            self.change(roles::add_guest()).await?;
            tracing::warn!("clients without a password may read and write /v2/keys; see /v2/auth/roles/guest");
        }
        let mut commands = Vec::new();
        if self.read(|auth| auth.user(GUEST).is_none()) {
            let options = Some(UserAddOptions { no_password: true });
            commands.push(AuthCommand::UserAdd(AuthUserAddRequest { name: GUEST.to_owned(), options, ..Default::default() }));
        }
        commands.extend([users::grant(GUEST, GUEST), AuthCommand::Enable(AuthEnableRequest {})]);
        self.change(commands).await
    }

    /// Turns authentication off.
    async fn disable(self) -> Result<(), Error> {
        if !self.read(AuthStore::is_enabled) {
            return Err(conflict("already disabled"));
        }
        self.change(vec![AuthCommand::Disable(AuthDisableRequest {})]).await
    }
}

/// The error for a change that does not fit the current users and roles.
pub(crate) fn conflict(text: &str) -> Error {
    Error::new(StatusCode::CONFLICT, format!("auth: {text}"))
}

/// The error for an unknown `User` or `Role`.
pub(crate) fn missing(kind: &str, name: &str) -> Error {
    Error::new(StatusCode::NOT_FOUND, format!("auth: {kind} {name} does not exist."))
}

fn refused(refusal: Refusal) -> Error {
    match refusal {
        Refusal::Auth(AuthRefusal::UserEmpty | AuthRefusal::PermissionDenied) => Error::denied(),
        Refusal::Auth(AuthRefusal::InvalidManagement) => Error::new(StatusCode::FORBIDDEN, format!("auth: {refusal}")),
        Refusal::Auth(refusal) => conflict(&refusal.to_string()),
        refusal => refusal.into(),
    }
}

fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, Error> {
    if body.len() > BODY_BYTES_MAX {
        return Err(Error::new(StatusCode::PAYLOAD_TOO_LARGE, format!("the body is larger than {BODY_BYTES_MAX} bytes")));
    }
    serde_json::from_slice(body).map_err(|error| Invalid::Field.because(format!("Invalid JSON in request body: {error}")))
}
