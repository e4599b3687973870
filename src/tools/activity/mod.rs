//! Finds out what the clients of a cluster do. Each member knows only its own clients, so all are
//! asked, and their answers are merged.
//!
//! | module | question |
//! |---|---|
//! | [`traffic`] | Which keys and calls are busy, and because of whom? |
//! | [`clients`] | Who is connected and watches what? Which requests were slow? |
//! | [`leases`] | Which leases exist, and who renews them? |
//! | [`locks`] | Who holds a lock, and who waits for it? |

pub mod clients;
pub mod leases;
mod listing;
pub mod locks;
pub mod traffic;

pub use listing::Listing;
