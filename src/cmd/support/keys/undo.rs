//! Shows the differences of an undo, asks, and reports what was written.

use bytes::Bytes;
use quorate_backup::undo::{Comparison, LaterChanges, Past, Plan, Remarks, Undo, Writer};
use quorate_client::{Client, gotext::quote};

use super::{progress, text_diff};
use crate::cmd::support::{
    context::Session,
    error::{CliError, Kind, note},
    terminal::confirm,
};

/// The keys that are named for one reason. Further ones are only counted.
const NAMED_KEYS_MAX: usize = 100;

/// What the command shows and asks.
pub(crate) struct Dialogue {
    /// What messages call the earlier state, such as "that restore point".
    pub past_name: String,
    pub shows_values: bool,
    pub is_dry: bool,
    /// Whether the changes need a confirmation.
    pub asks: bool,
}

impl Dialogue {
    pub(crate) async fn run(
        self,
        session: &Session,
        undo: &Undo,
        past: Past,
    ) -> Result<(), CliError> {
        let Session { client, output } = session;
        let mut comparison = Comparison::start(client, undo, past).await?;
        let mut list = output.list();
        while let Some(difference) = comparison.next_difference().await? {
            let values = [difference.present, difference.saved];
            text_diff::print_change(
                output,
                &mut list,
                difference.key,
                values,
                !self.shows_values,
            )?;
        }
        list.end()?;
        explain(&comparison.remarks, &self.past_name, undo.later_changes);
        let plan = comparison.into_plan().await?;
        name_keys(&plan.without_lease, "left out, because its lease has ended");
        Writer::new(client, &plan).check().await?;

        let count = progress::keys_and_directories(plan.key_count(), plan.directory_count());
        let is_unchanged = plan.key_count() == 0 && plan.directory_count() == 0;
        if self.is_dry || is_unchanged {
            note(format_args!(
                "{count} would be written or deleted; nothing was changed"
            ));
        } else {
            if self.asks {
                confirm(&format!("Write or delete {count}?"))?;
            }
            write(client, &plan, &count).await?;
        }

        check_complete(&plan)
    }
}

/// Fails if keys are left out of the plan.
fn check_complete(plan: &Plan) -> Result<(), CliError> {
    let rerun = &plan.rerun;
    if plan.left_out_objects > 0 {
        let text = format!("objects that are left out: {}", plan.left_out_objects);
        return Err(CliError::new(Kind::Unmet, text).hint(format!(
            "Create them again with kubectl. Or remove the cause that each warning names, and \
             {rerun}."
        )));
    }
    if !plan.without_lease.is_empty() {
        let count = plan.without_lease.len();
        let text = format!("keys that are left out, because their lease has ended: {count}");
        return Err(CliError::new(Kind::Unmet, text).hint(format!(
            "To write them with a new lease, add --lease-ttl SECONDS and {rerun}."
        )));
    }
    Ok(())
}

/// Makes the changes, and reports how many of `count` were made.
async fn write(client: &Client, plan: &Plan, count: &str) -> Result<(), CliError> {
    let rerun = &plan.rerun;
    let mut writer = Writer::new(client, plan);
    let writing = async {
        let bar = progress::bar("Writing", Some(plan.key_count()));
        Ok(writer.write(&|done| bar.set_position(done)).await?)
    };
    let written = progress::until_signal(writing).await;
    note(format_args!(
        "{} of {count} written or deleted",
        writer.done
    ));
    written.map_err(|error| match error.kind() {
        Kind::Signal => error.hint(format!("For the remaining keys, {rerun}.")),
        // A full quota or too little memory would refuse the same writes again.
        _ => error.hint(format!(
            "Remove the cause of this error first. For the remaining keys, {rerun}."
        )),
    })?;
    if writer.conflicts > 0 {
        let text = format!(
            "{} changed meanwhile, and stayed as they are",
            progress::keys(writer.conflicts)
        );
        return Err(
            CliError::new(Kind::Unmet, text).hint(format!("To see their differences, {rerun}."))
        );
    }
    Ok(())
}

/// Reports what the list of differences does not show.
fn explain(remarks: &Remarks, past_name: &str, later_changes: LaterChanges) {
    let fate = match later_changes {
        LaterChanges::Stop => "changed since",
        LaterChanges::Keep => "changed since, and kept",
        LaterChanges::Overwrite => "changed since, and to be overwritten",
    };
    name_keys(&remarks.changed_since, fate);
    if remarks.expired > 0 {
        note(format_args!(
            "not restored, because the TTL of {past_name} has ended: {}",
            progress::keys(remarks.expired)
        ));
    }
    if remarks.added > 0 {
        note(format_args!(
            "added since {past_name}, and kept without --delete-added: {}",
            progress::keys(remarks.added)
        ));
    }

    if remarks.replaced > 0 {
        note(format_args!(
            "created again with another uid, and deleted before the old object returns: {}",
            progress::keys(remarks.replaced)
        ));
    }
    for claim in &remarks.claims {
        note(format_args!(
            "Warning: {claim} was created after {past_name}, and stays, because its deletion \
             could delete its volume"
        ));
    }
}

/// Prints the first of the keys, each after `fate`.
fn name_keys(keys: &[Bytes], fate: &str) {
    for key in keys.iter().take(NAMED_KEYS_MAX) {
        note(format_args!("{fate}: {}", quote(key)));
    }
    if keys.len() > NAMED_KEYS_MAX {
        note(format_args!("{fate}: {} more", keys.len() - NAMED_KEYS_MAX));
    }
}
