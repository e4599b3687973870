//! The keys as a tree of files and directories, for the HTTP keys API (etcd's v2 API).
//!
//! A file is an ordinary key: `/a/b` is the file `/a/b`, and implies the directory `/a`. Everything
//! else is a *record* in a separate table, which clients of the v3 API cannot reach.
//!
//! | record | meaning |
//! |---|---|
//! | `!v2/dir/a` | keeps the directory `/a` when it is empty |
//! | `!v2/ttl/a/b` | the time at which `/a/b` expires |
//! | `!v2/write` | the action and path of the last write. Its history names the events |
//!
//! An index of the tree is a revision of the store. A write creates one revision or none.
//!
//! - [`path`] and [`records`] define names and formats.
//! - [`Records`] holds the records with their history.
//! - [`Tree::read_at`] gives a [`Reader`], which finds and lists nodes within the [`Scope`] of a
//!   user.
//! - [`plan`] turns a [`TreeWrite`] into changes of keys and records. Apply carries them out.
//! - [`entries`] reads and writes directories and TTLs for commands that copy keys.
//! - [`EventFilter`] derives events from the history of both.

pub mod entries;
mod events;
mod node;
pub mod path;
mod read;
pub mod records;
mod scope;
mod store;
mod table;
#[cfg(test)]
mod tests;
mod write;

pub use events::EventFilter;
pub use node::{Action, Event, Node, Problem, TreeRefusal, escaped_bytes};
pub use read::Reader;
pub use scope::Scope;
pub use store::Tree;
pub use table::{HISTORY_REVISIONS, Records};
pub(crate) use write::KeyChange;
pub use write::{TreeReply, TreeWrite, plan};
