//! `snapshot restore` and `migrate import`: create the data directory of one member of a new
//! cluster from a backup or from etcd's data.
//!
//! The database is imported into a new state file, and the rest of etcd's log is applied if there
//! is one. The rows of a native backup are only copied. `support/new_directory.rs` builds the
//! directory around that file.

use std::{fs::File, path::Path, sync::Arc};

use quorate_raft::LogPoint;
use quorate_state::{
    alarm::{AlarmKind, Alarms},
    etcd::{Extensions, NativeBackup, Raise, begin_etcd_mode, import, import_history},
    membership::Membership,
};
use quorate_storage::backend::{
    self, Backend, BackendError, Durable, DurableRead, Lmdb, SizeEstimate, Table, index,
    table::meta,
};

use super::{
    error::{OfflineError, at},
    etcd_files::{
        etcd_member::{EtcdMember, Source},
        file::{STATE_PER_NATIVE_BYTE, open_native},
    },
    new_cluster::NewCluster,
    old_layouts,
    support::{
        ancestors::descend_by_restore,
        data_paths::DataPaths,
        disk_space,
        first_revision::FirstRevision,
        new_directory::{FirstState, NewDirectory, NewState, clear},
        replay::Replay,
    },
};

/// Options of a restore.
#[derive(Clone, Debug)]
pub struct Restore {
    pub from: Source,
    /// Absent, empty, or left by an interrupted attempt.
    pub to: DataPaths,
    pub cluster: NewCluster,
    /// Added to the revision, so that clients never see it decrease.
    pub bump_revision: i64,
    /// Whether to compact all history. It must be set exactly if `bump_revision` is not 0.
    pub mark_compacted: bool,
    /// Whether the data keeps its revision and history without `bump_revision`. Otherwise the
    /// revision is raised above all that clients may have seen, and the history is compacted.
    pub keeps_revision: bool,
    /// Whether the clock is left out, as in etcd. Then only a moment of a continuous backup is raised,
    /// to the revision that its file names.
    pub is_as_etcd: bool,
}

/// The result of a restore.
#[derive(Clone, Debug)]
pub struct Restored {
    /// The revision of the data.
    pub data_revision: i64,
    /// The revision in the new directory.
    pub revision: i64,
    /// Whether the members raise that revision together, before they serve clients.
    pub is_provisional: bool,
    /// The highest revision that clients are known to have seen. Only a continuous backup records
    /// it.
    pub seen_revision: Option<i64>,
    /// The alarms of the old members, which were removed, with the ids of these members.
    pub alarms: Vec<(AlarmKind, u64)>,
    /// Whether the index of a native backup did not match its records, and was built again.
    pub had_wrong_index: bool,
}

