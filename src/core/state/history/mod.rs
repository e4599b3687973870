//! When each revision was made, by whom and why, and what has happened to the cluster.
//!
//! The state machine has no clock and knows no connection. So the member that proposes a command
//! adds a [`Stamp`] to its entry, and each member turns that into the origin of the revision.
//!
//! | file | subject |
//! |---|---|
//! | `stamp.rs` | what an entry says about its time and its client |
//! | `origins.rs` | the origins of all revisions that are not compacted |
//! | `block.rs` | their bytes |
//! | `events.rs` | the events of the cluster |
//! | [`time`] | times that never fall, although a clock was wrong |
//!
//! etcd's hashes and files contain none of this.

mod block;
mod events;
mod origins;
mod stamp;
#[cfg(test)]
mod tests;
pub mod time;

pub use events::{Events, Notice};
pub use origins::Origins;
pub use stamp::{NAME_BYTES_MAX, Stamp, encoded_requester, requester};
