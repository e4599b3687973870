//! The index in its flat form, with one row for each version.
//!
//! Snapshots between members have this form, so that members of all builds can read them. The files
//! of earlier builds have it too, and are converted when they are opened.
//!
//! ```text
//! table   key                     value     notes
//! index   as in the history tree  version
//! long    main(8) sub(4)          version   if that key exceeds LMDB's limit; the record has the key
//!
//! version  flags(1) create(8) version(8) [lease(8)] [size(varint)], integers little-endian
//!          flags bit 0: a tombstone, and nothing follows; bit 1: a lease follows
//! ```

use std::{cmp::Reverse, collections::BTreeMap};

use bytes::Buf;
use prost::{
    Message,
    encoding::{encode_varint, encoded_len_varint},
};
use quorate_proto::mvccpb::KeyValue;

use super::{
    super::{
        BackendError, Batch, Durable, DurableRead, Result, Row, Table,
        table::{BACKEND_KEY_BYTES_MAX, from_revision_key, meta, revision_key},
        unpack_record, unpacked_len,
    },
    entry::{Entry, REVISION_BYTES, Tree, Version, history_key, revision_in, unescape},
    node::{HEADER_ID, Reader, damaged, take_varint},
    read::{Cursor, header},
    write::{Changes, KeyVersion, Writer},
};
use crate::revision::Revision;

/// Rows that one commit of a conversion reads or deletes.
const ROWS_PER_COMMIT: usize = 10_000;
/// Bytes of long keys that one commit converts.
const KEY_BYTES_PER_COMMIT: usize = 4 << 20;

/// Returns the flat row of a version: its table, key and value.
pub fn flat_row(key: &[u8], revision: Revision, version: &Version) -> (Table, Vec<u8>, Vec<u8>) {
    let mut value = vec![u8::from(version.tombstone) | u8::from(version.lease != 0) << 1];
    if !version.tombstone {
        let numbers = [version.create, version.version]
            .into_iter()
            .chain((version.lease != 0).then_some(version.lease));
        value.extend(numbers.flat_map(i64::to_le_bytes));
        encode_varint(version.value_bytes.into(), &mut value);
    }
    match history_key(key, revision) {
        key if key.len() <= BACKEND_KEY_BYTES_MAX => (Table::Index, key, value),
        _ => (Table::Long, revision_key(revision).to_vec(), value),
    }
}

/// Iterates over the versions of both trees in the order of flat rows: by key, then from newest to
/// oldest.
pub struct FlatVersions<'a> {
    /// The current tree and the history, each with its next entry.
    trees: [(Cursor<'a>, Option<Entry>); 2],
}

impl<'a> FlatVersions<'a> {
    /// Begins after the row of [`Table::Index`] with this key. An empty key is the start.
    pub fn after(disk: &'a dyn DurableRead, row_key: &[u8]) -> Result<Self> {
        let mut key = Vec::new();
        unescape(row_key, &mut key);
        let open = |tree, mut start: Vec<u8>| {
            start.extend((!row_key.is_empty()).then_some(0));
            let mut cursor = Cursor::between(disk, tree, start, None)?;
            cursor.next_entry(|_| true).map(|entry| (cursor, entry))
        };
        Ok(Self {
            trees: [
                open(Tree::Current, key)?,
                open(Tree::History, row_key.to_vec())?,
            ],
        })
    }
}

impl Iterator for FlatVersions<'_> {
    type Item = Result<(Vec<u8>, Entry)>;

    fn next(&mut self) -> Option<Self::Item> {
        let (cursor, next) = self
            .trees
            .iter_mut()
            .filter(|(_, entry)| entry.is_some())
            .min_by(|a, b| a.0.key().cmp(b.0.key()))?;
        let found = (cursor.key().to_vec(), next.take()?);
        Some(
            cursor
                .next_entry(|_| true)
                .map(|entry| *next = entry)
                .map(|()| found),
        )
    }
}

