//! The steps that a dry run of a member change prints.

use serde_json::json;

use crate::cmd::support::{
    error::CliError,
    output::{self, Output, Row, row},
};

/// The votes of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub(crate) struct Votes {
    pub voters: usize,
    /// Number of voters that must agree.
    pub quorum: usize,
    /// Number of healthy voters.
    pub healthy: usize,
}

/// A step in the plan of a dry run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PlanStep {
    /// The kind of step, as a constant for programs.
    pub step: &'static str,
    pub text: String,
    pub before: Votes,
    pub after: Votes,
}

impl PlanStep {
    fn row(&self) -> Row<'static> {
        row![
            "step" => self.step,
            "text" => self.text.as_str(),
            "before" => json!(self.before),
            "after" => json!(self.after),
        ]
    }
}

/// Prints the steps as a numbered list, or as rows if a layout was requested.
pub(super) fn print_plan(output: &Output, steps: &[PlanStep]) -> Result<(), CliError> {
    if output.has_layout() {
        let rows: Vec<_> = steps.iter().map(PlanStep::row).collect();
        return output.rows(&rows);
    }
    output.remember(|| steps.first().map(PlanStep::row));
    for (at, step) in steps.iter().enumerate() {
        output::line(&format!("{}. {}", at + 1, step.text))?;
    }
    Ok(())
}
