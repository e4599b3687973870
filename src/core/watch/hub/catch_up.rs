//! Catching up: watchers that are behind read history, one slice of limited size at a time.
//!
//! A slice starts at the next revision of some watcher, and serves all watchers whose next revision
//! lies in it. So a thousand clients that reconnect after a restart read history together.
//!
//! A watcher that is far behind gets a slice with only its keys, which the store finds through its
//! index. If most changes turn out to be of its keys, it reads all history instead.
//!
//! A slice is sorted by key once, so that each watcher finds its changes without a search through
//! all of them. Watchers with the same keys, format and next revision share the encoded events.
//!
//! No slice has a large revision whole. A watcher of few of its changes finds them through the
//! index. The others get it from `large_revisions.rs`.

use std::{borrow::Cow, ops::Range, sync::Arc};

use bytes::BytesMut;
use quorate_state::mvcc::{Change, RevisionChanges, Revisions};

use super::WatchHub;
use crate::{
    Events, Full, HistoryError, WatchFault,
    encode::{append_event, expect_previous},
    group::GroupId,
    ranges::Keys,
    watcher::{Audience, State},
};

/// A slice ends after about this many bytes of records. It has only whole revisions.
const SLICE_BYTES: usize = 512 * 1024;
/// A slice, and so a response, has at most this many revisions. Source: etcd 3.7,
/// `server/storage/mvcc/watcher_group.go`.
const SLICE_REVISIONS: usize = 1000;
/// A slice serves at most this many watchers. The others wait for a later slice.
const SLICE_WATCHERS: usize = 4096;
/// After this many events, a few milliseconds of work, a slice encodes no further [`Share`].
const SLICE_EVENTS: usize = 20_000;
/// After this many encoded bytes, a slice encodes no further [`Share`].
const SLICE_ENCODED_BYTES: usize = 8 * 1024 * 1024;
/// A [`Share`] of several events may take this part of the largest response. It is encoded before an
/// outlet accepts it, and a client that does not read may hold one, so it must suit a small member.
const SHARE_PART: usize = 6;
/// On the smallest members, it may still take this many bytes.
const SHARE_BYTES_MIN: usize = 2 * 1024 * 1024;
/// A search for the keys of one watcher costs as much as reading this many revisions.
const REVISIONS_PER_SEARCH: i64 = 8;
/// A watcher that gets more than one in this many changes reads all of them.
const DENSE_ONE_IN: i64 = 4;
/// After a search has given up, the watcher reads an eighth of the remaining history before the
/// next search.
const PART_WITHOUT_SEARCH: i64 = 8;

impl WatchHub {
    /// Whether [`Self::catch_up`] has work.
    pub(crate) fn is_catching_up(&self) -> bool {
        !self.behind.is_empty() || !self.resuming.is_empty() || self.large.watchers() > 0
    }

    /// Serves one slice of history, and does one step for a large revision: a few milliseconds of
    /// work. Call it again while [`Self::is_catching_up`].
    ///
    /// # Errors
    /// [`WatchFault`] if history is unreadable.
    pub fn catch_up(&mut self) -> Result<(), WatchFault> {
        self.resume();
        self.serve_next_slice()?;
        self.continue_large_revision()?;
        // A large response may have blocked the other watchers of its stream.
        if self.held.first().is_some() && !self.is_catching_up() && self.blocked == 0 {
            self.held.clear();
            self.answer_waiting_progress();
        }
        Ok(())
    }

    fn serve_next_slice(&mut self) -> Result<(), WatchFault> {
        let Some((from, first)) = self.read_order.next(&self.behind) else {
            return Ok(());
        };
        let compacted = self.history.compact_revision();
        let read = if from >= compacted {
            self.read_slice(first, from)
        } else if self.held.contains(from) {
            Ok(ReadHistory::of_all_keys(self.held.read(from, SLICE_BYTES)))
        } else {
            self.cancel_compacted(compacted);
            return Ok(());
        };
        let read = match read {
            Ok(Some(read)) => read,
            Ok(None) => {
                // This slice has covered no revision, so watchers of the next one get their turns.
                self.read_order.served(from);
                for index in self.next_to_serve(from, from, Some(self.watchers[first].group)) {
                    self.behind.remove(&(from, index));
                    self.wait_for_large(index, from);
                }
                return Ok(());
            }
            Err(HistoryError::Compacted { compact_revision }) => {
                self.cancel_compacted(compact_revision.max(from + 1));
                return Ok(());
            }
            Err(HistoryError::Fault(what)) => return Err(WatchFault(what)),
        };
        self.read_order.served(read.covered + 1);
        self.serve(&Slice::new(&read.revisions, read.group), from, read.covered)
    }

