//! The gRPC services that clients use, compatible with etcd 3.7.
//!
//! [`router`] passes each call to its service. A read checks the metadata, the request and the
//! permissions, reads the store and responds. A write takes this path; [`kv::put`] is an example:
//!
//! 1. Check the metadata of the call ([`metadata`]).
//! 2. Check the request ([`validate`]) and the space for it ([`quota`]), and identify the caller
//!    ([`credentials`]).
//! 3. Propose a command and wait until it is applied. [`audited`] does this, runs the checks before
//!    it, and writes the result of both to the audit log.
//! 4. Respond.
//!
//! - Services: [`kv`] with [`range_stream`], [`watch`], [`lease`], [`cluster`], [`auth`],
//!   [`maintenance`] with [`snapshot`], [`coordination`] (Lock and Election), [`health_check`],
//!   [`reflection`], [`migration`].
//! - Responses: [`header`] fills in response headers, [`error`] maps errors to etcd's codes and
//!   texts, and [`leader_loss`] ends streams when there is no leader.
//! - Encoding: [`unary`], [`encoding`], [`raw_codec`] and [`watch_message`] send stored records
//!   without decoding them.
//!
//! [`http_router`] passes HTTP requests that are not gRPC to their service. [`gateway`] serves the same
//! API as JSON. [`v2`] serves the keys as files and directories.
//!
//! [`health_facts`] provides the data for the HTTP health checks and metrics in
//! [`super::listener::http`].

pub(crate) mod auth;
pub(crate) mod cluster;
pub(crate) mod coordination;
pub(crate) mod extensions;
pub(crate) mod grpc;
pub(crate) mod health_check;
pub(crate) mod http;
pub(crate) mod json_gateway;
pub(crate) mod kv;
pub(crate) mod lease;
pub(crate) mod maintenance;
pub(crate) mod migration;
pub(crate) mod reflection;
pub(crate) mod v2;
pub(crate) mod watch;
