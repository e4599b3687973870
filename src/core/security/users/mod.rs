//! Authentication of users: passwords, tokens, and users named by client certificates.
//!
//! ```text
//! password ── passwords (bcrypt) ── token ──► client
//! token ── token_expiry (simple) or jwt (signed) ──► user name and revision
//! certificate ── common name ──► user name
//! ```
//!
//! The server's login module (`server/login.rs`) combines these parts. Permissions are checked
//! later, by [`quorate_state::auth`]. While authentication is disabled, credentials are ignored.
//! Requests of the members themselves need no user.
//!
//! - [`passwords`] hashes and verifies passwords; `hash_slots` shares its threads between clients,
//!   and [`failed_logins`] limits guessing
//! - [`jwt`] signs and verifies JWT tokens; [`token_expiry`] ends simple tokens that are no longer
//!   used

mod authenticator;
pub mod failed_logins;
mod hash_slots;
pub mod jwt;
mod options;
pub mod passwords;
pub mod source;
pub(crate) mod token_expiry;

pub use authenticator::Provider;
pub use authenticator::{AuthSetupError, Authenticator, RandomNumbers};
pub use options::{AuthConfig, JwtConfig, TokenConfig};
pub use quorate_net::accept::ClientRefusals;
pub use source::Source;

pub use super::audit::{AuditTarget, Caller};
