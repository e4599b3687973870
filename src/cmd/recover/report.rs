//! How `recover plan` and `recover apply` report results and errors.

use crate::cmd::support::{
    error::{CliError, Kind},
    output,
};
use clap::ValueEnum;
use quorate_core::offline::recovery::RecoveryError;

/// Output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    Simple,
    Json,
}

/// Converts an error. Its text already includes its causes, so they are not printed again.
pub(crate) fn failure(error: RecoveryError) -> CliError {
    CliError::new(Kind::General, error.to_string())
}

pub(crate) fn print(text: &str) -> Result<(), CliError> {
    output::line(text.trim_end())
}
