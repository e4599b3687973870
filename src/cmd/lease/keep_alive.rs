//! `lease keep-alive`: renews a lease once, or repeatedly until it has expired.

use std::ffi::OsString;

use quorate_client::{
    Retry,
    gotext::Hex16,
    lease_renewal::{renew_once, renew_until_expired},
};
use quorate_command_line::Personality;
use quorate_proto::etcdserverpb::{LeaseKeepAliveRequest, LeaseKeepAliveResponse};

use super::id::lease_id;
use crate::cmd::support::{
    context::Context,
    error::{CliError, Kind},
    output::{self, Format, Reply},
};

/// Keep a lease alive
///
/// Under the name quorate, the end of the lease is an error.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate lease keep-alive [options] <leaseID>")]
pub(crate) struct Args {
    /// Lease, in hexadecimal
    #[arg(value_name = "ID", num_args = 0..)]
    args: Vec<OsString>,

    /// Renew once and exit
    #[arg(long)]
    once: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let [id] = &self.args[..] else {
            return Err(CliError::bad_args(
                "lease keep-alive command needs lease ID as argument",
            ));
        };
        let id = lease_id(id)?;
        let session = context.session()?;
        if self.once {
            let reply = session
                .client
                .call(Retry::Idempotent, LeaseKeepAliveRequest { id }, renew_once)
                .await;
            let reply = reply.map_err(|error| CliError::from(error).with_kind(Kind::Connection))?;
            return session.output.print(Reply::LeaseKeepAlive(&reply));
        }
        session.client.check_reachable().await?;
        let print =
            |reply: &LeaseKeepAliveResponse| session.output.print(Reply::LeaseKeepAlive(reply));
        // etcdctl ignores the command timeout here.
        let mut first_wait = context.global.dial_timeout;
        if context.personality == Personality::Quorate && context.line.has("command-timeout") {
            first_wait = first_wait.max(context.global.command_timeout);
        }
        renew_until_expired(&session.client, id, first_wait, print).await?;
        if context.personality == Personality::Quorate {
            let text = format!(
                "lease {} has expired or was revoked, or no member has renewed it in time",
                Hex16(id)
            );
            return Err(CliError::new(Kind::Connection, text));
        }
        if session.output.format() == Some(Format::Simple) {
            output::line(&format!("lease {} expired or revoked.", Hex16(id)))?;
        }
        Ok(())
    }
}
