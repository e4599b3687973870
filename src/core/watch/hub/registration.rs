//! Opens and closes streams, and creates and cancels their watchers within the limits of memory.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::{Stream, WatchHub};
use crate::{
    Delivery, Full, Notice, Outlet, Rejection, Reservation, StreamId, WatchSpec,
    delivery::NO_WATCH_ID,
    ranges::Keys,
    watcher::{EventFormat, State, Watcher},
};

/// One step removes at most this many watchers of closed streams, which takes a few milliseconds.
const CLOSED_REMOVED_AT_ONCE: usize = 4096;
/// The estimated memory of a watcher without its keys, in bytes.
const WATCHER_BYTES: usize = 512;
/// The memory of a call covers its first watcher up to this size.
const COVERED_BYTES_MAX: usize = 4096;

impl WatchHub {
    /// Opens a stream whose responses go to `outlet`. An id must not be used twice.
    pub fn open_stream(&mut self, stream: StreamId, outlet: Arc<dyn Outlet>) {
        let opened = Stream {
            outlet,
            watchers: BTreeMap::new(),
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
    pub fn close_stream(&mut self, stream: StreamId) {
        let Some(closed) = self.streams.remove(&stream) else {
            return;
        };
        self.waiting_progress.remove(&stream);
        self.resuming.remove(&stream);
        self.closed.extend(closed.watchers.into_values());
    }

    /// Removes some of the watchers of closed streams. Returns whether more are left.
    pub fn remove_closed_watchers(&mut self) -> bool {
        let left = self.closed.len().saturating_sub(CLOSED_REMOVED_AT_ONCE);
        for index in self.closed.split_off(left) {
            self.remove_watcher(index);
        }
        // The memory of a burst of streams is returned.
        self.closed.shrink_to(left.next_power_of_two());
        self.streams.shrink_to(4 * self.streams.len());
        left > 0
    }

    /// Creates a watcher, or refuses it. Sends one response in either case, before any event.
    pub fn create(&mut self, stream: StreamId, spec: WatchSpec) {
        let Some(client) = self.streams.get(&stream) else {
            return;
        };
        let keys = match validate(client, &spec) {
            Ok(keys) => keys,
            Err(rejection) => return self.reject(stream, rejection),
        };
        let bytes = WATCHER_BYTES + spec.key.len() + spec.range_end.len();
        if client.watchers.is_empty() && bytes <= COVERED_BYTES_MAX {
            return self.add_watcher(stream, &spec, keys, None);
        }
        match client.outlet.reserve(bytes) {
            Ok(memory) => self.add_watcher(stream, &spec, keys, Some(memory)),
            Err(Full) => self.reject(stream, Rejection::TooMany),
        }
    }

    /// Registers a valid watcher, and confirms its creation.
    fn add_watcher(
        &mut self,
        stream: StreamId,
        spec: &WatchSpec,
        keys: Keys,
        memory: Option<Reservation>,
    ) {
        if self.watchers.is_empty() {
            // Set interest before the revision is read: every later revision is then passed to the
            // hub.
            self.interest.set(true);
            self.revision = self.history.current_revision();
            self.held.clear();
        }
        // This may be above the hub's revision. A watcher that starts now skips those between.
        let current = self.history.current_revision();
        let client = self
            .streams
            .get_mut(&stream)
            .expect("the caller has found the stream");
        let id = client.choose_id(spec.watch_id);
        let compact_revision = self.history.compact_revision();
        let from = match spec.start_revision {
            0 => current + 1,
            // Its revision may be held for other watchers, but the first one never is. So the next
            // slice cancels it.
            start if start < compact_revision => 1,
            start => start,
        };
        let index = self.watchers.insert(Box::new(Watcher {
            stream,
            id,
            _memory: memory,
            group: self.groups.join(keys),
            format: EventFormat {
                prev_kv: spec.prev_kv,
                filters: spec.filters,
            },
            start_revision: spec.start_revision,
            starts_at_compaction: spec.start_revision == compact_revision,
            may_fragment: spec.fragment,
            progress_notify: spec.progress_notify,
            quiet: true,
            sent_to: 0,
            reads_all_until: 0,
            state: State::Behind { from },
            outlet: Arc::clone(&client.outlet),
        }));
        client.watchers.insert(id, index);
        client
            .outlet
            .reply(self.watchers[index].delivery(current, Notice::Created));
        self.enlist(index, from);
    }

    /// Sends a refusal for a watcher that was not created, in order with the stream's other
    /// responses.
    pub fn reject(&self, stream: StreamId, rejection: Rejection) {
        self.reply(stream, NO_WATCH_ID, Notice::Rejected(rejection));
    }

    /// Cancels a watcher. Sends one response, and nothing after it. An unknown id gets no response.
    pub fn cancel(&mut self, stream: StreamId, watch_id: i64) {
        let Some(client) = self.streams.get_mut(&stream) else {
            return;
        };
        let Some(index) = client.watchers.remove(&watch_id) else {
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

    fn remove_watcher(&mut self, index: usize) {
        self.unlist(index);
        let watcher = self.watchers.remove(index);
        self.groups.leave(watcher.group);
        if self.watchers.is_empty() {
            self.interest.set(false);
        }
    }

    /// Responds to a request, with the current revision. An outlet never refuses that.
    fn reply(&self, stream: StreamId, watch_id: i64, notice: Notice) {
        let Some(client) = self.streams.get(&stream) else {
            return;
        };
        let revision = self.history.current_revision();
        client.outlet.reply(Delivery {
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
        let id = self.next_id;
        self.next_id += 1;
        id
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
