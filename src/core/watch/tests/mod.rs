//! Tests of the hub on a history in memory. The responses of a stream are compared as text.

mod catch_up;
mod events;
#[cfg(feature = "shuttle")]
mod interleavings;
mod large_revisions;
mod many_watchers;
mod model;
mod progress;
mod registration;
mod start_revisions;

use std::sync::Arc;

use bytes::Bytes;

use super::{
    Delivery, Interest, Notice, RevisionChanges, StreamId, WatchHub, WatchSpec,
    testing::{MemoryHistory, MemoryOutlet, Op, decode, show},
};

/// A hub with a store that the test controls.
struct Rig {
    history: Arc<MemoryHistory>,
    interest: Arc<Interest>,
    hub: WatchHub,
    outlets: Vec<Arc<MemoryOutlet>>,
}

impl Rig {
    fn new() -> Self {
        Self::with_limit(usize::MAX)
    }

    fn with_limit(response_bytes_max: usize) -> Self {
        let history = Arc::new(MemoryHistory::default());
        let interest = Arc::new(Interest::default());
        let hub = WatchHub::new(history.clone(), interest.clone(), response_bytes_max);
        Self {
            history,
            interest,
            hub,
            outlets: Vec::new(),
        }
    }

    /// A rig with one stream of large capacity.
    fn with_stream() -> Self {
        let mut rig = Self::new();
        rig.open(1000);
        rig
    }

    fn open(&mut self, capacity: usize) -> StreamId {
        let id = self.outlets.len() as StreamId;
        let outlet = MemoryOutlet::new(capacity);
        self.outlets.push(outlet.clone());
        self.hub.open_stream(id, outlet);
        id
    }

    /// Commits a revision and passes it to the hub.
    fn commit(&mut self, ops: &[Op]) {
        let changes = self.history.commit(ops);
        self.feed(&[changes]);
    }

    fn feed(&mut self, changes: &[Arc<RevisionChanges>]) {
        self.hub.on_changes(changes).unwrap();
    }

    fn close(&mut self, stream: StreamId) {
        self.hub.close_stream(stream);
        while self.hub.remove_closed_watchers() {}
    }

    fn catch_up(&mut self) {
        for _ in 0..10_000 {
            if !self.hub.is_catching_up() {
                return;
            }
            self.hub.catch_up().unwrap();
        }
        panic!("catching up makes no progress");
    }

    /// Returns the responses of the stream since the last call.
    fn sent(&self, stream: StreamId) -> Vec<String> {
        self.outlets[stream as usize]
            .queue
            .lock()
            .drain(..)
            .map(|delivery| line(&delivery))
            .collect()
    }
}

/// `id@header-revision what`.
fn line(delivery: &Delivery) -> String {
    let head = format!("{}@{}", delivery.watch_id, delivery.revision);
    match &delivery.notice {
        Notice::Events(_) => format!(
            "{head} {}",
            decode(delivery)
                .iter()
                .map(show)
                .collect::<Vec<_>>()
                .join(" ")
        ),
        Notice::Created => format!("{head} created"),
        Notice::Canceled {
            compact_revision: 0,
        } => format!("{head} canceled"),
        Notice::Canceled { compact_revision } => format!("{head} compacted at {compact_revision}"),
        Notice::TooLarge { revision } => format!("{head} too large at {revision}"),
        Notice::Rejected(rejection) => format!("{head} rejected: {}", rejection.reason()),
        Notice::Progress => format!("{head} progress"),
    }
}

fn on(key: &str) -> WatchSpec {
    WatchSpec {
        key: Bytes::from(key.to_owned()),
        ..WatchSpec::default()
    }
}

fn range(key: &str, end: &str) -> WatchSpec {
    WatchSpec {
        range_end: Bytes::from(end.to_owned()),
        ..on(key)
    }
}

fn since(start_revision: i64, spec: WatchSpec) -> WatchSpec {
    WatchSpec {
        start_revision,
        ..spec
    }
}