    /// Reads history for the watcher at `index`, whose next revision is `from`. Returns `None` if
    /// that revision is large, and a search does not find the watcher's changes quickly.
    fn read_slice(&mut self, index: usize, from: i64) -> Result<Option<ReadHistory>, HistoryError> {
        // This is not below the hub's revision, because the hub gets only readable revisions.
        let current = self.history.current_revision();
        let watcher = &mut self.watchers[index];
        let group = watcher.group;
        let search_up_to = |to| {
            let keys = self.groups.get(group).keys.range();
            let found = self.history.search(&keys, from, to, SLICE_BYTES)?;
            Ok(found.map(|(revisions, covered)| ReadHistory {
                revisions,
                covered,
                group: Some(group),
            }))
        };

        let remaining = current - from;
        // One read of everything serves all watchers, but each needs a separate search.
        let are_searches_cheaper = remaining / REVISIONS_PER_SEARCH >= self.behind.len() as i64;
        if from > watcher.reads_all_until && are_searches_cheaper {
            if let Some(found) = search_up_to(current)? {
                return Ok(Some(found));
            }
            watcher.reads_all_until = from + remaining / PART_WITHOUT_SEARCH;
        }

        let revisions = self.history.read(from, current, SLICE_BYTES)?;
        if let Some(read) = ReadHistory::of_all_keys(revisions) {
            return Ok(Some(read));
        }
        // The next revision is large. One search may pass further large ones too.
        match search_up_to(current)? {
            None if from < current => search_up_to(from),
            found => Ok(found),
        }
    }

    /// Lets a watcher wait until its events of `revision` are encoded in steps. It must be in no
    /// list, and need no earlier event.
    fn wait_for_large(&mut self, index: usize, revision: i64) {
        let watcher = &mut self.watchers[index];
        watcher.state = State::Behind { from: revision };
        let is_new = self.held.contains(revision);
        self.large.add(watcher.audience(), index, is_new);
    }

    /// Sends the events of the slice to each of its watchers whose next revision is in
    /// `[from, covered]`.
    fn serve(&mut self, slice: &Slice<'_>, from: i64, covered: i64) -> Result<(), WatchFault> {
        let mut events_made = 0;
        let mut bytes_made = 0;
        let mut share: Option<Share> = None;
        let mut full_stream = None;
        for index in self.next_to_serve(from, covered, slice.group) {
            let watcher = &self.watchers[index];
            let stream = watcher.stream;
            let audience = watcher.audience();
            if share
                .as_ref()
                .is_none_or(|share| share.audience != audience)
            {
                let is_exhausted = events_made >= SLICE_EVENTS || bytes_made >= SLICE_ENCODED_BYTES;
                if is_exhausted && full_stream == Some(stream) {
                    // The stream's outlet is full, so the watcher is blocked without an attempt.
                    // Otherwise each of its watchers would need a slice to find that out.
                    self.behind.remove(&(audience.from, index));
                    self.block(index, audience.from);
                    continue;
                }
                if is_exhausted {
                    return Ok(());
                }
                let made = self.encode_share(slice, audience, covered)?;
                events_made += made.count;
                bytes_made += made.encoded_bytes;
                share = Some(made);
            }

            let share = share.as_ref().expect("made above");
            self.behind.remove(&(audience.from, index));
            if let Some(revision) = share.large {
                self.wait_for_large(index, revision);
                continue;
            }
            match self.send_share(index, share, slice) {
                Ok(()) => self.enlist(index, share.covered + 1),
                Err(Full) => {
                    full_stream = Some(stream);
                    self.block(index, audience.from);
                }
            }
        }
        Ok(())
    }

    /// Sends its events to one watcher. If it gets a large part of all changes, its next slice is
    /// read without a search.
    fn send_share(&mut self, index: usize, share: &Share, slice: &Slice<'_>) -> Result<(), Full> {
        let covered = share.covered;
        let watcher = &mut self.watchers[index];
        assert!(
            share.audience.from > watcher.sent_to,
            "a watcher continues after the revisions that it has"
        );
        if let Some(events) = &share.events {
            // A client may resume at the header's revision, so it must not be above what this
            // slice covers.
            watcher.send_events(covered, events.clone())?;
        }
        self.events_total += share.count as u64;

        // Each revision has at least one change. Only a slice with all keys shows their number.
        let mut all_changes = covered - share.audience.from;
        if slice.group.is_none() {
            all_changes = all_changes.max(slice.changes.len() as i64);
        }
        if share.changes as i64 * DENSE_ONE_IN > all_changes {
            watcher.reads_all_until = watcher.reads_all_until.max(covered + 1);
        }
        Ok(())
    }

    /// Returns the watchers to serve, furthest behind first. Those of one [`Share`] are adjacent.
    fn next_to_serve(&self, from: i64, covered: i64, group: Option<GroupId>) -> Vec<usize> {
        let listed: Range<(i64, usize)> = (from, 0)..(covered + 1, 0);
        let listed = self.behind.range(listed).take(SLICE_WATCHERS);
        let listed = listed.map(|&(_, index)| index);
        let mut next: Vec<usize> = match group {
            Some(group) => listed
                .filter(|&index| self.watchers[index].group == group)
                .take(self.groups.members(group))
                .collect(),
            None => listed.collect(),
        };
        next.sort_by_cached_key(|&index| (self.watchers[index].audience(), index));
        next
    }

