//! `alarm`: lists and disarms the alarms that members have raised.

mod disarm;
mod list;

pub(crate) use list::alarms;

use super::support::{context::Context, error::CliError};

/// List and disarm alarms
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    List(list::Args),
    Disarm(disarm::Args),
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        match self {
            Self::List(args) => args.run(context).await,
            Self::Disarm(args) => args.run(context).await,
        }
    }
}
