//! A member's simulated disk: synced data survives a crash, and operations can fail.
//!
//! A crash keeps the first few of the unsynced log records, or none. Commits of the database are
//! atomic. Torn and damaged bytes are not simulated here: `tests/disk` covers them with real files.

use std::{
    collections::{BTreeMap, VecDeque},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use parking_lot::Mutex;
use quorate_core::internals::{BackendFiles, GroupWriter, Persisted, StartWriter};
use quorate_raft::{LogEntry, LogFault, LogState, LogStore, LogWrite};
use quorate_storage::backend::{BackendError, Batch, Durable, DurableRead, Result, Sizes};
use quorate_testing::{MemoryLog, MemoryStore};

use super::{
    planted::{self, Bug},
    random::Random,
};

/// Everything that survives a crash.
pub(crate) struct Disk {
    log: MemoryLog,
    files: Mutex<Files>,
    /// Number of log writes that still succeed. After the next one fails, all fail until the next
    /// start.
    log_writes_left: AtomicUsize,
    log_failed: AtomicBool,
    commits_fail: AtomicBool,
}

struct Files {
    states: BTreeMap<PathBuf, Arc<MemoryStore>>,
    current: PathBuf,
    created: u64,
}

impl Disk {
    /// An empty disk.
    pub(crate) fn new() -> Arc<Self> {
        let first = PathBuf::from("state.0");
        let states = BTreeMap::from([(first.clone(), Arc::default())]);
        Arc::new(Self {
            log: MemoryLog::default(),
            files: Mutex::new(Files {
                states,
                current: first,
                created: 0,
            }),
            log_writes_left: AtomicUsize::new(usize::MAX),
            log_failed: AtomicBool::new(false),
            commits_fail: AtomicBool::new(false),
        })
    }

    /// Opens the current database file.
    pub(crate) fn open_state(self: &Arc<Self>) -> Arc<dyn Durable> {
        let files = self.files.lock();
        let store = Arc::clone(&files.states[&files.current]);
        Arc::new(Store {
            store,
            disk: Arc::clone(self),
        })
    }

    /// Lets the log fail after this number of writes.
    pub(crate) fn fail_log_after(&self, writes: usize) {
        self.log_writes_left.store(writes, Ordering::Relaxed);
    }

    /// Lets commits of the database fail, as on a full disk.
    pub(crate) fn fill_up(&self) {
        self.commits_fail.store(true, Ordering::Relaxed);
    }

    /// Ends all failures of the disk. Lost data stays lost.
    pub(crate) fn repair(&self) {
        self.log_writes_left.store(usize::MAX, Ordering::Relaxed);
        self.log_failed.store(false, Ordering::Relaxed);
        self.commits_fail.store(false, Ordering::Relaxed);
        let mut files = self.files.lock();
        let current = files.current.clone();
        // As at a real start: files that a crash left incomplete are removed.
        files.states.retain(|path, _| *path == current);
    }

    /// Returns all entries of the log, for the checkers.
    pub(crate) fn log_entries(&self) -> Vec<LogEntry> {
        self.log.all()
    }
}

impl LogStore for Disk {
    fn place(&self) -> String {
        self.log.place()
    }

    fn state(&self) -> std::result::Result<LogState, LogFault> {
        self.log.state()
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        bytes_max: u64,
    ) -> std::result::Result<Vec<LogEntry>, LogFault> {
        self.log.entries(low, high, bytes_max)
    }

    fn write(&self, writes: &[LogWrite]) -> std::result::Result<(), LogFault> {
        let failed = |detail: &str| {
            Err(LogFault::Io {
                place: self.place(),
                detail: detail.into(),
            })
        };
        if self.log_failed.load(Ordering::Relaxed) {
            return failed("failed before");
        }
        for write in writes {
            let left = self.log_writes_left.load(Ordering::Relaxed);
            if left == 0 {
                self.log_failed.store(true, Ordering::Relaxed);
                return failed("the disk failed");
            }
            self.log_writes_left.store(left - 1, Ordering::Relaxed);
            self.log.write(std::slice::from_ref(write))?;
        }
        Ok(())
    }
}

/// Access to the database files, for the member that uses this disk.
pub(crate) struct DiskFiles {
    pub disk: Arc<Disk>,
    pub bug: Option<Bug>,
}

impl BackendFiles for DiskFiles {
    fn new_path(&self) -> PathBuf {
        let mut files = self.disk.files.lock();
        files.created += 1;
        format!("state.{}", files.created).into()
    }

    fn open(&self, path: &Path) -> Result<Arc<dyn Durable>> {
        let store = Arc::clone(
            self.disk
                .files
                .lock()
                .states
                .entry(path.to_owned())
                .or_default(),
        );
        Ok(Arc::new(Store {
            store,
            disk: Arc::clone(&self.disk),
        }))
    }

    fn install(&self, path: &Path) -> std::result::Result<(), String> {
        let mut files = self.disk.files.lock();
        let Some(installed) = files.states.get(path) else {
            return Err(format!("{} is not there", path.display()));
        };
        planted::damage_snapshot(self.bug, &*files.states[&files.current], &**installed);
        // Other files stay: a snapshot may be arriving while a defragmented copy is installed.
        let old = std::mem::replace(&mut files.current, path.to_owned());
        if old != path {
            files.states.remove(&old);
        }
        Ok(())
    }

    fn remove(&self, path: &Path) {
        let mut files = self.disk.files.lock();
        assert!(files.current != path, "the state in use is never forgotten");
        files.states.remove(path);
    }
}

/// A database file.
struct Store {
    store: Arc<MemoryStore>,
    disk: Arc<Disk>,
}

impl Store {
    fn check(&self) -> Result<()> {
        if self.disk.commits_fail.load(Ordering::Relaxed) {
            let source = std::io::Error::from(std::io::ErrorKind::StorageFull);
            return Err(BackendError::Io {
                path: "the state".into(),
                source,
            });
        }
        Ok(())
    }
}

impl Durable for Store {
    fn read(&self) -> Result<Box<dyn DurableRead>> {
        self.store.read()
    }

    fn commit(&self, fill: &mut dyn FnMut(&mut dyn Batch) -> Result<()>) -> Result<()> {
        self.check()?;
        self.store.commit(fill)
    }

    fn sizes(&self) -> Result<Sizes> {
        self.store.sizes()
    }
}

/// Log writes that were handed over and are not yet synced, in order.
#[derive(Default)]
pub(crate) struct WriteQueue {
    waiting: Mutex<VecDeque<LogWrite>>,
    /// Writes that the disk has refused. The member may still apply their entries.
    failed: Mutex<Vec<LogWrite>>,
    persisted: Mutex<Option<Persisted>>,
}

struct Queued(Arc<WriteQueue>);

impl GroupWriter for Queued {
    fn write(&mut self, write: LogWrite) {
        self.0.waiting.lock().push_back(write);
    }
}

impl WriteQueue {
    /// Returns the function with which the node loop starts its log writer.
    pub(crate) fn start_writer(self: &Arc<Self>) -> StartWriter {
        let queue = Arc::clone(self);
        Box::new(move |persisted| {
            *queue.persisted.lock() = Some(persisted);
            Ok(Box::new(Queued(Arc::clone(&queue))))
        })
    }

    pub(crate) fn has_work(&self) -> bool {
        !self.waiting.lock().is_empty()
    }

    /// Returns the newest entry that is not synced yet.
    pub(crate) fn last_entry(&self) -> Option<LogEntry> {
        self.waiting
            .lock()
            .iter()
            .rev()
            .find_map(|write| write.entries.last().cloned())
    }

    /// Returns the newest entry with this index that is not synced yet.
    pub(crate) fn unsynced_entry(&self, index: u64) -> Option<LogEntry> {
        let waiting = self.waiting.lock();
        let failed = self.failed.lock();
        let mut entries = failed
            .iter()
            .chain(&*waiting)
            .flat_map(|write| &write.entries);
        entries.rfind(|entry| entry.index == index).cloned()
    }

    /// Syncs the first writes, at most `count`, and reports them as durable.
    pub(crate) fn sync(&self, disk: &Disk, count: usize) {
        let mut waiting = self.waiting.lock();
        let count = count.min(waiting.len());
        let group: Vec<_> = waiting.drain(..count).collect();
        drop(waiting);
        let Some(last) = group.last().map(|write| write.number) else {
            return;
        };
        let result = disk.write(&group).map(|()| last);
        if result.is_err() {
            self.failed.lock().extend(group);
        }
        let persisted = self.persisted.lock();
        persisted
            .as_ref()
            .expect("a writer was started before it was given anything")(result);
    }

    /// Simulates a crash: a random number of the first unsynced writes survives.
    pub(crate) fn crash(&self, disk: &Disk, random: &mut Random) {
        let waiting = std::mem::take(&mut *self.waiting.lock());
        let reached = random.below(waiting.len() + 1);
        for write in waiting.into_iter().take(reached) {
            // A failed disk accepts no further writes.
            if disk.write(&[write]).is_err() {
                return;
            }
        }
    }
}
