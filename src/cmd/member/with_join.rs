//! What the `member` commands check and report in a cluster with `--join`.

use quorate_client::Client;
use quorate_tools::{
    cluster::view::View,
    membership::{
        Goal, Step,
        join::{STALE_LISTS_REMEDY, describe, lists_outgrown_by, stale_lists},
        plan,
    },
    reason::Reason,
};

use crate::cmd::support::error::{CliError, Kind, note};

/// Refuses a switch after which the listed members could found a second cluster. The leader
/// would refuse only the step that goes too far.
pub(super) async fn check_before(
    client: &Client,
    view: &View,
    goal: &Goal,
) -> Result<(), CliError> {
    let Goal::Switch { voters } = goal else {
        return Ok(());
    };
    if plan(view, goal, true) == Ok(Step::Done) {
        return Ok(());
    }
    let Some(status) = describe(client, view, true).await? else {
        return Ok(());
    };
    let owners = lists_outgrown_by(view, &status, voters);
    if owners.is_empty() {
        return Ok(());
    }
    let text = format!(
        "{} would list too few of the voters, and could found a second cluster after a loss of data",
        owners.join(", ")
    );
    let error = CliError::new(Kind::General, text).because(Reason::Unsafe);
    Err(error.hint("Put the peer URLs of both sites in --join-file, or in --join and restart"))
}

/// Reports what a finished change means for `--join`. `view` is the cluster after it.
pub(super) async fn report_after(client: &Client, view: &View, goal: &Goal) {
    let status = match describe(client, view, true).await {
        Ok(Some(status)) => status,
        Ok(None) => return,
        Err(error) => return note(format_args!("lists of --join were not checked: {error}")),
    };
    if !matches!(goal, Goal::Add(_)) && !status.keeps_removed_out {
        note(
            "Warning: with --join, the removed member joins again if it is started, because the \
             upgrade or migration is not finished. Disable its service.",
        );
    }
    let flaws = stale_lists(view, &status);
    if !flaws.is_empty() {
        note(format_args!(
            "Warning: {}. {STALE_LISTS_REMEDY}",
            flaws.join("; ")
        ));
    }
}
