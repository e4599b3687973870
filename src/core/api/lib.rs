//! The gRPC services that clients use, compatible with etcd 3.7.
//!
//! | module | service |
//! |---|---|
//! | [`kv`], [`watch`], [`lease`] | keys, watches and leases |
//! | [`auth`], [`cluster`], [`maintenance`] | users, members, and operations on one member |
//! | [`coordination`] | Lock and Election |
//! | [`health`] | the health service of gRPC |
//! | [`reflection`] | describes the gRPC services to tools |
//! | [`extensions`], [`clients`] | the service that etcd lacks: `Storage` |
//!
//! [`grpc`] has the router and what the services share. The crate `quorate-http` serves them as JSON.
//!
//! A handler reads from top to bottom. [`kv::writes::put`] is an example of a write:
//!
//! 1. Validate the request, and check that there is space ([`grpc::space_quota`]).
//! 2. Identify the caller ([`grpc::credentials`]).
//! 3. Propose a command, and wait until it is applied.
//! 4. Respond.
//!
//! A read, such as [`kv::range::range`], waits until this member is up to date, checks the
//! permission, reads the store and responds. The audit log ([`grpc::audited`]) and the limits on
//! memory ([`grpc::reads`]) wrap these steps.

#![cfg_attr(
    test,
    expect(clippy::disallowed_methods, reason = "tests wait with deadlines")
)]

pub mod auth;
mod clients;
pub mod cluster;
pub mod coordination;
pub mod extensions;
pub mod grpc;
pub mod health;
pub mod kv;
pub mod lease;
pub mod maintenance;
pub(crate) mod reflection;
pub mod watch;
