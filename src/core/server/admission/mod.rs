//! Admission control: requests wait here, so that an overloaded member keeps its speed and memory.
//!
//! - [`memory`] is the budget for requests and responses, with a share for each connection.
//! - [`turns`] limits the long work that runs at a time, and [`waiting`] lets it wait for both.
//! - [`pinned_records`] lets a large response be read in parts, so that it needs little memory.
//! - [`write_queue`] lets writes take turns. Each one in progress holds a [`write_deposit`].
//! - [`users`] puts an account for each user above those of its connections, and limits its rate.

pub(crate) mod memory;
pub(crate) mod pinned_records;
pub(crate) mod turns;
pub(crate) mod users;
mod waiting;
pub(crate) mod write_deposit;
pub(crate) mod write_queue;
