//! The hub: manages streams and watchers, and distributes new revisions to them.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use quorate_state::mvcc::RevisionChanges;
use slab::Slab;

use super::{
    Delivery, History, Interest, Notice, Outlet, Rejection, StreamId, WatchFault, WatchSpec,
    encode::RevisionEvents,
    group::{GroupId, Groups},
    ranges::Keys,
    read_order::ReadOrder,
    watcher::{EventFormat, State, Watcher},
};

/// Progress requests of one stream that may wait for the hub to reach a revision. More are dropped.
const WAITING_PROGRESS_MAX: usize = 128;

/// One step removes at most this many watchers of closed streams, which takes a few milliseconds.
const CLOSED_REMOVED_AT_ONCE: usize = 4096;

/// One step unblocks at most this many watchers of a stream: about the capacity of its outlet.
const RESUMED_AT_ONCE: usize = 128;

/// Newly blocked watchers are inserted one by one if the stream's set is this many times as large.
/// Otherwise it is faster to merge the two sets.
const MERGED_PART: usize = 16;

/// The estimated memory of a watcher without its keys, in bytes.
pub(crate) const WATCHER_BYTES: usize = 512;

/// Limits for the estimated memory of watchers, in bytes, for one stream and for all streams. A
/// watcher that would exceed them is refused with [`Rejection::TooMany`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WatchLimits {
    pub stream_bytes: usize,
    pub all_bytes: usize,
    /// The limit for one stream while `all_bytes` is exceeded, so that new clients can still watch.
    pub guaranteed_bytes: usize,
}

#[cfg(test)]
impl WatchLimits {
    pub(crate) const ANY: Self = Self {
        stream_bytes: usize::MAX,
        all_bytes: usize::MAX,
        guaranteed_bytes: usize::MAX,
    };
}

/// Metrics of the hub.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HubStats {
    pub streams: usize,
    pub watchers: usize,
    /// Watchers that are behind or blocked.
    pub slow_watchers: usize,
    /// Watchers that wait for capacity in their outlet.
    pub blocked_watchers: usize,
    /// Events sent since the start, counted once for each watcher.
    pub events_total: u64,
}

/// Distributes revisions to watchers. See the [module](super).
pub(crate) struct WatchHub {
    pub(super) history: Arc<dyn History>,
    interest: Arc<Interest>,
    /// Synced watchers have everything up to this revision. Meaningless without watchers.
    pub(super) revision: i64,
    /// This map is never iterated, because its order is random.
    streams: HashMap<StreamId, Stream>,
    /// A slab never shrinks. With boxes, a removed watcher leaves only 16 bytes behind.
    pub(super) watchers: Slab<Box<Watcher>>,
    bounds: WatchLimits,
    /// The estimated memory of all watchers.
    watcher_bytes: usize,
    pub(super) groups: Groups,
    /// Watchers of closed streams that are yet to be removed. Their outlets drop everything.
    closed: Vec<usize>,
    /// Watchers that read history, ordered by the next revision that they need.
    pub(super) behind: BTreeSet<(i64, usize)>,
    pub(super) read_order: ReadOrder,
    /// Number of watchers that wait for capacity.
    blocked: usize,
    /// Streams whose outlets have capacity again, and that still have watchers to unblock.
    pub(super) resuming: BTreeSet<StreamId>,
    /// Streams with waiting progress requests.
    waiting_progress: BTreeSet<StreamId>,
    pub(super) events_total: u64,
    touched: Vec<GroupId>,
    /// Streams whose outlets refused the current revision, with the watchers that did not get it.
    /// Empty between revisions.
    refused: BTreeMap<StreamId, Vec<usize>>,
}

struct Stream {
    outlet: Arc<dyn Outlet>,
    watchers: BTreeMap<i64, usize>,
    /// The estimated memory of this stream's watchers.
    watcher_bytes: usize,
    next_id: i64,
    /// Blocked watchers, ordered by the next revision that they need.
    blocked: BTreeSet<(i64, usize)>,
    /// Id of the watcher with which the next progress tick begins: the first one that the last tick
    /// did not reach.
    progress_from: i64,
    /// Revisions that the hub must reach before it responds to progress requests; ascending.
    progress_at: Vec<i64>,
}

