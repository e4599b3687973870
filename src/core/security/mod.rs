//! Security of the server: encryption, authentication and the audit log.
//!
//! | module | purpose |
//! |---|---|
//! | [`tls`] | certificates, trust, handshakes, and reloading of the files |
//! | [`users`] | from a password to a token, from a token to a user; limits for failed logins |
//! | [`audit`] | a log line for each change: who, from where, with which result |
//! | [`file_changes`] | detects when certificate and key files have changed |
//!
//! Authorization is not here. Users, roles and permissions are replicated state: see
//! [`quorate_state::auth`].

pub(crate) mod audit;
pub(crate) mod file_changes;
pub mod tls;
pub mod users;
