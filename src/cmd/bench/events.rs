//! Watch streams, and the delay from the response of a write to its events.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    time::{Duration, Instant},
};

use bytes::Bytes;
use futures_util::{StreamExt, future::LocalBoxFuture, stream::FuturesUnordered};
use prost::Message;
use quorate_proto::etcdserverpb::{
    WatchCreateRequest, WatchRequest, WatchResponse, watch_request::RequestUnion,
};
use tokio::{sync::Notify, time::timeout};

use super::{
    failure::Failure,
    method,
    pool::Pool,
    tally::{Run, Tally},
    wire::{Incoming, Outgoing, frame},
};

/// Limit of writes whose response time is kept. The delay of an event from an earlier write counts
/// from the oldest write that is kept.
const WRITES_MAX: usize = 1 << 20;

/// One stream with any number of watchers.
pub(crate) struct WatchStream {
    outgoing: Outgoing,
    incoming: Incoming,
    time_limit: Duration,
    /// Numbers of confirmed watchers and of received events.
    watchers: u64,
    events: u64,
}

impl WatchStream {
    /// Opens stream number `n`.
    pub(crate) async fn open(pool: &Pool, n: usize) -> Result<Self, Failure> {
        let (outgoing, incoming) = pool.caller(n, method::WATCH).open().await?;
        Ok(Self {
            outgoing,
            incoming,
            time_limit: pool.timeout,
            watchers: 0,
            events: 0,
        })
    }

    /// Creates a watcher and waits for the confirmation.
    pub(crate) async fn create(&mut self, request: WatchCreateRequest) -> Result<(), Failure> {
        self.outgoing.send(frame(&WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(request)),
        }))?;
        let before = self.watchers;
        while self.watchers == before {
            self.receive_in_time().await?;
        }
        Ok(())
    }

    /// Waits until the stream has received `total` events since it was opened.
    pub(crate) async fn receive_events(&mut self, total: u64) -> Result<(), Failure> {
        while self.events < total {
            self.receive_in_time().await?;
        }
        Ok(())
    }

    async fn receive_in_time(&mut self) -> Result<(), Failure> {
        let limit = self.time_limit;
        timeout(limit, self.receive(&|_| ()))
            .await
            .map_err(|_| Failure::Timeout(limit))?
    }

    /// Waits for the next chunk of the stream, and passes the revision of each event to `each`.
    async fn receive(&mut self, each: &dyn Fn(i64)) -> Result<(), Failure> {
        let mut messages = Vec::new();
        self.incoming
            .receive(&mut |message| messages.push(Bytes::copy_from_slice(message)))
            .await?;
        for message in messages {
            let response = WatchResponse::decode(message)
                .map_err(|error| Failure::Protocol(error.to_string()))?;
            if response.canceled {
                let reason = if response.compact_revision > 0 {
                    "its revision is compacted"
                } else {
                    &response.cancel_reason
                };
                return Err(Failure::Other(format!(
                    "the server cancelled a watcher: {reason}"
                )));
            }
            self.watchers += u64::from(response.created);
            self.events += response.events.len() as u64;
            response
                .events
                .iter()
                .filter_map(|event| event.kv.as_ref())
                .for_each(|kv| each(kv.mod_revision));
        }
        Ok(())
    }
}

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
            while missing() > 0
                && self.tally.borrow().failed() == 0
                && timeout(patience, self.received.notified()).await.is_ok()
            {}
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

    async fn follow(&self, mut stream: WatchStream) {
        loop {
            let outcome = stream.receive(&|revision| self.add(revision)).await;
            self.received.notify_waiters();
            if let Err(failure) = outcome {
                return self.tally.borrow_mut().add_error(failure);
            }
        }
    }

    fn add(&self, revision: i64) {
        let writes = self.writes.borrow();
        let now = Instant::now();
        let oldest = writes
            .keys()
            .next()
            .filter(|_| writes.len() == WRITES_MAX)
            .copied()
            .unwrap_or(0);
        let written = writes.get(&revision.max(oldest)).copied().unwrap_or(now);
        self.tally
            .borrow_mut()
            .add_at(written, now.duration_since(written), Ok(()));
    }
}
