//! `lease list`.

use quorate_client::call;
use quorate_proto::etcdserverpb::LeaseLeasesRequest;

use crate::cmd::support::{
    args::unused_args::UnusedArgs,
    context::Context,
    error::{CliError, Kind},
    output::Reply,
};

/// List all leases
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate lease list")]
pub(crate) struct Args {
    #[command(flatten)]
    unused: UnusedArgs,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let session = context.session()?;
        let rpc = call!(
            session.client,
            Idempotent,
            lease.lease_leases(LeaseLeasesRequest {})
        );
        let reply = rpc
            .await
            .map_err(|error| CliError::from(error).with_kind(Kind::Connection))?;
        session.output.print(Reply::LeaseList(&reply))
    }
}
