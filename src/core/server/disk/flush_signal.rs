//! [`FlushSignal`]: how other threads request a flush, and what they know about the state file.
//!
//! It also decides at which size a generation is flushed.

use std::{
    ops::RangeInclusive,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use crossbeam_channel::{Receiver, Sender};
use parking_lot::Mutex;
use quorate_raft::{AppliedState, Committed};
use quorate_storage::backend::Sizes;
use tokio::sync::oneshot;

use super::flush_policy::Replay;
use crate::apply::apply_progress::ApplyProgress;

/// Limits for the number of changes after which a generation is closed. See [`changes_per_flush`].
const CHANGES_PER_FLUSH: RangeInclusive<u64> = 2048..=50_000;
/// A generation is also closed when it has this many bytes for each of these changes.
const BYTES_PER_CHANGE: usize = 1024;
/// That rule applies only from this size on. Recent records are read most, and in memory they need
/// no decompression.
const FLUSH_BYTES_MIN: usize = 6 << 20;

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

pub(crate) type DefragmentReply = oneshot::Sender<Result<(), String>>;

/// Bytes that may still be taken on the disks. The state and the log may have one each.
#[derive(Clone, Copy)]
pub(crate) struct Usable {
    /// New data needs space on both disks.
    pub by_data: u64,
    pub by_state: u64,
    pub by_log: u64,
}

/// Largest number of queued requests.
pub(super) const WAKES_MAX: usize = 16;

#[derive(Default)]
struct Shared {
    // These three are the fields of `Sizes`.
    allocated: AtomicU64,
    in_use: AtomicU64,
    charged: AtomicU64,
    peak_charged: AtomicU64,
    // These three are the fields of `Usable`.
    usable: AtomicU64,
    usable_by_state: AtomicU64,
    usable_by_log: AtomicU64,
    stored_keys: AtomicUsize,
    changes_per_flush: AtomicUsize,
    /// Whether a flush was requested for the size of the active generation.
    is_full: AtomicBool,
    replay: Mutex<Replay>,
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
            usable_by_state: AtomicU64::new(u64::MAX),
            usable_by_log: AtomicU64::new(u64::MAX),
            changes_per_flush: AtomicUsize::new(*CHANGES_PER_FLUSH.start() as usize),
            slow_apply,
            ..Shared::default()
        };
        let signal = Self {
            shared: Arc::new(shared),
            wake,
        };
        (signal, woken)
    }

    /// Requests a flush, whatever the size of the generation.
    pub fn request_flush(&self) {
        self.ask(Wake::Flush);
    }

    /// Flushes the entries up to an applied index, and waits until they are on disk.
    pub(crate) async fn flush_until(&self, index: u64) {
        // A sweep may postpone the request of a full generation, so that one is not enough.
        let is_requested = self.wake.len() > usize::from(self.is_full());
        if self.shared.flushed.index() < index && !is_requested {
            self.request_flush();
        }
        self.shared.flushed.reached(index).await;
    }

    /// Bytes that new data may take on the disk, as of the last flush.
    pub fn usable_bytes(&self) -> u64 {
        self.shared.usable.load(Ordering::Relaxed)
    }

    /// Like [`Self::usable_bytes`], also for the state file and the log alone.
    pub(crate) fn usable(&self) -> Usable {
        Usable {
            by_data: self.usable_bytes(),
            by_state: self.shared.usable_by_state.load(Ordering::Relaxed),
            by_log: self.shared.usable_by_log.load(Ordering::Relaxed),
        }
    }

    /// The number of keys, as of the last flush.
    pub fn stored_keys(&self) -> usize {
        self.shared.stored_keys.load(Ordering::Relaxed)
    }

    /// Sends a request. It is dropped when the queue is full.
    pub fn ask(&self, wake: Wake) {
        // If the queue is full, a flush is already requested. If it is closed, the member stops.
        let _ = self.wake.try_send(wake);
    }

    /// Defragments the disk file. Reads and writes continue.
    ///
    /// # Errors
    /// If the copy could not be written, or too many requests are queued.
    pub async fn defragment(&self) -> Result<(), String> {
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
        let changes_by_size = if bytes < FLUSH_BYTES_MIN {
            0
        } else {
            bytes / BYTES_PER_CHANGE
        };
        let changes_max = self.shared.changes_per_flush.load(Ordering::Relaxed);
        if changes.max(changes_by_size) < changes_max {
            return;
        }
        let was_requested = self.shared.is_full.swap(true, Ordering::Relaxed);
        if !was_requested {
            self.request_flush();
        }
    }

    /// Whether a flush was requested for the size of the active generation.
    pub(super) fn is_full(&self) -> bool {
        self.shared.is_full.load(Ordering::Relaxed)
    }

    /// Counts entries that were applied to the active generation in this `time`.
    pub(crate) fn count_applied(&self, entries: &[Committed], time: Duration) {
        let bytes: usize = entries.iter().map(|entry| entry.data.len()).sum();
        self.shared.replay.lock().add(entries.len(), bytes, time);
    }

    /// Returns the sums of [`Self::count_applied`] for the active generation.
    pub(super) fn replay(&self) -> Replay {
        *self.shared.replay.lock()
    }

    /// Begins to count for the next generation, which may request its own flush.
    pub(super) fn begin_generation(&self) {
        *self.shared.replay.lock() = Replay::default();
        self.shared.is_full.store(false, Ordering::Relaxed);
    }

    /// Records that the entries up to `applied` are on disk.
    pub(super) fn set_flushed(&self, applied: &AppliedState) {
        self.shared.flushed.advance(applied.index, applied.term);
    }

    pub(super) fn set_changes_per_flush(&self, changes: usize) {
        self.shared
            .changes_per_flush
            .store(changes, Ordering::Relaxed);
    }

    pub(super) fn set_stored_keys(&self, keys: usize) {
        self.shared.stored_keys.store(keys, Ordering::Relaxed);
    }

    pub(super) fn set_usable(&self, usable: Usable) {
        let shared = &self.shared;
        shared.usable.store(usable.by_data, Ordering::Relaxed);
        shared
            .usable_by_state
            .store(usable.by_state, Ordering::Relaxed);
        shared.usable_by_log.store(usable.by_log, Ordering::Relaxed);
    }

    pub(super) fn set_stopped(&self) {
        self.shared.stopped.store(true, Ordering::SeqCst);
    }

    /// Stops the flusher after a last flush.
    pub fn stop(&self) {
        self.set_stopped();
        self.request_flush();
    }

    /// Whether the flusher was asked to stop, or has ended with a fault.
    pub fn is_stopped(&self) -> bool {
        self.shared.stopped.load(Ordering::SeqCst)
    }

    /// The time above which applying an entry is logged as slow.
    pub fn slow_apply(&self) -> Duration {
        self.shared.slow_apply
    }

    /// Bytes on disk as of the last flush.
    pub fn disk_sizes(&self) -> Sizes {
        Sizes {
            allocated: self.shared.allocated.load(Ordering::Relaxed),
            in_use: self.shared.in_use.load(Ordering::Relaxed),
            charged: self.shared.charged.load(Ordering::Relaxed),
        }
    }

    /// The most bytes that the space quota has counted since the file last shrank. That is what the
    /// length of etcd's file means, which its alerts compare with the quota and with the bytes in
    /// use.
    pub fn peak_charged(&self) -> u64 {
        self.shared.peak_charged.load(Ordering::Relaxed)
    }

    /// Publishes the sizes of the file, and updates [`Self::peak_charged`].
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
pub(super) fn changes_per_flush(keys: u64, versions: u64, grown: u64) -> usize {
    const ENTRIES_PER_LEAF: u64 = 128;
    const CHANGES_PER_LEAF: u64 = 8;
    let key_leaves = keys / ENTRIES_PER_LEAF;
    // The new versions of a key all go to one leaf of the history.
    let history_leaves = keys.min(versions / ENTRIES_PER_LEAF);
    let for_index = CHANGES_PER_LEAF * (key_leaves + history_leaves);
    let for_reader = grown / BYTES_PER_CHANGE as u64;
    for_index
        .max(for_reader)
        .clamp(*CHANGES_PER_FLUSH.start(), *CHANGES_PER_FLUSH.end()) as usize
}
