//! `snapshot status`.

use std::ffi::OsString;

use crate::cmd::support::{
    backup::{failure, one_path},
    error::CliError,
    output::{Output, Reply},
};
use quorate_core::offline::backup;

/// Print the hash, the revision, the number of keys and the size of a snapshot
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate snapshot status <filename>")]
pub(crate) struct Args {
    /// Snapshot to read
    #[arg(value_name = "FILE", num_args = 0..)]
    args: Vec<OsString>,
}

impl Args {
    pub(crate) fn run(self, output: &Output) -> Result<(), CliError> {
        let status = backup::status(&one_path("snapshot status", &self.args)?).map_err(failure)?;
        output.print(Reply::FileStatus(&status))
    }
}
