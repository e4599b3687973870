//! `quorate cert`: makes and checks files with certificates, keys and revocation lists.

mod check;
mod issue;
mod revoke;
mod rotate;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

use super::support::error::CliError;

/// Make and check TLS files
///
/// These commands work on files, and only `revoke` and `rotate` connect to servers. A running server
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
    /// Make an authority and the certificates of members and clients, and print their flags
    ///
    /// Without --client it makes one for the user root. The authority is valid for ten years. Only
    /// their owner can read the keys, and no file is overwritten.
    Init(issue::Args),
    /// Add or renew certificates with the authority of `cert init`
    ///
    /// No file is overwritten: renewed files get a number, as in member-a+2.pem. Copy them over the
    /// files that a server uses, and it loads them without a restart.
    Issue(issue::Args),
    Revoke(revoke::Args),
    Rotate(rotate::Args),
    Check(check::Args),
}

impl Cli {
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        match self.verb {
            Verb::Init(args) => args.init(),
            Verb::Issue(args) => args.issue(),
            Verb::Revoke(args) => args.run(),
            Verb::Rotate(args) => args.run(),
            Verb::Check(args) => args.run(),
        }
    }
}
