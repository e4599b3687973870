//! Reads and writes bbolt files, the format of etcd's database and of backups.
//!
//! A file is an array of pages. Pages 0 and 1 name the root page. From there, branch pages lead to
//! leaf pages with keys and values in order. The root's values are buckets: separate trees.
//!
//! ```text
//!  meta 0 ─┐
//!  meta 1 ─┴► root ──► bucket "alarm" ──► leaf
//!                 └──► bucket "key" ────► branch ──► leaf, leaf, leaf
//! ```
//!
//! - [`layout`] has the bytes of pages
//! - [`reader`] reads a file, and reports damage with its place
//! - [`writer`] writes a file as a stream
//! - [`digest`] is the SHA-256 that follows a backup's last page
//!
//! All integers are little-endian. Source: bbolt 1.5, `page.go`, `meta.go` and `bucket.go` in
//! `internal/common`.

pub mod digest;
mod layout;
mod reader;
mod writer;

#[cfg(test)]
mod tests;

use std::io;

pub use reader::{Cursor, Database, ReadAt};
pub use writer::{Buckets, measure, write};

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
    #[error("it has no SHA-256 at its end: it is not a complete snapshot, or it is a database file")]
    NoDigest,
    #[error("its contents do not match the SHA-256 at its end: it was changed after it was saved")]
    Digest,
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The result of reading a bbolt file.
pub type Result<T, E = BboltError> = std::result::Result<T, E>;
