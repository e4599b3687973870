//! Notices that apply waits for the disk, because the index is not in the system's cache.
//!
//! That happens after a reboot, and when the store is larger than the memory. Each entry would then
//! wait for its own leaf, which limits all writes to the disk's rate for single reads. So apply
//! requests the leaves of many entries together. With a cached index that would only cost CPU time.

/// Fewer entries gain too little from reading together.
const ENTRIES_MIN: usize = 8;
/// The index counts as cold when there was a page fault for this part (1/16) of the entries.
const FAULTS_PART: usize = 16;
/// It then counts as cold for this many entries. Requested pages cause no fault, so only a task
/// without requests shows whether it still is.
const COLD_ENTRIES: usize = 20_000;

/// What the apply thread knows about its page faults.
#[derive(Default)]
pub(super) struct ColdIndex {
    /// The thread's page faults at the last check, and the entries since.
    faults: u64,
    entries: usize,
    /// The entries for which the index still counts as cold.
    cold_entries: usize,
}

impl ColdIndex {
    /// Returns whether to request the leaves for the next task, which has this many entries.
    /// `count_faults` returns how often the thread has waited for a page so far.
    pub(super) fn check(&mut self, entries: usize, count_faults: impl FnOnce() -> u64) -> bool {
        if entries < ENTRIES_MIN {
            self.entries += entries;
            return false;
        }
        let faults = count_faults();
        let new_faults = faults.saturating_sub(std::mem::replace(&mut self.faults, faults));
        let earlier_entries = std::mem::replace(&mut self.entries, entries);
        if new_faults as usize > earlier_entries / FAULTS_PART {
            self.cold_entries = COLD_ENTRIES;
        }
        let is_cold = self.cold_entries > 0;
        self.cold_entries = self.cold_entries.saturating_sub(entries);
        is_cold
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leaves_are_requested_for_a_while_after_many_faults() {
        let mut index = ColdIndex::default();
        assert!(!index.check(1000, || 0));
        assert!(!index.check(1000, || 10), "a few faults are normal");
        assert!(!index.check(1, || unreachable!("single entries make no system call")));
        let cold_tasks = (0..100).take_while(|_| index.check(1000, || 500));
        assert_eq!(cold_tasks.count(), 20);
    }
}
