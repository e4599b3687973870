//! Reads and writes keys. Everything here works with etcd too.
//!
//! | module | purpose |
//! |---|---|
//! | [`range`] | the range of keys that have a prefix |
//! | [`requests`] | single requests, and the parts of transactions |
//! | [`parts`] | splits a batch that is too large for the server |
//! | [`scan`] | reads a range in pages |
//! | [`children`] | lists one level of the tree of keys |
//! | [`copy`] | copies or renames keys, with their directories and TTLs |
//! | [`tree`] | reads and writes the directories and TTLs of the HTTP keys API |

mod basic;
pub mod children;
pub mod copy;
mod copy_tree;
pub mod parts;
pub mod range;
pub mod requests;
pub mod scan;
pub mod tree;
