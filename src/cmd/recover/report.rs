//! How `recover plan` and `recover apply` report results and errors.

use quorate_core::offline::recovery::RecoveryError;

use crate::cmd::support::{
    error::{CliError, Kind},
    output,
};

/// Converts an error. Its text already includes its causes, so they are not printed again.
pub(crate) fn failure(error: RecoveryError) -> CliError {
    CliError::new(Kind::General, error.to_string())
}

pub(crate) fn print(text: &str) -> Result<(), CliError> {
    output::line(text.trim_end())
}
