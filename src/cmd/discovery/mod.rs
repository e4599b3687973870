//! `discovery`: manages tokens by which the members of a new cluster find each other.
//!
//! The cluster at `--endpoints` is the discovery service. Any server of etcd's protocol will do.
//! Keys and values are in etcd's own format, so that members of etcd can use a token made here.

mod delete;
mod new;
mod show;

use super::support::{
    context::{Context, Session},
    error::{CliError, Kind},
    key,
};
use quorate_core::startup::discovery::registry;
use std::ffi::OsString;

/// Create, inspect and delete tokens by which the members of a new cluster find each other
#[derive(Clone, Debug, clap::Subcommand)]
pub enum Verb {
    New(new::Args),
    Show(show::Args),
    Delete(delete::Args),
}

impl Verb {
    pub async fn run(self, context: &Context) -> Result<(), CliError> {
        match self {
            Self::New(args) => args.run(context).await,
            Self::Show(args) => args.run(context).await,
            Self::Delete(args) => args.run(context).await,
        }
    }
}

/// The argument of the verbs about one token.
#[derive(Clone, Debug, clap::Args)]
struct TokenArg {
    /// Token of the cluster
    #[arg(value_name = "TOKEN", num_args = 0..)]
    args: Vec<OsString>,
}

/// A token, and the client of its discovery service.
struct TokenSession {
    token: String,
    session: Session,
}

impl TokenArg {
    fn open(&self, context: &Context) -> Result<TokenSession, CliError> {
        let [token] = &self.args[..] else { return Err(CliError::bad_args("discovery token is not provided")) };
        let token = check_token(key::text(token))?;
        Ok(TokenSession { token, session: context.session()? })
    }
}

impl TokenSession {
    /// The error for a token that does not exist.
    fn unknown(&self) -> CliError {
        CliError::new(Kind::General, format!("there is no discovery token {}", self.token))
    }
}

fn check_token(token: String) -> Result<String, CliError> {
    if registry::is_token(&token) {
        return Ok(token);
    }
    Err(CliError::bad_args(format!("{token:?} cannot be a discovery token")).hint("Choose letters, digits and dashes"))
}
