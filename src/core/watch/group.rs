//! Groups of watchers with the same keys. Changes are matched to groups, because there are far
//! fewer of them than watchers.

use std::collections::HashMap;

use bytes::Bytes;
use quorate_state::mvcc::RevisionChanges;
use slab::Slab;

use super::ranges::{Keys, RangeIndex};

/// Limits the work for one revision, counted in pairs of a change and a group that it matches. The
/// groups with the fewest matches get the revision at once, as do all with at most [`FEW_MATCHES`].
/// The watchers of the other groups fall behind, and read it from history.
const MATCHES_MAX: usize = 500_000;
const FEW_MATCHES: usize = 8;
/// With more changes, the events of all groups may be too much work to encode them at once.
const MANY_CHANGES: usize = 1000;

pub(super) type GroupId = usize;

pub(super) struct Group {
    pub keys: Keys,
    /// Its synced watchers, in any order.
    pub synced: Vec<usize>,
    /// The positions of the matching changes while a revision is delivered, otherwise empty.
    pub matched: Vec<usize>,
    /// Number of watchers in any state.
    members: usize,
}

/// All groups, indexed by their keys.
#[derive(Default)]
pub(super) struct Groups {
    groups: Slab<Box<Group>>,
    by_key: HashMap<Bytes, GroupId>,
    by_range: RangeIndex<GroupId>,
}

impl Groups {
    /// Adds a watcher to the group of these keys, and creates the group if needed.
    pub(crate) fn join(&mut self, keys: Keys) -> GroupId {
        let known = match &keys {
            Keys::One(key) => self.by_key.get(key).copied(),
            Keys::Range { start, end } => self.by_range.get(start, end),
        };
        let id = known.unwrap_or_else(|| self.insert(keys));
        self.groups[id].members += 1;
        id
    }

    /// Removes a watcher, which must not be in the synced list any more. An empty group is removed
    /// too.
    pub(crate) fn leave(&mut self, id: GroupId) {
        let group = &mut self.groups[id];
        group.members -= 1;
        if group.members > 0 {
            return;
        }
        assert!(
            group.synced.is_empty(),
            "a group without members has no synced ones"
        );
        match &self.groups.remove(id).keys {
            Keys::One(key) => {
                self.by_key.remove(key);
                // The map returns memory when less than a quarter of it is in use.
                self.by_key.shrink_to(4 * self.by_key.len());
            }
            Keys::Range { start, end } => self.by_range.remove(start, end),
        }
    }

    /// Returns the number of watchers in a group, in any state.
    pub(crate) fn members(&self, id: GroupId) -> usize {
        self.groups[id].members
    }

    pub(crate) fn get(&self, id: GroupId) -> &Group {
        &self.groups[id]
    }

    pub(crate) fn get_mut(&mut self, id: GroupId) -> &mut Group {
        &mut self.groups[id]
    }

    /// Returns whether any group may have a changed key. It needs no key of a large delete.
    pub(crate) fn may_match(&self, revision: &RevisionChanges) -> bool {
        let mut groups = self.groups.iter();
        groups.any(|(_, group)| revision.changes.may_change(&group.keys.range()))
    }

    /// Calls `found` with the synced watchers of each group that has this key.
    pub(crate) fn search_synced(&self, key: &Bytes, mut found: impl FnMut(&[usize])) {
        if let Some(&id) = self.by_key.get(key) {
            found(&self.groups[id].synced);
        }
        self.by_range
            .search(key, |id| found(&self.groups[id].synced));
    }

    /// Fills `matched` of every group that has synced watchers and one of the changed keys. Adds
    /// these groups to `touched`. In a revision with many changes, those with few matches come first.
    ///
    /// Returns the groups that must read the revision from history; see [`MATCHES_MAX`].
    pub(crate) fn match_changes(
        &mut self,
        revision: &RevisionChanges,
        touched: &mut Vec<GroupId>,
    ) -> Vec<GroupId> {
        let count = revision.changes.count();
        if count > MATCHES_MAX {
            return self.match_by_group(revision, touched);
        }
        let mut matches = 0;
        let Self {
            groups,
            by_key,
            by_range,
        } = self;
        for (at, change) in revision.changes.iter().enumerate() {
            if matches > MATCHES_MAX {
                return self.match_by_group(revision, touched);
            }
            let mut touch = |id: GroupId| {
                matches += 1;
                let group = &mut groups[id];
                if group.synced.is_empty() {
                    return;
                }
                if group.matched.is_empty() {
                    touched.push(id);
                }
                group.matched.push(at);
            };
            if let Some(&id) = by_key.get(&change.key) {
                touch(id);
            }
            by_range.search(&change.key, touch);
        }
        if count > MANY_CHANGES {
            touched.sort_by_key(|&id| groups[id].matched.len());
        }
        Vec::new()
    }

    /// Replaces the result of [`Self::match_changes`] for a revision that exceeds [`MATCHES_MAX`].
    /// It searches the sorted changes for the keys of each group.
    fn match_by_group(
        &mut self,
        revision: &RevisionChanges,
        touched: &mut Vec<GroupId>,
    ) -> Vec<GroupId> {
        touched.clear();
        let by_key = revision.changes.by_key();
        let mut counts = Vec::new();
        for (id, group) in &mut self.groups {
            group.matched.clear();
            if !group.synced.is_empty() {
                counts.push((by_key.count(&group.keys.range()), id));
            }
        }
        counts.retain(|(count, _)| *count > 0);
        counts.sort_unstable();

        let mut matches = 0;
        let mut deferred = Vec::new();
        for (count, id) in counts {
            matches += count;
            if count <= FEW_MATCHES || matches <= MATCHES_MAX {
                let group = &mut self.groups[id];
                group.matched = by_key.positions(&group.keys.range());
                touched.push(id);
            } else {
                deferred.push(id);
            }
        }
        deferred
    }

    fn insert(&mut self, keys: Keys) -> GroupId {
        let id = self.groups.insert(Box::new(Group {
            keys: keys.clone(),
            synced: Vec::new(),
            matched: Vec::new(),
            members: 0,
        }));
        match keys {
            Keys::One(key) => {
                self.by_key.insert(key, id);
            }
            Keys::Range { start, end } => self.by_range.insert(start, end, id),
        }
        id
    }
}
