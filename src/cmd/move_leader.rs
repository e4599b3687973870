//! `move-leader`: transfers leadership to another member.

use std::ffi::OsString;

use quorate_client::{call, gotext::parse_uint};
use quorate_proto::etcdserverpb::{MoveLeaderRequest, StatusRequest};

use super::{
    member,
    support::{
        args::extensions,
        context::Context,
        error::{CliError, Kind},
        key,
        output::Reply,
    },
};

/// Transfer leadership to another member
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate move-leader <transferee-member-id>")]
pub(crate) struct Args {
    /// Member to become the leader: its id in hexadecimal, or (not as etcdctl) its name
    #[arg(value_name = "MEMBER", num_args = 0..)]
    args: Vec<OsString>,

    /// Print the steps without running them
    #[arg(long, help_heading = extensions::HEADING)]
    dry_run: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let [target] = &self.args[..] else {
            return Err(CliError::bad_args("move-leader command needs 1 argument"));
        };
        let who = key::text(target);
        let parsed = parse_uint(&who, 16).map_err(|error| CliError::caused(Kind::BadArgs, error));
        let to = member::id_of(context, &who, parsed).await?;
        let output = context.output()?;
        if self.dry_run {
            return member::print_step(context, |view| member::move_leader_plan(view, to)).await;
        }
        // Only the leader can transfer leadership, so it must be one of the endpoints.
        for endpoint in &context.global.endpoints {
            let client = context.global.client_of(endpoint)?;
            let status = call!(client, Idempotent, maintenance.status(StatusRequest {})).await?;
            let from = status.leader;
            if status.header.unwrap_or_default().member_id == from {
                let request = MoveLeaderRequest { target_id: to };
                let reply = call!(client, Idempotent, maintenance.move_leader(request)).await?;
                return output.print(Reply::MoveLeader {
                    from,
                    to,
                    reply: &reply,
                });
            }
        }
        let given = context.global.endpoints.join(" ");
        Err(CliError::bad_args(format!(
            "no leader endpoint given at [{given}]"
        )))
    }
}