    /// Encodes the events of the slice that `audience` gets. Previous values may make them far larger
    /// than the slice, so the share may end before `covered`.
    fn encode_share(
        &self,
        slice: &Slice<'_>,
        audience: Audience,
        covered: i64,
    ) -> Result<Share, WatchFault> {
        let Audience {
            group,
            format,
            from,
            ..
        } = audience;
        let mut share = Share {
            audience,
            events: None,
            count: 0,
            changes: 0,
            encoded_bytes: 0,
            covered,
            large: None,
        };
        let bytes_max = (self.response_bytes_max / SHARE_PART)
            .clamp(SHARE_BYTES_MIN, SLICE_ENCODED_BYTES)
            .min(self.response_bytes_max);
        let mut encoded = BytesMut::new();
        // The revision that is being encoded, and the bytes and the number of the events before it.
        let (mut current, mut bytes_before, mut count_before) = (0, 0, 0);
        let changes = slice.of_keys(&self.groups.get(group).keys);
        if format.prev_kv {
            let wanted = changes
                .clone()
                .filter(|(at, it)| *at >= from && format.wants(it.kind));
            expect_previous(self.history.as_ref(), wanted, bytes_max)?;
        }
        for (revision, change) in changes {
            share.changes += 1;
            if revision < from || !format.wants(change.kind) {
                continue;
            }
            if revision != current {
                (current, bytes_before, count_before) = (revision, encoded.len(), share.count);
            }
            let history = self.history.as_ref();
            let prev_kv = audience.gets_previous(revision);
            append_event(&mut encoded, history, change, revision, prev_kv)?;
            share.count += 1;
            share.encoded_bytes = encoded.len();
            // A single event is never too large, because the flags have allowed its value.
            if share.count == 1 || encoded.len() <= bytes_max {
                continue;
            }
            if count_before == 0 {
                share.large = Some(revision);
                return Ok(share);
            }
            encoded.truncate(bytes_before);
            share.count = count_before;
            share.covered = revision - 1;
            break;
        }
        share.events = (share.count > 0).then(|| Events::One(encoded.freeze()));
        Ok(share)
    }
}

/// The revisions that were read for one slice.
struct ReadHistory {
    revisions: Revisions,
    /// The revision up to which they are complete.
    covered: i64,
    /// The group whose keys were searched. `None` if all keys were read.
    group: Option<GroupId>,
}

impl ReadHistory {
    /// Returns `None` if there are no revisions.
    fn of_all_keys(mut revisions: Revisions) -> Option<Self> {
        revisions.truncate(SLICE_REVISIONS);
        Some(Self {
            covered: revisions.last()?.revision,
            revisions,
            group: None,
        })
    }
}

/// The encoded events of a slice for one audience.
struct Share {
    audience: Audience,
    events: Option<Events>,
    /// The number of events.
    count: usize,
    /// The changes of its keys, including those that are not sent.
    changes: usize,
    /// The bytes that were encoded, including those that are not sent.
    encoded_bytes: usize,
    /// The revision up to which the events are complete.
    covered: i64,
    /// The first revision with events, if they alone are too large for a share. It has none then.
    large: Option<i64>,
}

/// A part of the history, indexed by key.
struct Slice<'a> {
    /// The group whose keys it has. `None` if it has all keys.
    group: Option<GroupId>,
    /// Every change with its revision, in order.
    changes: Vec<(i64, Cow<'a, Change>)>,
    /// Indexes into `changes`, sorted by key.
    by_key: Vec<usize>,
}

impl<'a> Slice<'a> {
    fn new(revisions: &'a [Arc<RevisionChanges>], group: Option<GroupId>) -> Self {
        let changes: Vec<_> = revisions
            .iter()
            .flat_map(|one| one.changes.iter().map(|change| (one.revision, change)))
            .collect();
        let mut by_key: Vec<usize> = (0..changes.len()).collect();
        by_key.sort_unstable_by_key(|&at| &changes[at].1.key);
        Self {
            group,
            changes,
            by_key,
        }
    }

    /// Returns the changes of these keys, in order.
    fn of_keys(&self, keys: &Keys) -> impl Iterator<Item = (i64, &Change)> + Clone {
        let first = self
            .by_key
            .partition_point(|&at| self.changes[at].1.key < keys.start());
        let matching = self.by_key[first..]
            .iter()
            .copied()
            .take_while(|&at| keys.contains(&self.changes[at].1.key));
        let mut positions: Vec<usize> = matching.collect();
        positions.sort_unstable();
        positions.into_iter().map(|at| {
            let (revision, change) = &self.changes[at];
            (*revision, change.as_ref())
        })
    }
}
