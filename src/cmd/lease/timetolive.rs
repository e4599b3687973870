//! `lease timetolive`.

use std::ffi::OsString;

use quorate_client::call;
use quorate_proto::etcdserverpb::LeaseTimeToLiveRequest;

use super::id::lease_id;
use crate::cmd::support::{
    context::Context,
    error::{CliError, Kind},
    output::Reply,
};

/// Print the remaining time to live of a lease
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate lease timetolive <leaseID> [options]")]
pub(crate) struct Args {
    /// Lease, in hexadecimal
    #[arg(value_name = "ID", num_args = 0..)]
    args: Vec<OsString>,

    /// Get the keys attached to the lease, too
    #[arg(long)]
    keys: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let [id] = &self.args[..] else {
            return Err(CliError::bad_args(
                "lease timetolive command needs lease ID as argument",
            ));
        };
        let request = LeaseTimeToLiveRequest {
            id: lease_id(id)?,
            keys: self.keys,
        };
        let session = context.session()?;
        let rpc = call!(
            session.client,
            Idempotent,
            lease.lease_time_to_live(request)
        );
        let reply = rpc
            .await
            .map_err(|error| CliError::from(error).with_kind(Kind::Connection))?;
        session.output.print(Reply::LeaseTimeToLive {
            reply: &reply,
            keys: self.keys,
        })
    }
}