impl Entry {
    /// Whether an unfinished sweep has deleted this version's record. Such an entry must not become
    /// a flat row: without the newer versions of its key, it would look like the current one.
    pub fn is_swept(&self, disk: &dyn DurableRead, compact: i64) -> Result<bool> {
        let record = self.revision.record_key(self.version.tombstone);
        Ok(self.until.is_some_and(|until| until <= compact)
            && disk.get(Table::Record, record.as_ref())?.is_none())
    }
}

/// Replaces the nodes of a damaged index by flat rows for the entries of all leaves that are left.
/// It also writes the records of their tombstones.
pub fn flatten_leaves(disk: &dyn DurableRead, batch: &mut dyn Batch) -> Result<()> {
    let compact = meta::revision(disk, meta::COMPACT_REVISION)?.unwrap_or(-1);
    let mut key = Vec::new();
    for row in disk.scan(Table::Node, &[])? {
        let (id, node) = row?;
        batch.delete(Table::Node, id)?;
        let Some(mut leaf) =
            Reader::new(node).filter(|node| node.level == 0 && *id != HEADER_ID.to_be_bytes())
        else {
            continue;
        };
        while let Some(entry) = leaf.value.and_then(Entry::decode) {
            if leaf.tree == Tree::History {
                unescape(&leaf.key, &mut key);
            } else {
                key.clone_from(&leaf.key);
            }
            // The record of a tombstone may be lost rather than swept. Without it, the key would be
            // back.
            if entry.version.tombstone {
                let record = KeyValue {
                    key: key.clone().into(),
                    ..KeyValue::default()
                };
                batch.put(
                    Table::Record,
                    entry.revision.record_key(true).as_ref(),
                    &record.encode_to_vec(),
                )?;
            }
            if entry.version.tombstone || !entry.is_swept(disk, compact)? {
                let (table, key, value) = flat_row(&key, entry.revision, &entry.version);
                batch.put(table, &key, &value)?;
            }
            leaf.advance().ok_or_else(|| bad_row(Table::Node, id))?;
        }
    }
    Ok(())
}

/// Adds flat rows to the trees, in any number of commits. Adding the same rows again changes
/// nothing.
#[derive(Default)]
pub struct FlatImport {
    previous: Option<KeyVersion<Vec<u8>>>,
}

impl FlatImport {
    /// Adds the next rows of [`Table::Index`]. The store must have their records, and must be
    /// [converted](convert) after the last row.
    pub fn add_rows<'a>(
        &mut self,
        batch: &mut dyn Batch,
        rows: impl Iterator<Item = Row<'a>>,
    ) -> Result<()> {
        let mut versions = Vec::new();
        for (at, value) in rows {
            let revision = revision_in(at).ok_or_else(|| bad_row(Table::Index, at))?;
            let mut key = Vec::new();
            unescape(at, &mut key);
            let version = decode_version(batch, &key, revision, value)?
                .ok_or_else(|| bad_row(Table::Index, at))?;
            versions.push((key, revision, version));
        }
        self.add(batch, versions)
    }

    fn add(&mut self, batch: &mut dyn Batch, versions: Vec<KeyVersion<Vec<u8>>>) -> Result<()> {
        let mut writer = Writer::open(batch, false)?;
        let mut current = Changes::default();
        let mut history = Changes::default();
        for (key, revision, version) in versions {
            let previous = self.previous.take();
            if previous.as_ref().is_some_and(|previous| {
                (&previous.0, Reverse(previous.1)) >= (&key, Reverse(revision))
            }) {
                return Err(bad_row(Table::Index, &history_key(&key, revision)));
            }
            let next = previous
                .filter(|previous| previous.0 == key)
                .map(|(_, revision, version)| (revision, version));
            match Entry::new(revision, version, next) {
                entry @ Entry { until: None, .. } => current.push(&key, Some(entry)),
                entry => history.push(&history_key(&key, revision), Some(entry)),
            }
            writer.header.newest = writer.header.newest.max(revision);
            self.previous = Some((key, revision, version));
        }
        writer.change(Tree::Current, &current)?;
        writer.change(Tree::History, &history)?;
        writer.close()
    }
}

