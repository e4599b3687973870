//! What the names of the objects reveal. Nothing here reads the contents of an object.
//!
//! The *chain* of a snapshot is its segment and all that follow without a missing one. A moment can
//! be restored if a snapshot precedes it and the chain reaches it.
//!
//! | module | purpose |
//! |---|---|
//! | [`listing`] | lists the store, and follows chains |
//! | [`histories`] | which history continues another, and their dead ends |
//! | [`plan`] | chooses the objects for a moment |
//! | [`stretches`] | the moments that can be restored, and the gaps between them |
//! | [`explain`] | why a moment cannot be restored |
//! | [`prune`] | deletes the objects that no kept moment needs |

mod explain;
mod histories;
mod listing;
mod plan;
mod prune;
mod stretches;

pub use listing::Catalog;
pub use plan::Moment;
pub(crate) use plan::{Goal, Plan};
pub use stretches::{Stretch, StretchKind};