impl WatchHub {
    /// Creates a hub without streams. Revisions are passed to it only while `interest` is set.
    pub(crate) fn new(
        history: Arc<dyn History>,
        interest: Arc<Interest>,
        bounds: WatchLimits,
    ) -> Self {
        Self {
            history,
            interest,
            revision: 0,
            streams: HashMap::new(),
            watchers: Slab::new(),
            bounds,
            watcher_bytes: 0,
            groups: Groups::default(),
            closed: Vec::new(),
            behind: BTreeSet::new(),
            read_order: ReadOrder::default(),
            blocked: 0,
            resuming: BTreeSet::new(),
            waiting_progress: BTreeSet::new(),
            events_total: 0,
            touched: Vec::new(),
            refused: BTreeMap::new(),
        }
    }

    pub(crate) fn facts(&self) -> HubStats {
        HubStats {
            streams: self.streams.len(),
            watchers: self.watchers.len(),
            slow_watchers: self.behind.len() + self.blocked,
            blocked_watchers: self.blocked,
            events_total: self.events_total,
        }
    }

    /// Opens a stream whose responses go to `outlet`. An id must not be used twice.
    pub(crate) fn open_stream(&mut self, stream: StreamId, outlet: Arc<dyn Outlet>) {
        let opened = Stream {
            outlet,
            watchers: BTreeMap::new(),
            watcher_bytes: 0,
            next_id: 0,
            blocked: BTreeSet::new(),
            progress_from: i64::MIN,
            progress_at: Vec::new(),
        };
        let before = self.streams.insert(stream, opened);
        assert!(before.is_none(), "stream ids are used once");
    }

    /// Closes a stream. Nothing is sent, and an unknown id is ignored.
    /// [`Self::remove_closed_watchers`] removes its watchers later.
    pub(crate) fn close_stream(&mut self, stream: StreamId) {
        let Some(closed) = self.streams.remove(&stream) else {
            return;
        };
        self.waiting_progress.remove(&stream);
        self.resuming.remove(&stream);
        self.closed.extend(closed.watchers.into_values());
    }

    /// Removes some of the watchers of closed streams. Returns whether more are left.
    pub(crate) fn remove_closed_watchers(&mut self) -> bool {
        let left = self.closed.len().saturating_sub(CLOSED_REMOVED_AT_ONCE);
        for index in self.closed.split_off(left) {
            self.remove_watcher(index);
        }
        self.closed.shrink_to(left.next_power_of_two());
        self.streams.shrink_to(4 * self.streams.len());
        left > 0
    }

    /// Whether the hub has work that no further input will trigger.
    pub(crate) fn has_work(&self) -> bool {
        self.is_catching_up() || !self.closed.is_empty()
    }

    /// Creates a watcher, or refuses it. Sends one response in either case, before any event.
    pub(crate) fn create(&mut self, stream: StreamId, spec: WatchSpec) {
        let Some(asking) = self.streams.get(&stream) else {
            return;
        };
        let keys = match validate(asking, &spec) {
            Ok(keys) => keys,
            Err(rejection) => return self.reject(stream, rejection),
        };
        let bytes = WATCHER_BYTES + spec.key.len() + spec.range_end.len();
        let of_stream = asking.watcher_bytes + bytes;
        let are_many = self.watcher_bytes + bytes > self.bounds.all_bytes;
        if of_stream
            > if are_many {
                self.bounds.guaranteed_bytes
            } else {
                self.bounds.stream_bytes
            }
        {
            return self.reject(stream, Rejection::TooMany);
        }
        if self.watchers.is_empty() {
            // Set interest before the revision is read: every later revision is then passed to the
            // hub.
            self.interest.set(true);
            self.revision = self.history.current_revision();
        }
        // This may be above the hub's revision. A watcher that starts now skips those between.
        let current = self.history.current_revision();
        let asking = self.streams.get_mut(&stream).expect("looked up above");
        let id = asking.choose_id(spec.watch_id);
        let from = if spec.start_revision == 0 {
            current + 1
        } else {
            spec.start_revision
        };
        let index = self.watchers.insert(Box::new(Watcher {
            stream,
            id,
            bytes,
            group: self.groups.join(keys),
            format: EventFormat {
                prev_kv: spec.prev_kv,
                filters: spec.filters,
            },
            start_revision: spec.start_revision,
            may_fragment: spec.fragment,
            progress_notify: spec.progress_notify,
            quiet: true,
            reads_all_until: 0,
            state: State::Behind { from },
            outlet: Arc::clone(&asking.outlet),
        }));
        asking.watchers.insert(id, index);
        asking.watcher_bytes += bytes;
        self.watcher_bytes += bytes;
        asking
            .outlet
            .reply(self.watchers[index].delivery(current, Notice::Created));
        self.enlist(index, from);
    }

