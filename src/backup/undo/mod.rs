//! Writes keys of a restore point back into the running cluster: `backup restore --into-cluster`.
//!
//! 1. A [`Comparison`] goes through the keys of the restore point and the cluster's at one revision. The
//!    caller shows the differences.
//! 2. [`Comparison::into_plan`] checks the changes for harm to Kubernetes.
//! 3. A [`Writer`] deletes keys, and then writes keys. Each is changed only if it is still as it
//!    was shown.
//!
//! | module | purpose |
//! |---|---|
//! | [`selection`] | the keys to write back: a prefix or a namespace |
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
mod selection;
mod writer;

pub use comparison::{Comparison, Difference, Plan, Remarks, Undo};
pub use namespace::{Namespace, parse_name, parse_root};
pub use selection::Selection;
pub use writer::Writer;
