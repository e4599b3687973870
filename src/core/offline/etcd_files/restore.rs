//! Creates the data directory of one member of a new cluster from etcd's data.
//!
//! 1. Open the data and check it.
//! 2. Mark the directory as unfinished. Servers refuse it from now on.
//! 3. Import the database into a new state file, and apply the rest of the log if there is one.
//! 4. Set members, revision and position in the log, remove the alarms, sync the state and put it
//!    in use.
//! 5. Start an empty log after it.
//! 6. Write the identity, which completes the directory.
//!
//! After an interruption, the next attempt starts again from the beginning.

use std::{fs::File, sync::Arc};

use quorate_raft::LogPoint;
use quorate_state::{
    alarm::{AlarmKind, Alarms},
    etcd::{Extensions, Raise, begin_etcd_mode, import},
    mvcc::StoredRevisions,
};
use quorate_storage::{
    backend::{Backend, Durable, Lmdb, Table, table::meta},
    data_dir::DataDir,
};

use super::{
    error::{BackupError, at, io_at},
    etcd_member::{EtcdMember, Source},
};
use crate::offline::{
    new_cluster::{NewCluster, clear, start_log},
    recovery::{DataPaths, RecoveryError, replay::Replay},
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
    /// Whether a moment of a continuous backup keeps its revision and history without
    /// `bump_revision`. Otherwise it is raised as its file says, and compacted.
    pub keeps_revision: bool,
}

/// The result of a restore.
#[derive(Clone, Debug)]
pub struct Restored {
    /// The revision of the data.
    pub data_revision: i64,
    /// The revision of the new cluster.
    pub revision: i64,
    /// The highest revision that clients are known to have seen. Only a continuous backup records
    /// it.
    pub seen_revision: Option<i64>,
    /// The alarms of the old members, which were removed, with the ids of these members.
    pub alarms: Vec<(AlarmKind, u64)>,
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
) -> Result<Restored, BackupError> {
    if (wanted.bump_revision != 0) != wanted.mark_compacted {
        return Err(BackupError::BumpAlone);
    }
    let etcd = EtcdMember::open(&wanted.from)?;
    let extensions = Extensions::read(&etcd.database).map_err(at(wanted.from.path()))?;
    let raise = Raise::read(&etcd.database).map_err(at(wanted.from.path()))?;
    let total = etcd.database.bytes();
    etcd.check_space(&wanted.to, 0)?;
    let dir = DataDir::begin_filling(&wanted.to.data_dir, wanted.to.wal_dir.as_deref())?;
    let path = dir.new_state_path();
    let state = Arc::new(Lmdb::open_unsynced(&path)?);
    let file = File::open(&path).map_err(io_at(&path))?;
    import(&etcd.database, state.as_ref(), &mut |bytes| {
        progress(bytes, total)
    })
    .map_err(at(&etcd.path))?;
    if !etcd.entries.is_empty() {
        apply_log(&etcd, &state)?;
    }
    let data_revision = StoredRevisions::read(state.read()?.as_ref())?.current;
    // They are added last, so that they refuse no entry that etcd has accepted.
    extensions.add_to(&(state.clone() as _))?;
    let revision = wanted.new_revision(data_revision, raise)?;
    let alarms = Alarms::load(state.read()?.as_ref())?.iter().collect();
    clear(state.as_ref(), Table::Alarm)?;
    let cluster = &wanted.cluster;
    // The log of an empty founder has one entry for each member. It must be behind, so that it gets
    // a snapshot.
    let begin = LogPoint {
        index: cluster.members.len() as u64 + 1,
        term: 1,
    };
    cluster.take_over(state.as_ref(), begin, revision, revision > data_revision)?;
    drop(state);
    file.sync_all().map_err(io_at(&path))?;
    dir.install_state(&path)?;
    start_log(&dir, begin, begin.term)?;
    dir.set_identity(cluster.cluster_id, cluster.own, &cluster.name)?;
    dir.end_filling()?;
    Ok(Restored {
        data_revision,
        revision,
        seen_revision: raise.map(|raise| raise.seen),
        alarms,
    })
}

impl Restore {
    /// Returns the revision at which the new cluster begins.
    fn new_revision(&self, data_revision: i64, raise: Option<Raise>) -> Result<i64, RecoveryError> {
        if let Some(raise) = raise.filter(|_| self.bump_revision == 0 && !self.keeps_revision) {
            return Ok(raise.to.max(data_revision));
        }
        let bumped = data_revision
            .checked_add(self.bump_revision)
            .filter(|_| self.bump_revision >= 0);
        bumped.ok_or(RecoveryError::Bump {
            revision: data_revision,
            bump: self.bump_revision,
        })
    }
}

/// Applies all entries, as if this member became the leader. The commit index in the log cannot be
/// used, because it lags behind acknowledged writes. Then it removes what belongs to the old
/// cluster.
fn apply_log(etcd: &EtcdMember, state: &Arc<Lmdb>) -> Result<(), BackupError> {
    begin_etcd_mode(&etcd.members, etcd.log.start, &(state.clone() as _))
        .map_err(at(&etcd.path))?;
    let mut replay = Replay::begin(Arc::new(Backend::open(state.clone())?))?;
    replay.apply(etcd.entries.clone())?;
    replay.flush()?;
    clear(state.as_ref(), Table::Token)?;
    let rows = [
        meta::ETCD_MODE,
        meta::CLUSTER_ORIGIN,
        meta::CLUSTER_VERSION,
        meta::DOWNGRADE,
    ];
    Ok(state.commit(&mut |batch| {
        rows.iter()
            .try_for_each(|row| batch.delete(Table::Meta, row))
    })?)
}