/// Whether a store needs [`convert`] before its index can be read.
///
/// # Errors
/// [`BackendError::Damaged`] also if it has a value, but no index in either form.
pub fn is_flat(disk: &dyn DurableRead) -> Result<bool> {
    let has_rows = disk.last(Table::Index)?.is_some() || disk.last(Table::Long)?.is_some();
    let last_record = disk
        .last(Table::Record)?
        .and_then(|(key, _)| Revision::from_record_key(key));
    match header(disk)? {
        None if !has_rows && last_record.is_some_and(|(_, tombstone)| !tombstone) => {
            Err(damaged(HEADER_ID))
        }
        header => Ok(has_rows || header.is_some_and(|header| !header.is_complete)),
    }
}

/// Moves the flat rows of a store into the trees, if it has any.
///
/// Until the header says that all are converted, a commit deletes the rows of a key only if it has
/// all of them. So after a crash this can simply be called again. The trees reuse the freed pages,
/// so the file grows only by the keys of [`Table::Long`].
pub fn convert(store: &dyn Durable) -> Result<()> {
    if !is_flat(&*store.read()?)? {
        return Ok(());
    }
    if !header(&*store.read()?)?.is_some_and(|header| header.is_complete) {
        let mut import = FlatImport::default();
        in_commits(store, Table::Index, &[], |_, batch, rows| {
            import.add_rows(batch, rows.iter().copied())?;
            // The first and the last key may have more rows in other commits.
            let keys: Vec<_> = rows
                .chunk_by(|a, b| {
                    a.0[..a.0.len() - REVISION_BYTES] == b.0[..b.0.len() - REVISION_BYTES]
                })
                .collect();
            let mut whole = keys
                .get(1..keys.len().saturating_sub(1))
                .unwrap_or_default()
                .iter()
                .copied()
                .flatten();
            whole
                .try_for_each(|(key, _)| batch.delete(Table::Index, key))
                .map(|()| true)
        })?;
        add_unswept_tombstones(store)?;
        add_long_keys(store)?;
        store.commit(&mut |batch| {
            let mut writer = Writer::open(batch, false)?;
            writer.header.is_complete = true;
            writer.close()
        })?;
    }
    [Table::Index, Table::Long]
        .into_iter()
        .try_for_each(|table| {
            in_commits(store, table, &[], |_, batch, rows| {
                rows.iter()
                    .try_for_each(|(key, _)| batch.delete(table, key))
                    .map(|()| true)
            })
        })
}

/// Adds the versions in [`Table::Long`] to the trees. Each key is in memory once.
fn add_long_keys(store: &dyn Durable) -> Result<()> {
    let mut keys = BTreeMap::<_, Vec<_>>::new();
    in_commits(store, Table::Long, &[], |disk, batch, rows| {
        for &(at, value) in rows {
            let revision = from_revision_key(at).ok_or_else(|| bad_row(Table::Long, at))?;
            let record = revision.record_key(value.first().is_some_and(|flags| flags & 1 != 0));
            let stored = disk
                .get(Table::Record, record.as_ref())?
                .ok_or(BackendError::Missing(revision))?;
            let key = key_of(disk, (record.as_ref(), stored))?;
            let version = decode_version(batch, &key, revision, value)?
                .ok_or_else(|| bad_row(Table::Long, at))?;
            keys.entry(key).or_default().push((revision, version));
        }
        Ok(true)
    })?;
    let mut versions = keys
        .iter()
        .flat_map(|(key, all)| {
            all.iter()
                .rev()
                .map(|(at, version)| (key.clone(), *at, *version))
        })
        .peekable();
    let mut import = FlatImport::default();
    while versions.peek().is_some() {
        let mut bytes = 0;
        let mut part = std::iter::from_fn(|| {
            versions
                .next_if(|_| bytes < KEY_BYTES_PER_COMMIT)
                .inspect(|(key, ..)| bytes += key.len())
        });
        store.commit(&mut |batch| import.add(batch, part.by_ref().collect()))?;
    }
    Ok(())
}

