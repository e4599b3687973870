//! `mv`: renames keys.

use quorate_tools::keys::copy::Mode;

use super::support::{context::Session, error::CliError, keys::copy::CopyArgs};

/// Rename a key, or all keys below a prefix
///
/// One transaction moves up to 64 keys or 1 MB, so each key always has exactly one of its names.
/// Leases are kept. If another client changes a key meanwhile, the command stops; run it again to
/// move the rest.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    keys: CopyArgs,
}

impl Args {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CliError> {
        self.keys.run(session, Mode::Move).await
    }
}
