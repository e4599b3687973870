//! Reads and changes users and roles for the requests below `/v2/auth`.
//!
//! A request may need several commands. If one is refused, those before it remain in effect.

use http::StatusCode;
use quorate_security::audit::Change;
use quorate_server::ServerHandle;
use quorate_state::{
    apply::Command,
    auth::{AuthCommand, AuthStore},
    refusal::{AuthRefusal, Refusal},
    tree::{Action, TreeWrite},
};

use super::error::Error;
use quorate_api::grpc::{audited, credentials::RequestCredentials};

/// The number of indexes that etcd uses up for its own directories before the first user or role.
const SETUP_INDEXES: usize = 4;

/// Reads and changes users and roles for one request.
#[derive(Clone, Copy)]
pub(crate) struct Admin<'a> {
    pub server: &'a ServerHandle,
    pub credentials: &'a RequestCredentials,
}

impl Admin<'_> {
    pub(crate) fn read<T>(self, read: impl FnOnce(&AuthStore) -> T) -> T {
        read(&self.server.state.auth.read())
    }

    /// Replicates the commands of one change, in order.
    pub(crate) async fn change(self, commands: Vec<AuthCommand>) -> Result<(), Error> {
        self.take_indexes().await?;
        for command in commands {
            let command = Command::Auth(command);
            let change = || Change::of_command(&command);
            let caller = audited::check(
                self.server,
                self.credentials,
                change,
                self.credentials.caller(self.server),
            )
            .await?;
            audited::propose_for_verdict(self.server, self.credentials, caller, command)
                .await?
                .map_err(refused)?;
        }
        Ok(())
    }

    /// Raises the index of the keys. etcd stores users in the same tree as keys, so its clients see
    /// the index rise with each change of users.
    async fn take_indexes(self) -> Result<(), Error> {
        let is_first =
            self.read(|auth| auth.users().next().is_none() && auth.role_names().next().is_none());
        let count = if is_first { SETUP_INDEXES + 1 } else { 1 };
        let author = self.credentials.caller(self.server).await?.author;
        for _ in 0..count {
            let advance = TreeWrite {
                action: Action::Advance.into(),
                ..TreeWrite::default()
            };
            // A refusal is ignored: the change itself gets its own verdict.
            let _ = self
                .server
                .propose_for(
                    &author,
                    Default::default(),
                    Command::Tree(Box::new(advance)),
                )
                .await?;
        }
        Ok(())
    }
}

/// The error for a change that does not fit the current users and roles.
pub(crate) fn conflict(text: &str) -> Error {
    Error::new(StatusCode::CONFLICT, format!("auth: {text}"))
}

/// The error for an unknown `User` or `Role`.
pub(crate) fn missing(kind: &str, name: &str) -> Error {
    Error::new(
        StatusCode::NOT_FOUND,
        format!("auth: {kind} {name} does not exist."),
    )
}

fn refused(refusal: Refusal) -> Error {
    match refusal {
        Refusal::Auth(AuthRefusal::UserEmpty | AuthRefusal::PermissionDenied) => Error::denied(),
        Refusal::Auth(AuthRefusal::InvalidManagement) => {
            Error::new(StatusCode::FORBIDDEN, format!("auth: {refusal}"))
        }
        Refusal::Auth(refusal) => conflict(&refusal.to_string()),
        refusal => refusal.into(),
    }
}
