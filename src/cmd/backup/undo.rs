//! `backup restore --into-cluster`: shows the differences, asks, and reports what was written.

use quorate_backup::{
    Rebuilt,
    undo::{Comparison, Plan, Remarks, Undo, Writer},
};
use quorate_client::Client;

use crate::cmd::support::{
    context::Session,
    error::{CliError, Kind, note},
    keys::{progress, text_diff},
    terminal::confirm,
};

/// What the command shows and asks.
pub(super) struct Dialogue {
    pub shows_values: bool,
    pub is_dry: bool,
    /// Whether the changes need a confirmation.
    pub asks: bool,
}

impl Dialogue {
    pub(super) async fn run(
        self,
        session: &Session,
        undo: &Undo,
        rebuilt: Rebuilt,
    ) -> Result<(), CliError> {
        let Session { client, output } = session;
        let mut comparison = Comparison::start(client, undo, rebuilt).await?;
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
        explain(&comparison.remarks);
        let plan = comparison.into_plan().await?;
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

        if plan.left_out_objects > 0 {
            let text = format!("objects that are left out: {}", plan.left_out_objects);
            let hint = format!(
                "Create them again with kubectl. Or remove the cause that each warning names, and \
                 {}.",
                plan.rerun
            );
            return Err(CliError::new(Kind::Unmet, text).hint(hint));
        }
        Ok(())
    }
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
fn explain(remarks: &Remarks) {
    if remarks.expired > 0 {
        note(format_args!(
            "not restored, because the TTL of that restore point has ended: {}",
            progress::keys(remarks.expired)
        ));
    }
    if remarks.added > 0 {
        note(format_args!(
            "added since that restore point, and kept without --delete-added: {}",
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
            "Warning: {claim} was created after that restore point, and stays, because its deletion \
             could delete its volume"
        ));
    }
}
