//! Hashes of the store, to compare members with each other.
//!
//! [`hash_kv`] covers the history of keys. It equals etcd's hash of the same data. [`hash_state`]
//! also covers all other replicated state.

use std::{collections::BTreeMap, iter::Peekable, vec};

use bytes::Bytes;
use quorate_storage::{
    backend::{DurableRead, Result, State, Table, append_record_crc, table::TREE_OLDEST_ROW},
    revision::Revision,
};

use super::{
    store::{MvccStore, RevisionRefusal, StoredRevisions},
    view::View,
    window::Window,
};
use crate::key_range::KeyRange;

/// The name of etcd's bucket, with which every hash begins.
const BUCKET: &[u8] = b"key";

/// Bytes of records that are hashed with one view. An open view keeps the disk from reusing pages.
const BYTES_PER_VIEW: usize = 4 << 20;

/// Versions below the compact revision that are looked up in one pass over the index. Each takes 16
/// bytes.
const VERSIONS_PER_PASS: usize = 2_000_000;

/// A hash, and the revisions that it covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KvHash {
    pub hash: u32,
    pub compact_revision: i64,
    /// The revision that was hashed.
    pub revision: i64,
    /// The store's current revision at that time.
    pub current_revision: i64,
}

/// Hashes the history that is readable at `revision`. 0 means the current revision. Below 0 there
/// is no history, and the hash is that of no records.
///
/// The hash is CRC-32C over the bucket name, then key and value of each record in the order of
/// revisions. At or below the compact revision a record counts only if it is the newest of its key
/// at the hashed revision. So the progress of the sweep does not matter. If no key exists at that
/// revision, the records that a finished sweep would leave count instead. A tombstone exactly at
/// the compact revision does not count. A compaction after the start does not affect the hash.
///
/// Source: etcd 3.7, `server/storage/mvcc/hash.go`.
///
/// # Errors
/// The inner error is [`RevisionRefusal::Compacted`] if the revision is compacted, and
/// [`RevisionRefusal::Future`] if it does not exist yet. The outer error is a fault: the state file
/// cannot be read, or is damaged.
pub fn hash_kv(
    store: &MvccStore,
    revision: i64,
) -> Result<std::result::Result<KvHash, RevisionRefusal>> {
    if revision < 0 {
        let compact_revision = store.compact_revision();
        let current_revision = store.current_revision();
        return Ok(Ok(KvHash {
            hash: crc32c::crc32c(BUCKET),
            compact_revision,
            revision,
            current_revision,
        }));
    }
    let begun = store.read_at(revision, |view| {
        // The read transaction is opened first. Then it lacks only records that are unreadable at
        // the compact revision, which is read next.
        Ok((view.reopened()?, store.compact_revision()))
    })?;
    let ((mut step, compact_revision), current_revision) = match begun {
        Ok(begun) => begun,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let mut hash = HistoryHash::of(&step, compact_revision)?;
    while hash.add_records(&step)? {
        // A sweep begins only when the disk has its compaction. After a later one, a new
        // transaction could lack records, so the old one must stay open.
        let next = step.reopened()?;
        if StoredRevisions::read(next.disk()?)?.compact <= compact_revision {
            step = next;
        }
    }
    Ok(Ok(KvHash {
        hash: hash.value,
        compact_revision,
        revision: step.upper().main,
        current_revision,
    }))
}

/// What the hash of a compaction covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompactionHash {
    /// The changes since the previous compaction.
    Changes,
    /// All data, as [`hash_kv`] hashed it just before the compaction.
    History,
    /// All data, as etcd hashes it for a compaction: it has no rule for a store without keys.
    HistoryAsEtcd,
}

/// Hashes for a compaction at the view's revision. `previous` is the compact revision before it.
///
/// Each step has its own read transaction. After opening it, this asks `is_unswept` whether the
/// sweep is still limited to `previous`. If it is not, the result is `None`.
///
/// # Errors
/// If the state file cannot be read, or a record or the index in it is damaged.
pub fn hash_compaction(
    view: &View,
    previous: i64,
    kind: CompactionHash,
    is_unswept: impl Fn() -> bool,
) -> Result<Option<u32>> {
    let open = || {
        let step = view.reopened()?;
        Ok(is_unswept().then_some(step))
    };
    let hash = match kind {
        CompactionHash::Changes => HistoryHash::of_changes(previous),
        CompactionHash::HistoryAsEtcd => HistoryHash::new(previous, view.upper().main),
        CompactionHash::History => match open()? {
            Some(first) => HistoryHash::of(&first, previous)?,
            None => return Ok(None),
        },
    };
    hash.finish_in_steps(open)
}

/// Hashes all records above `compact`, and of the others those that are visible at `visible_at`.
///
/// Records up to `compact` may not be swept yet, so the index decides which of them count. To limit
/// the memory, their revisions are loaded in windows, and matched with the records in order.
struct HistoryHash {
    value: u32,
    compact: i64,
    visible_at: i64,
    /// The first revision that is not hashed yet.
    next: Revision,
    /// The rest of the present window, and the main revision at which it ends.
    visible: Peekable<vec::IntoIter<(i64, u32)>>,
    loaded_to: i64,
}

impl HistoryHash {
    fn new(compact: i64, visible_at: i64) -> Self {
        Self {
            value: crc32c::crc32c(BUCKET),
            compact,
            visible_at,
            next: Revision::default(),
            visible: Vec::new().into_iter().peekable(),
            loaded_to: -1,
        }
    }

    /// Begins the hash that [`hash_kv`] describes.
    fn of(view: &View, compact: i64) -> Result<Self> {
        let visible_at = if view.has_keys()? {
            view.upper().main
        } else {
            compact
        };
        Ok(Self::new(compact, visible_at))
    }

