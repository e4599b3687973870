//! Bugs in the checks of passwords, permissions and tokens.

use std::{cell::RefCell, collections::BTreeMap, time::Duration};

use bytes::Bytes;
use http::{Extensions, HeaderMap};
use quorate_core::{
    internals::{Authenticator, RandomNumbers, RequestCredentials, ServerHandle},
    runtime::clock::Clock,
    security::users::AuthConfig,
};
use quorate_net::tls::PeerCertificate;
use quorate_proto::etcdserverpb::{AuthenticateRequest, RangeRequest};
use quorate_state::auth::{AuthStore, Author};
use quorate_verify::{history::Call, model::users::refusal, users::AuthCall};
use tonic::Status;

use super::{super::session::ROOT, Bug};
use crate::passwords::simulated_password;

/// A user's roles, and the start and end of a range of keys.
type ReadByRoles = (Vec<String>, Bytes, Bytes);

/// Caches of one process that are never invalidated.
#[derive(Default)]
pub(crate) struct UserBugs {
    may_read: RefCell<BTreeMap<ReadByRoles, bool>>,
    /// The password that each user had at the first login.
    passwords: RefCell<BTreeMap<String, String>>,
}

impl UserBugs {
    /// Changes a client's request or credentials before the request is served.
    ///
    /// # Errors
    /// The refusal, if the faulty check denies the request.
    pub(crate) async fn intercept(
        &self,
        bug: Option<Bug>,
        server: &ServerHandle,
        credentials: &mut RequestCredentials,
        call: &mut Call,
    ) -> Result<(), Status> {
        match (bug, call) {
            (Some(Bug::PermissionCheckedEarly), Call::Range(range)) => {
                let may_read = |auth: &AuthStore, author: &Author| {
                    auth.check_range(author, &range.key, &range.range_end)
                };
                credentials.authorize(server, may_read).await?;
                *credentials = root_credentials();
            }
            (Some(Bug::CachedPermissionKept), Call::Range(range)) => {
                let caller = credentials.caller(server).await;
                match caller
                    .ok()
                    .and_then(|caller| self.stale_permission(server, &caller.author, range))
                {
                    Some(true) => *credentials = root_credentials(),
                    Some(false) => {
                        return Err(Status::permission_denied(refusal::PERMISSION_DENIED));
                    }
                    None => {}
                }
            }
            (Some(Bug::CachedPasswordKept), Call::Auth(AuthCall::Authenticate(login))) => {
                // Like the login itself, this uses the newest password. The login reports any
                // failure.
                let _ = server.linearizable().await;
                self.accept_old_password(server, login);
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the cached permission for a read, if it differs from the current permission.
    fn stale_permission(
        &self,
        server: &ServerHandle,
        author: &Author,
        range: &RangeRequest,
    ) -> Option<bool> {
        let auth = server.state.auth.read();
        let read = (
            auth.user(&author.user)?.roles().to_vec(),
            range.key.clone(),
            range.range_end.clone(),
        );
        let author = Author {
            revision: auth.revision(),
            ..author.clone()
        };
        let current = auth
            .check_range(&author, &range.key, &range.range_end)
            .is_ok();
        let cached = *self.may_read.borrow_mut().entry(read).or_insert(current);
        (cached != current).then_some(cached)
    }

    /// Changes a login so that it succeeds only with the cached password.
    fn accept_old_password(&self, server: &ServerHandle, login: &mut AuthenticateRequest) {
        let auth = server.state.auth.read();
        let Some(current) = auth
            .user(&login.name)
            .and_then(|user| simulated_password(user.password_hash()))
        else {
            return;
        };
        let mut passwords = self.passwords.borrow_mut();
        let cached = passwords
            .entry(login.name.clone())
            .or_insert_with(|| current.to_owned());
        if login.password == *cached {
            current.clone_into(&mut login.password);
        } else {
            login.password.push_str(".wrong");
        }
    }
}

/// Creates the authenticator of a member with this bug.
pub(crate) fn authenticator(
    bug: Option<Bug>,
    token_ttl: Duration,
    clock: Clock,
    numbers: RandomNumbers,
) -> Authenticator {
    let token_ttl = if bug == Some(Bug::TokensShortLived) {
        Duration::from_secs(1)
    } else {
        token_ttl
    };
    // These bugs bypass the real check with `root_credentials`.
    let certificates_name_users = matches!(
        bug,
        Some(Bug::PermissionCheckedEarly | Bug::CachedPermissionKept)
    );
    crate::passwords::authenticator(
        &AuthConfig {
            token_ttl,
            certificates_name_users,
            ..AuthConfig::default()
        },
        clock,
        numbers,
    )
}

/// Returns the credentials of a client whose certificate names root.
pub(crate) fn root_credentials() -> RequestCredentials {
    let mut extensions = Extensions::new();
    extensions.insert(PeerCertificate {
        common_name: ROOT.into(),
        dns_names: [].into(),
        ip_addresses: [].into(),
    });
    RequestCredentials::of_stream(&HeaderMap::new(), &extensions)
}
