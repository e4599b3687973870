//! The results of a suite.

use serde::Serialize;

use crate::report::comparison::Comparison;

/// The results of all loads.
#[derive(Serialize)]
pub struct Suite {
    /// The servers of both sides.
    pub a: String,
    pub b: String,
    pub members: u32,
    pub loads: Vec<LoadResult>,
    /// Why the remaining loads were not run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incomplete: Option<String>,
}

/// The results of one load.
#[derive(Serialize)]
pub struct LoadResult {
    pub name: &'static str,
    pub arguments: &'static str,
    #[serde(flatten)]
    pub comparison: Comparison,
    /// The memory of both sides after all rounds. `None` on systems other than Linux.
    pub a_memory: Option<Memory>,
    pub b_memory: Option<Memory>,
}

/// The resident memory of the processes that the suite has started for one side.
#[derive(Clone, Copy, Default, Serialize)]
pub struct Memory {
    /// The sum of each member's highest value since its start. It includes mapped pages of files.
    pub peak_bytes: u64,
    /// The current value without pages of files, which the kernel can reclaim.
    pub heap_bytes: u64,
}
