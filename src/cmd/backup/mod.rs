//! `backup`: continuous backups in an object store. The crate `quorate-backup` does the work.

mod drill;
mod list;
mod remove;
mod restore;
mod run;
mod snapshot_file;
mod verify;

use super::support::{context::Context, error::CliError};

/// Back up each change to an object store, and restore any point in time
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Verb {
    Run(run::Args),
    List(list::Args),
    Restore(Box<restore::Args>),
    Verify(verify::Args),
    Remove(remove::Args),
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        match self {
            Self::Run(args) => Box::pin(args.run(context)).await,
            Self::List(args) => Box::pin(args.run(&context.output()?)).await,
            Self::Restore(args) => Box::pin(args.run(context)).await,
            Self::Verify(args) => Box::pin(args.run(context)).await,
            Self::Remove(args) => Box::pin(args.run(&context.output()?)).await,
        }
    }
}
