//! Writes a backup of all that can be read in a damaged data directory, which is not changed.
//!
//! 1. Copy the rows with a valid checksum to a temporary state.
//! 2. Build the index again, from its leaves and from the records.
//!    If anything is lost and the log still has each entry that the state had, begin with an empty state instead.
//! 3. Apply the rest of the Raft log, up to its first damage. This needs a complete index and
//!    complete small tables: otherwise a command might have another result than it had. One that
//!    needs a lost record fails.
//! 4. Mend the records of deletes from the index, and name the keys whose values are lost.
//! 5. Export the state.

use std::{fs, io::Write, path::Path, sync::Arc};

use prost::Message;
use quorate_proto::mvccpb::KeyValue;
use quorate_raft::recovered_state;
use quorate_server::corruption::DIFFERS_FROM_PEERS;
use quorate_state::{
    apply::read_applied,
    etcd::{HISTORY_TABLES, add_empty_record, export, export_history},
    history::Origins,
    mvcc::StoredRevisions,
};
use quorate_storage::{
    backend::{
        self, Backend, BackendError, Batch, Durable, DurableRead, Lmdb, RowLosses, Table, Version,
        index::{self, AllVersions, VersionList},
        table, unpack_record,
    },
    bbolt::{Buckets, digest::DigestWriter, measure, write},
    data_dir::{DataDirError, notes, unchanged::DamagedDir},
    revision::Revision,
    wal::LogScan,
};

use super::{
    error::{OfflineError, at, io_at},
    support::{
        data_paths::DataPaths,
        disk_space,
        files::{create_file, folder_of},
        new_directory::clear,
        own_files::{check_origin, scan_log},
        replay::Replay,
        survivor::refuse_inside,
    },
};

/// The tables with the history of keys. They are mended from each other.
const HISTORY: [Table; 3] = [Table::Record, Table::Node, Table::Dictionary];

/// The result of [`salvage`].
#[derive(Debug)]
pub struct Salvaged {
    pub revision: i64,
    /// What is lost or uncertain, in one line each. Empty if the backup has all that the member
    /// had.
    pub losses: Vec<String>,
}

/// Writes the backup to `path`. It gets its name when it is complete.
///
/// # Errors
/// If the directory is in use, has neither a state file nor the first entries, or the backup cannot be
/// written. Also if the damage may have turned authentication off, unless `may_be_open` accepts that.
pub fn salvage(from: &DataPaths, path: &Path, may_be_open: bool) -> Result<Salvaged, OfflineError> {
    let folder = folder_of(path);
    refuse_inside(from, folder)?;
    let dir = DamagedDir::open(&from.data_dir)?;
    let scratch = tempfile::Builder::new()
        .prefix("quorate-salvage-")
        .tempdir_in(folder)
        .map_err(io_at(folder))?;
    let log = scan_log(from, dir.identity.as_ref());
    let mut base = Base::read(from, &dir, scratch.path())?;
    if log.as_ref().is_ok_and(|log| base.is_worse_than(log)) {
        base = Base::empty(&scratch.path().join("empty.mdb"))?;
    } else if base.is_missing {
        return Err(OfflineError::NoState {
            path: from.data_dir.display().to_string(),
        });
    }

    let known_index = log.as_ref().map_or(0, LogScan::known_index);
    let replayed = log.and_then(|log| replay(log, &base));
    let Base {
        state,
        rows,
        mut losses,
        ..
    } = base;
    state.commit(&mut |batch| check_keys(state.read()?.as_ref(), batch, &rows, &mut losses))?;
    if let Err(error) = replayed {
        losses.push(log_loss(state.read()?.as_ref(), known_index, &error)?);
    }
    if !may_be_open && loses_authentication(state.read()?.as_ref(), &rows)? {
        return Err(OfflineError::AuthenticationLost);
    }
    state.commit(&mut |batch| make_restorable(state.read()?.as_ref(), batch, &mut losses))?;
    let damage = notes::damage(&from.data_dir).unwrap_or_default();
    if damage.is_some_and(|reason| reason.contains(DIFFERS_FROM_PEERS)) {
        losses.push(
            "state: this member's data has differed from that of the other members, so it may \
             be wrong"
                .into(),
        );
    }

    let disk = state.read()?;
    let part = scratch.path().join("backup");
    let export_all = |file: &mut dyn Buckets| {
        export(disk.as_ref(), file)?;
        export_history(disk.as_ref(), file)
    };
    let bytes = measure(export_all).map_err(at(&from.data_dir))?;
    disk_space::check_file(folder, bytes)?;
    create_file(&part, |file| {
        let mut file = DigestWriter::new(file);
        write(&mut file, bytes, export_all)?;
        Ok(file.write_all(&file.digest())?)
    })?;
    fs::rename(&part, path).map_err(io_at(path))?;
    quorate_platform::sync_folder_if_supported(folder).map_err(io_at(folder))?;
    Ok(Salvaged {
        revision: StoredRevisions::read(disk.as_ref())?.current,
        losses,
    })
}

