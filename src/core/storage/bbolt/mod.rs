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
//! - [`size`] divides rows into leaves, and computes their size
//! - [`writer`] writes a file as a stream
//! - [`digest`] is the SHA-256 that follows a backup's last page
//!
//! All integers are little-endian. Source: bbolt 1.5, `page.go`, `meta.go` and `bucket.go` in
//! `internal/common`.

pub mod digest;
mod error;
mod layout;
mod reader;
mod size;
mod writer;

#[cfg(test)]
mod tests;

pub use error::{BboltError, Result};
pub use reader::{Cursor, Database, ReadAt};
pub(crate) use size::BucketSize;
pub use size::large_leaves_bytes_max;
pub use writer::{Buckets, measure, write, write_with_large_leaves};
