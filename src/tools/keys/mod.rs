//! Works on many keys at once, with their directories and TTLs.
//!
//! | module | purpose |
//! |---|---|
//! | [`parts`] | splits a batch that is too large for the server |
//! | [`tree`] | reads and writes the directories and TTLs of the HTTP keys API |
//! | [`children`] | lists one level of the tree of keys |
//! | [`copy`] | copies or renames keys |

pub mod children;
pub mod copy;
mod copy_tree;
pub mod parts;
pub mod tree;
