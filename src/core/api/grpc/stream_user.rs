//! The user of a stream, or of a call that waits.
//!
//! Such a call outlives its token, so that an idle watch needs no new login. It ends when its user
//! is deleted, or when the password with which it was opened is changed.

use std::sync::Arc;

use futures_util::{Stream, StreamExt, stream};
use quorate_server::ServerHandle;
use quorate_state::auth::{AuthStore, Author, ROOT};
use tonic::Status;

/// A user, as it was when its call began. The default has no name, and never ends.
#[derive(Clone, Debug, Default)]
pub struct StreamUser {
    name: String,
    /// `None` if a certificate names the user. Each hash has a new salt, so it also differs after a
    /// user was deleted and added again.
    password_hash: Option<Arc<[u8]>>,
}

impl StreamUser {
    /// Remembers the user `name`. With `has_logged_in`, it also remembers its present password.
    pub(super) fn new(auth: &AuthStore, name: &str, has_logged_in: bool) -> Self {
        let user = auth.user(name).filter(|_| has_logged_in);
        Self {
            name: name.to_owned(),
            password_hash: user.map(|user| user.password_hash().into()),
        }
    }

    /// Returns the user root, whatever its password is.
    pub(crate) fn root() -> Self {
        Self {
            name: ROOT.to_owned(),
            password_hash: None,
        }
    }

    /// Returns the name, which is empty for a call without a user.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the author for a check of the present permissions, or `None` if the login has ended.
    pub fn author(&self, auth: &AuthStore) -> Option<Author> {
        (!self.has_ended(auth)).then(|| Author {
            user: self.name.clone(),
            revision: auth.revision(),
        })
    }

    /// Waits until the login has ended. Returns the error for the client, which then logs in again.
    pub async fn ended(&self, server: &ServerHandle) -> Status {
        if self.name.is_empty() {
            return std::future::pending().await;
        }
        loop {
            let changed = server.progress.users_changed.notified();
            if self.has_ended(&server.state.auth.read()) {
                return Status::unavailable(
                    "quorate: the user of this call was deleted, or has a new password",
                );
            }
            changed.await;
        }
    }

    /// Returns `responses`, which fail when the login has ended.
    pub(crate) fn limit<T>(
        self,
        server: ServerHandle,
        responses: impl Stream<Item = Result<T, Status>> + Unpin,
    ) -> impl Stream<Item = Result<T, Status>> {
        let state = (self, server, responses);
        stream::try_unfold(state, |(user, server, mut responses)| async move {
            let next = tokio::select! {
                biased;
                status = user.ended(&server) => return Err(status),
                next = responses.next() => next.transpose()?,
            };
            Ok(next.map(|response| (response, (user, server, responses))))
        })
    }

    fn has_ended(&self, auth: &AuthStore) -> bool {
        if self.name.is_empty() || !auth.is_enabled() {
            return false;
        }
        let Some(user) = auth.user(&self.name) else {
            return true;
        };
        let known = self.password_hash.as_deref();
        known.is_some_and(|hash| hash != user.password_hash())
    }
}
