//! Works on many keys at once, with their directories and TTLs.
//!
//! | module | purpose |
//! |---|---|
//! | [`parts`] | splits a batch that is too large for the server |
//! | [`tree`] | reads the directories and TTLs of the HTTP keys API |
//! | [`write`](mod@write) | writes keys, directories and TTLs in transactions, for all commands |
//! | [`preflight`] | checks all writes of a command before the first one |
//! | [`children`] | lists one level of the tree of keys |
//! | [`history`] | reads the changes of keys between two revisions |
//! | [`search`] | finds a text in a key or its value |
//! | [`copy`] | copies or renames keys |
//! | [`import`] | writes the keys of an export |
//! | [`spool`] | keeps its lines between the check and the writes |

pub mod children;
pub mod copy;
mod copy_tree;
pub mod history;
pub mod import;
pub mod parts;
pub mod preflight;
pub mod search;
pub mod spool;
pub mod tree;
pub mod write;
