//! Why a file of keys is refused.

use std::io;

/// Why a file of keys is refused. No text repeats a value, which may be secret.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("line {line}: {reason}")]
    Invalid { line: usize, reason: String },
    #[error("the input is empty; check that the command which wrote it has succeeded")]
    Empty,
    #[error(
        "the export is cut: its last line is missing. If lines were removed on purpose, pass it \
         through `jq -c .`"
    )]
    Cut,
    #[error("the input is a table, which does not show exact values; use export, or get -o csv")]
    Table,
    #[error(
        "the first line begins neither JSON nor a YAML list, and no line has the titles key and \
         value, as CSV needs them; remove any text before the data, or add the titles"
    )]
    UnknownFormat,
}

impl ReadError {
    /// Returns a function that adds the line to a reason.
    pub(super) fn at(line: usize) -> impl Fn(String) -> Self {
        move |reason| Self::Invalid { line, reason }
    }
}
