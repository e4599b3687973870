//! `snapshot hashkv`.

use std::{ffi::OsString, path::Path};

use quorate_core::offline::etcd_files;

use crate::cmd::support::{
    backup::{failure, one_path, warn_if_lagging},
    context::Context,
    error::CliError,
    output::{Output, Reply},
    point::Point,
    snapshot_file::{IdentityArgs, with_file},
    source::{
        flags::{Revisions, SourceFlags},
        opened::Source,
    },
};

/// Print the hash of the history in a snapshot, which `endpoint hashkv` prints for a server
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate snapshot hashkv [options] <filename>")]
pub(crate) struct Args {
    /// Snapshot to read: a file, - for standard input, or a URL that begins with s3://, gs:// or az://
    #[arg(value_name = "FILE", num_args = 0..)]
    pub args: Vec<OsString>,

    #[command(flatten)]
    identity: IdentityArgs,

    /// Newest revision or time to hash, 0 for the last one
    #[arg(long, value_name = "REVISION", default_value = "0", value_parser = Point::of_go_flag)]
    rev: Point,
}

impl Args {
    /// Replaces a time by its revision in the snapshot. Standard input cannot be read twice for that.
    pub(crate) async fn with_revision(mut self, context: &Context) -> Result<Self, CliError> {
        let place = one_path("snapshot hashkv", &self.args)?;
        if matches!(self.rev, Point::Time(_)) && place != Path::new("-") {
            let flags = SourceFlags {
                identity: self.identity.files.clone(),
                ..SourceFlags::default()
            };
            let source = Box::pin(Source::open(&place, flags, Revisions::Last)).await?;
            let client = source.client(&context.global, Revisions::Last).await?;
            self.rev = Point::Revision(self.rev.revision(&client).await?);
        }
        Ok(self)
    }

    pub(crate) async fn run(self, output: &Output) -> Result<(), CliError> {
        let place = one_path("snapshot hashkv", &self.args)?;
        let revision = self.rev.number("this form of hashkv")?;
        let hash = with_file(place, &self.identity.files, |path| {
            let hash = etcd_files::hash_kv(&path, revision).map_err(failure)?;
            warn_if_lagging(&path);
            Ok(hash)
        })
        .await?;
        output.print(Reply::FileHash(&hash))
    }
}
