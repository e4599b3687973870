//! What all HTTP requests that are not gRPC have in common.
//!
//! - [`handler`] has the interface of the services, and builds their responses.
//! - [`host_whitelist`] and [`origins`] keep foreign web pages out.
//! - [`paths`] cleans and decodes paths, and [`compression`] compresses pages.

pub(crate) mod compression;
pub(crate) mod handler;
pub(crate) mod host_whitelist;
pub(crate) mod origins;
pub(crate) mod paths;