    /// Sends a refusal for a watcher that was not created, in order with the stream's other
    /// responses.
    pub(crate) fn reject(&self, stream: StreamId, rejection: Rejection) {
        self.reply(stream, -1, Notice::Rejected(rejection));
    }

    /// Cancels a watcher. Sends one response, and nothing after it. An unknown id gets no response.
    pub(crate) fn cancel(&mut self, stream: StreamId, watch_id: i64) {
        let Some(asking) = self.streams.get_mut(&stream) else {
            return;
        };
        let Some(index) = asking.watchers.remove(&watch_id) else {
            return;
        };
        self.remove_watcher(index);
        self.reply(
            stream,
            watch_id,
            Notice::Canceled {
                compact_revision: 0,
            },
        );
        // Waiting progress requests are checked again when their revision is reached.
    }

    /// Requests the progress of the whole stream. The response follows when the hub has reached the
    /// revision that is readable now, so it covers every earlier read. There is no response if a
    /// watcher of the stream is not synced then, or has not started.
    pub(crate) fn progress_request(&mut self, stream: StreamId) {
        let current = self.history.current_revision();
        let Some(asking) = self.streams.get_mut(&stream) else {
            return;
        };
        if asking.watchers.is_empty() {
            return;
        }
        if asking.progress_at.len() < WAITING_PROGRESS_MAX {
            asking.progress_at.push(current);
            self.answer_progress(stream);
        }
    }

    /// Handles the stream's timer: reports progress to each watcher that requested it, is synced,
    /// and had no events since the last tick. If the outlet is full, the next tick begins with the
    /// rest.
    pub(crate) fn progress_tick(&mut self, stream: StreamId) {
        let Some(ticking) = self.streams.get_mut(&stream) else {
            return;
        };
        let first = ticking.progress_from;
        let mut next = None;
        for (&id, &index) in ticking
            .watchers
            .range(first..)
            .chain(ticking.watchers.range(..first))
        {
            let watcher = &mut self.watchers[index];
            if !watcher.progress_notify {
                continue;
            }
            if next.is_none()
                && let Some(level) = watcher
                    .synced_revision(self.revision)
                    .filter(|_| watcher.quiet)
                && watcher
                    .outlet
                    .try_send(watcher.delivery(level, Notice::Progress))
                    .is_err()
            {
                next = Some(id);
            }
            watcher.quiet = true;
        }
        ticking.progress_from = next.unwrap_or(i64::MIN);
    }

    /// Reports that the stream's outlet has capacity. Unblocks up to [`RESUMED_AT_ONCE`] watchers,
    /// furthest behind first. [`Self::catch_up`] unblocks the rest, until the outlet is full again.
    pub(crate) fn on_capacity(&mut self, stream: StreamId) {
        for _ in 0..RESUMED_AT_ONCE {
            let next = self
                .streams
                .get_mut(&stream)
                .and_then(|stream| stream.blocked.pop_first());
            let Some((from, index)) = next else {
                self.resuming.remove(&stream);
                return;
            };
            self.blocked -= 1;
            self.enlist(index, from);
        }
        self.resuming.insert(stream);
    }

    /// Unblocks more watchers of the streams whose outlets still have capacity.
    pub(super) fn resume(&mut self) {
        for stream in std::mem::take(&mut self.resuming) {
            self.on_capacity(stream);
        }
    }

    /// Distributes new revisions, in order. Revisions that the hub already has are skipped.
    ///
    /// # Errors
    /// [`WatchFault`] if a previous value could not be read.
    pub(crate) fn on_changes(
        &mut self,
        revisions: &[Arc<RevisionChanges>],
    ) -> Result<(), WatchFault> {
        if self.watchers.is_empty() {
            return Ok(());
        }
        for changes in revisions {
            if changes.revision > self.revision + 1 {
                self.fall_behind();
            }
            if changes.revision == self.revision + 1 {
                self.deliver(changes)?;
            }
        }
        self.answer_waiting_progress();
        Ok(())
    }

