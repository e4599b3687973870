//! What the commands that read or write backup files share.

use super::error::{CliError, Kind};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use quorate_core::offline::backup::BackupError;
use std::{ffi::OsString, path::PathBuf};

/// Returns the only argument, a file or directory.
pub(crate) fn one_path(command: &str, args: &[OsString]) -> Result<PathBuf, CliError> {
    let [path] = args else { return Err(CliError::bad_args(format!("{command} expects one argument, a path"))) };
    if path.is_empty() { Err(CliError::bad_args("the path is empty")) } else { Ok(path.into()) }
}

/// Converts an error. Its text already includes its causes, so they are not printed again.
pub(crate) fn failure(error: BackupError) -> CliError {
    CliError::new(Kind::General, error.to_string())
}

/// A progress bar for bytes. It is shown if standard error is a terminal.
pub(crate) fn progress_bar(title: &'static str) -> ProgressBar {
    let style = ProgressStyle::with_template("{msg} {wide_bar} {bytes}/{total_bytes} {bytes_per_sec} {eta}");
    ProgressBar::with_draw_target(Some(0), ProgressDrawTarget::stderr())
        .with_style(style.expect("the template is a constant that parses"))
        .with_message(title)
}
