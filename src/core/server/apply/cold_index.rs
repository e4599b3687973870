//! Notices that apply waits for the disk, because the index is not in the system's cache.
//!
//! That happens after a reboot, and when the store is larger than the memory. Each entry would then
//! wait for its own leaf, which limits all writes to the disk's rate for single reads. So apply
//! requests the leaves of many entries together. With a cached index that would only cost CPU time.

use tokio::sync::mpsc::UnboundedReceiver;

use crate::consensus::tasks::QueuedTask;

/// The leaves for about this many keys are requested together. An entry counts as at least one key.
const KEYS_PER_STEP: usize = 256;
/// Fewer entries gain too little from reading together.
const ENTRIES_MIN: usize = 8;
/// After a page fault, the index counts as cold for this many keys. Their requests may all be in
/// vain, if the comparisons of transactions fail. A disk with 3,000 operations a second then loses 0.7 s.
const COLD_KEYS: usize = 2_000;

/// Waits for a task, and adds it to `group` with those that are queued behind it, until they have
/// [`KEYS_PER_STEP`] entries. Returns the number of entries, or `None` after the last task.
///
/// A fast log commits a few entries at a time, however far apply is behind.
pub(super) fn receive_group(
    tasks: &mut UnboundedReceiver<QueuedTask>,
    group: &mut Vec<QueuedTask>,
) -> Option<usize> {
    let mut next = Some(tasks.blocking_recv()?);
    let mut entries = 0;
    while let Some((queued, task)) = next {
        entries += task.entries().len();
        group.push((queued, task));
        if entries >= KEYS_PER_STEP {
            break;
        }
        next = tasks.try_recv().ok();
    }
    Some(entries)
}

/// What the apply thread knows about its page faults.
#[derive(Default)]
pub(super) struct ColdIndex {
    /// The thread's page faults at the last check.
    faults: u64,
    /// The keys for which the index still counts as cold.
    cold_keys: usize,
}

impl ColdIndex {
    /// Returns whether to request the leaves for the next tasks, which have this many entries.
    /// `count_faults` returns how often the thread has waited for a page so far.
    pub(super) fn check(&mut self, entries: usize, count_faults: impl FnOnce() -> u64) -> bool {
        entries >= ENTRIES_MIN && self.is_cold(count_faults())
    }

    /// Calls `request` for the first of the `upcoming` entries, if the index is still cold after this
    /// many page faults. That returns the number of their keys. The result is the number of entries to
    /// apply before the next call, which is 0 only if there are none.
    ///
    /// # Errors
    /// Those of `request`.
    pub(super) fn prepare<T, E>(
        &mut self,
        upcoming: impl Iterator<Item = T>,
        faults: u64,
        mut request: impl FnMut(T) -> Result<usize, E>,
    ) -> Result<usize, E> {
        if !self.is_cold(faults) {
            return Ok(upcoming.take(ENTRIES_MIN).count());
        }
        let (mut entries, mut keys) = (0, 0);
        for entry in upcoming {
            entries += 1;
            keys += request(entry)?.max(1);
            if keys >= KEYS_PER_STEP {
                break;
            }
        }
        self.cold_keys = self.cold_keys.saturating_sub(keys);
        Ok(entries)
    }

    fn is_cold(&mut self, faults: u64) -> bool {
        if std::mem::replace(&mut self.faults, faults) < faults {
            self.cold_keys = COLD_KEYS;
        }
        self.cold_keys > 0
    }
}

#[cfg(test)]
mod tests {
    use quorate_raft::{Committed, EntryKind};
    use quorate_runtime::clock;
    use tokio::sync::mpsc::unbounded_channel;

    use super::*;
    use crate::consensus::tasks::ApplyTask;

    /// Regression: beside a fast log, each task had too few entries to request their leaves.
    #[test]
    fn queued_tasks_form_groups_in_their_order() {
        let (sender, mut tasks) = unbounded_channel();
        let entry = |index| Committed {
            index,
            term: 1,
            kind: EntryKind::Proposal,
            data: Default::default(),
        };
        for first in (0..600).step_by(3) {
            let entries = (first..first + 3).map(entry).collect();
            sender
                .send((clock::now(), ApplyTask::Entries(entries)))
                .unwrap();
        }
        let mut all = Vec::new();
        // The last group does not wait for more.
        for entries in [258, 258, 84] {
            assert_eq!(receive_group(&mut tasks, &mut all), Some(entries));
        }
        let received = all.iter().flat_map(|(_, task)| task.entries());
        assert!(received.map(|entry| entry.index).eq(0..600));
        drop(sender);
        assert_eq!(receive_group(&mut tasks, &mut all), None);
    }

    /// Regression: three faults in a hundred entries did not count, but each took 10 ms beside a sweep.
    #[test]
    fn any_fault_makes_the_index_cold() {
        let mut index = ColdIndex::default();
        assert!(!index.check(1000, || 0));
        assert!(!index.check(1, || unreachable!("single entries make no system call")));
        assert!(index.check(1000, || 1));
    }

    /// Regression: wide transactions whose comparisons failed caused 37,000 reads, which stopped all
    /// writes for seconds.
    #[test]
    fn requests_are_limited_by_their_keys() {
        for (keys_each, entries_per_step) in [(0, 256), (1, 256), (128, 2)] {
            let mut index = ColdIndex::default();
            // Returns the entries to apply, and those that were requested.
            let mut step = |faults| {
                let mut requested = 0;
                let prepared = index.prepare(0..1000, faults, |_| {
                    requested += 1;
                    Ok::<_, ()>(keys_each)
                });
                (prepared.unwrap(), requested)
            };
            for _ in 0..COLD_KEYS.div_ceil(KEYS_PER_STEP) {
                assert_eq!(step(1), (entries_per_step, entries_per_step));
            }
            assert_eq!(step(1), (ENTRIES_MIN, 0));
            assert_eq!(step(2), (entries_per_step, entries_per_step));
        }
    }
}
