//! Users, roles, permissions and login tokens, as replicated state. There is no clock, randomness
//! or password here: commands contain password hashes and token digests.
//!
//! [`AuthStore`] is changed only by apply, one [`AuthCommand`] at a time. Each change of users or
//! roles increments its revision.
//!
//! An [`Author`] is the user of a request, with the revision at which the receiving member
//! authenticated it. [`access`] contains all permission checks:
//!
//! - for changes of keys, leases and users when their entry is applied
//! - for everything else in the API, after the wait for a linearizable read
//!
//! [`Tokens`] are replicated too, so that a login is valid on every member and after restarts.
//! `core/security/users` verifies passwords and converts tokens to authors.

mod access;
mod change;
mod go_sort;
mod intervals;
mod reversed;
mod rows;
mod shared;
mod store;
#[cfg(test)]
mod tests;
mod tokens;

pub use access::Author;
pub(crate) use access::has_keys;
pub use change::AuthCommand;
pub(crate) use rows::row_key;
pub(crate) use shared::SharedAuth;
pub use store::{AuthStore, GUEST, ROOT, User};
pub(crate) use tokens::Tokens;
pub use tokens::{ExpiredToken, Token, TokenDigest, TokenIssue, TokenRenewal, token_digest};
