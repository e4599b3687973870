//! Admission control: requests wait here, so that an overloaded member keeps its speed and memory.
//!
//! - [`write_queue`] lets writes take turns. Each one in progress holds a [`write_deposit`].
//! - [`response_budget`] limits the memory of responses that clients have not read yet.
//! - [`pinned_records`] lets a large range be read in parts, so that it needs little of that
//!   memory.

pub(crate) mod pinned_records;
pub(crate) mod response_budget;
pub(crate) mod write_deposit;
pub(crate) mod write_queue;
