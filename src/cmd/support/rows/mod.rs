//! The rows that both a command and a page of `quorate ui` show.
//!
//! Most have two forms. The short one fits 80 columns. The one `with_details` has all fields, in
//! units for programs; it is printed if a format is requested.

pub(crate) mod clients;
pub(crate) mod events;
pub(crate) mod findings;
pub(crate) mod keys;
pub(crate) mod leases;
pub(crate) mod members;
pub(crate) mod origin;
pub(crate) mod slow;
mod summary;
mod time;
pub(crate) mod traffic;
