//! The keys as a tree of files and directories, for the HTTP keys API (etcd's v2 API).
//!
//! The tree has no separate table. Everything is an ordinary key, so snapshots, backups and
//! migrations contain it.
//!
//! | key | meaning |
//! |---|---|
//! | `/a/b` | the file `/a/b`. It implies the directory `/a` |
//! | `!v2/dir/a` | keeps the directory `/a` when it is empty |
//! | `!v2/ttl/a/b` | the time at which `/a/b` expires |
//! | `!v2/write` | the action and path of the last write. Its history names the events |
//!
//! An index of the tree is a revision of the store. A write creates one revision or none.
//!
//! - [`path`] and [`records`] define names and formats.
//! - [`Reader`] finds and lists nodes, within the [`Scope`] of a user.
//! - [`plan`] turns a [`TreeWrite`] into changes of keys. Apply carries them out.
//! - [`EventFilter`] derives events from the history of the store.

mod events;
mod node;
pub mod path;
mod read;
pub mod records;
mod scope;
mod write;

pub use events::EventFilter;
pub use node::{Action, Event, Node, Problem, TreeRefusal};
pub use read::Reader;
pub use scope::Scope;
pub(crate) use write::KeyChange;
pub use write::{TreeReply, TreeWrite, plan};