/// Earlier builds swept the row of a tombstone before its record. Our sweep finds records only
/// through the index. So the tombstones of an unfinished sweep get their entries back.
fn add_unswept_tombstones(store: &dyn Durable) -> Result<()> {
    let read = |name| {
        meta::revision(&*store.read()?, name).map(|main| Revision::new(main.unwrap_or(0).max(0), 0))
    };
    let swept = read(meta::SWEPT_REVISION)?;
    let compact = read(meta::COMPACT_REVISION)?;
    in_commits(
        store,
        Table::Record,
        swept.record_key(false).as_ref(),
        |disk, batch, rows| {
            let end = rows.partition_point(|(at, _)| *at < compact.record_key(false).as_ref());
            let mut tombstones = Vec::new();
            for &(at, stored) in &rows[..end] {
                if let Some((revision, true)) = Revision::from_record_key(at) {
                    tombstones.push((
                        history_key(&key_of(disk, (at, stored))?, revision),
                        revision,
                    ));
                }
            }
            tombstones.sort_unstable();
            let mut writer = Writer::open(batch, false)?;
            let mut changes = Changes::default();
            tombstones.iter().for_each(|(key, revision)| {
                changes.push(key, Some(Entry::new(*revision, Version::TOMBSTONE, None)));
            });
            writer.change(Tree::History, &changes)?;
            writer.close().map(|()| end == rows.len())
        },
    )
}

/// Calls `each` with the rows of a table from `from` on, some in each commit, until it returns
/// `false`.
fn in_commits(
    store: &dyn Durable,
    table: Table,
    from: &[u8],
    mut each: impl FnMut(&dyn DurableRead, &mut dyn Batch, &[Row<'_>]) -> Result<bool>,
) -> Result<()> {
    let mut next = Some(from.to_vec());
    while let Some(from) = next.take() {
        let disk = store.read()?;
        let mut scan = disk.scan(table, &from)?;
        let rows = scan
            .by_ref()
            .take(ROWS_PER_COMMIT)
            .collect::<Result<Vec<_>>>()?;
        let following = scan.next().transpose()?;
        store.commit(&mut |batch| {
            let wants_more = each(&*disk, batch, &rows)?;
            next = following
                .filter(|_| wants_more)
                .map(|(key, _)| key.to_vec());
            Ok(())
        })?;
    }
    Ok(())
}

/// Decodes the value of a flat row. `None` if it is invalid.
fn decode_version(
    batch: &mut dyn Batch,
    key: &[u8],
    revision: Revision,
    value: &[u8],
) -> Result<Option<Version>> {
    let Some((&flags, mut rest)) = value.split_first() else {
        return Ok(None);
    };
    if flags & 1 != 0 {
        return Ok(Some(Version::TOMBSTONE));
    }
    let mut take = |is_stored: bool| {
        if is_stored {
            rest.try_get_i64_le().ok()
        } else {
            Some(0)
        }
    };
    let (Some(create), Some(version), Some(lease)) = (take(true), take(true), take(flags & 2 != 0))
    else {
        return Ok(None);
    };
    let value_bytes = if rest.is_empty() {
        // The first builds stored no size. It follows from that of the record, which may be swept
        // already.
        let record = batch
            .get(Table::Record, revision.record_key(false).as_ref())?
            .map_or(0, unpacked_len);
        let key = key.to_vec().into();
        let mod_revision = revision.main;
        let others = KeyValue {
            key,
            create_revision: create,
            mod_revision,
            version,
            lease,
            ..KeyValue::default()
        };
        // The rest is the value's tag, its length and its bytes.
        let field = record.saturating_sub(others.encoded_len() + 1) as u64;
        (field.saturating_sub(5)..=field)
            .find(|bytes| bytes + encoded_len_varint(*bytes) as u64 >= field)
    } else {
        take_varint(&mut rest)
    };
    Ok(value_bytes.map(|bytes| Version {
        create,
        version,
        lease,
        tombstone: false,
        value_bytes: bytes as u32,
    }))
}

fn key_of(disk: &dyn DurableRead, (at, stored): Row<'_>) -> Result<Vec<u8>> {
    Ok(KeyValue::decode(&*unpack_record(disk, at, stored)?)
        .map_err(|_| bad_row(Table::Record, at))?
        .key
        .into())
}

fn bad_row(table: Table, key: &[u8]) -> BackendError {
    BackendError::Damaged {
        table: table.name(),
        key: key.to_vec(),
    }
}
