//! `snapshot`: saves snapshots, and works with their files. Only `save` connects to a server.

pub mod hashkv;
mod new_member;
pub mod restore;
mod save;
pub mod status;

use std::{ffi::OsString, path::PathBuf};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

pub use new_member::NewMember;
pub use save::save;

use super::support::{
    context::Context,
    error::{CliError, Kind},
};
use quorate_core::offline::backup::BackupError;

/// Save the data of a cluster to a file, and make a new cluster from it
#[derive(Clone, Debug, clap::Subcommand)]
pub enum Verb {
    Save(save::Args),
    Status(status::Args),
    Hashkv(hashkv::Args),
    Restore(restore::Args),
}

impl Verb {
    pub async fn run(self, context: &Context) -> Result<(), CliError> {
        match self {
            Self::Save(args) => args.run(context).await,
            Self::Status(args) => args.run(&context.output()?),
            Self::Hashkv(args) => args.run(&context.output()?),
            Self::Restore(args) => args.run(&context.output()?),
        }
    }
}

/// Returns the only argument, a file or directory.
pub fn one_path(command: &str, args: &[OsString]) -> Result<PathBuf, CliError> {
    let [path] = args else { return Err(CliError::bad_args(format!("{command} expects one argument, a path"))) };
    if path.is_empty() { Err(CliError::bad_args("the path is empty")) } else { Ok(path.into()) }
}

/// The texts of these errors include their causes.
pub fn failure(error: BackupError) -> CliError {
    CliError::new(Kind::General, error.to_string())
}

/// A progress bar for bytes. It is shown if standard error is a terminal.
fn progress_bar(title: &'static str) -> ProgressBar {
    let style = ProgressStyle::with_template("{msg} {wide_bar} {bytes}/{total_bytes} {bytes_per_sec} {eta}");
    ProgressBar::with_draw_target(Some(0), ProgressDrawTarget::stderr())
        .with_style(style.expect("the template is a constant that parses"))
        .with_message(title)
}
