//! What a node knows about the entries that are not applied: their size, and which of them change
//! the membership. They may take a gigabyte, so it reads them only once, at its start.

use raft::{
    GetEntriesContext, Storage,
    eraftpb::{Entry, EntryType},
};

use super::Node;

/// The log is read in parts of about this size.
const READ_BYTES_MAX: u64 = 256 * 1024;

impl Node {
    /// Reads the entries that were in the log at the start, unless that is done already.
    pub(super) fn read_earlier_entries(&mut self) {
        while !self.unread.is_empty() {
            let context = GetEntriesContext::empty(false);
            let entries = self
                .raw
                .store()
                .entries(self.unread.start, self.unread.end, READ_BYTES_MAX, context)
                .unwrap_or_else(|fault| panic!("{fault}"));
            self.unread.start += entries.len() as u64;
            self.note_entries(&entries);
        }
    }

    /// Records entries of the log. They replace all from the first one's index on.
    pub(super) fn note_entries(&mut self, entries: &[Entry]) {
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else {
            return;
        };
        let bytes = entries.iter().map(|entry| entry.data.len() as u64).sum();
        self.log_growth.appended(last.index, bytes);

        let kept = self.raw.raft.raft_log.applied + 1..first.index;
        self.logged_changes.retain(|index| kept.contains(index));
        self.logged_changes.extend(changes_among(entries));
    }

    /// Whether a committed change of membership is not applied.
    pub(super) fn has_unapplied_change(&mut self) -> bool {
        self.read_earlier_entries();
        let log = &self.raw.raft.raft_log;
        let unapplied = log.first_index().max(log.applied + 1)..=log.committed;
        let logged = self.logged_changes.iter().copied();
        let mut changes = logged.chain(changes_among(log.unstable_entries()));
        changes.any(|index| unapplied.contains(&index))
    }
}

/// Returns the indexes of the entries that change the membership.
fn changes_among(entries: &[Entry]) -> impl Iterator<Item = u64> {
    entries
        .iter()
        .filter(|entry| entry.get_entry_type() != EntryType::EntryNormal)
        .map(|entry| entry.index)
}
