//! `member drain` and `member undrain`.

use quorate_proto::MemberKind;
use quorate_tools::{
    cluster::overview,
    maintenance::drain::{drain, undrain},
};

use crate::cmd::{
    member::id::find_member,
    support::{
        client::each_member::collector,
        context::Context,
        error::{CliError, note},
        output::{Cell, row},
    },
};

/// Move the leadership and the clients away from a member
///
/// The member still votes and stores all writes. It avoids the leadership, even if it is
/// preferred. Clients of gRPC move to their other endpoints, with their watches, leases and waits
/// for locks; a wait goes to the end of its queue. /health and /readyz fail, so that load balancers
/// move the clients of HTTP. Quorate's commands still reach the member, but programs with etcd's Go
/// client do not, so give those several endpoints.
///
/// `member undrain` or a restart ends the drain. The last member that serves is not drained (exit
/// code 7). If the others fail later, a drained member leads and serves until one is back.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate member drain <MEMBER> [options]")]
pub(crate) struct DrainArgs {
    /// Name of the member, or its id in hexadecimal
    #[arg(value_name = "MEMBER")]
    member: String,
}

/// Put a drained member back into service
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate member undrain <MEMBER> [options]")]
pub(crate) struct UndrainArgs {
    /// Name of the member, or its id in hexadecimal
    #[arg(value_name = "MEMBER")]
    member: String,
}

impl DrainArgs {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        set_drained(context, &self.member, true).await
    }
}

impl UndrainArgs {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        set_drained(context, &self.member, false).await
    }
}

async fn set_drained(context: &Context, name: &str, is_on: bool) -> Result<(), CliError> {
    let output = context.output()?;
    output.check_rows()?;
    let mut collector = collector(context)?;
    let view = overview::view(&mut collector).await?;
    let member = find_member(&view, name)?;

    let (is_drained, state) = if !is_on {
        undrain(&collector, &view, member).await?;
        (false, "is in service")
    } else if member.kind() == MemberKind::Witness {
        (false, "is a witness, and needs no drain")
    } else {
        let open = drain(&collector, &view, member).await?;
        if open > 0 {
            note(format_args!(
                "{open} of its connections are still open; `quorate client list` shows them"
            ));
        }
        (true, "is drained")
    };
    let row = row![
        "name" => member.name.as_str(),
        "id" => Cell::member(member.id),
        "drained" => is_drained,
    ];
    output.result(&format!("{} {state}", member.title()), row)
}
