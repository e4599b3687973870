//! Builds the data directory of one member of a new cluster, for a restore or a recovery.
//!
//! [`Step`] lists the steps. A crash may happen after each of them. Servers refuse the directory
//! until it has its identity, and the next attempt starts again from the beginning.

use std::{
    fs::File,
    path::{Path, PathBuf},
    sync::Arc,
};

use quorate_proto::peer::Term;
use quorate_raft::{
    AppliedState, Configuration, HardState, LogFault, LogPoint, LogStore, LogWrite,
};
use quorate_state::{
    apply::encode_applied, etcd::add_empty_record, history::Origins, membership::Membership,
    mvcc::StoredRevisions,
};
use quorate_storage::{
    backend::{self, Durable, Lmdb, Table, table::meta},
    data_dir::{DataDir, LogOwner},
    wal::{LogSettings, SegmentLog},
};

use super::{data_paths::DataPaths, first_revision::FirstRevision};
use crate::{
    error::{OfflineError, io_at},
    new_cluster::NewCluster,
};

/// A step of [`NewDirectory::build`] that is completed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// The directory is marked as unfinished.
    Begun,
    /// A new state file has the data.
    Copied,
    /// That file has the new members, revision and position in the log, and no alarms.
    Rewritten,
    /// That file is synced, and is the state of the directory.
    Installed,
    /// An empty log follows the state.
    Logged,
    /// The identity is written, which completes the directory.
    Identified,
}

/// A data directory that is to be built.
pub(crate) struct NewDirectory<'a> {
    /// Absent, empty, or left by an interrupted attempt.
    pub paths: &'a DataPaths,
    pub cluster: &'a NewCluster,
    /// The entry after which the log begins.
    pub log_start: LogPoint,
    /// The first term of the member, if it is above that of `log_start`.
    pub term: u64,
    /// Whether retired members stay out. A restore admits them, because it waits for all listed ones.
    pub keeps_retired: bool,
    /// The operation for the first event of the cluster, such as `restore`. `None` if the cluster
    /// records no events for the time being.
    pub event: Option<&'a str>,
}

/// A state file that is not in use yet.
pub(crate) struct NewState {
    pub state: Arc<Lmdb>,
    path: PathBuf,
    /// It is open while the state is written, so that its sync reports failed writes.
    file: File,
}

/// The data with which a new cluster begins.
pub(crate) struct FirstState {
    pub data: NewState,
    pub revision: FirstRevision,
}

