//! The error for a mistake in a statement.

use crate::cmd::support::error::{CliError, Kind};

pub(crate) fn invalid(text: impl Into<String>) -> CliError {
    CliError::new(Kind::InvalidInput, text)
}
