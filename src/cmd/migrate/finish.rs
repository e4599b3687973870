//! `migrate finish`.

use quorate_proto::storage::EndEtcdModeRequest;

use crate::cmd::support::{
    client::{Retry, own_call_error},
    context::Context,
    error::CliError,
    output,
};

/// Close the way back to etcd, after the members have converted its directories
///
/// A converted cluster is in etcd mode: it keeps etcd's cluster version, refuses what etcd lacks, and each member can go back with
/// `quorate migrate export --in-place`. This command ends that mode for the whole cluster. Each member then removes the files that it
/// has kept from etcd. The command can be repeated.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate migrate finish [options]")]
pub(crate) struct Args;

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let client = context.session()?.client;
        let ended = client
            .call(Retry::Idempotent, EndEtcdModeRequest {}, async |connection, request| {
                connection.storage().end_etcd_mode(request).await
            })
            .await
            .map_err(own_call_error)?;
        output::line(if ended.was_on { "The cluster has left etcd mode" } else { "The cluster is not in etcd mode" })
    }
}
