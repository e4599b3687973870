//! Sends each new revision to the synced watchers whose keys it changes.

use std::{cell::Cell, sync::Arc};

use quorate_state::mvcc::{Change, RevisionChanges};

use super::WatchHub;
use crate::{
    WatchFault,
    encode::{RevisionEvents, Selection, expect_previous},
    group::GroupId,
    watcher::{EventFormat, State},
};

/// A group keeps the memory for this many matches between revisions.
const MATCHED_CAPACITY_MAX: usize = 128;
/// Previous values are announced for about this many changes together, or for one large revision.
const EXPECTED_CHANGES: usize = 256;
/// They are not announced for fewer. While the thread waits for each of those, more arrive.
const EXPECTED_CHANGES_MIN: usize = 32;
/// Of a large revision, this many changes are searched for them.
const EXPECTED_CHANGES_MAX: usize = 16_384;
/// That search also ends after this many groups and watchers.
const EXPECTED_STEPS_MAX: usize = 500_000;

impl WatchHub {
    /// Distributes new revisions, in order. Revisions that the hub already has are skipped.
    ///
    /// # Errors
    /// [`WatchFault`] if a previous value or the keys of a large delete could not be read.
    pub fn on_changes(&mut self, revisions: &[Arc<RevisionChanges>]) -> Result<(), WatchFault> {
        if self.watchers.is_empty() {
            return Ok(());
        }
        let has_keys = |one: &RevisionChanges| !one.changes.is_pending();
        for run in revisions.chunk_by(|a, b| has_keys(a) && has_keys(b)) {
            if has_keys(&run[0]) || self.prepare_pending(&run[0])? {
                self.deliver_all(run)?;
            }
        }
        self.answer_waiting_progress();
        Ok(())
    }

    /// Reads the keys that the large deletes of a revision lack, and returns whether it must be
    /// delivered. Reading can take seconds, so a revision that no watcher needs is skipped.
    fn prepare_pending(&mut self, written: &RevisionChanges) -> Result<bool, WatchFault> {
        let may_skip = written.revision == self.revision + 1 && self.held.first().is_none();
        if may_skip && !self.groups.may_match(written) {
            self.revision = written.revision;
            return Ok(false);
        }
        self.history.read_keys_of_deletes(written)?;
        // If a snapshot has replaced the store, watchers read the revision from the new history.
        Ok(!written.changes.is_pending())
    }

    fn deliver_all(&mut self, revisions: &[Arc<RevisionChanges>]) -> Result<(), WatchFault> {
        let mut announced = 0;
        for (at, changes) in revisions.iter().enumerate() {
            if at == announced {
                announced += self.expect_previous(&revisions[at..])?;
            }
            if changes.revision > self.revision + 1 {
                self.fall_behind();
            }
            if changes.revision == self.revision + 1 {
                self.deliver(changes)?;
            }
        }
        Ok(())
    }

    /// Announces the previous values that synced watchers get with the first of these revisions.
    /// Returns the number of revisions that this covers, which is at least one.
    fn expect_previous(&self, revisions: &[Arc<RevisionChanges>]) -> Result<usize, WatchFault> {
        let (mut covered, mut count) = (0, 0);
        while covered < revisions.len() && count < EXPECTED_CHANGES {
            count += revisions[covered].changes.count();
            covered += 1;
        }
        if count < EXPECTED_CHANGES_MIN {
            return Ok(covered);
        }
        let changes = revisions[..covered]
            .iter()
            .flat_map(|one| one.changes.iter().map(|change| (one.revision, change)));
        let steps = Cell::new(0);
        let is_wanted = |change: &Change| {
            let wants = |index: &usize| self.watchers[*index].format.wants_previous(change.kind);
            let mut is_wanted = false;
            self.groups.search_synced(&change.key, |synced| {
                steps.update(|steps| steps + 1 + synced.len());
                is_wanted |= synced.iter().any(wants);
            });
            is_wanted
        };
        let wanted = changes
            .take(EXPECTED_CHANGES_MAX)
            .take_while(|_| steps.get() < EXPECTED_STEPS_MAX)
            .filter(|(_, change)| is_wanted(change));
        expect_previous(self.history.as_ref(), wanted, self.response_bytes_max)?;
        Ok(covered)
    }

