//! Stores and installs a snapshot that another member sends.
//!
//! Its rows are written to a new file. When that is complete and its index is checked, Raft decides
//! whether it replaces the backend or is deleted.

use std::{
    io::{self, Read},
    path::PathBuf,
    sync::Arc,
};

use parking_lot::Mutex;
use quorate_peer::{PackedRows, SnapshotSink};
use quorate_proto::peer as wire;
use quorate_raft::AppliedState;
use quorate_state::{
    apply::read_applied,
    etcd::{EtcdFileError, applied_index, check_version, import_member, read_cluster},
    membership::Membership,
};
use quorate_storage::{
    backend::{BackendError, Batch, Durable, DurableRead, Table, index},
    bbolt::Database,
    etcd_log::EtcdLog,
};

use super::state_files::BackendFiles;
use crate::consensus::node_handle::NodeHandle;

/// Bytes of received rows per commit. LMDB copies them, so memory holds twice as much. Commits are
/// small, because each delays the syncs of other members on the same disk.
const BYTES_PER_COMMIT: usize = 4 * 1024 * 1024;

/// The snapshot that is being received or waits to be installed. There is one at a time, from its
/// first row until raft has refused or installed it. Others are rejected meanwhile, and sent again
/// later.
pub struct ReceivedSnapshots {
    files: Arc<dyn BackendFiles>,
    slot: Mutex<Slot>,
}

enum Slot {
    Empty,
    Receiving,
    Ready(Ready),
}

struct Ready {
    index: u64,
    path: PathBuf,
    disk: Arc<dyn Durable>,
}

impl ReceivedSnapshots {
    pub fn new(files: Arc<dyn BackendFiles>) -> Self {
        Self {
            files,
            slot: Mutex::new(Slot::Empty),
        }
    }

    /// Starts to receive a snapshot.
    ///
    /// # Errors
    /// There is another one, or no file can be created.
    pub fn begin(
        self: &Arc<Self>,
        header: &wire::Message,
        node: NodeHandle,
    ) -> Result<Box<dyn SnapshotSink>, &'static str> {
        let mut slot = self.slot.lock();
        if !matches!(*slot, Slot::Empty) {
            return Err("another snapshot is being received or installed");
        }
        *slot = Slot::Receiving;
        drop(slot);
        let path = self.files.new_path();
        match self.files.create_unsynced(&path) {
            Ok(disk) => Ok(Box::new(IncomingSnapshot {
                snapshots: Arc::clone(self),
                disk: Some(disk),
                path,
                header: header.clone(),
                node,
                pending: Vec::new(),
                pending_bytes: 0,
            })),
            Err(error) => {
                tracing::warn!(%error, "cannot store a snapshot from another member");
                *self.slot.lock() = Slot::Empty;
                Err("the receiver cannot create a file; see its log")
            }
        }
    }

    /// Deletes the snapshot of this index, which raft refused.
    pub(crate) fn discard(&self, index: u64) {
        let mut slot = self.slot.lock();
        if !matches!(&*slot, Slot::Ready(ready) if ready.index == index) {
            return;
        }
        if let Slot::Ready(Ready { path, disk, .. }) = std::mem::replace(&mut *slot, Slot::Empty) {
            // A file that has no name when it is closed is freed gradually, on another thread.
            self.files.remove(&path);
            drop(disk);
        }
    }

    /// Puts the received snapshot of `index` in the place of the present state.
    ///
    /// # Errors
    /// If there is no such snapshot, or the directory cannot be changed.
    pub fn install(&self, index: u64) -> Result<Arc<dyn Durable>, String> {
        let mut slot = self.slot.lock();
        let Slot::Ready(ready) = std::mem::replace(&mut *slot, Slot::Empty) else {
            return Err("the received snapshot is missing".into());
        };
        if ready.index != index {
            return Err(format!("the stored snapshot has index {}", ready.index));
        }
        self.files.install(&ready.path)?;
        Ok(ready.disk)
    }
}

/// A snapshot that is being received.
struct IncomingSnapshot {
    snapshots: Arc<ReceivedSnapshots>,
    disk: Option<Arc<dyn Durable>>,
    /// Empty once the complete file belongs to `snapshots`. Until then, a drop removes the file.
    path: PathBuf,
    header: wire::Message,
    node: NodeHandle,
    pending: Vec<(Table, PackedRows)>,
    pending_bytes: usize,
}

