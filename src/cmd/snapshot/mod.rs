//! `snapshot`: saves backups and works with their files. Only `save` connects to a server.

mod download;
pub(crate) mod hashkv;
mod new_member;
pub(crate) mod restore;
mod save;
mod saving;
pub(crate) mod status;

pub(crate) use download::Format;
pub(crate) use new_member::NewMemberArgs;
pub(crate) use saving::Saving;

use super::support::{context::Context, error::CliError};

/// Save the data of a cluster to a file, and make a new cluster from it
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    Save(save::Args),
    Status(status::Args),
    Hashkv(hashkv::Args),
    Restore(restore::Args),
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        match self {
            Self::Save(args) => args.run(context).await,
            Self::Status(args) => args.run(&context.output()?).await,
            Self::Hashkv(args) => {
                let output = context.output()?;
                args.with_revision(context).await?.run(&output).await
            }
            Self::Restore(args) => args.run(&context.output()?, context.personality).await,
        }
    }
}
