//! What all gRPC services share.
//!
//! - [`router`] has the table of methods. [`unary`] serves each call that has one request, and
//!   [`streaming`] the others. They share [`framing`] and [`lists`]. [`read_only`] refuses all
//!   writes.
//! - Before the work, [`credentials`] checks the metadata, identifies the user and admits the
//!   request. [`watch_permission`] checks watchers and events.
//! - Around the work, [`audited`] writes the audit log, and [`leader_loss`] ends streams when there
//!   is no leader.
//! - [`response_body`] encodes the answer. [`quorate_server::api_error`] maps errors to etcd's codes
//!   and texts, and [`older_versions`] has those of etcd 3.5.

pub mod audited;
pub mod credentials;
pub(crate) mod framing;
pub mod leader_loss;
pub(crate) mod lists;
pub(crate) mod older_versions;
pub mod read_only;
pub mod response_body;
pub mod router;
pub mod stream_user;
pub(crate) mod streaming;
pub mod unary;
pub(crate) mod watch_permission;