    /// Reports that revisions were lost, or that a snapshot has replaced the store. The synced
    /// watchers then read what they missed from history.
    pub fn fall_behind(&mut self) {
        self.held.clear();
        if self.watchers.is_empty() {
            return;
        }
        let lost_from = self.revision + 1;
        self.revision = self.history.current_revision().max(self.revision);
        let synced: Vec<(usize, i64)> = self
            .watchers
            .iter()
            .filter_map(|(index, watcher)| match watcher.state {
                State::Synced { from, .. } if from <= self.revision => {
                    Some((index, from.max(lost_from)))
                }
                _ => None,
            })
            .collect();
        for (index, from) in synced {
            self.unlist(index);
            self.enlist(index, from);
        }
        self.answer_waiting_progress();
    }

    /// Sends one revision to the synced watchers.
    fn deliver(&mut self, changes: &Arc<RevisionChanges>) -> Result<(), WatchFault> {
        let mut touched = std::mem::take(&mut self.touched);
        let mut deferred = self.groups.match_changes(changes, &mut touched);
        let history = Arc::clone(&self.history);
        let mut events = RevisionEvents::new(history.as_ref(), changes, self.response_bytes_max);
        for id in touched.drain(..) {
            if !self.deliver_to_group(id, changes.revision, &mut events)? {
                deferred.push(id);
            }
        }
        self.touched = touched;
        self.block_refused(changes.revision);
        self.revision = changes.revision;
        self.held.add(changes, !deferred.is_empty());

        // The revision was too much work for these groups. Their other watchers read it from
        // history.
        let watchers: Vec<usize> = deferred
            .iter()
            .flat_map(|&id| &self.groups.get(id).synced)
            .copied()
            .collect();
        for index in watchers {
            let watcher = &self.watchers[index];
            if watcher.is_synced_for(changes.revision) && watcher.sent_to < changes.revision {
                self.unlist(index);
                self.enlist(index, changes.revision);
            }
        }
        Ok(())
    }

    /// Sends the matched events to the synced watchers of one group. A watcher whose outlet is full
    /// leaves the synced list, and is noted in `self.refused`. Returns `false` if the events of some
    /// watchers were over the limit.
    fn deliver_to_group(
        &mut self,
        id: GroupId,
        revision: i64,
        events: &mut RevisionEvents<'_>,
    ) -> Result<bool, WatchFault> {
        let group = self.groups.get_mut(id);
        let mut matched = std::mem::take(&mut group.matched);
        let mut synced = std::mem::take(&mut group.synced);
        let mut by_format: [Option<_>; EventFormat::COUNT] = Default::default();
        let mut is_complete = true;
        let mut slot = 0;
        while slot < synced.len() {
            let index = synced[slot];
            let watcher = &mut self.watchers[index];
            let format = watcher.format;
            let wanted = match &mut by_format[format.index()] {
                Some(known) => known,
                unknown => unknown.insert(events.select(&matched, format)?),
            };
            is_complete &= !matches!(wanted, Selection::OverLimit);
            let (wanted, count) = match wanted {
                Selection::Events(events, count) if watcher.is_synced_for(revision) => {
                    (events, count)
                }
                // The watcher gets no events now, or starts at a later revision.
                _ => {
                    slot += 1;
                    continue;
                }
            };

            // Once a stream's outlet was full, its other watchers are blocked without an attempt.
            let was_refused = self.refused.contains_key(&watcher.stream);
            if !was_refused && watcher.send_events(revision, wanted.clone()).is_ok() {
                self.events_total += *count;
                slot += 1;
                continue;
            }

            watcher.state = State::Blocked { from: revision };
            // It has got many recent changes, so a search for its keys would most likely give up.
            watcher.reads_all_until = revision;
            self.refused.entry(watcher.stream).or_default().push(index);
            // The last watcher of the list takes this slot, and is served next.
            synced.swap_remove(slot);
            if let Some(&moved) = synced.get(slot) {
                self.watchers[moved].set_slot(slot);
            }
        }
        matched.clear();
        matched.shrink_to(MATCHED_CAPACITY_MAX);
        let group = self.groups.get_mut(id);
        group.matched = matched;
        group.synced = synced;
        Ok(is_complete)
    }
}
