//! `discovery`: manages tokens by which the members of a new cluster find each other.
//!
//! The cluster at `--endpoints` is the discovery service. Any server of etcd's protocol will do.
//! Keys and values are in etcd's own format, so that members of etcd can use a token made here.

mod delete;
mod new;
mod show;
mod token;

use super::support::{context::Context, error::CliError};

/// Create, inspect and delete tokens by which the members of a new cluster find each other
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    New(new::Args),
    Show(show::Args),
    Delete(delete::Args),
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        context.output()?.check_rows()?;
        match self {
            Self::New(args) => args.run(context).await,
            Self::Show(args) => args.run(context).await,
            Self::Delete(args) => args.run(context).await,
        }
    }
}
