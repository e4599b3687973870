//! The error of the crate.

/// Why a benchmark has produced no results: a wrong setting, a failed connection, or a failed
/// preparation. Its text and its chain of sources are meant for the user.
///
/// A failed request is no such error. It is counted in the report.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct Error(#[from] anyhow::Error);

impl Error {
    pub(crate) fn new(text: impl Into<String>) -> Self {
        Self(anyhow::Error::msg(text.into()))
    }
}
