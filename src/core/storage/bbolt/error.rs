//! The errors of reading a bbolt file.

use std::io;

/// Why a bbolt file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum BboltError {
    #[error("it is not an etcd database: no bbolt header was found in it")]
    Foreign,
    #[error("it has bbolt format {found}, this program reads format {known}")]
    Version { found: u32, known: u32 },
    #[error("it is cut off: it has {found} bytes, and its header says {expected}")]
    CutOff { found: u64, expected: u64 },
    #[error("it is damaged at page {page} (byte {at}): {detail}")]
    Damaged { page: u64, at: u64, detail: String },
    #[error(
        "it has no SHA-256 at its end: it is not a complete snapshot, or it is a database file"
    )]
    NoDigest,
    #[error("its contents do not match the SHA-256 at its end: it was changed after it was saved")]
    Digest,
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The result of reading a bbolt file.
pub type Result<T, E = BboltError> = std::result::Result<T, E>;
