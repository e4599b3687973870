//! The flush thread: writes closed generations to the disk and deletes compacted history.
//!
//! A generation collects applied changes in memory. It is closed when it is large or about a second
//! old. One flush is one synced commit with:
//! - the records of the generation, and its index entries in key order;
//! - its small rows, with the applied index;
//! - one slice of the sweep, which deletes compacted records.
//!
//! The raft log may be cut only below a completed flush. Between flushes, the thread packs records
//! and runs defragmentations.
//!
//! **Long read transactions.** A commit copies the pages it changes. Old pages are reused only when
//! no read transaction needs them. While an old one is open, for example to send a snapshot, each
//! commit makes the file larger and sweeping frees nothing. When the file has grown by an eighth in
//! this way, the sweep pauses until the read transaction ends, and flushes become less frequent.

use std::{
    ops::RangeInclusive,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use crossbeam_channel::{Receiver, Sender, TrySendError};
use parking_lot::Mutex;
use quorate_raft::AppliedState;
use quorate_state::{
    apply::{Applier, ClosedGeneration, read_applied},
    mvcc::{Flush, StoredRevisions, SweepSlice},
};
use quorate_storage::{
    backend::{
        Backend, Batch, Compressor, Durable, Result, Sizes,
        index::{Summary, Tree},
    },
    disk_space::DiskSpace,
};
use tokio::sync::oneshot;

use super::{
    defragmentation::{DEFRAGMENT_STEP_BYTES, DefragmentError, Defragmentation},
    snapshots::BackendFiles,
    sweep_progress::{Slice, SweepProgress},
};
use crate::{
    runtime::{background::return_free_memory, clock::Clock},
    server::{
        apply::apply_progress::ApplyProgress,
        consensus::{node_handle::NodeHandle, tasks::Progress},
        metrics::Metrics,
    },
};

/// Limits for the number of changes after which a generation is closed. See [`changes_per_flush`].
const CHANGES_PER_FLUSH: RangeInclusive<u64> = 2048..=50_000;
/// A generation is also closed when it has this many bytes for each of these changes.
const BYTES_PER_CHANGE: usize = 1024;
/// That rule applies only from this size on. Recent records are read most, and in memory they need
/// no decompression.
const FLUSH_BYTES_MIN: usize = 6 << 20;
/// Longest time before a change is written to the tables on disk. The raft log already has it.
const FLUSH_INTERVAL: Duration = Duration::from_millis(1000);
/// The interval while a long read transaction makes the file grow. Keys that change often are then
/// written less often.
const FLUSH_INTERVAL_GROWING: Duration = Duration::from_secs(10);
/// The sweep pauses when the file has grown by this part (1/8) during a read transaction.
const GROWTH_PART: u64 = 8;
/// Records in one sweep plan. More records save writes but take up to 64 bytes of memory each.
const RECORDS_PER_PLAN: usize = 500_000;
/// A defragmentation runs for this time between two flushes, or for as long as the last flush took.
const DEFRAGMENT_TURN_MIN: Duration = Duration::from_millis(500);
/// One step packs at most this part of the data.
const PACK_STEP_PART: u64 = 64;
/// Free disk space below which nothing is packed.
const PACK_FREE_BYTES_MIN: u64 = 2 << 20;
/// Rows deleted in one slice of the sweep. Each may copy a page, so small slices keep the file
/// small. They grow with the writes, so that the sweep keeps up, but only to a part of the file.
const SWEEP_ROWS_MIN: usize = 500;
const SWEEP_ROWS_MAX: usize = 5_000;
const SWEEP_ROWS_PER_CHANGE: usize = 8;
const SWEEP_PART: usize = 32;
/// Disk space for the delete of a key, besides the copies of that key.
const DELETE_BYTES: u64 = 130;
/// In the metrics, a flush counts as one commit for each of these many bytes. etcd commits ten
/// times as often, so its commits are seldom larger, and its alert for slow disks assumes that.
const BYTES_PER_REPORTED_COMMIT: usize = 4 * 1024 * 1024;
/// What a changed or swept row is assumed to cost the disk: a page.
const BYTES_PER_ROW: usize = 4096;

/// Requests flushes, and shows the size of the disk file.
#[derive(Clone)]
pub struct FlushSignal {
    shared: Arc<Shared>,
    wake: Sender<Wake>,
}

/// A request to the flusher. When its queue is full, a flush is requested already, and a
/// defragmentation is refused.
pub enum Wake {
    /// Flush now, whatever the size.
    Flush,
    /// Rewrite the disk file without unused pages, and reply when the new file is in use.
    Defragment(DefragmentReply),
}

type DefragmentReply = oneshot::Sender<std::result::Result<(), String>>;

/// Largest number of queued requests.
const WAKES_MAX: usize = 16;

#[derive(Default)]
struct Shared {
    allocated: AtomicU64,
    in_use: AtomicU64,
    charged: AtomicU64,
    peak_charged: AtomicU64,
    usable: AtomicU64,
    changes_per_flush: AtomicUsize,
    /// Whether a flush was requested for the size of the active generation.
    is_full: AtomicBool,
    flushed: ApplyProgress,
    stopped: AtomicBool,
    slow_apply: Duration,
}

impl FlushSignal {
    /// Returns the signal and its receiving end. Batches that take longer than `slow_apply` to
    /// apply are logged.
    pub fn new(slow_apply: Duration) -> (Self, Receiver<Wake>) {
        let (wake, woken) = crossbeam_channel::bounded(WAKES_MAX);
        let shared = Shared {
            usable: AtomicU64::new(u64::MAX),
            changes_per_flush: AtomicUsize::new(*CHANGES_PER_FLUSH.start() as usize),
            slow_apply,
            ..Shared::default()
        };
        (
            Self {
                shared: Arc::new(shared),
                wake,
            },
            woken,
        )
    }

    /// Requests a flush, whatever the size of the generation.
    pub fn now(&self) {
        // If the queue is full, a flush is already requested. If it is closed, the member is
        // stopping.
        self.ask(Wake::Flush);
    }

    /// Flushes the entries up to an applied index, and waits until they are on disk.
    pub(crate) async fn flush_until(&self, index: u64) {
        if self.shared.flushed.index() < index && self.wake.is_empty() {
            self.now();
        }
        self.shared.flushed.reached(index).await;
    }

    /// Bytes that new data may take on the disk, as of the last flush.
    pub(crate) fn usable_bytes(&self) -> u64 {
        self.shared.usable.load(Ordering::Relaxed)
    }

    /// Sends a request. It is dropped when the queue is full.
    pub fn ask(&self, wake: Wake) {
        match self.wake.try_send(wake) {
            Ok(()) | Err(TrySendError::Full(_) | TrySendError::Disconnected(_)) => {}
        }
    }

    /// Defragments the disk file. Reads and writes continue.
    ///
    /// # Errors
    /// If the copy could not be written, or too many requests are queued.
    pub async fn defragment(&self) -> std::result::Result<(), String> {
        let (done, answer) = oneshot::channel();
        self.wake
            .try_send(Wake::Defragment(done))
            .map_err(|_| "quorate: the flusher is busy; try again".to_owned())?;
        answer
            .await
            .unwrap_or_else(|_| Err("quorate: the member is stopping".into()))
    }

    /// Requests a flush if a generation of this size must be closed, but only once. A further
    /// request might arrive too late for this generation, and would close the next one early.
    pub(crate) fn request_if_full(&self, bytes: usize, changes: usize) {
        if changes.max(if bytes < FLUSH_BYTES_MIN {
            0
        } else {
            bytes / BYTES_PER_CHANGE
        }) >= self.shared.changes_per_flush.load(Ordering::Relaxed)
            && !self.shared.is_full.swap(true, Ordering::Relaxed)
        {
            self.now();
        }
    }

    /// Stops the flusher after a last flush.
    pub fn stop(&self) {
        self.shared.stopped.store(true, Ordering::SeqCst);
        self.now();
    }

    pub fn is_stopped(&self) -> bool {
        self.shared.stopped.load(Ordering::SeqCst)
    }

    pub fn slow_apply(&self) -> Duration {
        self.shared.slow_apply
    }

    /// Bytes on disk as of the last flush.
    pub(crate) fn disk_sizes(&self) -> Sizes {
        let Shared {
            allocated,
            in_use,
            charged,
            ..
        } = &*self.shared;
        let [allocated, in_use, charged] =
            [allocated, in_use, charged].map(|bytes| bytes.load(Ordering::Relaxed));
        Sizes {
            allocated,
            in_use,
            charged,
        }
    }

    /// The most bytes that the space quota has counted since the file last shrank. That is what the
    /// length of etcd's file means, which its alerts compare with the quota and with the bytes in
    /// use.
    pub(crate) fn peak_charged(&self) -> u64 {
        self.shared.peak_charged.load(Ordering::Relaxed)
    }

    pub(crate) fn set_disk_sizes(&self, sizes: Sizes) {
        let allocated_before = self
            .shared
            .allocated
            .swap(sizes.allocated, Ordering::Relaxed);
        if allocated_before == 0 || sizes.allocated < allocated_before {
            // The history of this file is unknown. This is what would count if all its pages were
            // in use.
            let full = u128::from(sizes.allocated) * u128::from(sizes.charged)
                / u128::from(sizes.in_use.max(1));
            self.shared
                .peak_charged
                .store(full as u64, Ordering::Relaxed);
        }
        self.shared
            .peak_charged
            .fetch_max(sizes.charged, Ordering::Relaxed);
        self.shared.in_use.store(sizes.in_use, Ordering::Relaxed);
        self.shared.charged.store(sizes.charged, Ordering::Relaxed);
    }
}

/// Returns the changes for one flush of a store with these numbers of keys and earlier versions.
///
/// Changes wait in memory, so a small store flushes early. But a flush rewrites each leaf of the
/// index that it changes, so a large store must collect about 8 changes for each leaf that it may
/// touch.
///
/// While a reader keeps pages from being reused, each flush adds its leaves to the file. So flushes
/// become larger with the bytes that the file has `grown` meanwhile. A short read hardly changes
/// them.
fn changes_per_flush(keys: u64, versions: u64, grown: u64) -> usize {
    const ENTRIES_PER_LEAF: u64 = 128;
    let leaves = keys / ENTRIES_PER_LEAF + keys.min(versions / ENTRIES_PER_LEAF);
    (8 * leaves)
        .max(grown / BYTES_PER_CHANGE as u64)
        .clamp(*CHANGES_PER_FLUSH.start(), *CHANGES_PER_FLUSH.end()) as usize
}

/// The parts of the flush thread.
pub struct Flusher {
    pub applier: Arc<Mutex<Applier>>,
    pub backend: Arc<Backend>,
    pub node: NodeHandle,
    pub signal: FlushSignal,
    pub woken: Receiver<Wake>,
    pub sweep: Arc<SweepProgress>,
    pub files: Arc<dyn BackendFiles>,
    pub metrics: Arc<Metrics>,
    pub clock: Clock,
    /// `None` if new records are stored without compression.
    pub compressor: Option<Mutex<Compressor>>,
    pub defragmenting: Mutex<Defragmenting>,
    /// The seconds and the number of all syncs of the log, as of the last flush.
    pub log_syncs: Mutex<(f64, u64)>,
}

/// What the disk contains as of the last flush.
pub struct OnDisk {
    applied_index: u64,
    main_revision: i64,
    /// When the unfinished sweep began.
    sweep_started: Option<Instant>,
}

/// A flush in progress.
pub struct Flushing {
    flush: Flush,
    applied: AppliedState,
    main_revision: i64,
    slice: Option<Slice>,
    versions: usize,
    /// An estimate of the bytes that the commit writes.
    bytes: usize,
    started: Instant,
}

/// Marks the flusher as stopped when its thread ends for any reason, so that no thread waits for
/// it.
struct MarkStoppedOnDrop(FlushSignal);

impl Drop for MarkStoppedOnDrop {
    fn drop(&mut self) {
        self.0.shared.stopped.store(true, Ordering::SeqCst);
    }
}

impl Flusher {
    /// Runs until stopped, then flushes once more.
    ///
    /// # Errors
    /// When the disk fails. The member must stop.
    pub fn run(self) -> Result<()> {
        let _mark_stopped = MarkStoppedOnDrop(self.signal.clone());
        let mut on_disk = self.on_disk()?;
        loop {
            let stopping = self.signal.is_stopped();
            let began = self.clock.now();
            let more = self.flush(&mut on_disk)?;
            if stopping {
                return Ok(());
            }
            let is_defragmenting =
                self.defragment_for(DEFRAGMENT_TURN_MIN.max(self.clock.now() - began))?;
            let has_work = more || is_defragmenting || self.pack()?;
            self.measure_disk()?;
            return_free_memory();
            let first = if has_work {
                None
            } else {
                self.wait_for_next_flush()
            };
            // One flush serves all queued requests for a flush.
            for wake in first
                .into_iter()
                .chain(self.woken.try_iter().take(WAKES_MAX))
            {
                if let Wake::Defragment(done) = wake {
                    self.begin_defragmenting(done);
                }
            }
        }
    }

    /// Waits for a request, or until the next flush is due.
    fn wait_for_next_flush(&self) -> Option<Wake> {
        let latest = self.clock.now() + FLUSH_INTERVAL_GROWING;
        loop {
            // A timeout is the normal case: the interval has passed.
            let request = self.woken.recv_timeout(FLUSH_INTERVAL).ok();
            if request.is_some() || !self.is_growing() || self.clock.now() >= latest {
                return request;
            }
        }
    }

    /// Reads from the disk what it contains. Entries may have been applied before this thread
    /// started.
    ///
    /// # Errors
    /// When it cannot be read.
    pub fn on_disk(&self) -> Result<OnDisk> {
        let state = self.backend.state();
        self.measure_disk()?;
        let disk = state.durable.read()?;
        let AppliedState {
            index: applied_index,
            term,
            ..
        } = read_applied(disk.as_ref())?;
        self.signal.shared.flushed.advance(applied_index, term);
        Ok(OnDisk {
            applied_index,
            main_revision: StoredRevisions::read(disk.as_ref())?.current,
            sweep_started: None,
        })
    }

    /// Continues a defragmentation for about this time. Returns whether there is more to copy.
    fn defragment_for(&self, time: Duration) -> Result<bool> {
        let until = self.clock.now() + time;
        while self.defragment_step(DEFRAGMENT_STEP_BYTES)? {
            if self.clock.now() >= until || self.signal.is_stopped() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Packs records until the next flush is due. Returns whether there may be more to pack.
    fn pack(&self) -> Result<bool> {
        let durable = Arc::clone(&self.backend.state().durable);
        let until = self.clock.now() + FLUSH_INTERVAL;
        // A step needs new pages before it frees the old ones.
        let free = || {
            self.files
                .state_disk_space()
                .map_or(u64::MAX, |disk| disk.free)
        };
        let step = ((self.signal.disk_sizes().in_use / PACK_STEP_PART).min(free() / 16) as usize)
            .min(DEFRAGMENT_STEP_BYTES);
        while durable.grown_under_reader() == 0
            && free() > PACK_FREE_BYTES_MIN
            && durable.pack(step)?
        {
            if !self.woken.is_empty() || self.clock.now() >= until {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Publishes the size of the file and the space that is left for it.
    fn measure_disk(&self) -> Result<()> {
        let durable = &self.backend.state().durable;
        let sizes = durable.sizes()?;
        self.signal.set_disk_sizes(sizes);
        // Space stays reserved, so that all keys can still be deleted on a full disk. A delete
        // writes its key to a record, to the history and to a copy of its leaf.
        let disk = durable.read()?;
        let keys = Summary::of_tree(&*disk, Tree::Current)?;
        let history = Summary::of_tree(&*disk, Tree::History)?;
        let grown = durable.grown_under_reader();
        let changes = changes_per_flush(keys.entries, history.entries, grown);
        self.signal
            .shared
            .changes_per_flush
            .store(changes, Ordering::Relaxed);
        let for_deletes = 3 * keys.key_bytes + DELETE_BYTES * keys.entries;
        let reusable = if grown == 0 {
            sizes.allocated.saturating_sub(sizes.in_use)
        } else {
            0
        };
        // Under a limit of the address space, the file is full before the disk is.
        let map = DiskSpace {
            free: durable.bytes_max().saturating_sub(sizes.allocated),
            total: durable.bytes_max(),
        };
        let usable = self
            .files
            .disk_space()
            .map_or(u64::MAX, |disk| disk.usable(reusable))
            .min(map.usable(reusable));
        self.signal
            .shared
            .usable
            .store(usable.saturating_sub(for_deletes), Ordering::Relaxed);
        Ok(())
    }

    /// Flushes all changes and sweeps one slice. Returns whether there is more to sweep.
    fn flush(&self, on_disk: &mut OnDisk) -> Result<bool> {
        let Some(flushing) = self.begin(on_disk)? else {
            return Ok(false);
        };
        self.commit(&flushing)?;
        self.finish(flushing, on_disk)
    }

    /// Closes the generation and plans one slice of the sweep. `None` if there is nothing to do.
    ///
    /// # Errors
    /// When the disk cannot be read.
    pub fn begin(&self, on_disk: &OnDisk) -> Result<Option<Flushing>> {
        let Some((closed, slice)) = self.close(on_disk) else {
            return Ok(None);
        };
        let ClosedGeneration {
            generation,
            state,
            applied,
            revision: main_revision,
        } = closed;
        let versions = generation.len();
        let started = self.clock.now();
        let part_of_file = self.signal.disk_sizes().in_use as usize / BYTES_PER_ROW / SWEEP_PART;
        let rows_max = (SWEEP_ROWS_PER_CHANGE * versions)
            .min(part_of_file)
            .clamp(SWEEP_ROWS_MIN, SWEEP_ROWS_MAX);
        let rows = slice
            .map(|slice| self.sweep.rows(slice, &state, RECORDS_PER_PLAN, rows_max))
            .transpose()?;
        let bytes = generation.bytes()
            + BYTES_PER_ROW * (versions + rows.as_ref().map_or(0, |swept| swept.records.len()));
        let flush = Flush::new(state, generation, rows);
        Ok(Some(Flushing {
            flush,
            applied,
            main_revision,
            slice,
            versions,
            bytes,
            started,
        }))
    }

    /// Writes the flush in one synced commit.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn commit(&self, flushing: &Flushing) -> Result<()> {
        let started = self.clock.now();
        let on_disk = self.write(&flushing.flush)?;
        let commits = (flushing.bytes / BYTES_PER_REPORTED_COMMIT).max(1);
        // Each of these commits would wait for a sync, however small it is.
        let seconds = (on_disk.as_secs_f64() / commits as f64)
            .max(self.recent_sync_seconds().min(on_disk.as_secs_f64()));
        for _ in 0..commits {
            self.metrics.backend_commit_duration.observe(seconds);
            self.metrics.backend_commit_write_duration.observe(seconds);
        }
        let took = self.clock.now() - started;
        tracing::debug!(
            ?took,
            ?on_disk,
            index = flushing.applied.index,
            versions = flushing.versions,
            "flushed"
        );
        Ok(())
    }

    /// Returns the mean time of the log's syncs since the last call.
    fn recent_sync_seconds(&self) -> f64 {
        let syncs = &self.metrics.wal_fsync_duration;
        let seconds = syncs.get_sample_sum();
        let count = syncs.get_sample_count();
        let before = std::mem::replace(&mut *self.log_syncs.lock(), (seconds, count));
        (seconds - before.0) / (count - before.1).max(1) as f64
    }

    /// Commits a flush through a running defragmentation, which needs plain records, and then
    /// through the compressor. Returns the time to write and sync the pages. As in etcd, that
    /// excludes the work of filling them. Source: etcd 3.7, `server/storage/backend/batch_tx.go`.
    fn write(&self, flush: &Flush) -> Result<Duration> {
        let mut compressor = self.compressor.as_ref().map(Mutex::lock);
        let mut defragmenting = self.defragmenting.lock();
        if let Some(compressor) = &mut compressor {
            compressor.prepare(&*flush.durable().read()?)?;
        }
        let mut write = |batch: &mut dyn Batch| match &mut defragmenting.running {
            Some((running, _)) => flush.write(&mut running.wrap(batch)),
            None => flush.write(batch),
        };
        let mut filled = self.clock.now();
        flush.durable().commit(&mut |batch| {
            match &mut compressor {
                Some(compressor) => write(&mut compressor.wrap(batch))?,
                None => write(batch)?,
            }
            filled = self.clock.now();
            Ok(())
        })?;
        Ok(self.clock.now() - filled)
    }

    /// Reports a commit to readers and to the node loop. Returns whether there is more to sweep.
    ///
    /// # Errors
    /// When the disk cannot be read.
    pub fn finish(&self, flushing: Flushing, on_disk: &mut OnDisk) -> Result<bool> {
        let Flushing {
            flush,
            applied,
            main_revision,
            slice,
            started,
            ..
        } = flushing;
        // The disk is measured before the generation is dropped, so that the space quota always
        // counts its changes in one of the two.
        self.measure_disk()?;
        let before = self.backend.state();
        let swept = flush.finish(&self.backend);
        // Freeing a generation takes milliseconds. So the batch that is being applied must not be
        // its last user.
        drop(self.applier.lock());
        drop(before);
        self.signal
            .shared
            .flushed
            .advance(applied.index, applied.term);
        on_disk.applied_index = applied.index;
        on_disk.main_revision = main_revision;
        self.node.progress(Progress::Flushed(applied));
        if let (Some(slice), Some(SweepSlice { records, end, .. })) = (slice, swept) {
            self.sweep.advance(slice, end);
            self.metrics.compaction_keys.inc_by(records.len() as u64);
            let millis_since = |start: Instant| (self.clock.now() - start).as_secs_f64() * 1000.0;
            self.metrics.compaction_pause.observe(millis_since(started));
            let sweep_started = *on_disk.sweep_started.get_or_insert(started);
            if end == Some(slice.compact) {
                on_disk.sweep_started = None;
                self.metrics
                    .compaction_total
                    .observe(millis_since(sweep_started));
                self.metrics
                    .compaction_last
                    .set((self.clock.unix_millis() / 1000).cast_signed());
                tracing::info!(
                    compact_revision = slice.compact,
                    "finished scheduled compaction"
                );
            }
        }
        Ok(self.slice(on_disk).is_some())
    }

    /// The next slice to sweep. `None` while a long read transaction makes the file grow.
    fn slice(&self, on_disk: &OnDisk) -> Option<Slice> {
        self.sweep
            .slice(on_disk.main_revision)
            .filter(|_| !self.is_growing())
    }

    /// Whether the file has grown so much during read transactions that less must be written.
    fn is_growing(&self) -> bool {
        self.backend.state().durable.grown_under_reader()
            > self.signal.disk_sizes().allocated / GROWTH_PART
    }

    /// Closes the active generation if there is anything to write, and returns the slice to sweep
    /// with it.
    fn close(&self, on_disk: &OnDisk) -> Option<(ClosedGeneration, Option<Slice>)> {
        let mut applier = self.applier.lock();
        self.signal.shared.is_full.store(false, Ordering::Relaxed);
        // The slice is taken under the lock, so that it belongs to the same state, and its
        // compaction is in this generation or an earlier one.
        let slice = self.slice(on_disk);
        if applier.applied().index == on_disk.applied_index && slice.is_none() {
            return None;
        }
        let closed = applier.close_generation();
        Some((
            closed.expect(
                "only this thread closes generations, and it discards each before the next",
            ),
            slice,
        ))
    }
}

#[cfg(test)]
mod tests;

/// The flusher's state of defragmentations.
#[derive(Default)]
pub struct Defragmenting {
    running: Option<(Defragmentation, Instant)>,
    /// The revision up to which the history was swept when it began.
    swept: i64,
    /// Requests for the running defragmentation.
    waiting: Vec<DefragmentReply>,
    /// Replaced files. Closing a large one takes long, so their last reader must not do it.
    replaced: Vec<Arc<dyn Durable>>,
}

impl Defragmenting {
    fn reply(&mut self, result: std::result::Result<(), DefragmentError>) {
        let result = result.map_err(|error| format!("quorate: {error}"));
        // A client may be gone.
        self.waiting
            .drain(..)
            .for_each(|reply| drop(reply.send(result.clone())));
    }
}

impl Flusher {
    /// Begins a defragmentation, unless one is running. `reply` gets its result.
    pub fn begin_defragmenting(&self, reply: DefragmentReply) {
        let mut state = self.defragmenting.lock();
        state.waiting.retain(|reply| !reply.is_closed());
        state.waiting.push(reply);
        // A copy that began before the last sweep may contain what that has deleted.
        let swept = self.sweep.swept();
        if std::mem::replace(&mut state.swept, swept) != swept {
            state.running = None;
        }
        if state.running.is_none() {
            match Defragmentation::begin(
                Arc::clone(&self.backend.state().durable),
                Arc::clone(&self.files),
            ) {
                Ok(begun) => state.running = Some((begun, self.clock.now())),
                Err(error) => state.reply(Err(error)),
            }
        }
    }

    /// Copies about this many bytes if a defragmentation is running. Returns whether there is more
    /// to copy. No flush may be in progress.
    ///
    /// # Errors
    /// If the state is damaged, or it is unknown which file a restart uses. The member must stop.
    pub fn defragment_step(&self, bytes: usize) -> Result<bool> {
        let mut state = self.defragmenting.lock();
        state
            .replaced
            .retain(|file| Arc::strong_count(file) > 1 || file.open_readers() > 0);
        let Some((mut running, started)) = state.running.take() else {
            return Ok(false);
        };
        let stepped = if self.is_current(&running) {
            running.step(bytes)
        } else {
            Ok(true)
        };
        match stepped {
            Ok(false) => state.running = Some((running, started)),
            Ok(true) => {
                state.replaced.push(Arc::clone(running.source()));
                self.use_copy(running, started)?;
                state.reply(Ok(()));
            }
            Err(DefragmentError::Backend(error)) if error.is_damage() => return Err(error),
            Err(error) => state.reply(Err(error)),
        }
        self.metrics
            .defrag_inflight
            .set(state.running.is_some().into());
        Ok(state.running.is_some())
    }

    fn is_current(&self, running: &Defragmentation) -> bool {
        Arc::ptr_eq(&self.backend.state().durable, running.source())
    }

    fn use_copy(&self, complete: Defragmentation, started: Instant) -> Result<()> {
        // The applier is locked, so that no received snapshot replaces the state that was copied.
        let mut applier = self.applier.lock();
        if !self.is_current(&complete) {
            tracing::info!("a received snapshot replaced the state that was being defragmented");
            return Ok(());
        }
        applier.exchange_disk(complete.install()?);
        drop(applier);
        // Its samples would bring deleted values back in the next dictionary.
        if let Some(compressor) = &self.compressor {
            *compressor.lock() = Compressor::default();
        }
        let bytes_before = self.signal.disk_sizes().allocated;
        self.measure_disk()?;
        let took = self.clock.now() - started;
        let bytes_after = self.signal.disk_sizes().allocated;
        self.metrics
            .backend_defrag_duration
            .observe(took.as_secs_f64());
        tracing::info!(
            ?took,
            bytes_before,
            bytes_after,
            "finished defragmenting directory"
        );
        Ok(())
    }
}
