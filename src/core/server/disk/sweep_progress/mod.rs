//! Progress of the sweep, which deletes compacted history from the disk.

mod holds;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorate_runtime::clock::Clock;
use quorate_state::mvcc::{SweepPlan, SweepSlice};
use quorate_storage::backend::{Result, State};
use tokio::sync::Notify;

pub use self::holds::HeldRecords;
use self::holds::Holds;

/// Shared by the apply thread, which compacts, the flusher, which sweeps, and requests that wait
/// for a physical compaction.
pub struct SweepProgress {
    sweep: Mutex<Sweep>,
    /// The rest of the last plan, with [`Sweep::replaced`] at the time it was made.
    plan: Mutex<Option<(u64, SweepPlan)>>,
    holds: Mutex<Holds>,
    moved: Notify,
}

/// A wait for a compaction has ended, and its records are still on the disk.
#[derive(Debug, thiserror::Error)]
#[error(
    "revision {revision} is compacted, but its history is still on the disk, and none of it was \
     deleted for {limit:?}; check the disk, let running snapshots and large reads end, and \
     repeat the request"
)]
pub(crate) struct SweepStalled {
    revision: i64,
    limit: Duration,
}

struct Sweep {
    /// History below this main revision may be deleted.
    wanted: i64,
    /// All compactions up to this revision are complete on the disk.
    swept: i64,
    /// Number of times that a received snapshot has replaced the state.
    replaced: u64,
    /// Main revisions that must stay readable, and the number of their [`Pin`]s.
    pinned: BTreeMap<i64, usize>,
    /// The pins below this main revision have ended.
    pins_from: i64,
    /// The highest compaction for whose sweep a request has waited, or which a backup has delayed.
    awaited: i64,
    /// The highest compaction whose space a write has needed at a full space quota.
    needed: i64,
    /// Whether a sweep has ended recently.
    is_resting: bool,
    /// Whether the member stops.
    is_cancelled: bool,
}

/// A slice to sweep. It is valid only for the state that existed when it was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slice {
    /// The main revision up to which it may sweep now, and the compact revision, which may be
    /// higher.
    pub to: i64,
    pub compact: i64,
    replaced: u64,
}

impl Sweep {
    fn new(wanted: i64, swept: i64) -> Self {
        Self {
            wanted,
            swept,
            replaced: 0,
            pinned: BTreeMap::new(),
            pins_from: i64::MIN,
            awaited: i64::MIN,
            needed: i64::MIN,
            is_resting: false,
            is_cancelled: false,
        }
    }

    /// The oldest pinned main revision, or the greatest number if there is none.
    fn oldest_pinned(&self) -> i64 {
        let oldest = self.pinned.range(self.pins_from..).next();
        oldest.map_or(i64::MAX, |(main, _)| *main)
    }
}

/// Keeps a main revision readable until it is dropped. It delays the sweep, so it must not be kept
/// for long.
pub struct Pin {
    progress: Arc<SweepProgress>,
    main: i64,
    replaced: u64,
}

impl Pin {
    /// Whether the revision is readable. `false` after the pin was ended.
    pub fn holds(&self) -> bool {
        let sweep = self.progress.sweep.lock();
        sweep.replaced == self.replaced && self.main >= sweep.pins_from
    }
}

impl Drop for Pin {
    fn drop(&mut self) {
        let mut sweep = self.progress.sweep.lock();
        let pins = sweep
            .pinned
            .get_mut(&self.main)
            .expect("each pin is counted");
        *pins -= 1;
        if *pins == 0 {
            sweep.pinned.remove(&self.main);
        }
    }
}

impl SweepProgress {
    /// Starts with the revisions stored on the disk.
    pub fn new(compact_revision: i64, swept: i64) -> Self {
        Self {
            sweep: Mutex::new(Sweep::new(compact_revision, swept)),
            plan: Mutex::default(),
            holds: Mutex::default(),
            moved: Notify::new(),
        }
    }

