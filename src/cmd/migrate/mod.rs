//! `migrate`: moves data from etcd to quorate, and back.

mod export;
mod finish;
mod import;
mod live;

use super::support::{context::Context, error::CliError};

/// Move the data of an etcd cluster to quorate, or back
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    Import(import::Args),
    Export(export::Args),
    Finish(finish::Args),
    Live(Box<live::Args>),
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        match self {
            Self::Import(args) => args.run(&context.output()?),
            Self::Export(args) => args.run(context).await,
            Self::Finish(args) => args.run(context).await,
            Self::Live(args) => Box::pin(args.run(context)).await,
        }
    }
}
