//! The sending side: connections to the other members, and the messages that wait for them.
//!
//! | module | purpose |
//! |---|---|
//! | [`outbox`] | sorts messages by peer, and keeps one set of links for each peer |
//! | [`remote`] | the state of one peer |
//! | [`queue`] | the messages that wait for one link |
//! | [`link`] | the task that keeps one link connected |
//! | [`backoff`] | the pause between its attempts |
//! | [`open`] | the steps that open a link |
//! | [`dial`] | one attempt to connect |
//! | [`connectivity`] | since when a peer has been connected |
//! | [`moved_members`] | further URLs of a peer, as third members report them |

mod backoff;
pub(super) mod connectivity;
pub(super) mod dial;
mod handshake;
pub(super) mod link;
pub(super) mod moved_members;
mod open;
pub(super) mod outbox;
pub(super) mod queue;
pub(super) mod remote;
