//! Settings for users, tokens and the audit log.

use std::{path::PathBuf, time::Duration};

use crate::audit::AuditTarget;

/// How users are authenticated, and where changes are logged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthConfig {
    pub tokens: TokenConfig,
    /// Lifetime of an unused simple token; not zero.
    pub token_ttl: Duration,
    /// Cost of a bcrypt hash, from 4 to 31.
    pub bcrypt_cost: u32,
    /// Whether the common name of a verified client certificate is the user, if a request has no
    /// token.
    pub certificates_name_users: bool,
    /// Where the audit log is written; `None` turns it off.
    pub audit: Option<AuditTarget>,
}

/// The kind of tokens that a login returns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenConfig {
    /// No tokens: only certificates name users.
    None,
    Simple,
    Jwt(JwtConfig),
}

/// Settings of signed tokens (JWT).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JwtConfig {
    /// The algorithm, such as `RS256`.
    pub sign_method: String,
    pub public_key: Option<PathBuf>,
    pub private_key: Option<PathBuf>,
    pub ttl: Duration,
}

impl Default for AuthConfig {
    /// etcd's defaults.
    fn default() -> Self {
        Self {
            tokens: TokenConfig::Simple,
            token_ttl: Duration::from_secs(300),
            bcrypt_cost: 10,
            certificates_name_users: false,
            audit: None,
        }
    }
}
