//! `ls`: lists one level of the tree of keys.

use std::ffi::OsString;

use quorate_tools::keys::children::Children;

use super::support::{
    context::Session, error::CliError, key, keys::children::child_row, point::Point,
};

/// List the keys and directories below a prefix, with counts
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Directory to list; the final / is optional
    prefix: Option<OsString>,

    /// Revision or time to read at, 0 for the newest
    #[arg(long, value_name = "REVISION", default_value = "0")]
    rev: Point,
}

impl Args {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CliError> {
        let mut children = Children::of_directory(
            &session.client,
            &key::bytes(self.prefix.unwrap_or_default()),
            self.rev.revision(&session.client).await?,
        )
        .await?;
        let mut list = session.output.list();
        while let Some(child) = children.next().await? {
            list.push(child_row(&child))?;
        }
        list.end()
    }
}
