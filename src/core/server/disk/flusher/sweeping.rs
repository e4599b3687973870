//! Continues a sweep between flushes, and leaves half of the disk's time to the raft log.
//!
//! A sweep has hundreds of slices. With a flush for each, the generations would be tiny, and each
//! change would rewrite two leaves of the index.

use std::sync::Arc;

use quorate_state::mvcc::Flush;
use quorate_storage::backend::Result;

use super::{CHECK_INTERVAL, Flusher, MAINTENANCE_TURN, OnDisk, RECORDS_PER_PLAN, SWEEP_ROWS_MIN};

impl Flusher {
    /// Sweeps until the plan ends, a flush is requested, or the turn is over.
    pub(super) fn continue_sweep(&self, on_disk: &mut OnDisk) -> Result<()> {
        let until = self.clock.now() + MAINTENANCE_TURN;
        while self.woken.is_empty() && self.clock.now() < until {
            if !self.paced(|| self.sweep_slice(on_disk))? {
                break;
            }
        }
        Ok(())
    }

    /// Runs a step. If entries were applied meanwhile, it then pauses for the same time.
    pub(super) fn paced<T>(&self, step: impl FnOnce() -> T) -> T {
        let entries = self.signal.replay().entries;
        let began = self.clock.now();
        let result = step();
        if self.signal.replay().entries != entries && self.woken.is_empty() {
            #[expect(
                clippy::disallowed_methods,
                reason = "the simulator does not call this"
            )]
            std::thread::sleep((self.clock.now() - began).min(CHECK_INTERVAL));
        }
        result
    }

    /// Commits the next slice of an unfinished plan. Returns `false` if there is none.
    ///
    /// Only a flush begins a plan. So the compaction is in the state file before its history leaves.
    fn sweep_slice(&self, on_disk: &mut OnDisk) -> Result<bool> {
        // The lock keeps a received snapshot from replacing the state between these two reads.
        let applier = self.applier.lock();
        let state = self.backend.state();
        let slice = self.slice(on_disk);
        drop(applier);
        let Some(slice) = slice.filter(|slice| self.sweep.has_plan(*slice)) else {
            return Ok(false);
        };

        let started = self.clock.now();
        let rows = self
            .sweep
            .rows(slice, &state, RECORDS_PER_PLAN, SWEEP_ROWS_MIN)?;
        let no_changes = Arc::default();
        let flush = Flush::new(state, no_changes, Some(rows));
        self.write(&flush)?;
        self.measure_disk()?;
        let swept = flush.finish(&self.backend).expect("it has a slice");
        self.sweep.advance(slice, swept.end);
        self.record_sweep(slice, &swept, started, on_disk);
        Ok(true)
    }
}
