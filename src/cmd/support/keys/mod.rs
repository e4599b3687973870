//! What the commands for many keys share, such as `ls`, `cp` and `export`. They work with etcd too.
//!
//! | module | purpose |
//! |---|---|
//! | [`requests`] | single requests |
//! | [`scan`] | reads a range in pages |
//! | [`children`] | lists one level of the tree of keys |
//! | [`copy`], [`copy_tree`] | copies or renames keys, and their directories and TTLs |
//! | [`tree`] | reads and writes the directories and TTLs of the HTTP keys API |
//! | [`progress`] | progress bar, rate limit and Ctrl-C |
//! | [`text_diff`] | prints the differences between two values |

pub(crate) mod children;
pub(crate) mod copy;
mod copy_tree;
pub(crate) mod progress;
pub(crate) mod text_diff;

pub(crate) use quorate_client::keys::{requests, scan, tree};
