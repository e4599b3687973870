//! One watcher: its request, its position in history and its state.

use std::sync::Arc;

use bytes::Bytes;
use quorate_state::mvcc::ChangeKind;

use super::{Delivery, Events, Full, Notice, Outlet, Reservation, group::GroupId};

/// Identifies a stream. Ids are not reused.
pub type StreamId = u64;

/// A client's request for a watch, with the values of the wire format.
#[derive(Clone, Debug, Default)]
pub struct WatchSpec {
    /// Empty for the lowest key, which is one zero byte.
    pub key: Bytes,
    /// Empty for a single key. One zero byte for all keys from `key` on. Otherwise the first key
    /// after the range.
    pub range_end: Bytes,
    /// 0 starts with the next revision.
    pub start_revision: i64,
    /// 0 lets the hub choose an id.
    pub watch_id: i64,
    pub prev_kv: bool,
    pub filters: Filters,
    pub fragment: bool,
    pub progress_notify: bool,
}

/// Kinds of changes that a watcher does not get.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Filters {
    pub no_put: bool,
    pub no_delete: bool,
}

/// Options that decide how events are encoded. Watchers of a group with equal formats share the
/// encoded bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EventFormat {
    pub prev_kv: bool,
    pub filters: Filters,
}

impl EventFormat {
    /// Number of different formats.
    pub(crate) const COUNT: usize = 8;

    /// Returns a different number in `[0, COUNT)` for each format: one bit for each option.
    pub(crate) fn index(self) -> usize {
        usize::from(self.prev_kv)
            | usize::from(self.filters.no_put) << 1
            | usize::from(self.filters.no_delete) << 2
    }

    pub(crate) fn wants(self, kind: ChangeKind) -> bool {
        match kind {
            ChangeKind::Put => !self.filters.no_put,
            ChangeKind::Delete => !self.filters.no_delete,
        }
    }

    pub(crate) fn wants_previous(self, kind: ChangeKind) -> bool {
        self.prev_kv && self.wants(kind)
    }
}

/// What watchers must have in common to get the same bytes from history.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Audience {
    /// The next revision that they need.
    pub from: i64,
    pub group: GroupId,
    pub format: EventFormat,
    /// Whether `from` was the compact revision when they were created.
    begins_at_compaction: bool,
}

impl Audience {
    /// Whether their events of `revision` have previous values, as far as those are still stored.
    ///
    /// A watcher gets no value that was compacted before it was created. Source: etcd 3.7,
    /// `server/etcdserver/api/v3rpc/watch.go`.
    pub(crate) fn gets_previous(self, revision: i64) -> bool {
        self.format.prev_kv && !(self.begins_at_compaction && revision == self.from)
    }
}

/// The state of a watcher; see the [module](super). `from` is always the next revision to send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// Gets new revisions from `from` on as they come. `slot` is its index in the group's list.
    Synced { from: i64, slot: usize },
    /// Reads history.
    Behind { from: i64 },
    /// Waits for capacity in its stream's outlet.
    Blocked { from: i64 },
    /// Its history is compacted. The client was notified and has yet to cancel it.
    Compacted,
}

pub(super) struct Watcher {
    pub stream: StreamId,
    pub id: i64,
    /// `None` if the memory of its call covers it.
    pub _memory: Option<Reservation>,
    pub group: GroupId,
    pub format: EventFormat,
    /// The start revision of the request. No progress is reported below it.
    pub start_revision: i64,
    /// Whether that was the compact revision when the watcher was created.
    pub starts_at_compaction: bool,
    pub may_fragment: bool,
    pub progress_notify: bool,
    /// No events were sent since the last progress tick of its stream.
    pub quiet: bool,
    pub state: State,
    /// The revision in the header of the last events that were sent; 0 before the first.
    pub sent_to: i64,
    /// Up to this revision it reads all history, because a search for its keys would cost more.
    pub reads_all_until: i64,
    pub outlet: Arc<dyn Outlet>,
}

impl Watcher {
    /// Sends events with `revision` in the header.
    pub(crate) fn send_events(&mut self, revision: i64, events: Events) -> Result<(), Full> {
        let (State::Synced { from, .. } | State::Behind { from }) = self.state else {
            unreachable!("a blocked or compacted watcher gets no events")
        };
        assert!(
            from <= revision && self.sent_to < revision,
            "a watcher gets each revision once, and in order"
        );
        self.outlet
            .try_send(self.delivery(revision, Notice::Events(events)))?;
        self.sent_to = revision;
        self.quiet = false;
        Ok(())
    }

    pub(crate) fn delivery(&self, revision: i64, notice: Notice) -> Delivery {
        Delivery {
            watch_id: self.id,
            revision,
            may_fragment: self.may_fragment,
            notice,
        }
    }

    /// Records its new index in the group's list.
    pub(crate) fn set_slot(&mut self, to: usize) {
        let State::Synced { slot, .. } = &mut self.state else {
            unreachable!("only synced watchers are in the list")
        };
        *slot = to;
    }

    /// Whether the watcher is synced, and starts no later than `revision`.
    pub(crate) fn is_synced_for(&self, revision: i64) -> bool {
        matches!(self.state, State::Synced { from, .. } if from <= revision)
    }

    /// The audience with which it reads history. The watcher must be behind.
    pub(crate) fn audience(&self) -> Audience {
        let State::Behind { from } = self.state else {
            unreachable!("only watchers that are behind are listed")
        };
        Audience {
            from,
            group: self.group,
            format: self.format,
            begins_at_compaction: self.starts_at_compaction && from == self.start_revision,
        }
    }

    /// The revision up to which the watcher has everything, if it is synced and has started. That
    /// is `hub_revision`, or a later one if it read history that the hub has yet to get.
    pub(crate) fn synced_revision(&self, hub_revision: i64) -> Option<i64> {
        let State::Synced { from, .. } = self.state else {
            return None;
        };
        let reached = hub_revision.max(from - 1);
        (self.start_revision <= reached).then_some(reached)
    }
}
