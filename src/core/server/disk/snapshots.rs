//! Snapshots between members: reading the local state to send it, and installing a received one.
//!
//! Sending ([`BackendSnapshotSource`]): a read transaction on the disk stays open until the
//! transfer ends. Meanwhile the file grows with each write, so a slow transfer is stopped at the
//! space quota.
//!
//! Receiving ([`ReceivedSnapshots`]): rows are written to a new file. When it is complete, raft
//! decides whether the file replaces the backend or is deleted.
//!
//! A snapshot is every row of one commit, with the nodes of the index. So the receiver is in the
//! position of a sender that has restarted: the log brings the changes that were not flushed, and
//! an unfinished sweep continues. The receiver checks the whole index before it accepts the file.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use prost::Message;
use quorate_proto::peer as wire;
use quorate_raft::AppliedState;
use quorate_state::{
    apply::read_applied,
    etcd::{EtcdFileError, applied_index, check_version, import_member, read_cluster},
};
use quorate_storage::{
    backend::{
        Backend, BackendError, Batch, Durable, DurableRead, Lmdb, Row, Table, index, table::meta,
    },
    bbolt::Database,
    data_dir::DataDir,
    disk_space::DiskSpace,
    etcd_log::EtcdLog,
};

use crate::{
    peer::{
        Block, OpenSnapshot, PackedRows, RowPosition, SnapshotReader, SnapshotSink, SnapshotSource,
    },
    server::consensus::node_handle::NodeHandle,
};

/// Bytes of received rows per commit. LMDB copies them, so memory holds twice as much. Commits are
/// small, because each delays the syncs of other members on the same disk.
const BYTES_PER_COMMIT: usize = 4 * 1024 * 1024;

/// Above the space quota, the file may grow by this part of it (1/32) during one transfer.
const GROWTH_PART: u64 = 32;
/// The file may reach this multiple of the space quota because of transfers.
const ABOVE_QUOTA_MAX: u64 = 4;

/// Reads the state on disk to send it as a snapshot.
pub struct BackendSnapshotSource {
    pub backend: Arc<Backend>,
    /// Largest size of the state file in bytes; negative for no limit.
    pub quota_bytes: i64,
}

impl SnapshotSource for BackendSnapshotSource {
    fn open(&self, mut message: wire::Message) -> Result<OpenSnapshot, String> {
        let durable = Arc::clone(&self.backend.state().durable);
        let disk = durable.read().map_err(|error| error.to_string())?;
        let applied = disk
            .get(Table::Meta, meta::APPLIED)
            .map_err(|error| error.to_string())?;
        let applied = applied.ok_or("nothing is flushed yet")?;
        message.snapshot =
            Some(wire::Snapshot::decode(applied).map_err(|error| error.to_string())?);
        Ok(OpenSnapshot {
            header: message,
            reader: Box::new(DiskReader::new(disk)),
        })
    }

    fn read(&self) -> Result<Box<dyn DurableRead>, String> {
        self.backend
            .state()
            .durable
            .read()
            .map_err(|error| error.to_string())
    }

    fn may_stay_open(&self) -> Result<(), String> {
        SpaceQuota {
            durable: Arc::clone(&self.backend.state().durable),
            bytes: self.quota_bytes,
        }
        .check()
    }
}

/// The state file and its largest size.
struct SpaceQuota {
    durable: Arc<dyn Durable>,
    bytes: i64,
}

impl SpaceQuota {
    /// Returns an error when the transfer must end because the file has become too large.
    ///
    /// The file grows only when it has no unused pages left. So a transfer always succeeds if less
    /// is written meanwhile.
    fn check(&self) -> Result<(), String> {
        let Ok(quota) = u64::try_from(self.bytes) else {
            return Ok(());
        };
        let sizes = self.durable.sizes().map_err(|error| error.to_string())?;
        // Pages in use that the space quota does not charge are left out.
        let allocated = sizes
            .allocated
            .saturating_sub(sizes.in_use.saturating_sub(sizes.charged));
        let grown = self.durable.grown_under_reader();
        if grown == 0 || allocated <= quota {
            return Ok(());
        }
        if allocated > quota.saturating_mul(ABOVE_QUOTA_MAX) {
            return Err(format!(
                "the state file has {allocated} bytes, far above its quota of {quota} bytes; \
                 defragment this member"
            ));
        }
        if grown <= quota / GROWTH_PART {
            return Ok(());
        }
        Err(format!(
            "it takes too long: the state file has grown by {grown} bytes meanwhile and is above \
             its quota of {quota} bytes"
        ))
    }
}