/// Creates the data directory. `progress` is called with the bytes that
/// are imported, and the size of the database.
///
/// # Errors
/// If the source is damaged or in use, or the target is not empty or lacks space. No server starts
/// on an incomplete directory.
pub fn restore(
    wanted: &Restore,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<Restored, OfflineError> {
    if (wanted.bump_revision != 0) != wanted.mark_compacted {
        return Err(OfflineError::BumpAlone);
    }
    if let Source::Backup { path, .. } = &wanted.from
        && let Some(backup) = open_native(path)?
    {
        return match restore_native(wanted, backup, progress) {
            Err(OfflineError::WrongIndex) => Ok(Restored {
                had_wrong_index: true,
                ..restore_records(wanted, progress)?
            }),
            restored => restored,
        };
    }
    restore_records(wanted, progress)
}

/// Like [`restore`], from etcd's format, to which a native backup is converted. It builds the index
/// from the records.
fn restore_records(
    wanted: &Restore,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<Restored, OfflineError> {
    let etcd = EtcdMember::open(&wanted.from)?;
    let extensions = Extensions::read(&etcd.database).map_err(at(wanted.from.path()))?;
    let raise = Raise::read(&etcd.database).map_err(at(wanted.from.path()))?;
    etcd.check_space(&wanted.to, 0)?;

    build(wanted, raise, |state| {
        fill_from_records(&etcd, extensions, state, progress)
    })
}

/// Fills an empty state from etcd's database and log.
pub(crate) fn fill_from_records(
    etcd: &EtcdMember,
    extensions: Extensions,
    state: &Arc<Lmdb>,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<(), OfflineError> {
    let total = etcd.database.bytes();
    let mut report = |bytes| progress(bytes, total);
    import(&etcd.database, state.as_ref(), &mut report).map_err(at(&etcd.path))?;
    if !etcd.entries.is_empty() {
        apply_log(etcd, state)?;
    }
    import_history(&etcd.database, &(state.clone() as _)).map_err(at(&etcd.path))?;
    descend_by_restore(state.as_ref(), extensions.origin)?;
    // The extensions are added last, so that they refuse no entry that etcd has accepted.
    Ok(extensions.add_to(&(state.clone() as _))?)
}

/// Like [`restore`], for a native backup. The result has the same data as that of etcd's format.
fn restore_native(
    wanted: &Restore,
    mut backup: NativeBackup<File>,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<Restored, OfflineError> {
    let path = wanted.from.path();
    let total = backup.status.bytes;
    if disk_space::check(&wanted.to, STATE_PER_NATIVE_BYTE * total).is_err() {
        // Most rows need far less. Only a trial shows that.
        let estimate = SizeEstimate::default();
        backup.copy_to(&estimate, &mut |_| {}).map_err(at(path))?;
        disk_space::check(&wanted.to, estimate.bytes())?;
    }
    build(wanted, None, |state| {
        fill_from_native(&mut backup, path, state, &mut |bytes| {
            progress(bytes, total);
        })
    })
}

/// Fills an empty state from the native backup at `path`.
///
/// # Errors
/// [`OfflineError::WrongIndex`] if only an import of its records gives a correct state.
pub(crate) fn fill_from_native(
    backup: &mut NativeBackup<File>,
    path: &Path,
    state: &Arc<Lmdb>,
    progress: &mut dyn FnMut(u64),
) -> Result<(), OfflineError> {
    backup.copy_to(state.as_ref(), progress).map_err(at(path))?;
    old_layouts::raise_format(state.as_ref())?;
    let disk = state.read()?;
    // This refuses a format that the build does not know, whose index would look damaged.
    let origin = Membership::load(disk.as_ref())?.origin();
    check_index(disk.as_ref())?;
    drop(disk);
    Extensions::count_quotas_again(&(state.clone() as _))?;
    clear_lease_checkpoints(state)?;
    descend_by_restore(state.as_ref(), origin)?;
    forget_old_cluster(state)
}

/// Checks that the index and the keys of the leases match the records. If a disk of the old cluster
/// has lost a write, they may have keys that were deleted since.
fn check_index(disk: &dyn DurableRead) -> Result<(), OfflineError> {
    let checked = index::check_all(disk)
        .and_then(|()| index::check_last_record(disk))
        .and_then(|()| index::check_all_records(disk))
        .and_then(|()| index::check_attached_keys(disk));
    checked.map_err(|error| match error {
        BackendError::Damaged { .. } => OfflineError::WrongIndex,
        error => error.into(),
    })
}

/// Builds the directory around the state that `fill` writes.
fn build(
    wanted: &Restore,
    raise: Option<Raise>,
    fill: impl FnOnce(&Arc<Lmdb>) -> Result<(), OfflineError>,
) -> Result<Restored, OfflineError> {
    let write_data = |path: &Path| {
        let data = NewState::create(path)?;
        fill(&data.state)?;
        let data_revision = data.revision()?;
        let revision = wanted.first_revision(data_revision, raise)?;
        let restored = Restored {
            data_revision,
            revision: revision.revision,
            is_provisional: revision.is_provisional,
            seen_revision: raise.map(|raise| raise.seen),
            alarms: Alarms::load(data.state.read()?.as_ref())?.iter().collect(),
            had_wrong_index: false,
        };
        Ok((FirstState { data, revision }, restored))
    };
    // The log of an empty founder has one entry for each member. It must be behind, so that it gets
    // a snapshot.
    let log_start = LogPoint {
        index: wanted.cluster.members.len() as u64 + 1,
        term: 1,
    };
    let directory = NewDirectory {
        paths: &wanted.to,
        cluster: &wanted.cluster,
        log_start,
        term: log_start.term,
        keeps_retired: false,
        event: Some("restore"),
    };
    directory.build(write_data, &mut |_| Ok(()))
}

impl Restore {
    /// Returns the revision at which the new cluster begins.
    fn first_revision(
        &self,
        data: i64,
        raise: Option<Raise>,
    ) -> Result<FirstRevision, OfflineError> {
        if self.bump_revision != 0 || self.keeps_revision {
            return FirstRevision::bumped(data, self.bump_revision, self.mark_compacted);
        }
        if self.is_as_etcd {
            let bump = raise.map_or(0, |raise| (raise.to - data).max(0));
            return FirstRevision::bumped(data, bump, bump > 0);
        }
        let seen = match raise {
            // Members of 0.1.0 keep a provisional revision, so it is as high as they expect.
            Some(raise) if self.cluster.members.len() > 1 => raise.to,
            Some(raise) => raise.seen,
            None => data,
        };
        Ok(FirstRevision::raised(data, seen, &self.cluster))
    }
}

/// Applies all entries, as if this member became the leader. The commit index in the log cannot be
/// used, because it lags behind acknowledged writes. Then it removes what belongs to the old
/// cluster.
fn apply_log(etcd: &EtcdMember, state: &Arc<Lmdb>) -> Result<(), OfflineError> {
    begin_etcd_mode(&etcd.members, etcd.log.start, &(state.clone() as _))
        .map_err(at(&etcd.path))?;
    let mut replay = Replay::begin(Arc::new(Backend::open(state.clone())?))?;
    replay.apply(etcd.entries.clone())?;
    replay.flush()?;
    forget_old_cluster(state)
}

/// Gives each lease its full time again.
fn clear_lease_checkpoints(state: &Lmdb) -> backend::Result<()> {
    let mut cleared = Vec::new();
    for row in state.read()?.scan(Table::Lease, &[])? {
        let (id, times) = row?;
        if let Some((granted, remaining)) = times.split_first_chunk::<8>()
            && remaining != [0; 8]
        {
            cleared.push((id.to_vec(), [*granted, [0; 8]].concat()));
        }
    }
    state.commit(&mut |batch| {
        cleared
            .iter()
            .try_for_each(|(id, times)| batch.put(Table::Lease, id, times))
    })
}

/// Removes the tokens and the settings of the old cluster. [`NewDirectory`] replaces its members.
fn forget_old_cluster(state: &Lmdb) -> Result<(), OfflineError> {
    clear(state, Table::Token)?;
    let rows = [
        meta::ETCD_MODE,
        meta::IGNORED_ALARM,
        meta::CLUSTER_ORIGIN,
        meta::CLUSTER_VERSION,
        meta::DOWNGRADE,
    ];
    Ok(state.commit(&mut |batch| {
        rows.iter()
            .try_for_each(|row| batch.delete(Table::Meta, row))
    })?)
}

#[cfg(test)]
mod tests {
    use quorate_storage::backend::table::lease_key;

    use super::*;

    #[test]
    fn restored_lease_loses_its_checkpoint_and_keeps_its_ttl() {
        let folder = tempfile::tempdir().unwrap();
        let state = Lmdb::open_unsynced(&folder.path().join("db")).unwrap();
        let times = |remaining: i64| [900_i64.to_le_bytes(), remaining.to_le_bytes()].concat();
        state
            .commit(&mut |batch| batch.put(Table::Lease, &lease_key(7), &times(600)))
            .unwrap();
        clear_lease_checkpoints(&state).unwrap();
        let disk = state.read().unwrap();
        let stored = disk.get(Table::Lease, &lease_key(7)).unwrap();
        assert_eq!(stored, Some(&times(0)[..]));
    }
}
