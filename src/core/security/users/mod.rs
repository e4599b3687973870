//! Authentication of users: passwords, tokens, and users named by client certificates.
//!
//! ```text
//! password ── passwords (bcrypt) ── token ──► client
//! token ── token_expiry (simple) or jwt (signed) ──► user name and revision
//! certificate ── common name ──► user name
//! ```
//!
//! The server's login module (`server/login.rs`) combines these parts. Permissions are checked
//! later, by `state::auth`. While authentication is disabled, credentials are ignored. Requests of
//! the members themselves need no user.
//!
//! - [`passwords`] hashes and verifies passwords; `hash_slots` shares its threads between clients,
//!   and [`failed_logins`] limits guessing
//! - [`jwt`] signs and verifies JWT tokens; [`token_expiry`] ends simple tokens that are no longer
//!   used
//! - `simulated` replaces bcrypt and random numbers in the simulator

pub mod failed_logins;
mod hash_slots;
pub mod jwt;
mod options;
pub mod passwords;
mod simulated;
pub mod source;
pub mod token_expiry;

use std::{sync::Arc, time::Duration};

pub use options::{AuditTarget, AuthConfig, JwtConfig, TokenConfig};
pub use simulated::{RandomNumbers, simulated_password};
pub use source::Source;

use self::{jwt::JwtKeys, passwords::Passwords, simulated::Simulated, token_expiry::TokenExpiry};
use super::audit::AuditLog;
use crate::core::state::auth::Author;

/// The user who makes a request, and the client's address.
#[derive(Clone, Debug, Default)]
pub struct Caller {
    pub author: Author,
    /// Known only if the audit log is on.
    pub address: Option<Arc<str>>,
}

/// Everything that a member needs to authenticate requests.
pub struct Authenticator {
    pub(in crate::core) tokens: Provider,
    pub(in crate::core) certificates_name_users: bool,
    pub(in crate::core) passwords: Passwords,
    pub(in crate::core) token_expiry: TokenExpiry,
    pub(in crate::core) audit: Option<AuditLog>,
    /// Set only in the simulator.
    pub(in crate::core) simulated: Option<Arc<Simulated>>,
}

pub(in crate::core) enum Provider {
    None,
    Simple,
    Jwt(Box<JwtKeys>),
}

/// Why authentication cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum AuthSetupError {
    #[error("--auth-token: {0}")]
    Token(String),
    #[error("--audit-log: {path} can't be opened: {source}")]
    Audit { path: String, source: std::io::Error },
    #[error("cannot start the thread of the audit log: {0}")]
    Thread(std::io::Error),
}

impl Authenticator {
    /// Reads the keys of signed tokens and opens the audit log, if there are to be any.
    ///
    /// # Errors
    /// When one of them cannot be read or opened.
    pub fn new(config: &AuthConfig) -> Result<Self, AuthSetupError> {
        let tokens = match &config.tokens {
            TokenConfig::None => Provider::None,
            TokenConfig::Simple => Provider::Simple,
            TokenConfig::Jwt(jwt) => Provider::Jwt(Box::new(JwtKeys::load(jwt).map_err(AuthSetupError::Token)?)),
        };
        Ok(Self {
            tokens,
            certificates_name_users: config.certificates_name_users,
            passwords: Passwords::new(config.bcrypt_cost),
            token_expiry: TokenExpiry::new(config.token_ttl),
            audit: config.audit.as_ref().map(AuditLog::open).transpose()?,
            simulated: None,
        })
    }

    /// Simple tokens that live so long unused, and all chance from `numbers`: for the simulator.
    pub fn simulated(token_ttl: Duration, numbers: RandomNumbers) -> Self {
        let simulated = Arc::new(Simulated::new(numbers));
        let (token_expiry, passwords) = (TokenExpiry::new(token_ttl), Passwords::simulated(Arc::clone(&simulated)));
        Self { token_expiry, passwords, simulated: Some(simulated), ..Self::default() }
    }

    /// The audit log, if one is kept.
    pub fn audit(&self) -> Option<&AuditLog> {
        self.audit.as_ref()
    }
}

impl Default for Authenticator {
    /// Simple tokens and no audit log, as by default.
    fn default() -> Self {
        Self::new(&AuthConfig::default()).expect("by default no file is read and none opened")
    }
}
