//! What all HTTP requests that are not gRPC have in common.
//!
//! - [`handler`] has the interface of the services, and builds their responses.
//! - [`host_whitelist`] and [`origins`] keep foreign web pages out.
//! - [`paths`] cleans and decodes paths, and [`compression`] compresses pages.

pub mod compression;
pub mod handler;
pub(crate) mod host_whitelist;
pub mod origins;
pub mod paths;