    /// Allows the sweep to delete history below `revision`.
    pub fn compacted(&self, revision: i64) {
        let mut sweep = self.sweep.lock();
        sweep.wanted = sweep.wanted.max(revision);
    }

    /// Whether no sweep was allowed beyond the compaction at `revision` yet.
    pub(crate) fn is_limited_to(&self, revision: i64) -> bool {
        self.sweep.lock().wanted <= revision
    }

    /// Notes that work advances for which the sweep waits. So the sweep does not count as stalled.
    pub(crate) fn note_progress(&self) {
        self.moved.notify_waiters();
    }

    /// Notes whether a sweep has ended so recently that the next compaction is no reason to flush.
    pub(super) fn set_resting(&self, is_resting: bool) {
        self.sweep.lock().is_resting = is_resting;
    }

    /// Whether a compaction may wait for a later flush, because no request waits for its sweep.
    pub fn may_rest(&self) -> bool {
        let sweep = self.sweep.lock();
        sweep.is_resting && sweep.awaited <= sweep.swept
    }

    /// Keeps main revision `main` readable, unless it is compacted already.
    pub fn pin(self: &Arc<Self>, main: i64) -> Pin {
        let mut sweep = self.sweep.lock();
        *sweep.pinned.entry(main).or_default() += 1;
        Pin {
            progress: Arc::clone(self),
            main,
            replaced: sweep.replaced,
        }
    }

    /// Ends the pins that delay the sweep of the compaction at `revision`.
    pub(crate) fn end_pins_below(&self, revision: i64) {
        let mut sweep = self.sweep.lock();
        sweep.pins_from = sweep.pins_from.max(revision);
    }

    /// Lets no reader and no hash delay the sweep of the compaction at `revision`, because a write
    /// needs its space.
    pub fn need_space_of(&self, revision: i64) {
        self.compacted(revision);
        self.end_pins_below(revision);
        let mut sweep = self.sweep.lock();
        sweep.needed = sweep.needed.max(revision);
    }

    /// Whether a write needs space that the sweep has yet to free.
    pub(crate) fn is_space_needed(&self) -> bool {
        let sweep = self.sweep.lock();
        sweep.needed > sweep.swept
    }

    /// Ends all pins, also those that begin before [`Self::reset`]. Must be called before a
    /// received snapshot replaces the state, which may lack the pinned revisions.
    pub(crate) fn end_pins(&self) {
        let mut sweep = self.sweep.lock();
        sweep.replaced += 1;
        sweep.pins_from = i64::MAX;
    }

    /// Starts again with the revisions of a received snapshot that replaced the state.
    pub fn reset(&self, compact_revision: i64, swept: i64) {
        self.end_pins();
        let mut sweep = self.sweep.lock();
        let pinned = std::mem::take(&mut sweep.pinned);
        *sweep = Sweep {
            replaced: sweep.replaced,
            pinned,
            ..Sweep::new(compact_revision, swept)
        };
        drop(sweep);
        self.moved.notify_waiters();
    }

    /// Ends the sweep, so that the stop of the member does not wait for it. The next start continues
    /// it.
    pub fn cancel(&self) {
        self.sweep.lock().is_cancelled = true;
    }

    /// Returns the next slice to sweep. `None` if there is nothing to do.
    ///
    /// A sweep waits until the state file has its compaction, which `compact_on_disk` tells. If it
    /// began with the revisions that are there already, the rest would rewrite the same pages again.
    pub fn slice(&self, compact_on_disk: i64) -> Option<Slice> {
        let sweep = self.sweep.lock();
        // The newest version of each key at the oldest pinned revision is needed.
        let to = sweep.wanted.min(compact_on_disk).min(sweep.oldest_pinned());
        (sweep.swept < to && !sweep.is_cancelled).then_some(Slice {
            to,
            compact: sweep.wanted,
            replaced: sweep.replaced,
        })
    }