/// Reads the rows of all tables. Its read transaction stays open during the whole transfer.
struct DiskReader {
    disk: Box<dyn DurableRead>,
    /// The remaining tables. The first one is being read.
    tables: &'static [Table],
    /// The last key returned; reading resumes after it. (That key with a zero byte appended could
    /// exceed LMDB's limit.)
    after: Vec<u8>,
    /// Rows of its table up to the end of each block. A transfer may resume after any of them.
    rows_until: BTreeMap<(Table, Vec<u8>), u64>,
}

impl DiskReader {
    fn new(disk: Box<dyn DurableRead>) -> Self {
        let rows_until = Table::ALL.map(|table| ((table, Vec::new()), 0)).into();
        Self {
            disk,
            tables: &Table::ALL,
            after: Vec::new(),
            rows_until,
        }
    }

    fn fill(&mut self, block: &mut Block) -> Result<Option<Table>, BackendError> {
        while let Some((&table, others)) = self.tables.split_first() {
            fill_from(self.disk.scan(table, &self.after)?, &self.after, block)?;
            let rows = self
                .rows_until
                .get(&(table, self.after.clone()))
                .map(|before| before + block.rows());
            if let Some(last) = block.last_key() {
                self.rows_until
                    .extend(rows.map(|rows| ((table, last.to_vec()), rows)));
                last.clone_into(&mut self.after);
                return Ok(Some(table));
            }
            rows.map_or(Ok(()), |rows| self.disk.check_row_count(table, rows))?;
            self.tables = others;
            self.after.clear();
        }
        Ok(None)
    }
}

/// Adds rows to a block until it is full, except the row with the key `after`.
fn fill_from<'a>(
    mut rows: impl Iterator<Item = Result<Row<'a>, BackendError>>,
    after: &[u8],
    block: &mut Block,
) -> Result<(), BackendError> {
    while !block.is_full()
        && let Some((key, value)) = rows.next().transpose()?
    {
        // No table has an empty key, so this skips nothing at the start of a table.
        if key != after {
            block.push(key, value);
        }
    }
    Ok(())
}

impl SnapshotReader for DiskReader {
    fn read(&mut self, block: &mut Block) -> Result<Option<String>, String> {
        let table = self.fill(block).map_err(|error| error.to_string())?;
        Ok(table.map(|table| table.name().to_owned()))
    }

    fn continue_after(&mut self, behind: Option<&RowPosition>) -> Result<(), String> {
        let Some(RowPosition { table, key }) = behind else {
            self.tables = &Table::ALL;
            self.after = Vec::new();
            return Ok(());
        };
        let at = Table::ALL
            .iter()
            .position(|known| known.name() == table)
            .ok_or_else(|| format!("no table {table}"))?;
        self.tables = &Table::ALL[at..];
        self.after = key.clone();
        Ok(())
    }
}

/// The state files of this member: the one in use and its possible replacements.
pub trait BackendFiles: Send + Sync + 'static {
    /// A path for a new file.
    fn new_path(&self) -> PathBuf;
    /// Opens a file, or creates it.
    ///
    /// # Errors
    /// When that fails. A file of another format is not changed.
    fn open(&self, path: &Path) -> Result<Arc<dyn Durable>, BackendError>;
    /// Creates a file whose commits may not be durable before [`Self::seal`].
    fn create_unsynced(&self, path: &Path) -> Result<Arc<dyn Durable>, BackendError> {
        self.open(path)
    }

    /// Makes such a file durable, and returns it with synced commits.
    fn seal(
        &self,
        _path: &Path,
        filled: Arc<dyn Durable>,
    ) -> Result<Arc<dyn Durable>, BackendError> {
        Ok(filled)
    }

    /// Puts a file in use. After a restart it replaces the previous one.
    ///
    /// # Errors
    /// If the directory cannot be changed. It is then unknown which of the two files a restart
    /// uses; both exist.
    fn install(&self, path: &Path) -> Result<(), String>;
    /// The space of their disk or that of the log, whichever is less, if it is known.
    fn disk_space(&self) -> Option<DiskSpace> {
        None
    }
    /// The space of their own disk, if it is known.
    fn state_disk_space(&self) -> Option<DiskSpace> {
        self.disk_space()
    }
    /// Removes an unused file.
    fn remove(&self, path: &Path);
}

