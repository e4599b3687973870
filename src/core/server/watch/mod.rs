//! Watches on the running member: the thread that drives the pure watch hub.
//!
//! - [`watch_loop`] is the thread. It takes its work from a [`mailbox`].
//! - [`handle`] is how the apply thread sends it new revisions, and how a [`stream`] is opened.
//! - [`history`] reads older revisions from the store, for watchers that are behind.
//! - [`queue`] holds the responses of one stream until its client reads them.

pub mod handle;
pub(crate) mod history;
mod mailbox;
pub(crate) mod queue;
pub mod stream;
#[cfg(test)]
mod tests;
pub(crate) mod watch_loop;
