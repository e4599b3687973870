//! Admission control: requests wait here, so that an overloaded member keeps its speed and memory.
//!
//! - [`write_admission`] limits the writes in progress, by the estimate of [`write_cost`].
//! - [`response_budget`] limits the memory of responses that clients have not read yet.
//! - [`pinned_records`] lets a large range be read in parts, so that it needs little of that memory.

pub mod pinned_records;
pub mod response_budget;
pub mod write_admission;
pub mod write_cost;
