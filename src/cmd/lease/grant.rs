//! `lease grant`.

use std::ffi::OsString;

use quorate_client::{call, gotext::parse_int};
use quorate_proto::etcdserverpb::LeaseGrantRequest;

use crate::cmd::support::{context::Context, error::CliError, key, output::Reply};

/// Grant a lease
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate lease grant <ttl>")]
pub(crate) struct Args {
    /// Time to live, in seconds
    #[arg(value_name = "TTL", num_args = 0..)]
    args: Vec<OsString>,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let [ttl] = &self.args[..] else {
            return Err(CliError::bad_args("lease grant command needs TTL argument"));
        };
        let ttl = parse_int(&key::text(ttl), 10)
            .map_err(|error| CliError::bad_args(format!("bad TTL ({error})")))?;
        let session = context.session()?;
        let request = LeaseGrantRequest { ttl, id: 0 };
        let rpc = call!(session.client, Idempotent, lease.lease_grant(request));
        let reply = rpc.await.map_err(|error| {
            CliError::from(error).wrapped(|text| format!("failed to grant lease ({text})"))
        })?;
        session.output.print(Reply::LeaseGrant(&reply))
    }
}
