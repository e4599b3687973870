//! Continues a sweep between flushes.
//!
//! A sweep has hundreds of slices. With a flush for each, the generations would be tiny, and each
//! change would rewrite two leaves of the index.
//!
//! Under heavy writes, the next generation is full as soon as a flush has ended. If the sweep gave
//! way to each of them, the file would grow without limit. So a full generation waits until the
//! sweep has deleted more records than the last flush has added.

use std::sync::Arc;

use quorate_state::mvcc::Flush;
use quorate_storage::backend::Result;

use super::{
    BYTES_PER_ROW, DEFRAGMENT_TURN_MIN, Flusher, MAINTENANCE_TURN, OnDisk, SWEEP_ROWS_ALONE,
};

impl Flusher {
    /// Sweeps until the sweep ends, it must give way to a flush, or the turn is over.
    pub(super) fn continue_sweep(&self, on_disk: &mut OnDisk) -> Result<()> {
        let turn = if self.is_defragmenting() {
            DEFRAGMENT_TURN_MIN
        } else {
            MAINTENANCE_TURN
        };
        let until = self.clock.now() + turn;
        while !self.must_give_way(on_disk) && self.clock.now() < until {
            if !self.sweep_slice(on_disk)? {
                break;
            }
        }
        Ok(())
    }

    /// Whether the sweep must pause for a flush. Requests for other reasons than the size of the
    /// generation never wait: a client, a stop or apply itself waits for them.
    fn must_give_way(&self, on_disk: &OnDisk) -> bool {
        let may_wait = on_disk.sweep_debt > 0 && self.signal.is_full();
        self.woken.len() > usize::from(may_wait)
    }

    /// Commits the next slice. Returns `false` if there is none.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn sweep_slice(&self, on_disk: &mut OnDisk) -> Result<bool> {
        // The lock keeps a received snapshot from replacing the state between these two reads.
        let applier = self.applier.lock();
        let state = self.backend.state();
        let slice = self.slice(on_disk);
        drop(applier);
        let Some(slice) = slice else {
            return Ok(false);
        };

        let started = self.clock.now();
        let rows_max = self.sweep_rows(SWEEP_ROWS_ALONE);
        let rows = self
            .sweep
            .rows(slice, &state, self.records_per_plan, rows_max)?;
        let bytes = BYTES_PER_ROW * rows.records.len();
        let no_changes = Arc::default();
        let flush = Flush::new(state, no_changes, Some(rows))?;
        self.record_commit(bytes, self.write(&flush)?);
        self.measure_disk()?;
        let swept = flush.finish(&self.backend).expect("it has a slice");
        self.sweep.advance(slice, swept.end);
        self.record_sweep(slice, &swept, started, on_disk);
        Ok(true)
    }
}
