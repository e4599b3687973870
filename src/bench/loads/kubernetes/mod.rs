//! The loads of Kubernetes: `kubernetes` ([`api_servers`]) and `objects` ([`stored`]).
//!
//! [`objects`] makes their values, with the help of the other modules.

pub(crate) mod api_servers;
pub(crate) mod container;
pub(crate) mod encoding;
pub(crate) mod managed_fields;
pub(crate) mod names;
pub(crate) mod objects;
pub(crate) mod stored;
