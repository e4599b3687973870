//! Reads the records of a backup.

use std::path::Path;

use quorate_state::etcd::for_each_record;

use super::file::open;
use crate::error::{OfflineError, at};

/// Calls `each` with each encoded record of a backup, in the order of revisions, until it returns
/// `false`. The file is read page by page, so it need not fit into memory.
///
/// # Errors
/// The file cannot be read, or is not a valid backup. Its checksum is not checked.
pub fn records(path: &Path, each: impl FnMut(&[u8]) -> bool) -> Result<(), OfflineError> {
    for_each_record(&open(path, false)?, each).map_err(at(path))
}
