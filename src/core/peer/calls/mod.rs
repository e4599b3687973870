//! Calls between members that have a response, unlike Raft messages.
//!
//! | module | purpose |
//! |---|---|
//! | [`traits`] | the calls as the server sees them |
//! | [`forward`] | calls to the leader, and requests for hashes |
//! | [`information`] | a new member asks for its cluster |
//! | [`repair`] | a damaged member asks for a snapshot |

pub(super) mod forward;
pub(super) mod information;
pub(super) mod repair;
pub(super) mod traits;
