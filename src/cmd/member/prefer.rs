//! `member prefer`.

use quorate_client::call;
use quorate_proto::storage::{ListPreferredLeadersRequest, PreferredLeaders};

use crate::cmd::support::{context::Context, error::CliError, output::row};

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
            call!(client, Idempotent, storage.set_preferred_leaders(wanted)).await?
        } else {
            let request = ListPreferredLeadersRequest {};
            call!(client, Idempotent, storage.list_preferred_leaders(request)).await?
        };
        let text = if names.is_empty() {
            "No member is preferred as the leader".to_owned()
        } else {
            format!("Preferred as the leader: {}", names.join(", "))
        };
        session.output.result(&text, row!["preferred" => names])
    }
}
