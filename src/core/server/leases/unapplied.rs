//! The grants, revocations and changes of users that are committed but not yet applied.
//!
//! Another member may have reported them to a client already. So the answer to a renewal waits for
//! such an entry of the same lease and for changes of users, but for no other entry.

use std::collections::{BTreeSet, VecDeque};

use quorate_proto::etcdserverpb::{LeaseGrantRequest, LeaseRevokeRequest};
use quorate_raft::{Committed, EntryKind};
use quorate_state::apply::{Command, LeaseExpiry, Proposal};

/// The entries about leases in the queue of the apply thread. That queue limits their number.
#[derive(Default)]
pub(super) struct Unapplied {
    /// The lease id and the index of each entry.
    by_lease: BTreeSet<(i64, u64)>,
    /// The same pairs, in the order of the log.
    by_index: VecDeque<(i64, u64)>,
    /// The index of the last entry that changes users or roles.
    last_change_of_users: u64,
    /// The index of the last entry that was examined.
    pub last_index: u64,
}

impl Unapplied {
    /// Examines entries before they are applied, and forgets those up to the index `applied`.
    pub(super) fn add(&mut self, entries: &[Committed], applied: u64) {
        let done = self
            .by_index
            .partition_point(|(_, index)| *index <= applied);
        for pair in self.by_index.drain(..done) {
            self.by_lease.remove(&pair);
        }
        for entry in entries {
            self.last_index = entry.index;
            if entry.kind != EntryKind::Proposal {
                continue;
            }
            match Proposal::decode_if_about_leases_or_users(&entry.data) {
                Some(
                    Command::LeaseGrant(LeaseGrantRequest { id, .. })
                    | Command::LeaseRevoke(LeaseRevokeRequest { id })
                    | Command::LeaseExpire(LeaseExpiry { id, .. }),
                ) => {
                    self.by_lease.insert((id, entry.index));
                    self.by_index.push_back((id, entry.index));
                }
                Some(Command::Auth(change)) if !change.is_about_tokens() => {
                    self.last_change_of_users = entry.index;
                }
                _ => {}
            }
        }
    }

    /// Whether an entry above `applied` and up to `committed` may grant or revoke one of `ids`, or
    /// change who may renew them.
    pub(super) fn may_change(&self, ids: &[i64], applied: u64, committed: u64) -> bool {
        let has_entry = |id: &i64| {
            let mut entries = self.by_lease.range((*id, applied + 1)..=(*id, committed));
            entries.next().is_some()
        };
        let is_unknown = self.last_index < committed;
        let changes_users = self.last_change_of_users > applied;
        applied < committed && (is_unknown || changes_users || ids.iter().any(has_entry))
    }
}
