//! Security of the server: authentication and the audit log. TLS is in [`quorate_net::tls`].
//!
//! | module | purpose |
//! |---|---|
//! | [`users`] | from a password to a token, from a token to a user; limits for failed logins |
//! | [`audit`] | a log line for each change: who, from where, with which result |
//!
//! Authorization is not here. Users, roles and permissions are replicated state: see
//! [`quorate_state::auth`].

pub mod audit;
pub mod users;
