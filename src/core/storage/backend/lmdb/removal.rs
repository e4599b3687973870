//! Frees the space of a removed state file in small steps.
//!
//! A file is emptied only if this process has removed it. A count of 0 hard links is no proof,
//! because some file systems report that for every file. A higher count keeps the file intact.

use std::{
    fs::File,
    os::unix::fs::MetadataExt,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use crate::writeback::{STEP_BYTES, empty_in_steps};

/// Tells an open state file that this process has removed or replaced it.
#[derive(Clone, Default)]
pub(crate) struct Removal(Arc<AtomicBool>);

impl Removal {
    pub(crate) fn confirm(&self) {
        self.0.store(true, Ordering::Release);
    }
}

/// Shrinks the file when this is dropped, if its removal is confirmed and it has no other name. No
/// transaction may be open then.
pub(crate) struct GradualRemoval {
    pub file: File,
    pub removal: Removal,
    /// Whether the file system has counted the name under which the file was opened.
    counts_names: bool,
}

impl GradualRemoval {
    pub(super) fn new(file: File) -> Self {
        Self {
            counts_names: file.metadata().is_ok_and(|found| found.nlink() > 0),
            removal: Removal::default(),
            file,
        }
    }

    fn may_shrink(&self) -> bool {
        let is_confirmed = self.removal.0.load(Ordering::Acquire);
        let is_large_and_nameless =
            |found: std::fs::Metadata| found.nlink() == 0 && found.len() > 4 * STEP_BYTES;
        is_confirmed && self.counts_names && self.file.metadata().is_ok_and(is_large_and_nameless)
    }
}

impl Drop for GradualRemoval {
    fn drop(&mut self) {
        if self.may_shrink() {
            empty_in_steps(&self.file);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression: a link count of 0 alone made an orderly stop empty the state file.
    #[test]
    fn only_a_file_that_this_process_has_removed_is_emptied() {
        let named = tempfile::NamedTempFile::new().unwrap();
        named.as_file().set_len(5 * STEP_BYTES).unwrap();
        let open = || GradualRemoval::new(named.as_file().try_clone().unwrap());
        let ours = open();
        let removed_by_another = open();
        ours.removal.confirm();
        assert!(!ours.may_shrink(), "it has another name");

        std::fs::remove_file(named.path()).unwrap();
        let never_counted = open();
        never_counted.removal.confirm();
        assert!(ours.may_shrink());
        assert!(!removed_by_another.may_shrink());
        assert!(!never_counted.may_shrink());
    }
}
