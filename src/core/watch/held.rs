//! Keeps new revisions in memory while the watchers of a large one catch up.
//!
//! These watchers were synced, and etcd 3.7 would have queued their events at once. So a compaction
//! right after a large delete must not cancel them. They read from here what it has removed.

use std::{collections::VecDeque, sync::Arc};

use quorate_state::{
    key_range::KeyRange,
    mvcc::{RevisionChanges, RevisionPart, Revisions},
};

/// A part covers at most this many changes, and ends at this many bytes.
const PART_CHANGES: usize = 1000;
const PART_BYTES: usize = 1024 * 1024;
/// Each revision counts as this many bytes more.
const REVISION_OVERHEAD_BYTES: usize = 256;

/// Consecutive revisions up to that of the hub, or none.
pub(super) struct HeldRevisions {
    revisions: VecDeque<Arc<RevisionChanges>>,
    /// The size of all revisions but the first, which the limit for deletes has allowed.
    bytes: usize,
    /// Above this, all are dropped. Their watchers are then as slow as any that read history.
    bytes_max: usize,
}

impl HeldRevisions {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self {
            revisions: VecDeque::new(),
            bytes: 0,
            bytes_max,
        }
    }

    /// Takes the next revision of the hub. It is held if an earlier one is, or if it `is_deferred`
    /// for some synced watchers.
    pub(super) fn add(&mut self, next: &Arc<RevisionChanges>, is_deferred: bool) {
        if let Some(last) = self.revisions.back() {
            assert_eq!(next.revision, last.revision + 1, "no revision is left out");
            self.bytes += size_of_revision(next) + REVISION_OVERHEAD_BYTES;
        }
        if self.bytes > self.bytes_max {
            self.clear();
        }
        if is_deferred || !self.revisions.is_empty() {
            self.revisions.push_back(Arc::clone(next));
        }
    }

    pub(super) fn clear(&mut self) {
        *self = Self::new(self.bytes_max);
    }

    /// Returns the lowest revision that is held.
    pub(super) fn first(&self) -> Option<i64> {
        self.revisions.front().map(|first| first.revision)
    }

    pub(super) fn contains(&self, revision: i64) -> bool {
        self.position(revision).is_some()
    }

    /// Returns the revisions from `from` on that have at most `bytes_max` together.
    pub(super) fn read(&self, from: i64, bytes_max: usize) -> Revisions {
        let first = self.position(from).unwrap_or(self.revisions.len());
        let mut bytes = 0;
        let fitting = self.revisions.range(first..).take_while(|next| {
            bytes += size_of_revision(next);
            bytes <= bytes_max
        });
        fitting.cloned().collect()
    }

    /// Like [`History::read_part`](crate::History::read_part). `None` if `revision` is not held.
    pub(super) fn read_part(
        &self,
        keys: &KeyRange,
        revision: i64,
        sub: u32,
    ) -> Option<RevisionPart> {
        let changes = &self.revisions[self.position(revision)?].changes;
        let mut part = RevisionPart::default();
        let mut bytes = 0;
        for (read, at) in (sub as usize..changes.count()).enumerate() {
            if read == PART_CHANGES || bytes > PART_BYTES {
                part.next_sub = Some(at as u32);
                break;
            }
            let change = changes.get(at);
            bytes += change.record.len();
            if keys.contains(&change.key) {
                part.changes.push(change.into_owned());
            }
        }
        Some(part)
    }

    fn position(&self, revision: i64) -> Option<usize> {
        let at = usize::try_from(revision - self.first()?).ok()?;
        (at < self.revisions.len()).then_some(at)
    }
}

fn size_of_revision(revision: &RevisionChanges) -> usize {
    revision.changes.single_bytes() + revision.changes.deleted_bytes()
}
