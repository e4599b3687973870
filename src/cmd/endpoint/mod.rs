//! `endpoint`: asks each endpoint separately for its health, status or hash.

mod hashkv;
mod health;
mod status;

use super::support::{context::Context, error::CliError};

/// Ask each endpoint about its health, status or hash
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Args {
    /// Ask all members of the cluster
    #[arg(long, global = true)]
    cluster: bool,

    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    Health(health::Args),
    Status(status::Args),
    Hashkv(hashkv::Args),
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        match self.verb {
            Verb::Health(args) => args.run(context, self.cluster).await,
            Verb::Status(args) => args.run(context, self.cluster).await,
            Verb::Hashkv(args) => args.run(context, self.cluster).await,
        }
    }
}