    /// Returns the rows to delete for a slice of `state`, in about `pages_max` pages at most.
    /// Without a remaining plan, it plans up to `records_max` records ahead. [`Self::advance`] must
    /// follow their commit.
    ///
    /// # Errors
    /// When the disk cannot be read.
    pub fn rows(
        &self,
        slice: Slice,
        state: &State,
        records_max: usize,
        pages_max: usize,
    ) -> Result<SweepSlice> {
        self.holds.lock().begin_deleting()?;
        let disk = state.durable.read()?;
        let unfinished = self.plan.lock().take();
        let mut plan = match unfinished {
            Some((replaced, plan)) if replaced == slice.replaced => plan,
            _ => {
                let is_cancelled = || self.sweep.lock().is_cancelled;
                let planned =
                    SweepPlan::unless_cancelled(&*disk, slice.to, records_max, &is_cancelled)?;
                let Some(plan) = planned else {
                    return Ok(SweepSlice::default());
                };
                state.durable.plan_sweep(plan.records())?;
                plan
            }
        };
        let rows = plan.next_slice(&*disk, pages_max)?;
        state.durable.expect_deletes(&rows.records)?;
        if rows.end.is_none() {
            *self.plan.lock() = Some((slice.replaced, plan));
        }
        Ok(rows)
    }

    /// Records that rows were deleted from the disk. `end` is the revision up to which the sweep is
    /// complete, if it has finished a plan. It is ignored if the state was replaced meanwhile.
    pub fn advance(&self, slice: Slice, end: Option<i64>) {
        self.holds.lock().end_deleting();
        let mut sweep = self.sweep.lock();
        if let Some(end) = end
            && sweep.replaced == slice.replaced
        {
            sweep.swept = end;
        }
        drop(sweep);
        self.moved.notify_waiters();
    }

    /// Returns the revision up to which all compactions are complete on the disk.
    pub(super) fn swept(&self) -> i64 {
        self.sweep.lock().swept
    }

    /// Waits until the compaction at `revision` is complete on the disk.
    pub async fn completed(&self, revision: i64) {
        while !self.is_complete_or_moves(revision).await {}
    }

    /// Like [`Self::completed`], but the wait ends when the sweep has not advanced for `limit`.
    /// A long sweep that advances is no error.
    ///
    /// # Errors
    /// [`SweepStalled`] in that case. The sweep continues when it can.
    pub(crate) async fn completed_unless_stalled(
        &self,
        revision: i64,
        clock: &Clock,
        limit: Duration,
    ) -> std::result::Result<(), SweepStalled> {
        loop {
            match clock
                .timeout(limit, self.is_complete_or_moves(revision))
                .await
            {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(_) => return Err(SweepStalled { revision, limit }),
            }
        }
    }

    /// Returns `true` if the compaction at `revision` is complete. Otherwise it waits for the next
    /// slice, and returns `false`.
    async fn is_complete_or_moves(&self, revision: i64) -> bool {
        let mut moved = std::pin::pin!(self.moved.notified());
        moved.as_mut().enable();
        if self.note_waiting(revision) {
            return true;
        }
        moved.await;
        false
    }

    /// Notes that a request waits for the compaction at `revision`. Returns whether it is complete.
    fn note_waiting(&self, revision: i64) -> bool {
        let mut sweep = self.sweep.lock();
        sweep.awaited = sweep.awaited.max(revision);
        sweep.swept >= revision
    }
}

#[cfg(test)]
mod tests {
    use std::{
        pin::pin,
        task::{Context, Poll, Waker},
    };

    use quorate_testing::SimulatedClock;

    use super::*;

    #[test]
    fn slice_below_the_compact_revision_does_not_finish_the_sweep() {
        let progress = SweepProgress::new(-1, -1);
        assert_eq!(progress.slice(100), None);
        progress.compacted(10);
        let slice = progress.slice(100).unwrap();
        assert_eq!(slice.to, 10);
        progress.advance(slice, None);
        assert_eq!(
            progress.slice(100),
            Some(slice),
            "rows of the plan are left"
        );
        progress.advance(slice, Some(9));
        let slice = progress.slice(100).unwrap();
        assert_eq!(slice.to, 10, "the plan ended early");
        progress.advance(slice, Some(10));
        assert_eq!(progress.slice(100), None);
    }

