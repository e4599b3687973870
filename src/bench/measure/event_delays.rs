//! The delay from the response of a write to its events.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    time::{Duration, Instant},
};

use futures_util::{StreamExt, future::LocalBoxFuture, stream::FuturesUnordered};
use tokio::{sync::Notify, time::timeout};

use crate::{
    connection::{failure::Failure, watch_stream::WatchStream},
    measure::tally::{Run, Tally},
};

/// Limit of writes whose response time is kept. The delay of an event from an earlier write counts
/// from the oldest write that is kept.
const WRITES_MAX: usize = 1 << 20;

/// Measures the delay from a write's response to its events. An event that arrives first has
/// delay 0.
#[derive(Default)]
pub(crate) struct Delays {
    /// The time of the response, by the revision of the write.
    writes: RefCell<BTreeMap<i64, Instant>>,
    expected: Cell<u64>,
    tally: RefCell<Tally>,
    received: Notify,
}

impl Delays {
    /// Notes that a write was confirmed just now, and must cause `events` events.
    pub(crate) fn expect(&self, revision: i64, events: usize) {
        let mut writes = self.writes.borrow_mut();
        writes.insert(revision, Instant::now());
        if writes.len() > WRITES_MAX {
            writes.pop_first();
        }
        self.expected.set(self.expected.get() + events as u64);
    }

    /// Counts events during `writes`, and then until all have arrived or none has for `patience`.
    /// Returns the results of the writes and of the events.
    pub(crate) async fn during(
        &self,
        streams: Vec<WatchStream>,
        patience: Duration,
        writes: LocalBoxFuture<'_, anyhow::Result<Run>>,
    ) -> anyhow::Result<(Run, Run)> {
        let started = Instant::now();
        let missing = || {
            self.expected
                .get()
                .saturating_sub(self.tally.borrow().succeeded())
        };
        let count = async {
            streams
                .into_iter()
                .map(|stream| self.follow(stream))
                .collect::<FuturesUnordered<_>>()
                .collect::<()>()
                .await;
            std::future::pending().await
        };
        let write = async {
            let run = writes.await;
            while missing() > 0 && self.tally.borrow().failed() == 0 {
                let received = timeout(patience, self.received.notified()).await;
                if received.is_err() {
                    break;
                }
            }
            run
        };
        let run = tokio::select! { run = write => run, never = count => never }?;
        let missing = missing();
        let mut tally = self.tally.take();
        tally.add_errors(Failure::Missing, missing);
        Ok((
            run,
            Run {
                tally,
                elapsed: started.elapsed(),
                ..Run::default()
            },
        ))
    }

    /// Counts the events of a stream until it fails.
    async fn follow(&self, mut stream: WatchStream) {
        loop {
            let outcome = stream.receive(&|revision| self.add(revision)).await;
            self.received.notify_waiters();
            if let Err(failure) = outcome {
                self.tally.borrow_mut().add_error(failure);
                return;
            }
        }
    }

    /// Counts an event of `revision` that has just arrived.
    fn add(&self, revision: i64) {
        let writes = self.writes.borrow();
        let now = Instant::now();
        let is_full = writes.len() == WRITES_MAX;
        let written = match writes.first_key_value() {
            Some((&oldest, &time)) if is_full && revision < oldest => time,
            _ => writes.get(&revision).copied().unwrap_or(now),
        };
        self.tally
            .borrow_mut()
            .add_at(written, now.duration_since(written), Ok(()));
    }
}
