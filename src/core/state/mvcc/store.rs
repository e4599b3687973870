//! The store: the backend, and the current and compact revisions, which decide what can be read.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_storage::{
    backend::{
        Backend, BackendError, Durable, DurableRead, Result, Table, etcd_record_bytes, table::meta,
    },
    revision::Revision,
};

use super::view::View;
use crate::{
    key_range::KeyRange,
    sync::{
        self,
        atomic::{AtomicI64, Ordering},
    },
};

/// Why a revision can't be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RevisionRefusal {
    /// It is below the compact revision.
    Compacted,
    /// It does not exist yet.
    Future,
}

/// The revision of an empty store, as in etcd's `server/storage/mvcc/kvstore.go`.
const REVISION_FIRST: i64 = 1;
/// The compact revision if nothing was ever compacted. Clients see it in the response to `HashKV`.
const NEVER_COMPACTED: i64 = -1;
/// Size of a delete on disk, besides three times the size of its key.
const KEPT_DELETE_BYTES: usize = 200;
/// How often a read of the current revision is repeated because a compaction overtook it.
const READ_ATTEMPTS: usize = 100;

/// The versioned store, shared by the apply thread and readers.
pub struct MvccStore {
    backend: Arc<Backend>,
    current: AtomicI64,
    compact: AtomicI64,
    /// Held while both revisions are raised. A reader that finds the compact revision above the
    /// current one waits for this lock, and reads the current one again.
    replacing: sync::Mutex<()>,
    /// Caches [`Self::bytes_of_kept_deletes`]: a compact revision, and the result for it.
    kept_deletes: Mutex<(i64, KeptDeletes)>,
}

impl MvccStore {
    /// Opens the store and reads its revisions from the backend.
    ///
    /// # Errors
    /// If the state file cannot be read, or a stored revision is damaged.
    pub fn open(backend: Arc<Backend>) -> Result<Self> {
        let StoredRevisions {
            current, compact, ..
        } = StoredRevisions::read(backend.state().durable.read()?.as_ref())?;
        let current = AtomicI64::new(current);
        let compact = AtomicI64::new(compact);
        Ok(Self {
            backend,
            current,
            compact,
            replacing: sync::Mutex::default(),
            kept_deletes: Mutex::new((NEVER_COMPACTED, KeptDeletes::default())),
        })
    }

    /// Replaces contents and revisions by those of a received snapshot.
    ///
    /// # Errors
    /// If the snapshot cannot be read, or a stored revision in it is damaged. An error changes
    /// nothing.
    pub fn replace(&self, durable: Arc<dyn Durable>) -> Result<()> {
        let StoredRevisions {
            current, compact, ..
        } = StoredRevisions::read(durable.read()?.as_ref())?;
        // The compact revision is set first, so that a reader that began below it notices. The
        // current revision is set last, so that a reader at it has the new contents.
        let mut guard = None;
        self.backend.replace(durable, || {
            guard = Some(self.replacing.lock());
            self.compact.store(compact, Ordering::SeqCst);
        });
        self.publish(current);
        Ok(())
    }

    pub fn backend(&self) -> &Arc<Backend> {
        &self.backend
    }

    /// The newest readable main revision.
    pub fn current_revision(&self) -> i64 {
        self.current.load(Ordering::SeqCst)
    }

    /// The lowest readable main revision, or -1 if nothing was ever compacted.
    pub fn compact_revision(&self) -> i64 {
        self.compact.load(Ordering::SeqCst)
    }

    /// Makes revisions up to `main` readable.
    pub(crate) fn publish(&self, main: i64) {
        self.current.store(main, Ordering::SeqCst);
    }

