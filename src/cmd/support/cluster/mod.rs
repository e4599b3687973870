//! Finds out which members a cluster has and what state they are in.
//!
//! - [`endpoints`] lists the client URLs of the members.
//! - [`status`] asks each member for its status. The result is a [`view::View`].
//! - [`overview`] derives the quorum and the alarms from a view.

pub(crate) mod endpoints;

pub(crate) use quorate_client::cluster::{overview, status, view};
