//! Applies committed entries to the state machine.
//!
//! - [`apply_loop`] is the thread. It delivers the outcomes to requests and the changes to
//!   watchers.
//! - [`apply_progress`] lets requests wait until an index is applied.

pub mod apply_loop;
pub(crate) mod apply_progress;
mod cold_index;