    /// Reports that revisions were lost, or that a snapshot has replaced the store. The synced
    /// watchers then read what they missed from history.
    pub(crate) fn fall_behind(&mut self) {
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
    fn deliver(&mut self, changes: &RevisionChanges) -> Result<(), WatchFault> {
        let mut touched = std::mem::take(&mut self.touched);
        let deferred = self.groups.match_changes(changes, &mut touched);
        let history = Arc::clone(&self.history);
        let mut events = RevisionEvents::new(history.as_ref(), changes);
        for id in touched.drain(..) {
            self.deliver_to_group(id, changes.revision, &mut events)?;
        }
        self.touched = touched;
        self.block_refused(changes.revision);
        self.revision = changes.revision;
        let watchers: Vec<usize> = deferred
            .iter()
            .flat_map(|&id| &self.groups.get(id).synced)
            .copied()
            .collect();
        for index in watchers {
            if matches!(self.watchers[index].state, State::Synced { from, .. } if from <= changes.revision)
            {
                self.unlist(index);
                self.enlist(index, changes.revision);
            }
        }
        Ok(())
    }

    fn deliver_to_group(
        &mut self,
        id: GroupId,
        revision: i64,
        events: &mut RevisionEvents<'_>,
    ) -> Result<(), WatchFault> {
        let group = self.groups.get_mut(id);
        let mut matched = std::mem::take(&mut group.matched);
        let mut synced = std::mem::take(&mut group.synced);
        let mut by_format: [Option<_>; EventFormat::COUNT] = Default::default();
        let mut slot = 0;
        while slot < synced.len() {
            let index = synced[slot];
            let watcher = &mut self.watchers[index];
            let format = watcher.format;
            let wanted = match &mut by_format[format.index()] {
                Some(known) => known,
                unknown => unknown.insert(events.select(&matched, format)?),
            };
            let starts_later =
                matches!(watcher.state, State::Synced { from, .. } if from > revision);
            let Some((wanted, count)) = wanted.as_ref().filter(|_| !starts_later) else {
                slot += 1;
                continue;
            };
            // Once a stream's outlet was full, its other watchers are blocked without an attempt.
            let was_refused = self.refused.contains_key(&watcher.stream);
            if !was_refused && watcher.send_events(revision, wanted.clone()).is_ok() {
                self.events_total += *count;
                slot += 1;
                continue;
            }
            watcher.state = State::Blocked { from: revision };
            self.refused.entry(watcher.stream).or_default().push(index);
            synced.swap_remove(slot);
            if let Some(&moved) = synced.get(slot) {
                self.watchers[moved].set_slot(slot);
            }
        }
        matched.clear();
        let group = self.groups.get_mut(id);
        group.matched = matched;
        group.synced = synced;
        Ok(())
    }

    /// Adds a watcher to the synced or the behind list, depending on `from`, the next revision that
    /// it needs. It must be in no list.
    pub(super) fn enlist(&mut self, index: usize, from: i64) {
        let watcher = &mut self.watchers[index];
        if from > self.revision {
            let synced = &mut self.groups.get_mut(watcher.group).synced;
            watcher.state = State::Synced {
                from,
                slot: synced.len(),
            };
            synced.push(index);
        } else {
            watcher.state = State::Behind { from };
            self.behind.insert((from, index));
        }
    }

    /// Marks a watcher as blocked. It must be in no list.
    pub(super) fn block(&mut self, index: usize, from: i64) {
        let watcher = &mut self.watchers[index];
        watcher.state = State::Blocked { from };
        self.blocked += 1;
        // The stream may be closed.
        if let Some(stream) = self.streams.get_mut(&watcher.stream) {
            stream.blocked.insert((from, index));
        }
        self.resuming.remove(&watcher.stream);
    }

    /// Adds the watchers that were refused `revision` to the blocked ones of their streams. One put
    /// may match a million watchers, so they are added together.
    fn block_refused(&mut self, revision: i64) {
        for (id, watchers) in std::mem::take(&mut self.refused) {
            self.blocked += watchers.len();
            self.resuming.remove(&id);
            // The stream may be closed.
            let Some(stream) = self.streams.get_mut(&id) else {
                continue;
            };
            let is_small_part = watchers.len() < stream.blocked.len() / MERGED_PART;
            let added = watchers.into_iter().map(|index| (revision, index));
            if is_small_part {
                stream.blocked.extend(added);
            } else {
                stream.blocked.append(&mut added.collect());
            }
        }
    }

    /// Removes a watcher from the list that belongs to its state.
    pub(super) fn unlist(&mut self, index: usize) {
        let watcher = &self.watchers[index];
        match watcher.state {
            State::Synced { slot, .. } => {
                let synced = &mut self.groups.get_mut(watcher.group).synced;
                synced.swap_remove(slot);
                if let Some(&moved) = synced.get(slot) {
                    self.watchers[moved].set_slot(slot);
                }
            }
            State::Behind { from } => {
                self.behind.remove(&(from, index));
            }
            State::Blocked { from } => {
                self.blocked -= 1;
                // The stream may be closed.
                if let Some(stream) = self.streams.get_mut(&watcher.stream) {
                    stream.blocked.remove(&(from, index));
                }
            }
            State::Compacted => {}
        }
    }

    fn remove_watcher(&mut self, index: usize) {
        self.unlist(index);
        let watcher = self.watchers.remove(index);
        self.watcher_bytes -= watcher.bytes;
        // The stream may be closed.
        if let Some(stream) = self.streams.get_mut(&watcher.stream) {
            stream.watcher_bytes -= watcher.bytes;
        }
        self.groups.leave(watcher.group);
        if self.watchers.is_empty() {
            self.interest.set(false);
        }
    }

    fn answer_waiting_progress(&mut self) {
        for stream in std::mem::take(&mut self.waiting_progress) {
            self.answer_progress(stream);
        }
    }

    /// Responds to the progress requests of a stream whose revision is reached. The response has
    /// the hub's revision, and all watchers of the stream must be exactly there:
    ///
    /// - If a watcher is behind or has not started, there is no response.
    /// - If a watcher is ahead, the response waits: revisions on a stream must not go back.
    /// - If the outlet is full, there is no response. The client asks again.
    fn answer_progress(&mut self, stream: StreamId) {
        let asking = self
            .streams
            .get_mut(&stream)
            .expect("closing a stream withdraws its requests");
        let watchers = asking.watchers.values().map(|&index| &self.watchers[index]);
        let levels: Option<Vec<i64>> = watchers
            .map(|watcher| watcher.synced_revision(self.revision))
            .collect();
        let highest = levels
            .as_ref()
            .and_then(|levels| levels.iter().copied().max());
        let due = match highest {
            Some(ahead) if ahead > self.revision => 0,
            _ => asking
                .progress_at
                .partition_point(|&at| at <= self.revision),
        };
        asking.progress_at.drain(..due);
        if highest.is_some() {
            for _ in 0..due {
                let notice = Notice::Progress;
                let _full = asking.outlet.try_send(Delivery {
                    watch_id: -1,
                    revision: self.revision,
                    may_fragment: false,
                    notice,
                });
            }
        }
        if !asking.progress_at.is_empty() {
            self.waiting_progress.insert(stream);
        }
    }

    fn reply(&self, stream: StreamId, watch_id: i64, notice: Notice) {
        let Some(asking) = self.streams.get(&stream) else {
            return;
        };
        let revision = self.history.current_revision();
        asking.outlet.reply(Delivery {
            watch_id,
            revision,
            may_fragment: false,
            notice,
        });
    }
}

impl Stream {
    /// Returns the requested id, or the next free one from 0 on. Canceled ids are not chosen again.
    fn choose_id(&mut self, asked: i64) -> i64 {
        if asked != 0 {
            return asked;
        }
        while self.watchers.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        self.next_id += 1;
        self.next_id - 1
    }
}

/// Validates a request and returns its keys. The order of the checks is visible to clients, since a
/// request may break several rules.
fn validate(stream: &Stream, spec: &WatchSpec) -> Result<Keys, Rejection> {
    if spec.start_revision < 0 {
        return Err(Rejection::NegativeStart);
    }
    let keys = Keys::parse(&spec.key, &spec.range_end).ok_or(Rejection::EmptyRange)?;
    if spec.watch_id != 0 && stream.watchers.contains_key(&spec.watch_id) {
        return Err(Rejection::DuplicateId);
    }
    Ok(keys)
}
