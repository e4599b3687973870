//! The token that all requests of a run carry. It is valid on every member of a cluster.

use std::cell::RefCell;

use bytes::Bytes;
use http::HeaderValue;
use quorate_proto::etcdserverpb::AuthenticateRequest;
use tokio::sync::Mutex;

use super::wire::{Caller, Failure, frame};

/// Refusals after which a request may succeed with a new token.
const REFUSALS: [&str; 2] = ["etcdserver: invalid auth token", "etcdserver: revision of auth store is old"];

pub struct Token {
    login: Bytes,
    current: RefCell<Option<HeaderValue>>,
    renewing: Mutex<()>,
}

impl Token {
    pub fn new(login: &AuthenticateRequest) -> Token {
        Token { login: frame(login), current: RefCell::default(), renewing: Mutex::default() }
    }

    /// Returns the token. There is none while authentication is disabled.
    pub fn current(&self) -> Option<HeaderValue> {
        self.current.borrow().clone()
    }

    /// Returns whether the server has refused a request because of its token.
    pub fn is_refused(failure: &Failure) -> bool {
        matches!(failure, Failure::Status { message, .. } if REFUSALS.contains(&message.as_str()))
    }

    /// Logs in, unless another client has already replaced the `refused` token.
    pub async fn renew(&self, refused: Option<HeaderValue>, caller: &mut Caller) -> Result<(), Failure> {
        let _renewing = self.renewing.lock().await;
        if self.current() != refused {
            return Ok(());
        }
        let token = match caller.authenticate(self.login.clone()).await {
            Err(Failure::Status { message, .. }) if message == "etcdserver: authentication is not enabled" => None,
            token => Some(token?.parse().map_err(|_| Failure::Protocol("a token that cannot be sent".to_owned()))?),
        };
        self.current.replace(token);
        Ok(())
    }
}