impl BackendFiles for DataDir {
    fn disk_space(&self) -> Option<DiskSpace> {
        DataDir::disk_space(self)
    }

    fn state_disk_space(&self) -> Option<DiskSpace> {
        DataDir::state_disk_space(self)
    }

    fn new_path(&self) -> PathBuf {
        self.new_state_path()
    }

    fn open(&self, path: &Path) -> Result<Arc<dyn Durable>, BackendError> {
        Ok(Arc::new(Lmdb::open(path)?))
    }

    fn create_unsynced(&self, path: &Path) -> Result<Arc<dyn Durable>, BackendError> {
        Ok(Arc::new(Lmdb::open_unsynced(path)?))
    }

    fn seal(
        &self,
        path: &Path,
        filled: Arc<dyn Durable>,
    ) -> Result<Arc<dyn Durable>, BackendError> {
        // The file is synced before it is closed, because the system may forget the write errors of
        // a closed file.
        let synced = File::open(path).and_then(|file| file.sync_all());
        synced.map_err(|source| BackendError::Io {
            path: path.display().to_string(),
            source,
        })?;
        drop(filled);
        BackendFiles::open(self, path)
    }

    fn install(&self, path: &Path) -> Result<(), String> {
        self.install_state(path).map_err(|error| error.to_string())
    }

