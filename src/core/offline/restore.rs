//! `snapshot restore` and `migrate import`: create the data directory of one member of a new
//! cluster from etcd's data.
//!
//! The database is imported into a new state file, and the rest of etcd's log is applied if there
//! is one. `support/new_directory.rs` builds the directory around that file.

use std::{path::Path, sync::Arc};

use quorate_raft::LogPoint;
use quorate_state::{
    alarm::{AlarmKind, Alarms},
    etcd::{Extensions, Raise, begin_etcd_mode, import},
};
use quorate_storage::backend::{Backend, Durable, Lmdb, Table, table::meta};

use super::{
    error::{OfflineError, at},
    etcd_files::etcd_member::{EtcdMember, Source},
    new_cluster::NewCluster,
    support::{
        data_paths::DataPaths,
        new_directory::{FirstState, NewDirectory, NewState, add_bump, clear},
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
) -> Result<Restored, OfflineError> {
    if (wanted.bump_revision != 0) != wanted.mark_compacted {
        return Err(OfflineError::BumpAlone);
    }
    let etcd = EtcdMember::open(&wanted.from)?;
    let extensions = Extensions::read(&etcd.database).map_err(at(wanted.from.path()))?;
    let raise = Raise::read(&etcd.database).map_err(at(wanted.from.path()))?;
    etcd.check_space(&wanted.to, 0)?;

    let write_data = |path: &Path| {
        let data = NewState::create(path)?;
        let total = etcd.database.bytes();
        let mut report = |bytes| progress(bytes, total);
        import(&etcd.database, data.state.as_ref(), &mut report).map_err(at(&etcd.path))?;
        if !etcd.entries.is_empty() {
            apply_log(&etcd, &data.state)?;
        }
        let data_revision = data.revision()?;
        // The extensions are added last, so that they refuse no entry that etcd has accepted.
        extensions.add_to(&(data.state.clone() as _))?;

        let revision = wanted.new_revision(data_revision, raise)?;
        let restored = Restored {
            data_revision,
            revision,
            seen_revision: raise.map(|raise| raise.seen),
            alarms: Alarms::load(data.state.read()?.as_ref())?.iter().collect(),
        };
        let first = FirstState {
            data,
            revision,
            is_compacted: revision > data_revision,
        };
        Ok((first, restored))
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
    };
    directory.build(write_data, &mut |_| Ok(()))
}

impl Restore {
    /// Returns the revision at which the new cluster begins.
    fn new_revision(&self, data_revision: i64, raise: Option<Raise>) -> Result<i64, OfflineError> {
        let is_set_by_flags = self.bump_revision != 0 || self.keeps_revision;
        match raise {
            Some(raise) if !is_set_by_flags => Ok(raise.to.max(data_revision)),
            _ => add_bump(data_revision, self.bump_revision),
        }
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
