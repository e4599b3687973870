//! `cp`: copies keys.

use quorate_tools::keys::copy::Mode;

use super::support::{context::Session, error::CliError, keys::copy::CopyArgs};

/// Copy a key, or all keys below a prefix
///
/// The copies have the values of one revision and the leases of the originals. One transaction
/// copies up to 64 keys or 1 MB.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    keys: CopyArgs,
}

impl Args {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CliError> {
        self.keys.run(session, Mode::Copy).await
    }
}
