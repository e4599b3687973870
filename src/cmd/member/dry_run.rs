//! The steps that a dry run of a member change prints.

use quorate_tools::{cluster::view::VoteCount, membership::describe::PlanStep};
use serde_json::json;

use crate::cmd::support::{
    error::CliError,
    output::{self, Output, Row, row},
};

/// Prints the steps as a numbered list, or as rows if a layout was requested.
pub(super) fn print_plan(output: &Output, steps: &[PlanStep]) -> Result<(), CliError> {
    if output.has_layout() {
        let rows: Vec<_> = steps.iter().map(step_row).collect();
        return output.rows(&rows);
    }
    output.remember(|| steps.first().map(step_row));
    for (at, step) in steps.iter().enumerate() {
        output::line(&format!("{}. {}", at + 1, step.text))?;
    }
    Ok(())
}

fn step_row(step: &PlanStep) -> Row<'static> {
    row![
        "step" => step.step,
        "text" => step.text.as_str(),
        "before" => votes(step.before),
        "after" => votes(step.after),
    ]
}

fn votes(tally: VoteCount) -> serde_json::Value {
    json!({"voters": tally.voters, "quorum": tally.quorum(), "healthy": tally.healthy})
}
