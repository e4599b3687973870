//! Watches on the running member: the thread that drives the pure watch hub.
//!
//! - [`watch_loop`] is the thread. It gets new revisions from the apply thread.
//! - [`history`] reads older revisions from the store, for watchers that are behind.
//! - [`queue`] holds the responses of one stream until its client reads them.

pub(crate) mod history;
pub(crate) mod queue;
pub(crate) mod watch_loop;
