//! The parts with which a member authenticates requests, created from its settings.

use super::{
    jwt::JwtKeys,
    options::{AuthConfig, TokenConfig},
    passwords::Passwords,
    token_expiry::TokenExpiry,
};
use crate::audit::{AuditError, AuditLog};

/// Everything that a member needs to authenticate requests.
pub struct Authenticator {
    pub tokens: Provider,
    pub certificates_name_users: bool,
    pub passwords: Passwords,
    pub token_expiry: TokenExpiry,
    pub audit: Option<AuditLog>,
    /// The source of the letters of simple tokens.
    pub random: RandomNumbers,
}

/// Returns the next random number.
pub type RandomNumbers = Box<dyn Fn() -> u64 + Send + Sync>;

/// How a member issues and verifies tokens.
pub enum Provider {
    None,
    Simple,
    Jwt(Box<JwtKeys>),
}

/// Why authentication cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum AuthSetupError {
    #[error("--auth-token: {0}")]
    Token(String),
    #[error(transparent)]
    Audit(#[from] AuditError),
}

impl Authenticator {
    /// Reads the keys of signed tokens and opens the audit log, if they are configured.
    ///
    /// # Errors
    /// If a key cannot be read or used, or the audit log cannot be opened.
    pub fn new(config: &AuthConfig) -> Result<Self, AuthSetupError> {
        let tokens = match &config.tokens {
            TokenConfig::None => Provider::None,
            TokenConfig::Simple => Provider::Simple,
            TokenConfig::Jwt(jwt) => {
                Provider::Jwt(Box::new(JwtKeys::load(jwt).map_err(AuthSetupError::Token)?))
            }
        };
        Ok(Self {
            tokens,
            certificates_name_users: config.certificates_name_users,
            passwords: Passwords::new(config.bcrypt_cost),
            token_expiry: TokenExpiry::new(config.token_ttl),
            audit: config.audit.as_ref().map(AuditLog::open).transpose()?,
            random: Box::new(random_number),
        })
    }

    /// Replaces the hashing of passwords and the source of tokens, so that the simulator can repeat
    /// a run.
    pub fn with_sources(self, passwords: Passwords, random: RandomNumbers) -> Self {
        Self {
            passwords,
            random,
            ..self
        }
    }

    /// The audit log, if one is kept.
    pub fn audit(&self) -> Option<&AuditLog> {
        self.audit.as_ref()
    }
}

impl Default for Authenticator {
    /// Uses simple tokens and no audit log.
    fn default() -> Self {
        Self::new(&AuthConfig::default()).expect("by default no file is read and none opened")
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "random values are chosen before the proposal, so that all members use the same"
)]
fn random_number() -> u64 {
    rand::random()
}
