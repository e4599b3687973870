//! The records of the tree with their recent history: in memory, and in [`Table::Tree`].
//!
//! Each version is a row whose key is its revision. The row at revision 0 holds the oldest readable
//! revision. It is written together with the first version.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::Bound,
};

use bytes::Bytes;
use prost::Message;
use quorate_storage::{
    backend::{
        BackendError, Generation, KeyTotals, Result, Row, Table,
        table::{TREE_OLDEST_ROW, from_revision_key, revision_key},
    },
    revision::Revision,
};

use super::{
    path,
    records::{DIRECTORY, EXPIRY, Expiry, LAST_WRITE, Record},
};

/// Past revisions at which a wait may begin. Source: etcd 3.4, `etcdserver/api/v2store/store.go`.
pub const HISTORY_REVISIONS: i64 = 1000;
/// Changes that are kept for reads in progress and for slow waits. Older ones are forgotten as in a
/// compaction, unless they belong to the last [`HISTORY_REVISIONS`].
pub(super) const CHANGES_MAX: usize = 50_000;

/// All records. Only apply changes them.
#[derive(Clone, Debug, Default)]
pub struct Records {
    /// The versions of each name, oldest first.
    versions: BTreeMap<Bytes, VecDeque<(Revision, Record)>>,
    /// The changes from `oldest` on, in order.
    changes: VecDeque<(Revision, Bytes)>,
    /// The times of expiry, with the names of their records.
    deadlines: BTreeSet<(u64, Bytes)>,
    /// The oldest main revision that can be read.
    oldest: i64,
    /// The number and the names of the directories and TTLs that exist now.
    totals: KeyTotals,
    /// The length of the names and values of all versions.
    version_bytes: i64,
}

