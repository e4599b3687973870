//! Why the log of an etcd member cannot be read.

use std::io;

/// What an operator can do about a damaged log.
const REMEDY: &str = "replace this member, or import another one";

/// Why a log cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum EtcdLogError {
    #[error("{path}: {source}")]
    Io { path: String, source: io::Error },
    #[error("write-ahead log {path} has no files")]
    Empty { path: String },
    #[error("write-ahead log {path} lacks the file with number {number:x}; {REMEDY}")]
    MissingFile { path: String, number: u64 },
    #[error("write-ahead log {path} is damaged at byte {at}: {detail}; {REMEDY}")]
    Damaged {
        path: String,
        at: usize,
        detail: String,
    },
    #[error("write-ahead log {path} lacks the entries between {applied} and {found}; {REMEDY}")]
    Gap {
        path: String,
        found: u64,
        applied: u64,
    },
    #[error(
        "write-ahead log {path} is damaged: it ends with entry {last}, but the member has had \
         entry {applied}; {REMEDY}"
    )]
    TooShort {
        path: String,
        last: u64,
        applied: u64,
    },
}

pub(super) type Result<T> = std::result::Result<T, EtcdLogError>;
