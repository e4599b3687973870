//! The output formats of etcdctl's `--write-out`.

use crate::cmd::support::error::{CliError, Kind};

/// An output format, by its name on the command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Simple,
    Fields,
    Json,
    Table,
    Protobuf,
}

impl Format {
    pub(crate) fn by_name(name: &str) -> Option<Self> {
        Some(match name {
            "simple" => Self::Simple,
            "fields" => Self::Fields,
            "json" => Self::Json,
            "table" => Self::Table,
            "protobuf" => Self::Protobuf,
            _ => return None,
        })
    }
}

/// The error of a format that cannot print a reply.
pub(crate) fn unsupported(format: &str) -> CliError {
    CliError::new(
        Kind::Unsupported,
        format!("{format} not supported as output format"),
    )
}
