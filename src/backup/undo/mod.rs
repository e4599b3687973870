//! Writes earlier keys back into the running cluster: `backup restore --into-cluster` and `revert`.
//!
//! 1. A [`Past`] reads the *saved* keys: those of a restore point, or of the cluster's history.
//! 2. A [`Comparison`] goes through the saved keys and the present ones. The caller shows the
//!    differences.
//! 3. [`Comparison::into_plan`] checks the changes for harm to Kubernetes.
//! 4. A [`Writer`] deletes keys, and then writes keys. Each is changed only if it is still as it
//!    was shown.
//!
//! | module | purpose |
//! |---|---|
//! | [`selection`] | the keys to write back: a prefix or a namespace |
//! | [`past`], [`present`] | read the two sides of the comparison |
//! | [`reverted`] | what a single revision has changed |
//! | [`comparison`], [`change`] | finds the keys that differ, and what is done to each |
//! | [`directories`] | the directories and TTLs of the HTTP keys API |
//! | [`hazards`] | changes that would harm the present objects of Kubernetes |
//! | [`namespace`] | the keys of a Kubernetes namespace, and the restore point before its deletion |
//! | [`objects`] | what Kubernetes needs when its objects are written directly to its store |
//! | [`writer`] | the conditional writes, and their leases |

mod change;
mod comparison;
mod directories;
mod hazards;
mod namespace;
mod objects;
mod past;
mod present;
mod reverted;
mod selection;
mod writer;

pub use comparison::{Comparison, Difference, Plan, Remarks};
pub use namespace::{Namespace, parse_name, parse_root};
pub use past::Past;
pub use selection::{LaterChanges, Selection, Undo};
pub use writer::Writer;