    /// Returns the number of keys. `None` if compactions keep overtaking the count.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn count_keys(&self) -> Result<Option<i64>> {
        let all = KeyRange::From(Bytes::from_static(&[0]));
        Ok(self
            .read_at(0, |view| view.count(&all, &mut { usize::MAX }))?
            .ok()
            .map(|(keys, _)| keys))
    }

    /// Returns a view at `revision`, and the current revision. 0 and below mean the current
    /// revision.
    ///
    /// History may be compacted during the read. So the caller must check [`Self::is_readable`]
    /// after it, or use [`Self::read_at`].
    ///
    /// # Errors
    /// [`RevisionRefusal::Future`] if `revision` is above the current revision.
    /// [`RevisionRefusal::Compacted`] if it is positive and below the compact revision.
    pub fn view_at(&self, revision: i64) -> std::result::Result<(View, i64), RevisionRefusal> {
        let mut current = self.current_revision();
        if revision <= 0 && current < self.compact_revision() {
            // A snapshot is being installed. This waits until its revision is published.
            drop(self.replacing.lock());
            current = self.current_revision();
        }
        if revision > current {
            return Err(RevisionRefusal::Future);
        }
        if revision > 0 && revision < self.compact_revision() {
            return Err(RevisionRefusal::Compacted);
        }
        let at = if revision <= 0 { current } else { revision };
        Ok((View::new(self.backend.state(), at), current))
    }

    /// Whether the results of a view are valid: its revision is not compacted, so nothing it needs
    /// was swept. A view opens the disk when it first needs it, so a view of the current revision
    /// can become invalid too.
    pub fn is_readable(&self, view: &View) -> bool {
        view.upper().main >= self.compact_revision()
    }

    /// Runs `read` on a view at `revision`, and returns its result with the current revision. 0 and
    /// below mean the current revision.
    ///
    /// If a compaction overtakes the read, its result is dropped, even an error. A read of the
    /// current revision is repeated. A read at a given revision is refused.
    ///
    /// # Errors
    /// Those of `read`.
    pub fn read_at<T>(
        &self,
        revision: i64,
        mut read: impl FnMut(&View) -> Result<T>,
    ) -> Result<std::result::Result<(T, i64), RevisionRefusal>> {
        for _ in 0..READ_ATTEMPTS {
            let (view, current) = match self.view_at(revision) {
                Ok(view) => view,
                Err(refusal) => return Ok(Err(refusal)),
            };
            let given = read(&view);
            if self.is_readable(&view) {
                return given.map(|given| Ok((given, current)));
            }
            if revision > 0 {
                break;
            }
        }
        Ok(Err(RevisionRefusal::Compacted))
    }

    /// Raises the compact revision to `at`. Older revisions can't be read any more. Called by
    /// apply.
    ///
    /// # Errors
    /// [`RevisionRefusal::Compacted`] if `at` is not above the compact revision,
    /// [`RevisionRefusal::Future`] if it is above the current one.
    ///
    /// Source: etcd 3.7, `server/storage/mvcc/kvstore.go`. 0 is accepted once, if the store was
    /// never compacted.
    pub fn compact(&self, at: i64) -> std::result::Result<(), RevisionRefusal> {
        if at <= self.compact_revision() {
            return Err(RevisionRefusal::Compacted);
        }
        if at > self.current_revision() {
            return Err(RevisionRefusal::Future);
        }
        self.backend.state().active.put_small(
            Table::Meta,
            meta::COMPACT_REVISION,
            &at.to_le_bytes(),
        );
        self.compact.store(at, Ordering::SeqCst);
        Ok(())
    }

    /// Returns approximately how many bytes on disk the deletes of the compact revision take. Only
    /// a later compaction removes them.
    ///
    /// # Errors
    /// If the state file cannot be read, or a record in it is damaged.
    pub fn bytes_of_kept_deletes(&self) -> Result<KeptDeletes> {
        let mut known = self.kept_deletes.lock();
        let compact = self.compact_revision();
        let (counted_at, counted) = &mut *known;
        if *counted_at != compact {
            let mut bytes = KeptDeletes::default();
            View::new(self.backend.state(), compact).records(
                Revision::new(compact, 0),
                |revision, tombstone, record| {
                    if tombstone {
                        bytes.in_pages += KEPT_DELETE_BYTES + 3 * record.len();
                        bytes.in_etcd +=
                            etcd_record_bytes(revision.record_key(true).as_ref(), record) as usize;
                    }
                    Ok(true)
                },
            )?;
            *counted_at = compact;
            *counted = bytes;
        }
        Ok(*counted)
    }
}

/// The bytes of the deletes at the compact revision, in both measures of the space quota.
#[derive(Clone, Copy, Debug, Default)]
pub struct KeptDeletes {
    pub in_pages: usize,
    pub in_etcd: usize,
}

/// The revisions that are stored on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredRevisions {
    /// The newest main revision.
    pub current: i64,
    /// -1 if nothing was ever compacted.
    pub compact: i64,
    /// The main revision up to which compactions are complete. -1 if nothing was ever swept.
    pub swept: i64,
}

impl StoredRevisions {
    /// Reads the revisions from the disk. The current revision is at least that of the last record.
    ///
    /// # Errors
    /// [`BackendError::Damaged`] if a stored revision or the key of the last record is malformed.
    /// Also fails if the state file cannot be read.
    pub fn read(disk: &dyn DurableRead) -> Result<Self> {
        let read = |name| meta::revision(disk, name);
        let compact = read(meta::COMPACT_REVISION)?.unwrap_or(NEVER_COMPACTED);
        let swept = read(meta::SWEPT_REVISION)?.unwrap_or(NEVER_COMPACTED);
        let mut current = read(meta::CURRENT_REVISION)?
            .unwrap_or(REVISION_FIRST)
            .max(compact);
        if let Some((key, _)) = disk.last(Table::Record)? {
            let (revision, _) = Revision::from_record_key(key)
                .ok_or_else(|| BackendError::damaged(Table::Record, key))?;
            current = current.max(revision.main);
        }
        Ok(Self {
            current,
            compact,
            swept,
        })
    }
}
