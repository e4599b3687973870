//! The connection between the store and the hub: history to read, and whether revisions are wanted.

use bytes::Bytes;
use quorate_state::{
    key_range::KeyRange,
    mvcc::{RevisionChanges, RevisionPart, Revisions},
};

use crate::sync::atomic::{AtomicBool, Ordering};

/// Why history could not be read.
#[derive(Debug)]
pub enum HistoryError {
    /// History below this revision is gone.
    Compacted { compact_revision: i64 },
    /// The backend failed; the member is about to stop.
    Fault(String),
}

/// The part of the store that the hub uses: history, and values before a change.
pub trait History: Send + Sync + 'static {
    /// The newest readable revision.
    fn current_revision(&self) -> i64;
    /// The lowest readable revision, or -1 if nothing was ever compacted.
    fn compact_revision(&self) -> i64;
    /// Returns whole revisions of `[from, to]` in order. Stops after about `bytes_max` of records,
    /// or before a revision that is too large to read at once. The result is empty if that is the
    /// first revision, or if the range has none.
    ///
    /// # Errors
    /// [`HistoryError::Compacted`] if `from` is below the compact revision, and
    /// [`HistoryError::Fault`] if the state file cannot be read or is damaged.
    fn read(&self, from: i64, to: i64, bytes_max: usize) -> Result<Revisions, HistoryError>;
    /// Like [`Self::read`], but returns only the changes of `keys`, and the revision up to which
    /// they are complete. `None` if there are too many to search them.
    ///
    /// # Errors
    /// The same as for [`Self::read`].
    fn search(
        &self,
        keys: &KeyRange,
        from: i64,
        to: i64,
        bytes_max: usize,
    ) -> Result<Option<(Revisions, i64)>, HistoryError>;
    /// Reads a small part of one revision, from sub-revision `sub` on, and returns
    /// the changes of `keys` among them.
    ///
    /// # Errors
    /// The same as for [`Self::read`].
    fn read_part(
        &self,
        keys: &KeyRange,
        revision: i64,
        sub: u32,
    ) -> Result<RevisionPart, HistoryError>;
    /// Reads the keys that the large deletes of a new revision lack. They stay pending if a snapshot
    /// has replaced the store since then.
    ///
    /// # Errors
    /// If the state file cannot be read or is damaged.
    fn read_keys_of_deletes(&self, written: &RevisionChanges) -> Result<(), WatchFault>;
    /// Returns the record that `key` had before main revision `before`, even if it is compacted.
    /// `None` if it had none, or a sweep has deleted it.
    ///
    /// # Errors
    /// If the state file cannot be read or is damaged.
    fn previous(&self, key: &[u8], before: i64) -> Result<Option<Bytes>, WatchFault>;
    /// Announces calls of [`Self::previous`] with these keys and revisions, so that a disk can read
    /// their records together, up to about `bytes_max`. It need not use all `changes`.
    ///
    /// # Errors
    /// If the state file cannot be read or is damaged.
    fn expect_previous(
        &self,
        changes: &mut dyn Iterator<Item = (Bytes, i64)>,
        bytes_max: usize,
    ) -> Result<(), WatchFault>;
}

/// The backend failed. The member is about to stop, and no watcher may be sent anything further.
#[derive(Debug, thiserror::Error)]
#[error("watch history is unreadable: {0}")]
pub struct WatchFault(pub String);

/// Whether there are any watchers. A member without watchers need not pass revisions to the hub.
#[derive(Debug, Default)]
pub struct Interest(AtomicBool);

impl Interest {
    /// Whether the hub needs new revisions. Must be called *after* a revision was made readable.
    pub fn any(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }

    pub(super) fn set(&self, any: bool) {
        self.0.store(any, Ordering::SeqCst);
    }
}