/// The temporary state to which the log is applied.
struct Base {
    state: Arc<Lmdb>,
    rows: RowLosses,
    losses: Vec<String>,
    /// Whether entries have the same result on it as they had on the member's state.
    may_replay: bool,
    is_missing: bool,
    is_foreign: bool,
}

impl Base {
    fn empty(path: &Path) -> Result<Self, OfflineError> {
        Ok(Self {
            state: Arc::new(Lmdb::open_unsynced(path)?),
            rows: RowLosses::default(),
            losses: Vec::new(),
            may_replay: true,
            is_missing: false,
            is_foreign: false,
        })
    }

    /// Copies what can be read in the state file, with temporary files in `scratch`.
    fn read(from: &DataPaths, dir: &DamagedDir, scratch: &Path) -> Result<Self, OfflineError> {
        let mut base = Self::empty(&scratch.join("state.mdb"))?;
        let Some(file) = &dir.state else {
            base.is_missing = true;
            return Ok(base);
        };
        base.rows = backend::salvage_rows(file, base.state.as_ref())?;
        rebuild_index(&base.state, scratch, &mut base.rows)?;
        base.losses = table_losses(&base.rows);

        let checked = check_origin(from, base.state.read()?.as_ref());
        if let Err(error @ DataDirError::OtherOrigin { .. }) = checked {
            base.is_foreign = true;
            base.losses.push(format!(
                "state: {}; if that is the second file, move it away and salvage again",
                without_remedy(&error)
            ));
        }
        if base.losses.is_empty() && index::check_last_record(&*base.state.read()?).is_err() {
            base.losses
                .push("state: some of its pages are from an earlier commit".into());
        }
        base.may_replay = base.losses.is_empty();
        base.drop_damaged_history()?;
        if dir.is_guessed {
            base.losses.push(format!(
                "state: its file is missing, so {} was read, which may be an incomplete copy",
                file.display()
            ));
        }
        Ok(base)
    }

    /// Empties the tables of origins and events if they are damaged. A time in a gap would lead to a
    /// wrong revision.
    fn drop_damaged_history(&mut self) -> backend::Result<()> {
        let store = Arc::clone(&self.state) as Arc<dyn Durable>;
        let checked = StoredRevisions::read(&*store.read()?)
            .and_then(|revisions| Origins::edit(&store, |it| it.check(revisions.current)));
        let has_wrong_origins = match checked {
            Ok(()) => false,
            Err(BackendError::Damaged { .. }) => true,
            Err(error) => return Err(error),
        };
        for table in HISTORY_TABLES {
            let counts = self.rows.incomplete.get(&table);
            let lacks_rows =
                counts.is_some_and(|(found, recorded)| found + recorded.unwrap_or(0) > 0);
            if lacks_rows || (table == Table::Origin && has_wrong_origins) {
                clear(&*store, table)?;
                self.losses.push(format!(
                    "table {}: it is damaged, so the backup lacks earlier times and authors",
                    table.name()
                ));
            }
        }
        Ok(())
    }

    /// Whether this state is in doubt, and `log` leads at least as far from an empty one.
    fn is_worse_than(&self, log: &LogScan) -> bool {
        let is_in_doubt =
            self.is_missing || !self.losses.is_empty() || !self.rows.incomplete.is_empty();
        let applied = self.state.read().and_then(|disk| read_applied(&*disk));
        let reached = applied.ok().filter(|_| !self.is_foreign);
        let least_index = reached.map_or(0, |applied| applied.index).max(1);
        is_in_doubt && log.last_from_beginning() >= least_index
    }
}

/// Returns the text of an error up to its remedy, which is this command.
fn without_remedy(error: &impl ToString) -> String {
    error.to_string().split("; ").take(1).collect()
}

/// Builds the index from its remaining leaves and from the records, with a file in `scratch`.
fn rebuild_index(state: &Lmdb, scratch: &Path, rows: &mut RowLosses) -> backend::Result<()> {
    let versions = Lmdb::open_unsynced(&scratch.join("versions.mdb"))?;
    versions.commit(&mut |batch| {
        let disk = state.read()?;
        let mut list = VersionList(batch);
        list.add_leaves(&*disk)?;
        state.commit(&mut |batch| mend_index(&*disk, batch, &mut list, rows))
    })?;
    state.commit(&mut |batch| index::replace_trees(&*state.read()?, batch, &*versions.read()?))
}

