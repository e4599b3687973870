//! The output formats of etcdctl's `--write-out`.

use crate::PrintError;

/// An output format, by its name on the command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Simple,
    Fields,
    Json,
    Table,
    Protobuf,
}

impl Format {
    pub fn by_name(name: &str) -> Option<Self> {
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
pub(crate) fn unsupported(format: &'static str) -> PrintError {
    PrintError::Unsupported(format)
}
