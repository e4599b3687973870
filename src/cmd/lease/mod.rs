//! `lease`: grants, renews, lists and revokes leases.

mod grant;
mod id;
mod keep_alive;
mod list;
mod revoke;
mod timetolive;

pub(crate) use quorate_client::lease_renewal::renew_until_expired;

use super::support::{context::Context, error::CliError};

/// Grant, renew, list and revoke leases
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    Grant(grant::Args),
    Revoke(revoke::Args),
    Timetolive(timetolive::Args),
    List(list::Args),
    KeepAlive(keep_alive::Args),
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        match self {
            Self::Grant(args) => args.run(context).await,
            Self::Revoke(args) => args.run(context).await,
            Self::Timetolive(args) => args.run(context).await,
            Self::List(args) => args.run(context).await,
            Self::KeepAlive(args) => args.run(context).await,
        }
    }
}