    fn remove(&self, path: &Path) {
        self.remove_state_file(path);
    }
}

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

    /// Starts to receive a snapshot. `None` while there is another one.
    pub fn begin(
        self: &Arc<Self>,
        header: &wire::Message,
        node: NodeHandle,
    ) -> Option<Box<dyn SnapshotSink>> {
        let mut slot = self.slot.lock();
        if !matches!(*slot, Slot::Empty) {
            return None;
        }
        *slot = Slot::Receiving;
        drop(slot);
        let path = self.files.new_path();
        match self.files.create_unsynced(&path) {
            Ok(disk) => Some(Box::new(IncomingSnapshot {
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
                None
            }
        }
    }

    /// Deletes the snapshot of this index, which raft refused.
    pub(crate) fn discard(&self, index: u64) {
        let mut slot = self.slot.lock();
        if let Slot::Ready(ready) = &*slot
            && ready.index == index
            && let Slot::Ready(Ready { path, disk, .. }) =
                std::mem::replace(&mut *slot, Slot::Empty)
        {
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
    path: PathBuf,
    header: wire::Message,
    node: NodeHandle,
    pending: Vec<(Table, PackedRows)>,
    pending_bytes: usize,
}

impl IncomingSnapshot {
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
        written.map_err(|error| error.to_string())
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
        let convert = || {
            // The file has no name, so a crash leaves nothing behind.
            let mut file = tempfile::tempfile_in(self.path.with_file_name(""))?;
            io::copy(database, &mut file)?;
            let database = Database::open(file)?;
            check_version(&database)?;
            let members = read_cluster(
                &database,
                &EtcdLog {
                    snapshot: applied.point(),
                    ..EtcdLog::default()
                },
                || Ok(v2_store),
            )?;
            // The database does not count entries that change nothing in it.
            if members.configuration() != applied.configuration
                || applied_index(&database)? > applied.index
            {
                return Err(io::Error::other(
                    "the database is not the one that its message describes",
                )
                .into());
            }
            import_member(
                &database,
                (&members, applied.point()),
                self.disk.as_ref().expect("open until finished"),
                &mut |_| {},
            )
        };
        convert().map_err(|error: EtcdFileError| error.to_string())
    }

    fn finish(mut self: Box<Self>) -> Result<u64, String> {
        self.write()?;
        let disk = self.disk.take().expect("open until finished");
        disk.read()
            .and_then(|received| index::check_all(&*received))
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
        if applied.index != announced || announced == 0 {
            return Err(format!(
                "the snapshot has index {}, its header says {announced}",
                applied.index
            ));
        }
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

#[cfg(test)]
mod tests {
    use quorate_storage::{backend::Version, revision::Revision};
    use quorate_testing::MemoryStore;

    use super::*;

    fn header(index: u64) -> wire::Message {
        wire::Message {
            snapshot: Some(wire::Snapshot {
                index,
                ..wire::Snapshot::default()
            }),
            ..wire::Message::default()
        }
    }

    fn receive(snapshots: &Arc<ReceivedSnapshots>, index: u64) -> Option<u64> {
        let mut sink = snapshots.begin(&header(index), NodeHandle::disconnected())?;
        let applied = wire::Snapshot {
            index,
            ..wire::Snapshot::default()
        }
        .encode_to_vec();
        let mut block = Block::new(1 << 20);
        block.push(meta::APPLIED, &applied);
        let chunk = block.seal(Table::Meta.name().into());
        sink.rows(&chunk.table, PackedRows::check(&chunk).unwrap())
            .unwrap();
        Some(sink.finish().unwrap())
    }

    /// Regression: a later snapshot replaced one that raft had already accepted. The member stopped
    /// because the file was gone.
    #[test]
    fn ready_snapshot_is_not_replaced_by_the_next() {
        let root = tempfile::tempdir().unwrap();
        let dir = Arc::new(DataDir::open(root.path(), None).unwrap());
        dir.open_state().unwrap();
        let snapshots = Arc::new(ReceivedSnapshots::new(dir));
        assert_eq!(receive(&snapshots, 7), Some(7));
        assert_eq!(receive(&snapshots, 9), None);
        snapshots.discard(9);
        assert!(snapshots.install(7).is_ok());
        // A refused snapshot frees the slot.
        assert_eq!(receive(&snapshots, 9), Some(9));
        snapshots.discard(9);
        assert_eq!(receive(&snapshots, 11), Some(11));
        assert!(snapshots.install(11).is_ok());
    }

    #[test]
    fn snapshot_with_an_incomplete_index_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let dir = Arc::new(DataDir::open(root.path(), None).unwrap());
        let snapshots = Arc::new(ReceivedSnapshots::new(dir));
        let mut sink = snapshots
            .begin(&header(7), NodeHandle::disconnected())
            .unwrap();
        let mut block = Block::new(1 << 20);
        block.push(&1_u64.to_be_bytes(), &[1, 0]);
        let chunk = block.seal(Table::Node.name().into());
        sink.rows(&chunk.table, PackedRows::check(&chunk).unwrap())
            .unwrap();
        assert!(sink.finish().unwrap_err().contains("table node"));
        assert_eq!(receive(&snapshots, 7), Some(7));
    }

    /// Regression: a block that ended with a key of the largest size ended the transfer. Resuming
    /// asked LMDB for a key one byte longer.
    #[test]
    fn keys_of_the_largest_size_are_sent_once() {
        let dir = tempfile::tempdir().unwrap();
        let lmdb = Arc::new(Lmdb::open(&dir.path().join("state.mdb")).unwrap());
        let key = |number: u16| [&number.to_be_bytes()[..], &[b'k'; 509]].concat();
        let value = vec![7; 400_000];
        lmdb.commit(&mut |batch| {
            (0..10).try_for_each(|number| batch.append(Table::Quota, &key(number), &value))
        })
        .unwrap();
        let mut reader = reader(lmdb);
        let mut keys = Vec::new();
        let mut blocks = 0;
        loop {
            let mut block = Block::new(1 << 20);
            let Some(table) = reader.read(&mut block).unwrap() else {
                break;
            };
            assert_eq!(table, "quota");
            let rows = PackedRows::check(&block.seal(table)).unwrap();
            keys.extend(rows.iter().map(|(key, _)| key.to_vec()));
            blocks += 1;
        }
        assert!(blocks > 1);
        assert_eq!(keys, (0..10).map(key).collect::<Vec<_>>());
    }

    fn reader(durable: Arc<dyn Durable>) -> DiskReader {
        DiskReader::new(durable.read().unwrap())
    }

    /// Regression: a new member on a slow connection made the leader's file grow without a limit.
    #[test]
    fn sending_stops_when_the_file_grows_above_its_quota() {
        let dir = tempfile::tempdir().unwrap();
        let lmdb = Arc::new(Lmdb::open(&dir.path().join("state.mdb")).unwrap());
        let write = |rows: u32, value: u8| {
            let row = |key: u32, batch: &mut dyn Batch| {
                batch.put(Table::Lease, &key.to_be_bytes(), &[value; 1000])
            };
            lmdb.commit(&mut |batch| (0..rows).try_for_each(|key| row(key, batch)))
                .unwrap();
        };
        write(500, 0);
        let quota = 5 * lmdb.sizes().unwrap().allocated;
        let backend = Arc::new(Backend::open(Arc::clone(&lmdb) as _).unwrap());
        let of_quota = |quota_bytes| BackendSnapshotSource {
            backend: Arc::clone(&backend),
            quota_bytes,
        };
        let bounded = of_quota(quota.cast_signed());
        let free = of_quota(-1);
        for attempt in 1..=50 {
            // An open reader that does not continue: the receiver is stalled.
            let _open = reader(Arc::clone(&lmdb) as _);
            while bounded.may_stay_open().is_ok() {
                write(50, attempt);
            }
            assert!(
                lmdb.sizes().unwrap().allocated < quota * (ABOVE_QUOTA_MAX + 1),
                "attempt {attempt}"
            );
            assert_eq!(free.may_stay_open(), Ok(()));
        }
        assert_eq!(bounded.may_stay_open(), Ok(()), "no snapshot is open");
    }

    /// Regression: no snapshot was sent while the state file was almost as large as the space
    /// quota.
    #[test]
    fn full_store_sends_snapshots_if_little_is_written_meanwhile() {
        let dir = tempfile::tempdir().unwrap();
        let lmdb = Arc::new(Lmdb::open(&dir.path().join("state.mdb")).unwrap());
        let write = |rows: u32| {
            let row = |key: u32, batch: &mut dyn Batch| {
                batch.put(Table::Lease, &key.to_be_bytes(), &[7; 1000])
            };
            lmdb.commit(&mut |batch| (0..rows).try_for_each(|key| row(key, batch)))
                .unwrap();
        };
        (0..5).for_each(|_| write(1000));
        let quota_bytes = lmdb.sizes().unwrap().allocated.cast_signed() - 1;
        let source = BackendSnapshotSource {
            backend: Arc::new(Backend::open(Arc::clone(&lmdb) as _).unwrap()),
            quota_bytes,
        };
        let _open = reader(Arc::clone(&lmdb) as _);
        assert_eq!(source.may_stay_open(), Ok(()));
        write(100);
        assert_eq!(source.may_stay_open(), Ok(()), "unused pages are enough");
        let error = (0..100).find_map(|_| {
            write(100);
            source.may_stay_open().err()
        });
        let error = error.expect("the file grows");
        assert!(error.contains("it takes too long"), "{error}");
    }

    /// Reads all remaining keys.
    fn rest(reader: &mut DiskReader) -> Vec<(String, Vec<u8>)> {
        let mut rest = Vec::new();
        loop {
            let mut block = Block::new(1 << 20);
            let Some(table) = reader.read(&mut block).unwrap() else {
                return rest;
            };
            let rows = PackedRows::check(&block.seal(table.clone())).unwrap();
            rest.extend(rows.iter().map(|(key, _)| (table.clone(), key.to_vec())));
        }
    }

    #[test]
    fn reading_resumes_after_any_row() {
        let store = Arc::new(MemoryStore::default());
        let filled = store.commit(&mut |batch| {
            let keys = [
                &b"a"[..],
                b"a",
                b"a\0",
                b"b",
                b"b",
                b"b",
                &[b'l'; 600],
                &[b'l'; 600],
                b"z",
            ];
            let version = |main| {
                if main % 5 == 0 {
                    Version::TOMBSTONE
                } else {
                    Version::default()
                }
            };
            let versions: Vec<_> = (1..)
                .zip(keys)
                .map(|(main, key)| (key, Revision::new(main, 0), version(main)))
                .collect();
            index::add_versions(batch, &versions)?;
            for table in [Table::Record, Table::Lease, Table::Meta] {
                (0..3u8).try_for_each(|key| batch.append(table, &[b'k', key], b"value"))?;
            }
            Ok(())
        });
        filled.unwrap();
        let mut reader = reader(store);
        let all = rest(&mut reader);
        assert_eq!(all.len(), 12);
        let nodes = all.iter().filter(|(table, _)| table == "node");
        assert_eq!(nodes.count(), 3, "the header and both roots");
        for (at, (table, key)) in all.iter().enumerate() {
            reader
                .continue_after(Some(&RowPosition {
                    table: table.clone(),
                    key: key.clone(),
                }))
                .unwrap();
            assert_eq!(rest(&mut reader), all[at + 1..]);
        }
        reader.continue_after(None).unwrap();
        assert_eq!(rest(&mut reader), all);
        assert!(
            reader
                .continue_after(Some(&RowPosition {
                    table: "tables".into(),
                    key: Vec::new()
                }))
                .is_err()
        );
    }
}
