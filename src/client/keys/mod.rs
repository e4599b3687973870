//! Reads and writes keys. Everything here works with etcd too.
//!
//! | module | purpose |
//! |---|---|
//! | [`range`] | the range of keys that have a prefix |
//! | [`requests`] | single requests, and the parts of transactions |
//! | [`scan`] | reads a range in pages |
//! | [`tree`] | reads and writes the directories and TTLs of the HTTP keys API |

mod basic;
pub mod range;
pub mod requests;
pub mod scan;
pub mod tree;
