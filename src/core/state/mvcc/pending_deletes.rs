//! Reads the keys of a large delete after it was applied.
//!
//! All other writes wait while a delete is applied. Reading a million keys from an index that is not
//! cached takes seconds, but the index can count them at once. So apply leaves the list of the keys
//! *pending*. The first thread that needs them scans the range at the revision before the delete.
//!
//! That revision is not swept meanwhile, even if it is compacted. A sweep begins only when the state
//! file has its compaction, and the flush that writes the delete has read its keys.

use quorate_storage::backend::{
    BackendError, Generation, KeyListBuilder, RangeDelete, Result, Table, index::IndexTree,
};

use super::{event::RevisionChanges, store::MvccStore, view::View};
use crate::key_range::KeyRange;

impl MvccStore {
    /// Reads the keys that the large deletes of a revision lack. They stay
    /// [pending](super::ChangeList::is_pending) if a snapshot has replaced the store since then.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn read_keys_of_deletes(&self, written: &RevisionChanges) -> Result<()> {
        if !written.changes.is_pending() {
            return Ok(());
        }
        let view = View::new(self.backend().state(), written.revision);
        view.read_deleted_keys(|delete| delete.main == written.revision)
    }
}

impl View {
    /// Reads the keys that the `wanted` deletes lack, up to the view's revision.
    pub(crate) fn read_deleted_keys(&self, wanted: impl Fn(&RangeDelete) -> bool) -> Result<()> {
        self.pending_deletes()
            .filter(|delete| wanted(delete))
            .try_for_each(|delete| self.read_keys_of(delete))
    }

    /// Returns the deletes up to the view's revision that lack their keys.
    pub(super) fn pending_deletes(&self) -> impl Iterator<Item = &RangeDelete> {
        self.generations()
            .flat_map(|generation| self.pending_deletes_of(generation))
    }

    /// Like [`Self::pending_deletes`], for one generation. They are in the order of their revisions.
    pub(super) fn pending_deletes_of<'a>(
        &self,
        generation: &'a Generation,
    ) -> impl Iterator<Item = &'a RangeDelete> {
        generation
            .deletes()
            .filter(|delete| delete.first <= self.upper() && delete.keys.is_pending())
    }

    /// Reads the keys of a delete of the view's generations, unless it has them.
    pub(super) fn read_keys_of(&self, delete: &RangeDelete) -> Result<()> {
        delete.keys.fill(|| {
            let start = delete.start.clone();
            let range = match delete.end.clone() {
                Some(end) => KeyRange::Between(start, end),
                None => KeyRange::From(start),
            };
            let mut keys = KeyListBuilder::default();
            let mut scan = self.scan_at(&range, delete.main - 1, usize::MAX)?;
            while let Some((key, _)) = scan.next_key()? {
                keys.push(key);
            }
            if keys.totals() != delete.keys.totals() {
                // A summary does not describe its leaves.
                let root = (IndexTree::Current as u64).to_be_bytes();
                return Err(BackendError::damaged(Table::Node, &root));
            }
            Ok(keys)
        })
    }
}
