//! `endpoint hashkv`.

use quorate_client::call;
use quorate_proto::etcdserverpb::HashKvRequest;

use crate::cmd::support::{
    args::unused_args::UnusedArgs,
    client::endpoints::{check_none_is_empty, endpoints},
    context::Context,
    error::{CliError, note},
    output::Reply,
    point::Point,
};

/// Print the hash of the history at each endpoint
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate endpoint hashkv [options]")]
pub(crate) struct Args {
    /// Newest revision or time to hash, 0 for the current revision
    #[arg(long, value_name = "REVISION", default_value = "0", value_parser = Point::of_go_flag)]
    rev: Point,

    #[command(flatten)]
    unused: UnusedArgs,
}

impl Args {
    pub(crate) async fn run(self, context: &Context, cluster: bool) -> Result<(), CliError> {
        let output = context.output()?;
        let mut list = Vec::new();
        let mut failure = None;
        let endpoints = endpoints(context, cluster).await?;
        // All members must hash the same revision.
        let revision = match endpoints.first() {
            Some((_, client)) => self.rev.revision(client).await?,
            None => 0,
        };
        for (endpoint, client) in endpoints {
            let request = HashKvRequest { revision };
            match call!(client, Idempotent, maintenance.hash_kv(request)).await {
                Ok(reply) => list.push((endpoint, reply)),
                Err(error) => {
                    note(format_args!(
                        "Failed to get the hash of endpoint {endpoint} ({error})"
                    ));
                    failure = Some(error);
                }
            }
        }
        output.print(Reply::HashKv(&list))?;
        match failure {
            Some(error) => Err(error.into()),
            None => Ok(check_none_is_empty(context, cluster)?),
        }
    }
}
