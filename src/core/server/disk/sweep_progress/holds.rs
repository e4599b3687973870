//! Keeps all records of the state file for a backup or snapshot, without a long read transaction.
//!
//! Records never change, and only the sweep deletes them. So a backup may read them in many short
//! transactions while the sweep waits. One long transaction would keep LMDB from reusing any page,
//! and each write would make the file grow by about two leaves of the index.
//!
//! A sweep that cannot wait gives each backup a transaction that still has all records. The backup
//! keeps that until its end.

use std::sync::Arc;

use parking_lot::Mutex;
use quorate_storage::backend::{Durable, DurableRead, Result};

use super::SweepProgress;

/// The backups for which the sweep waits.
#[derive(Default)]
pub(super) struct Holds {
    open: Vec<Arc<Hold>>,
    /// Whether the rows of a slice are chosen, and not yet deleted.
    is_deleting: bool,
}

struct Hold {
    durable: Arc<dyn Durable>,
    /// The transaction from before the sweep went on.
    handed_over: Mutex<Option<Box<dyn DurableRead>>>,
}

impl Holds {
    /// Gives each backup its last transaction. Must be called before a slice is deleted.
    pub(super) fn begin_deleting(&mut self) -> Result<()> {
        for hold in &self.open {
            *hold.handed_over.lock() = Some(hold.durable.read()?);
        }
        self.open.clear();
        self.is_deleting = true;
        Ok(())
    }

    pub(super) fn end_deleting(&mut self) {
        self.is_deleting = false;
    }

    /// Whether a slice that began before `hold` is still being deleted. A later one has removed it
    /// from the list.
    fn has_earlier_slice(&self, hold: &Arc<Hold>) -> bool {
        self.is_deleting && self.open.iter().any(|open| Arc::ptr_eq(open, hold))
    }
}

/// Opens read transactions, each of which has all records that the earlier ones had.
pub struct HeldRecords {
    progress: Arc<SweepProgress>,
    disk: Option<Box<dyn DurableRead>>,
    /// Whether `disk` must stay open, because the sweep has gone on or the reader has chosen it.
    is_last: bool,
    hold: Arc<Hold>,
}

impl SweepProgress {
    /// Whether a backup asks the sweep to wait, and no request waits for the sweep.
    pub(crate) fn is_held(&self) -> bool {
        let has_holds = !self.holds.lock().open.is_empty();
        let sweep = self.sweep.lock();
        has_holds && sweep.awaited <= sweep.swept
    }

    /// Keeps the records of `durable` until the result is dropped. This waits for the commit of a
    /// slice that has begun already.
    ///
    /// The file stays readable even if a defragmentation or a received snapshot replaces it.
    pub async fn hold(self: &Arc<Self>, durable: Arc<dyn Durable>) -> HeldRecords {
        let held = HeldRecords {
            progress: Arc::clone(self),
            disk: None,
            is_last: false,
            hold: Arc::new(Hold {
                durable,
                handed_over: Mutex::default(),
            }),
        };
        self.holds.lock().open.push(Arc::clone(&held.hold));
        loop {
            let moved = self.moved.notified();
            if !self.holds.lock().has_earlier_slice(&held.hold) {
                return held;
            }
            moved.await;
        }
    }
}

impl HeldRecords {
    /// Returns the open read transaction, or opens one.
    ///
    /// # Errors
    /// If the state file cannot be read.
    pub fn read(&mut self) -> Result<&dyn DurableRead> {
        if self.disk.is_none() {
            // While this is locked, the sweep cannot go on.
            let mut handed_over = self.hold.handed_over.lock();
            self.is_last = handed_over.is_some();
            let disk = handed_over.take();
            self.disk = Some(disk.map_or_else(|| self.hold.durable.read(), Ok)?);
        }
        Ok(self.disk.as_deref().expect("opened just above"))
    }

    /// Returns the bytes of the pages that the newest commit of this file uses.
    ///
    /// # Errors
    /// If the state file cannot be read.
    pub fn bytes_in_use(&self) -> Result<u64> {
        Ok(self.hold.durable.sizes()?.in_use)
    }

    /// Makes the transaction that [`Self::read`] has returned the last one.
    pub fn keep_open(&mut self) {
        self.is_last = true;
    }

    /// Closes the read transaction, unless it is the last one.
    pub fn close(&mut self) {
        if !self.is_last {
            self.disk = None;
        }
    }
}

impl Drop for HeldRecords {
    fn drop(&mut self) {
        let is_other = |open: &Arc<Hold>| !Arc::ptr_eq(open, &self.hold);
        self.progress.holds.lock().open.retain(is_other);
        // No other backup may delay these compactions again, or a series of them would for ever.
        let mut sweep = self.progress.sweep.lock();
        sweep.awaited = sweep.awaited.max(sweep.wanted);
    }
}