impl IncomingSnapshot {
    /// Commits the rows that have arrived since the last commit.
    fn write(&mut self) -> Result<(), String> {
        let pending = std::mem::take(&mut self.pending);
        self.pending_bytes = 0;
        let disk = self.disk.as_ref().expect("open until finished");
        let written = disk.commit(&mut |batch: &mut dyn Batch| {
            for (table, rows) in &pending {
                // Rows of a table arrive in key order, so each can be appended.
                for (key, value) in rows.iter() {
                    batch.append(*table, key, value)?;
                }
            }
            Ok(())
        });
        written.map_err(|error| match error {
            // The usual text asks for a restart, but this member continues.
            BackendError::DiskFull { .. } => {
                "the receiver's disk is full; free space there, and the snapshot is sent again"
                    .into()
            }
            error => error.to_string(),
        })
    }

    /// Converts the database that a member of etcd sends as its snapshot into the new file.
    fn import_etcd_database(
        &self,
        database: &mut dyn Read,
        applied: &AppliedState,
        v2_store: Vec<u8>,
    ) -> Result<(), EtcdFileError> {
        // The file has no name, so a crash leaves nothing behind.
        let mut file = tempfile::tempfile_in(self.path.with_file_name(""))?;
        io::copy(database, &mut file)?;
        let database = Database::open(file)?;
        check_version(&database)?;
        let members = read_cluster(
            &database,
            &EtcdLog {
                // The message stands in for a log, so any of its voters may be the owner.
                member_id: applied
                    .configuration
                    .voters
                    .iter()
                    .copied()
                    .next()
                    .unwrap_or_default(),
                snapshot: applied.point(),
                ..EtcdLog::default()
            },
            || Ok(v2_store),
        )?;
        // The database does not count entries that change nothing in it.
        if members.configuration() != applied.configuration
            || applied_index(&database)? > applied.index
        {
            return Err(
                io::Error::other("the database is not the one that its message describes").into(),
            );
        }
        import_member(
            &database,
            (&members, applied.point()),
            self.disk.as_ref().expect("open until finished"),
            &mut |_| {},
        )
    }
}

impl SnapshotSink for IncomingSnapshot {
    fn rows(&mut self, table: &str, rows: PackedRows) -> Result<(), String> {
        let table = Table::from_name(table).ok_or_else(|| format!("no table {table}"))?;
        self.pending_bytes += rows.bytes();
        self.pending.push((table, rows));
        if self.pending_bytes >= BYTES_PER_COMMIT {
            self.write()
        } else {
            Ok(())
        }
    }

    fn etcd_database(
        &mut self,
        database: &mut dyn Read,
        applied: &AppliedState,
        v2_store: Vec<u8>,
    ) -> Result<(), String> {
        self.import_etcd_database(database, applied, v2_store)
            .map_err(|error| error.to_string())
    }

    fn finish(mut self: Box<Self>) -> Result<u64, String> {
        self.write()?;
        let disk = self.disk.take().expect("open until finished");
        disk.read()
            .and_then(|received| check_index(&*received))
            .map_err(|error| error.to_string())?;
        let disk = self
            .snapshots
            .files
            .seal(&self.path, disk)
            .map_err(|error| error.to_string())?;
        let applied = read_applied(disk.read().map_err(|error| error.to_string())?.as_ref())
            .map_err(|error| error.to_string())?;
        let announced = self
            .header
            .snapshot
            .as_ref()
            .map_or(0, |snapshot| snapshot.index);
        // The sender reads the small tables last, so the state may be newer than it has announced.
        if applied.index < announced || announced == 0 {
            return Err(format!(
                "the snapshot has index {}, its header says {announced}",
                applied.index
            ));
        }
        if applied.term > self.header.term {
            return Err("its sender has lost the leadership during the transfer".into());
        }
        self.header.snapshot = Some(applied.clone().into());
        let path = std::mem::take(&mut self.path);
        *self.snapshots.slot.lock() = Slot::Ready(Ready {
            index: applied.index,
            path,
            disk,
        });
        if !self.node.deliver_snapshot(self.header.clone()) {
            self.snapshots.discard(applied.index);
            return Err("the raft queue is full; the snapshot was discarded".into());
        }
        Ok(applied.index)
    }
}

impl Drop for IncomingSnapshot {
    fn drop(&mut self) {
        if self.path.as_os_str().is_empty() {
            return;
        }
        self.snapshots.files.remove(&self.path);
        self.disk = None;
        *self.snapshots.slot.lock() = Slot::Empty;
    }
}

/// Checks the index of a received state. That of a newer format would look damaged, and be sent
/// again without end. So it passes, and the member stops for its format when it installs the state.
fn check_index(received: &dyn DurableRead) -> Result<(), BackendError> {
    match Membership::load(received) {
        Err(BackendError::NewerFormat { .. }) => Ok(()),
        _ => index::check_all(received),
    }
}

#[cfg(test)]
mod tests;