/// Adds the missing versions to `list`. Deletes the records that cannot be unpacked, and the
/// doubtful ones that a complete index does not list. Those that the index lists are no longer
/// doubtful.
fn mend_index(
    disk: &dyn DurableRead,
    batch: &mut dyn Batch,
    list: &mut VersionList<'_>,
    rows: &mut RowLosses,
) -> backend::Result<()> {
    for row in disk.scan(Table::Record, &[])? {
        let (at, stored) = row?;
        let kv = unpack_record(disk, at, stored)
            .ok()
            .and_then(|record| KeyValue::decode(&*record).ok());
        let Some((kv, (revision, tombstone))) = kv.zip(Revision::from_record_key(at)) else {
            rows.incomplete.entry(Table::Record).or_default();
            batch.delete(Table::Record, at)?;
            continue;
        };
        let value_bytes = kv.value.len() as u32;
        let version = Version {
            create: kv.create_revision,
            version: kv.version,
            lease: kv.lease,
            tombstone,
            value_bytes,
        };
        // A doubtful record may be a part of a client's value. It must not replace another key.
        let listed_key = list.key_at(revision)?;
        if listed_key.as_deref() == Some(&kv.key[..]) {
            rows.doubtful.remove(at);
        } else if listed_key.is_none() && lacks_index(rows) {
            list.add(&kv.key, revision, version)?;
        } else if rows.doubtful.remove(at) {
            batch.delete(Table::Record, at)?;
        }
    }
    Ok(())
}

/// Whether a cluster that has needed a login may need none after a restore.
fn loses_authentication(disk: &dyn DurableRead, rows: &RowLosses) -> backend::Result<bool> {
    if disk.get(Table::Meta, table::meta::AUTH_ENABLED)?.is_some() {
        return Ok(disk.get(Table::User, b"root")?.is_none());
    }
    let lacks = |table| rows.incomplete.contains_key(&table);
    Ok(lacks(Table::Meta) && (lacks(Table::User) || disk.last(Table::User)?.is_some()))
}

/// Makes up for lost rows without which a restore would fail, go back in time, or lock everybody
/// out.
fn make_restorable(
    disk: &dyn DurableRead,
    batch: &mut dyn Batch,
    losses: &mut Vec<String>,
) -> backend::Result<()> {
    let StoredRevisions {
        current, compact, ..
    } = StoredRevisions::read(disk)?;
    let tree_oldest = disk
        .get(Table::Tree, &table::TREE_OLDEST_ROW)?
        .and_then(|row| row.try_into().ok())
        .map(i64::from_le_bytes);
    let tree_last = disk
        .last(Table::Tree)?
        .and_then(|(key, _)| table::from_revision_key(key))
        .map(|last| last.main);
    let revision = tree_oldest
        .into_iter()
        .chain(tree_last)
        .fold(current, i64::max);
    let last = disk
        .last(Table::Record)?
        .and_then(|(key, _)| Revision::from_record_key(key));
    // A restore takes its revision from the last record, or from the compaction.
    let restored_revision = last.map_or(1, |(last, _)| last.main).max(compact);
    if restored_revision < revision {
        add_empty_record(batch, revision)?;
    }
    if tree_last.is_some() && tree_oldest.is_none() {
        batch.put(
            Table::Tree,
            &table::TREE_OLDEST_ROW,
            &revision.to_le_bytes(),
        )?;
    }
    if disk.get(Table::Meta, table::meta::AUTH_ENABLED)?.is_some()
        && disk.get(Table::User, b"root")?.is_none()
    {
        batch.delete(Table::Meta, table::meta::AUTH_ENABLED)?;
        losses.push(
            "users: root is lost, so AUTHENTICATION IS DISABLED in the backup; add root and \
             enable it before clients connect"
                .into(),
        );
    }
    Ok(())
}

/// Whether versions may be missing from the index.
fn lacks_index(rows: &RowLosses) -> bool {
    rows.incomplete.contains_key(&Table::Node)
}