    #[test]
    fn rest_ends_while_a_request_waits_for_the_sweep() {
        let progress = SweepProgress::new(10, 5);
        progress.set_resting(true);
        assert!(progress.may_rest());
        let mut context = Context::from_waker(Waker::noop());
        assert!(pin!(progress.completed(10)).poll(&mut context).is_pending());
        assert!(!progress.may_rest());
        progress.advance(progress.slice(10).unwrap(), Some(10));
        assert!(progress.may_rest());
    }

    #[test]
    fn sweep_covers_flushed_revisions_only() {
        let progress = SweepProgress::new(10, -1);
        let slice = progress.slice(4).unwrap();
        assert_eq!(slice.to, 4);
        progress.advance(slice, Some(4));
        assert_eq!(progress.slice(4), None);
        assert_eq!(progress.slice(12).unwrap().to, 10);
    }

    #[test]
    fn pinned_revision_delays_the_sweep() {
        let progress = Arc::new(SweepProgress::new(-1, -1));
        let first = progress.pin(5);
        let second = progress.pin(5);
        progress.compacted(10);
        drop(first);
        let slice = progress.slice(100).unwrap();
        assert_eq!(slice.to, 5);
        let is_complete = || {
            pin!(progress.completed(10))
                .poll(&mut Context::from_waker(Waker::noop()))
                .is_ready()
        };
        assert!(!is_complete());
        progress.advance(slice, Some(5));
        assert_eq!(progress.slice(100), None);
        assert!(!is_complete(), "the pinned records are still on the disk");
        assert!(second.holds());
        drop(second);
        assert_eq!(progress.slice(100).unwrap().to, 10);
        let of_old_state = progress.pin(10);
        progress.end_pins();
        assert!(!of_old_state.holds());
        progress.reset(150, 30);
        assert!(!of_old_state.holds() && progress.pin(150).holds());
    }

    /// Its read may have located records in the old state. Their absence is no damage.
    #[test]
    fn pin_that_begins_during_an_installation_does_not_hold() {
        let progress = Arc::new(SweepProgress::new(-1, -1));
        progress.end_pins();
        let pin = progress.pin(10);
        assert!(!pin.holds());
        progress.reset(150, 30);
        assert!(!pin.holds());
    }

    #[test]
    fn wait_fails_only_if_the_sweep_stalls() {
        const LIMIT: Duration = Duration::from_secs(70);
        let simulated = Arc::new(SimulatedClock::new(quorate_runtime::clock::now(), 0));
        let clock = Clock::Custom(simulated.clone());
        let progress = SweepProgress::new(10, 1);
        let mut waiting = pin!(progress.completed_unless_stalled(10, &clock, LIMIT));
        let mut poll = || {
            waiting
                .as_mut()
                .poll(&mut Context::from_waker(Waker::noop()))
        };
        for end in 1..10 {
            assert!(poll().is_pending());
            simulated.set(simulated.now() + LIMIT / 2, 0);
            progress.advance(progress.slice(100).unwrap(), Some(end));
        }
        assert!(poll().is_pending());
        simulated.set(simulated.now() + LIMIT, 0);
        assert!(matches!(
            poll(),
            Poll::Ready(Err(SweepStalled { revision: 10, .. }))
        ));
    }

    #[test]
    fn installed_snapshot_continues_the_sweep_of_its_sender() {
        let progress = SweepProgress::new(100, 20);
        let of_the_old = progress.slice(200).unwrap();
        progress.reset(150, 30);
        progress.advance(of_the_old, Some(100));
        assert_eq!(progress.slice(200).unwrap().to, 150);
    }
}
