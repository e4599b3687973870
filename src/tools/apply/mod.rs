//! Brings a cluster into the state that YAML files describe, and writes such files.
//!
//! ```text
//! files ──► Reader ──► State ──┐
//!                              ├──► Plan ──► differences, and the steps that remove them
//! cluster ─────────────────────┘
//! ```
//!
//! Nothing is written until the whole plan has been checked. No state is kept: after an
//! interruption, the next plan has the steps that are left.
//!
//! | module | purpose |
//! |---|---|
//! | [`file`](mod@file) | reads the files, also for `--initial-users-file` |
//! | [`state`] | what they describe, with the line of each item |
//! | [`plan`] | compares all parts, and orders the steps |
//! | [`access`], [`quotas`], [`keys`], [`members`] | compare one part each |
//! | [`report`] | the differences as they are shown |
//! | [`step`] | sends the requests |
//! | [`export`](mod@export), [`emit`] | write the file of a running cluster |

mod access;
mod emit;
mod error;
mod export;
mod file;
mod keys;
mod members;
mod plan;
mod quotas;
mod report;
mod state;
mod step;

pub use error::{ApplyError, Place};
pub use export::{Export, export};
pub use file::Reader;
pub use plan::Plan;
pub use report::{Change, Difference, Report};
pub use state::{Grants, Part, Prune, ROOT, State, Stated, User};
pub use step::Step;

/// Reads that are in progress at the same time. Further ones wait.
const READS_AT_ONCE: usize = 64;
