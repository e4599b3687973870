//! Notices that apply waits for the disk, because the index is not in the system's cache.
//!
//! That happens after a reboot, and when the store is larger than the memory. Each entry would then
//! wait for its own leaf, which limits all writes to the disk's rate for single reads. So apply
//! requests the leaves of many entries together. With a cached index that would only cost CPU time.

use tokio::sync::mpsc::UnboundedReceiver;

use crate::consensus::tasks::QueuedTask;

/// The leaves for about this many entries are requested together.
pub(super) const ENTRIES_PER_REQUEST: usize = 256;
/// Fewer entries gain too little from reading together.
const ENTRIES_MIN: usize = 8;
/// After a page fault, the index counts as cold for this many entries. Their requests cost about as
/// much time as one read from a busy disk.
const COLD_ENTRIES: usize = 4_000;

/// Waits for a task, and adds it to `group` with those that are queued behind it, until they have
/// [`ENTRIES_PER_REQUEST`] entries. Returns the number of entries, or `None` after the last task.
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
        if entries >= ENTRIES_PER_REQUEST {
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
    /// The entries for which the index still counts as cold.
    cold_entries: usize,
}

impl ColdIndex {
    /// Returns whether to request the leaves for the next tasks, which have this many entries.
    /// `count_faults` returns how often the thread has waited for a page so far.
    pub(super) fn check(&mut self, entries: usize, count_faults: impl FnOnce() -> u64) -> bool {
        if entries < ENTRIES_MIN {
            return false;
        }
        let faults = count_faults();
        if std::mem::replace(&mut self.faults, faults) < faults {
            self.cold_entries = COLD_ENTRIES;
        }
        let is_cold = self.cold_entries > 0;
        self.cold_entries = self.cold_entries.saturating_sub(entries);
        is_cold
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
    fn leaves_are_requested_for_a_while_after_a_fault() {
        let mut index = ColdIndex::default();
        assert!(!index.check(1000, || 0));
        assert!(!index.check(1, || unreachable!("single entries make no system call")));
        let cold_tasks = (0..100).take_while(|_| index.check(1000, || 30));
        assert_eq!(cold_tasks.count(), 4);
    }
}
