//! The credentials of the client: a token that is attached to every request.
//!
//! - A user logs in on each new connection, and again when the server reports the token as invalid.
//!   The refused request had no effect and is sent again.
//! - A server without authentication gives no token and needs none.
//! - A JWT from the options is sent as it is.

use std::sync::Arc;

use parking_lot::RwLock;
use quorate_proto::etcdserverpb::{AuthenticateRequest, auth_client::AuthClient};
use tonic::{
    Request, Status,
    metadata::{Ascii, MetadataValue},
    service::Interceptor,
    transport::Channel,
};

use crate::{error::Error, options::Credentials};

/// Metadata key of the token.
const TOKEN: &str = "token";
/// Errors after which the same request may succeed with a new token.
/// Source: etcd 3.7, `client/v3/retry_interceptor.go`.
const REFRESH: [&str; 3] = [
    "etcdserver: invalid auth token",
    OLD_REVISION,
    "etcdserver: user name is empty",
];
/// Users or roles have changed while the request was on its way. It had no effect.
const OLD_REVISION: &str = "etcdserver: revision of auth store is old";

/// Further such errors if no token was sent: the server has taken the user from the client's
/// certificate.
const REFRESH_WITHOUT_TOKEN: [&str; 2] = [
    "etcdserver: user name not found",
    "etcdserver: permission denied",
];

/// The token that all requests of a client carry, and the user to get a new one for.
#[derive(Clone, Default)]
pub struct Login {
    /// Is never [`Credentials::Token`].
    user: Option<Credentials>,
    token: Arc<RwLock<Option<MetadataValue<Ascii>>>>,
}

impl std::fmt::Debug for Login {
    /// Leaves the token out, because it is a secret.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Login")
            .field("user", &self.user)
            .finish_non_exhaustive()
    }
}

impl Login {
    pub(crate) fn new(credentials: Option<Credentials>) -> Result<Self, Error> {
        let mut login = Self::default();
        match credentials {
            Some(Credentials::Token(token)) => {
                *login.token.write() = Some(token.parse().map_err(|_| Error::BadToken)?);
            }
            user => login.user = user,
        }
        Ok(login)
    }

    /// Logs in, if there is a user, and stores the token.
    /// With a new token, it returns the id of the cluster.
    ///
    /// # Errors
    /// The server refuses the login. Disabled authentication is no error.
    pub(crate) async fn log_in(&self, channel: Channel) -> Result<Option<u64>, Status> {
        let Some(Credentials::User { name, password }) = self.user.clone() else {
            return Ok(None);
        };
        let request = AuthenticateRequest { name, password };
        let answer = match AuthClient::new(channel).authenticate(request).await {
            Ok(answer) => answer.into_inner(),
            Err(status) if status.message() == "etcdserver: authentication is not enabled" => {
                *self.token.write() = None;
                return Ok(None);
            }
            Err(status) => return Err(status),
        };
        let token = answer
            .token
            .parse()
            .map_err(|_| Status::internal("the server's token cannot be sent"))?;
        *self.token.write() = Some(token);
        Ok(answer.header.map(|header| header.cluster_id))
    }

    /// Whether the request was refused only because users or roles have changed meanwhile. That
    /// never ends for a token from the options.
    pub(crate) fn was_overtaken(&self, status: &Status) -> bool {
        let has_fixed_token = self.user.is_none() && self.token.read().is_some();
        status.message() == OLD_REVISION && !has_fixed_token
    }

    /// Whether a new token may help after this refusal.
    pub(crate) fn can_refresh_token(&self, status: &Status) -> bool {
        let text = status.message();
        let may_help = REFRESH.contains(&text)
            || (REFRESH_WITHOUT_TOKEN.contains(&text) && self.token.read().is_none());
        self.user.is_some() && may_help
    }
}

impl Interceptor for Login {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(token) = &*self.token.read() {
            request.metadata_mut().insert(TOKEN, token.clone());
        }
        Ok(request)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_of_certificates_repeat_after_a_change_of_roles() {
        let login = Login::default();
        let old = Status::invalid_argument(OLD_REVISION);
        assert!(login.was_overtaken(&old));
        *login.token.write() = Some("token".parse().unwrap());
        assert!(!login.was_overtaken(&old));
    }

    #[test]
    fn users_log_in_after_authentication_was_enabled() {
        let user = Credentials::User {
            name: "root".to_owned(),
            password: "secret".to_owned(),
        };
        let login = Login {
            user: Some(user),
            token: Arc::default(),
        };
        let denied = Status::permission_denied("etcdserver: permission denied");
        // The name in the client's certificate is that of a user.
        assert!(login.can_refresh_token(&denied));
        *login.token.write() = Some("token".parse().unwrap());
        assert!(!login.can_refresh_token(&denied));
    }
}
