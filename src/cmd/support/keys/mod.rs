//! What the commands for many keys share, such as `ls`, `cp` and `export`. It uses only etcd's protocol.
//!
//! | module | purpose |
//! |---|---|
//! | [`requests`] | single requests |
//! | [`scan`] | reads a range in pages |
//! | [`children`] | lists one level of the tree of keys |
//! | [`copy`] | copies or renames keys |
//! | [`progress`] | progress bar, rate limit and Ctrl-C |
//! | [`text_diff`] | prints the differences between two values |

pub mod children;
pub mod copy;
pub mod progress;
pub mod requests;
pub mod scan;
pub mod text_diff;

use super::{context::Context, error::CliError};

#[derive(Debug, clap::Subcommand)]
pub enum Verb {
    Ls(crate::cmd::ls::Args),
    Tree(crate::cmd::tree::Args),
    Edit(crate::cmd::edit::Args),
    Cas(crate::cmd::cas::Args),
    /// Copy a key, or all keys below a prefix
    ///
    /// The copies have the values of one revision and the leases of the originals. One transaction copies up to 64 keys or 1 MB.
    Cp(copy::Args),
    /// Rename a key, or all keys below a prefix
    ///
    /// One transaction moves up to 64 keys or 1 MB, so each key always has exactly one of its names. Leases are kept. If another
    /// client changes a key meanwhile, the command stops; run it again to move the rest.
    Mv(copy::Args),
    Log(crate::cmd::log::Args),
    Diff(crate::cmd::diff::Args),
    Wait(crate::cmd::wait::Args),
    Export(crate::cmd::export::Args),
    Import(crate::cmd::import::Args),
}

impl Verb {
    pub async fn run(self, context: &Context) -> Result<(), CliError> {
        let session = &context.session()?;
        session.output.check_rows()?;
        match self {
            Self::Ls(args) => args.run(session).await,
            Self::Tree(args) => args.run(session).await,
            Self::Edit(args) => args.run(session, &context.global.endpoints).await,
            Self::Cas(args) => args.run(session).await,
            Self::Cp(args) => args.run(session, copy::Mode::Copy).await,
            Self::Mv(args) => args.run(session, copy::Mode::Move).await,
            Self::Log(args) => args.run(session).await,
            Self::Diff(args) => args.run(session, &context.global).await,
            Self::Wait(args) => args.run(session).await,
            Self::Export(args) => args.run(session).await,
            Self::Import(args) => args.run(session).await,
        }
    }
}
