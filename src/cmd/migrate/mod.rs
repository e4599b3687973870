//! `migrate`: moves a cluster or its data from etcd to quorate, and back.

mod checks;
mod export;
mod finish;
mod guide;
mod import;

use super::support::{context::Context, error::CliError};

/// Move a cluster or its data from etcd to quorate, or back
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    Check(guide::Check),
    Status(guide::Status),
    Finish(finish::Args),
    Import(import::Args),
    Export(export::Args),
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        match self {
            Self::Check(args) => Box::pin(args.run(context)).await,
            Self::Status(args) => Box::pin(args.run(context)).await,
            Self::Finish(args) => Box::pin(args.run(context)).await,
            Self::Import(args) => args.run(&context.output()?),
            Self::Export(args) => args.run(context).await,
        }
    }
}