/// Describes the losses that cannot be named key by key.
fn table_losses(rows: &RowLosses) -> Vec<String> {
    let mut losses = Vec::new();
    let lacks = |table| rows.incomplete.contains_key(&table);
    if lacks(Table::Record) && lacks_index(rows) {
        losses.push(
            "keys: records and index are both damaged, so any key may be missing, out of date, \
             or deleted"
                .into(),
        );
    }
    for (table, (found, recorded)) in rows
        .incomplete
        .iter()
        .filter(|(table, _)| !HISTORY.contains(table) && !HISTORY_TABLES.contains(table))
    {
        let recorded = recorded.map_or("an unknown number of".into(), |rows| rows.to_string());
        let effect = match table {
            Table::Meta => "; authentication may be disabled in the backup",
            Table::Tree => {
                "; a TTL of the HTTP keys API may be missing, or a removed one may be back"
            }
            _ => "",
        };
        losses.push(format!(
            "table {}: {found} of {recorded} rows were found{effect}",
            table.name()
        ));
    }
    losses
}

/// Applies the rest of the log, up to its first damage. After an error, the state is that after some
/// earlier entry.
fn replay(scan: LogScan, base: &Base) -> Result<(), OfflineError> {
    let applied = read_applied(base.state.read()?.as_ref())?;
    let checked = scan.check(applied.point());
    let log = match checked {
        Ok(()) => scan.open(applied.point())?,
        // The state has every entry that the log had.
        Err(_) if scan.known_index() == applied.index => return Ok(()),
        Err(_) => scan.salvage(applied.point()),
    };
    let to = recovered_state(&log, &applied)?;
    if to.last.index > applied.index {
        if !base.may_replay {
            return Err(OfflineError::Incomplete);
        }
        let backend = Backend::open(Arc::clone(&base.state) as _)?;
        Replay::begin(Arc::new(backend))?.apply_to_disk(&log, &to)?;
    }
    Ok(checked?)
}

/// Describes what the state lacks, because `error` has ended the replay before `known_index`.
fn log_loss(
    disk: &dyn DurableRead,
    known_index: u64,
    error: &OfflineError,
) -> backend::Result<String> {
    let revision = StoredRevisions::read(disk)?.current;
    let reason = without_remedy(error);
    let applied = read_applied(disk).map_or(u64::MAX, |applied| applied.index);
    Ok(match known_index.saturating_sub(applied) {
        0 => format!("log: changes after revision {revision} may be missing: {reason}"),
        // An entry makes one revision or none, and the marks may lack the last second.
        entries => format!(
            "log: revisions {} to about {} are missing, because at least {entries} entries were \
             not applied: {reason}",
            revision + 1,
            revision.saturating_add_unsigned(entries)
        ),
    })
}

/// Compares the index with the records. Adds the missing records of deletes, and reports the
/// others.
fn check_keys(
    disk: &dyn DurableRead,
    batch: &mut dyn Batch,
    rows: &RowLosses,
    losses: &mut Vec<String>,
) -> backend::Result<()> {
    let compact = StoredRevisions::read(disk)?.compact;
    let has_record = |revision: Revision, version: Version| {
        disk.get(
            Table::Record,
            revision.record_key(version.tombstone).as_ref(),
        )
        .map(|record| record.is_some())
    };
    let lacks_lease = |id| {
        disk.get(Table::Lease, &table::lease_key(id))
            .map(|lease| lease.is_none() && rows.incomplete.contains_key(&Table::Lease))
    };
    let mut previous = None::<(Vec<u8>, Revision)>;
    let mut older_lost = 0;
    for found in AllVersions::new(disk)? {
        let (
            key,
            index::Entry {
                revision, version, ..
            },
        ) = found?;
        // The versions of a key come newest first.
        let newer = match &previous {
            Some((previous_key, newer)) if *previous_key == key => Some(*newer),
            _ => None,
        };
        previous = Some((key.clone(), revision));
        let mut report =
            |text: String| losses.push(format!("key \"{}\": {text}", key.escape_ascii()));
        match (has_record(revision, version)?, newer) {
            (false, _) if version.tombstone => {
                let record = KeyValue {
                    key: key.into(),
                    ..KeyValue::default()
                }
                .encode_to_vec();
                batch.put(Table::Record, revision.record_key(true).as_ref(), &record)?;
            }
            (false, None) => {
                report(format!(
                    "its value of revision {} is lost; the backup has an older one or none",
                    revision.main
                ));
            }
            // A version that was replaced at or before the compact revision is unreadable anyway.
            (false, Some(newer)) if newer.main > compact => older_lost += 1,
            (true, None) if rows.doubtful.contains(revision.record_key(false).as_ref()) => {
                report(format!(
                    "its value of revision {} may have been replaced or deleted",
                    revision.main
                ));
            }
            (true, None) if version.lease != 0 && lacks_lease(version.lease)? => {
                report("its lease is lost, so it will not expire".into());
            }
            _ => {}
        }
    }
    if older_lost > 0 {
        losses.push(format!("history: {older_lost} older values are lost"));
    }
    Ok(())
}