impl NewDirectory<'_> {
    /// Builds the directory. `write_data` creates a state file at the given path, and its second
    /// result is returned. `after` is called after each step, and may interrupt the work.
    pub(crate) fn build<T>(
        &self,
        write_data: impl FnOnce(&Path) -> Result<(FirstState, T), OfflineError>,
        after: &mut dyn FnMut(Step) -> Result<(), OfflineError>,
    ) -> Result<T, OfflineError> {
        let dir = DataDir::begin_filling(&self.paths.data_dir, self.paths.wal_dir.as_deref())?;
        after(Step::Begun)?;

        let (first, summary) = write_data(&dir.new_state_path())?;
        after(Step::Copied)?;

        self.replace_cluster(&first)?;
        after(Step::Rewritten)?;

        let path = first.data.close_and_sync()?;
        dir.install_state(&path)?;
        after(Step::Installed)?;

        let owner = LogOwner::new(self.cluster.cluster_id, self.cluster.own);
        self.start_log(&dir, owner)?;
        after(Step::Logged)?;

        dir.set_identity(owner, &self.cluster.name)?;
        after(Step::Identified)?;

        dir.end_filling()?;
        Ok(summary)
    }

    /// Replaces all that the state says about the old cluster.
    fn replace_cluster(&self, first: &FirstState) -> backend::Result<()> {
        let state = first.data.state.as_ref();
        let retired = if self.keeps_retired {
            Membership::load(state.read()?.as_ref())?.retired_besides(&self.cluster.members)
        } else {
            Vec::new()
        };
        clear(state, Table::Alarm)?;
        clear(state, Table::Member)?;

        // No entry shows from which data the cluster began. Its first revision does.
        let first_term = Term {
            number: self.log_start.term,
            first_index: self.log_start.index,
            checksum: crc32c::crc32c(&first.revision.revision.to_le_bytes()),
        };
        let applied = AppliedState {
            terms: vec![first_term].into(),
            index: self.log_start.index,
            term: self.log_start.term,
            configuration: Configuration {
                voters: self.cluster.voters(),
                ..Configuration::default()
            },
        };
        let FirstRevision {
            revision: main,
            is_compacted,
            is_provisional,
        } = first.revision;
        if is_compacted {
            let store = Arc::clone(&first.data.state) as _;
            Origins::edit(&store, |origins| origins.forget_before(main))?;
        }
        let data_revision = first.data.revision()?;
        let is_raised = main > data_revision;
        let event = self
            .event
            .map(|operation| format!("{operation}: data of revision {data_revision}"));
        let revision = main.to_le_bytes();
        state.commit(&mut |batch| {
            if is_raised {
                add_empty_record(batch, main)?;
            }
            for (id, row) in &retired {
                batch.put(Table::Member, &id.to_be_bytes(), &row.encode())?;
            }
            for member in &self.cluster.members {
                batch.put(Table::Member, &member.id.to_be_bytes(), &member.encode())?;
            }
            batch.delete(Table::Meta, meta::PREFERRED_LEADERS)?;
            match &event {
                Some(text) => {
                    batch.put(Table::Meta, meta::UNANNOUNCED_RECOVERY, text.as_bytes())?;
                }
                None => batch.delete(Table::Meta, meta::UNANNOUNCED_RECOVERY)?,
            }
            batch.put(Table::Meta, meta::APPLIED, &encode_applied(&applied))?;
            batch.put(Table::Meta, meta::CURRENT_REVISION, &revision)?;
            if is_compacted {
                batch.put(Table::Meta, meta::COMPACT_REVISION, &revision)?;
            }
            if is_provisional {
                batch.put(Table::Meta, meta::PROVISIONAL_REVISION, &revision)
            } else {
                batch.delete(Table::Meta, meta::PROVISIONAL_REVISION)
            }
        })
    }

    fn start_log(&self, dir: &DataDir, owner: LogOwner) -> Result<(), LogFault> {
        let hard_state = HardState {
            term: self.term.max(self.log_start.term),
            vote: 0,
            commit: self.log_start.index,
        };
        SegmentLog::create(&dir.log(), owner, LogSettings::default())?.write(&[LogWrite {
            reset: Some(self.log_start),
            hard_state: Some(hard_state),
            ..LogWrite::default()
        }])
    }
}

impl NewState {
    /// Creates an empty state whose commits are not synced, which makes an import fast.
    pub(crate) fn create(path: &Path) -> Result<Self, OfflineError> {
        Self::of(Arc::new(Lmdb::open_unsynced(path)?), path)
    }

    /// Takes over a state that is open at `path`.
    pub(crate) fn of(state: Arc<Lmdb>, path: &Path) -> Result<Self, OfflineError> {
        Ok(Self {
            state,
            path: path.to_path_buf(),
            file: File::open(path).map_err(io_at(path))?,
        })
    }

    /// Returns the current revision of the data.
    pub(crate) fn revision(&self) -> backend::Result<i64> {
        Ok(StoredRevisions::read(self.state.read()?.as_ref())?.current)
    }

    /// Makes the file durable, and returns its path.
    pub(crate) fn close_and_sync(self) -> Result<PathBuf, OfflineError> {
        drop(self.state);
        self.file.sync_all().map_err(io_at(&self.path))?;
        Ok(self.path)
    }
}

/// Deletes all rows of a small table.
pub(crate) fn clear(state: &dyn Durable, table: Table) -> backend::Result<()> {
    let keys = state
        .read()?
        .scan(table, &[])?
        .map(|row| row.map(|(key, _)| key.to_vec()))
        .collect::<backend::Result<Vec<_>>>()?;
    state.commit(&mut |batch| keys.iter().try_for_each(|key| batch.delete(table, key)))
}