    /// Begins a hash of only the records above main revision `after`.
    fn of_changes(after: i64) -> Self {
        Self {
            value: 0,
            next: Revision::new(after + 1, 0),
            ..Self::new(after, after)
        }
    }

    /// Adds the remaining records, with a view from `open` for each step. `None` if it gives none.
    fn finish_in_steps(mut self, open: impl Fn() -> Result<Option<View>>) -> Result<Option<u32>> {
        while let Some(step) = open()? {
            if !self.add_records(&step)? {
                return Ok(Some(self.value));
            }
        }
        Ok(None)
    }

    /// Continues with about [`BYTES_PER_VIEW`] of records. Returns whether there are more.
    fn add_records(&mut self, view: &View) -> Result<bool> {
        let mut bytes = 0;
        let mut has_more = false;
        view.stored_records(self.next, |at, tombstone, record| {
            if bytes > BYTES_PER_VIEW {
                self.next = at;
                has_more = true;
                return Ok(false);
            }
            bytes += record.len();
            if at.main > self.compact || self.is_visible(view, at)? {
                self.value = add_record(self.value, view, at, tombstone, record)?;
            }
            Ok(true)
        })?;
        Ok(has_more)
    }

    /// Whether a record at or below the compact revision counts. They must be asked for in order.
    fn is_visible(&mut self, view: &View, at: Revision) -> Result<bool> {
        if at.main > self.loaded_to {
            let window = versions_between(view, self.visible_at, at.main, self.compact)?;
            self.visible = window.items.into_iter().peekable();
            self.loaded_to = window.to;
        }
        // A version whose record is lost must not hide the following ones.
        let revision = (at.main, at.sub);
        while self.visible.next_if(|next| *next < revision).is_some() {}
        Ok(self.visible.next_if_eq(&revision).is_some())
    }
}

/// Returns the main and sub revisions of the first versions in `[from, to]` that are visible at
/// `main`, in order.
fn versions_between(view: &View, main: i64, from: i64, to: i64) -> Result<Window<u32>> {
    let mut scan = view.scan_at(&KeyRange::From(Bytes::new()), main, usize::MAX)?;
    let mut window = Window::new(from, to, VERSIONS_PER_PASS);
    while let Some((_, found)) = scan.next_key()? {
        window.add(found.revision.main, found.revision.sub);
    }
    window.items.sort_unstable();
    Ok(window)
}

/// Hashes the changes of the main revisions `(after, to]`. `None` if `after` is compacted.
///
/// # Errors
/// If the state file cannot be read, or a record in it is damaged.
pub fn hash_changes(store: &MvccStore, after: i64, to: i64) -> Result<Option<u32>> {
    HistoryHash::of_changes(after).finish_in_steps(|| {
        let step = View::new(store.backend().state(), to);
        step.disk()?;
        Ok((after >= store.compact_revision()).then_some(step))
    })
}

/// Continues a hash with a record, which may be compressed.
fn add_record(hash: u32, view: &View, at: Revision, tombstone: bool, stored: &[u8]) -> Result<u32> {
    let key = at.record_key(tombstone);
    append_record_crc(
        crc32c::crc32c_append(hash, key.as_ref()),
        view.disk()?,
        key.as_ref(),
        stored,
    )
}

/// Replicated tables besides the history of keys.
const REPLICATED_TABLES: [Table; 9] = [
    Table::Lease,
    Table::Attach,
    Table::Member,
    Table::Alarm,
    Table::User,
    Table::Role,
    Table::Token,
    Table::Quota,
    Table::Tree,
];

/// Hashes the readable history and the [`REPLICATED_TABLES`]. The hash does not depend on how much
/// of them is flushed, or on the progress of the sweep.
///
/// # Errors
/// The inner error is [`RevisionRefusal::Compacted`] if compactions overtake every attempt to read.
/// The outer error is a fault: the state file cannot be read, or is damaged.
pub fn hash_state(store: &MvccStore) -> Result<std::result::Result<u32, RevisionRefusal>> {
    let mut hash = match hash_kv(store, 0)? {
        Ok(keys) => keys.hash,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let state = store.backend().state();
    let disk = state.durable.read()?;
    for table in REPLICATED_TABLES {
        let sum = hash_table(&state, &*disk, table)?;
        hash = crc32c::crc32c_append(hash, &sum.to_le_bytes());
    }
    Ok(Ok(hash))
}

/// Hashes the rows of a small table, with the changes that are not flushed yet.
fn hash_table(state: &State, disk: &dyn DurableRead, table: Table) -> Result<u32> {
    let mut changed = BTreeMap::new();
    for generation in state.closed.iter().chain([&state.active]) {
        let small = generation.small();
        let rows = small.iter().filter(|((of, _), _)| *of == table);
        changed.extend(rows.map(|((_, key), value)| (key.clone(), value.clone())));
    }
    // The hashes of the rows are added up, since rows from disk and from memory come in no
    // common order.
    let mut sum = 0_u32;
    let mut add = |key: &[u8], value: &[u8]| {
        // This row holds no data, and a backup may leave it out.
        if table == Table::Tree && key == TREE_OLDEST_ROW {
            return;
        }
        let start = crc32c::crc32c(&key.len().to_le_bytes());
        sum = sum.wrapping_add(crc32c::crc32c_append(
            crc32c::crc32c_append(start, key),
            value,
        ));
    };
    for row in disk.scan(table, &[])? {
        let (key, value) = row?;
        if !changed.contains_key(key) {
            add(key, value);
        }
    }
    for (key, value) in &changed {
        if let Some(value) = value {
            add(key, value);
        }
    }
    Ok(sum)
}
