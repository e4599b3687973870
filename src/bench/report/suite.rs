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
}
