//! `member prefer`.

use quorate_client::{Client, Error, call};
use quorate_proto::storage::{ListPreferredLeadersRequest, PreferredLeaders};
use tonic::Code;

use crate::cmd::support::{
    client::own_call_error,
    context::Context,
    error::{CliError, note},
    output::row,
};

/// Name the members that should lead, or show them
///
/// A leader that is not named transfers its leadership to a named member, when that has been
/// healthy for 10 election timeouts. The time doubles with each further transfer, so a member that
/// keeps failing causes few of them. Elections ignore the preference.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate member prefer [NAME...] [options]")]
pub(crate) struct Args {
    /// Names of full members; they replace the present ones
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Prefer no member
    #[arg(long, conflicts_with = "names")]
    none: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let session = context.session()?;
        session.output.check_rows()?;
        let client = &session.client;
        let PreferredLeaders { names } = if self.none || !self.names.is_empty() {
            let wanted = PreferredLeaders { names: self.names };
            call!(client, Idempotent, storage.set_preferred_leaders(wanted)).await
        } else {
            let request = ListPreferredLeadersRequest {};
            call!(client, Idempotent, storage.list_preferred_leaders(request)).await
        }
        .map_err(own_call_error)?;
        let text = if names.is_empty() {
            "No member is preferred as the leader".to_owned()
        } else {
            format!("Preferred as the leader: {}", names.join(", "))
        };
        session.output.result(&text, row!["preferred" => names])
    }
}

/// Makes the member `new` a preferred leader instead of `old`, if that was one.
pub(super) async fn pass_on(client: &Client, old: &str, new: &str) -> Result<(), Error> {
    let request = ListPreferredLeadersRequest {};
    let listed = call!(client, Idempotent, storage.list_preferred_leaders(request)).await;
    let mut preferred = match listed {
        Err(error) if error.code() == Code::Unimplemented => return Ok(()),
        listed => listed?,
    };
    if let Some(name) = preferred
        .names
        .iter_mut()
        .find(|it| *it == old && old != new)
    {
        new.clone_into(name);
        call!(client, Idempotent, storage.set_preferred_leaders(preferred)).await?;
        note(format_args!(
            "{new} is preferred as the leader, as {old} was"
        ));
    }
    Ok(())
}