impl Records {
    /// Reads the rows of the table, which belong to a store at revision `current`.
    pub(crate) fn from_rows<'a>(
        mut rows: impl Iterator<Item = Result<Row<'a>>>,
        current: i64,
    ) -> Result<Self> {
        let damaged = |key: &[u8]| BackendError::damaged(Table::Tree, key);
        let Some((key, oldest)) = rows.next().transpose()? else {
            return Ok(Self::default());
        };
        let oldest = oldest
            .try_into()
            .ok()
            .map(i64::from_le_bytes)
            .filter(|oldest| key == TREE_OLDEST_ROW && *oldest <= current);
        let mut records = Self {
            oldest: oldest.ok_or_else(|| damaged(key))?,
            ..Self::default()
        };
        for row in rows {
            let (key, value) = row?;
            let revision =
                from_revision_key(key).filter(|revision| (1..=current).contains(&revision.main));
            let (revision, record) = revision
                .zip(Record::decode(value).ok())
                .ok_or_else(|| damaged(key))?;
            records.remember(revision, record);
        }
        Ok(records)
    }

    /// The oldest main revision that can be read.
    pub fn oldest(&self) -> i64 {
        self.oldest
    }

    /// Returns the number of the directories and TTLs that exist now, and the length of their names.
    pub(crate) fn totals(&self) -> KeyTotals {
        self.totals
    }

    /// Returns the bytes of all versions, except for the names in [`Self::totals`].
    pub(crate) fn history_bytes(&self) -> i64 {
        self.version_bytes - self.totals.bytes
    }

    /// Whether `version` would add to [`Self::totals`].
    pub(crate) fn is_further(&self, version: &Record) -> bool {
        is_counted(version) && self.get(&version.name, i64::MAX).is_none()
    }

    /// Returns a record as it was at main revision `main`, and the main revision of its last
    /// change.
    pub(crate) fn get(&self, name: &[u8], main: i64) -> Option<(i64, &Record)> {
        version_at(self.versions.get(name)?, main)
    }

    /// Returns the records from `start` on, as they were at `main`, while `continues` holds for
    /// their names.
    pub(crate) fn scan(
        &self,
        start: &[u8],
        main: i64,
        continues: impl Fn(&[u8]) -> bool,
    ) -> impl Iterator<Item = &Record> {
        let names = self
            .versions
            .range::<[u8], _>((Bound::Included(start), Bound::Unbounded));
        names
            .take_while(move |(name, _)| continues(name))
            .filter_map(move |(_, versions)| Some(version_at(versions, main)?.1))
    }

    /// Returns the paths with this prefix of the directories that prefix quotas count.
    pub(crate) fn counted_directories(&self, prefix: &[u8]) -> Vec<Bytes> {
        let start = path::concat(DIRECTORY, prefix);
        let records = self.scan(&start, i64::MAX, |name| name.starts_with(&start));
        records
            .map(|record| record.name.slice(DIRECTORY.len()..))
            .collect()
    }

    /// Returns the nodes that expire, as times and paths, the earliest first.
    pub fn deadlines(&self) -> impl Iterator<Item = (u64, Bytes)> {
        self.deadlines
            .iter()
            .map(|(at_millis, name)| (*at_millis, name.slice(EXPIRY.len()..)))
    }

    /// Whether there is a TTL at this path that does not belong to a directory.
    pub fn has_ttl_of_file(&self, path: &[u8]) -> bool {
        let Some(expiry) = self.expiry(path, i64::MAX) else {
            return false;
        };
        self.directory_created(path, i64::MAX) != Some(expiry.modified)
    }

    /// Returns the TTL that a path has at main revision `main`.
    pub(super) fn expiry(&self, path: &[u8], main: i64) -> Option<Expiry> {
        let (_, record) = self.get(&path::concat(EXPIRY, path), main)?;
        Expiry::decode(&record.value[..]).ok()
    }

    /// Returns the main revision that created a directory, if it has a record at `main`.
    pub(super) fn directory_created(&self, path: &[u8], main: i64) -> Option<i64> {
        let (_, record) = self.get(&path::concat(DIRECTORY, path), main)?;
        Some(record.created)
    }

    /// Deletes the TTLs of the files that a v3 command has changed at revision `main`. They have no
    /// effect any more, so readers may already see that revision.
    pub(crate) fn remove_ttls(
        &mut self,
        main: i64,
        changed: impl Iterator<Item = Bytes>,
        out: &Generation,
    ) {
        for key in changed {
            if self.has_ttl_of_file(&key) {
                self.add(
                    main,
                    &Record {
                        name: path::concat(EXPIRY, &key),
                        ..Record::default()
                    },
                    out,
                );
            }
        }
    }

    /// Returns the versions that were added after main revision `after`, in order. `after + 1` must
    /// be readable.
    pub(super) fn changes_after(&self, after: i64) -> impl Iterator<Item = (i64, &Record)> {
        let first = self
            .changes
            .partition_point(|(revision, _)| revision.main <= after);
        self.changes.range(first..).map(|(changed, name)| {
            let versions = &self.versions[name];
            (
                changed.main,
                &versions[versions.partition_point(|(revision, _)| revision < changed)].1,
            )
        })
    }

    /// Returns the rows of the table, in no order.
    pub(crate) fn rows(&self) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
        let versions = self.versions.values().flatten();
        let rows = versions
            .map(|(revision, record)| (revision_key(*revision).to_vec(), record.encode_to_vec()));
        rows.chain([(TREE_OLDEST_ROW.to_vec(), self.oldest.to_le_bytes().to_vec())])
    }

    /// Adds a version at main revision `main`, which no reader may see yet.
    pub(crate) fn add(&mut self, main: i64, record: &Record, out: &Generation) {
        let revision = self.next_revision(main);
        let row = record.encode_to_vec();
        if self.versions.is_empty() {
            out.put_small(Table::Tree, &TREE_OLDEST_ROW, &self.oldest.to_le_bytes());
        }
        out.put_small(Table::Tree, &revision_key(revision), &row);

        // It is copied, so that it does not keep a whole log entry in memory.
        self.remember(
            revision,
            Record::decode(&row[..]).expect("it was encoded just above"),
        );
        while let Some(excess) = self.excess(main) {
            self.forget_before(excess + 1, out);
        }
    }

    /// Like [`Self::add`], only in memory.
    pub(crate) fn add_in_memory(&mut self, main: i64, record: Record) {
        self.remember(self.next_revision(main), record);
        while let Some(excess) = self.excess(main) {
            self.forget_in_memory(excess + 1);
        }
    }

    fn next_revision(&self, main: i64) -> Revision {
        let last = self
            .changes
            .back()
            .map(|(last, _)| *last)
            .filter(|last| last.main == main);
        Revision::new(main, last.map_or(0, |last| last.sub + 1))
    }

    /// Returns the oldest main revision with changes, if too many are kept at revision `main`.
    fn excess(&self, main: i64) -> Option<i64> {
        let first = self.changes.front()?.0.main;
        (self.changes.len() > CHANGES_MAX && first < main - HISTORY_REVISIONS).then_some(first)
    }

    /// Adds a version to the three collections in memory, and counts it.
    fn remember(&mut self, revision: Revision, record: Record) {
        let versions = self
            .versions
            .entry(record.name.clone())
            .or_insert_with(|| VecDeque::with_capacity(1));
        if versions.back().is_some_and(|(_, it)| is_counted(it)) {
            self.totals -= KeyTotals::of(&record.name);
        }
        self.version_bytes += bytes_of(&record);
        if is_counted(&record) {
            self.totals += KeyTotals::of(&record.name);
        }
        if let Some(replaced) = versions.back().and_then(|(_, replaced)| deadline(replaced)) {
            self.deadlines.remove(&replaced);
        }
        self.deadlines.extend(deadline(&record));
        if revision.main >= self.oldest {
            self.changes.push_back((revision, record.name.clone()));
        }
        versions.push_back((revision, record));
    }

    /// Removes the versions that no read at `main` or later needs.
    pub(crate) fn forget_before(&mut self, main: i64, out: &Generation) {
        let before = self.oldest;
        let forgotten = self.forget_in_memory(main);
        if self.oldest != before {
            for key in forgotten {
                out.delete_small(Table::Tree, &key);
            }
            out.put_small(Table::Tree, &TREE_OLDEST_ROW, &self.oldest.to_le_bytes());
        }
    }

    /// Forgets the changes before `main`, and returns the keys of the rows that are no longer
    /// needed.
    fn forget_in_memory(&mut self, main: i64) -> Vec<[u8; 12]> {
        let mut forgotten = Vec::new();
        while let Some((changed, name)) = self
            .changes
            .pop_front_if(|(changed, _)| changed.main < main)
        {
            let versions = self
                .versions
                .get_mut(&name)
                .expect("a change that is not forgotten has its version");
            let is_needless = |(revision, record): &mut (Revision, Record)| {
                // A deletion and the description of a write matter only at their own revision.
                let is_momentary = !record.exists() || name == LAST_WRITE;
                *revision < changed || (*revision == changed && is_momentary)
            };
            while let Some((revision, record)) = versions.pop_front_if(is_needless) {
                self.version_bytes -= bytes_of(&record);
                forgotten.push(revision_key(revision));
            }
            if versions.is_empty() {
                self.versions.remove(&name);
            }
            self.oldest = changed.main + 1;
        }
        forgotten
    }
}

fn bytes_of(version: &Record) -> i64 {
    (version.name.len() + version.value.len()) as i64
}

/// Whether a version is that of a directory or a TTL, and does not delete it.
fn is_counted(version: &Record) -> bool {
    version.exists() && version.name != LAST_WRITE
}

/// Returns the newest version up to `main` with its main revision, unless it is a deletion.
fn version_at(versions: &VecDeque<(Revision, Record)>, main: i64) -> Option<(i64, &Record)> {
    let visible = versions.partition_point(|(revision, _)| revision.main <= main);
    let (revision, record) = &versions[visible.checked_sub(1)?];
    record.exists().then_some((revision.main, record))
}

/// Returns the time of expiry and the name of a record, if it is a TTL.
fn deadline(record: &Record) -> Option<(u64, Bytes)> {
    let path = record.name.strip_prefix(EXPIRY)?;
    if !record.exists() || !path::is_valid(path) {
        return None;
    }
    let expiry = Expiry::decode(&record.value[..]).ok()?;
    Some((expiry.at_millis, record.name.clone()))
}
