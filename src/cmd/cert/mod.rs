//! `quorate cert`: checks files with certificates, keys and revocation lists.

mod check;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

use super::support::error::CliError;

/// Check TLS files
///
/// Checks files before a server uses them, without a connection to a server. A running server
/// reports in its metric quorate_tls_expiry_timestamp_seconds when its files expire.
#[derive(Parser, Debug)]
#[command(
    name = "cert",
    subcommand_required = true,
    arg_required_else_help = true,
    disable_help_subcommand = true
)]
pub(crate) struct Cli {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    Check(check::Args),
}

impl Cli {
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        let Verb::Check(args) = self.verb;
        args.run()
    }
}
