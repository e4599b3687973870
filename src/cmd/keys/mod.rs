//! Commands for keys that etcdctl does not have. They use only etcd's protocol.
//!
//! | purpose | commands |
//! |---|---|
//! | browse | [`ls`], [`tree`] |
//! | change safely | [`edit`], [`cas`], `cp` and `mv` in [`copy`] |
//! | history | [`log`], [`diff`], [`wait`] |
//! | bulk | [`export`], [`import`] |
//!
//! They share [`requests`] (single requests), [`scan`] (a range in pages), [`children`] (one level
//! of the tree), [`progress`] (bar, rate limit and Ctrl-C) and [`text_diff`].

mod cas;
pub mod children;
mod copy;
mod diff;
mod edit;
mod export;
mod import;
mod log;
mod ls;
pub mod progress;
pub mod requests;
pub mod scan;
mod snapshot_keys;
mod text_diff;
mod tree;
mod wait;

use super::{context::Context, error::CliError};

#[derive(Debug, clap::Subcommand)]
pub enum Verb {
    Ls(ls::Args),
    Tree(tree::Args),
    Edit(edit::Args),
    Cas(cas::Args),
    /// Copy a key, or all keys below a prefix
    ///
    /// The copies have the values of one revision and the leases of the originals. One transaction copies up to 64 keys or 1 MB.
    Cp(copy::Args),
    /// Rename a key, or all keys below a prefix
    ///
    /// One transaction moves up to 64 keys or 1 MB, so each key always has exactly one of its names. Leases are kept. If another
    /// client changes a key meanwhile, the command stops; run it again to move the rest.
    Mv(copy::Args),
    Log(log::Args),
    Diff(diff::Args),
    Wait(wait::Args),
    Export(export::Args),
    Import(import::Args),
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
