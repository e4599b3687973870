//! What a process does about the histories that it has met.
//!
//! | module | decides |
//! |---|---|
//! | [`conflicts`] | whether it may serve beside another history |
//! | [`recovery`] | whether it offers to replace a cluster that has no leader |

pub mod conflicts;
pub mod recovery;
mod scene;
#[cfg(test)]
mod tests;

pub use scene::Scene;
