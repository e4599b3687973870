//! A watch stream that decodes its responses and counts their events.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
    time::Duration,
};

use prost::Message;
use quorate_client::watcher::last_revision;
use quorate_proto::etcdserverpb::{
    WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse,
    watch_request::RequestUnion,
};
use tokio::{
    sync::Notify,
    time::{Instant, timeout, timeout_at},
};

use crate::connection::{
    failure::Failure,
    framing::frame,
    method,
    pool::Pool,
    streams::{Incoming, Outgoing},
};

/// Returns the failure for a response that ends a watcher, with the reason that the server gives.
pub(crate) fn why_canceled(response: &WatchResponse) -> Failure {
    let reason = match response.cancel_reason.as_str() {
        "" if response.compact_revision > 0 => "its revision is compacted",
        "" => "no reason is given",
        reason => reason,
    };
    Failure::Other(format!("the server cancelled a watcher: {reason}"))
}

/// One stream with any number of watchers.
pub(crate) struct WatchStream {
    progress: Rc<Progress>,
    incoming: Incoming,
    time_limit: Duration,
    /// Numbers of confirmed watchers and of received events.
    watchers: u64,
    events: u64,
}

impl WatchStream {
    /// Opens stream number `n`.
    pub(crate) async fn open(pool: &Pool, n: usize) -> Result<Self, Failure> {
        let (outgoing, incoming) = pool.method_client(n, method::WATCH).open().await?;
        Ok(Self {
            progress: Rc::new(Progress {
                outgoing: RefCell::new(outgoing),
                revision: Cell::new(0),
                advanced: Notify::new(),
                next_request: Cell::new(Instant::now()),
            }),
            incoming,
            time_limit: pool.timeout,
            watchers: 0,
            events: 0,
        })
    }

    /// Creates a watcher and waits for the confirmation.
    pub(crate) async fn create(&mut self, request: WatchCreateRequest) -> Result<(), Failure> {
        self.progress.send(RequestUnion::CreateRequest(request))?;
        let before = self.watchers;
        while self.watchers == before {
            self.receive_in_time().await?;
        }
        Ok(())
    }

    /// Returns a handle that waits for this stream, while another task receives from it.
    pub(crate) fn progress(&self) -> Rc<Progress> {
        Rc::clone(&self.progress)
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
    pub(crate) async fn receive(&mut self, each: &dyn Fn(i64)) -> Result<(), Failure> {
        let mut messages = Vec::new();
        self.incoming
            .receive(&mut |message| messages.push(message))
            .await?;
        for message in messages {
            let response = WatchResponse::decode(message)
                .map_err(|error| Failure::Protocol(error.to_string()))?;
            if response.canceled {
                return Err(why_canceled(&response));
            }
            if response.created {
                self.watchers += 1;
            } else {
                self.progress.advance(last_revision(&response));
            }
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

/// How far a stream with one watcher has come.
pub(crate) struct Progress {
    outgoing: RefCell<Outgoing>,
    /// The stream has received all events up to this revision.
    revision: Cell<i64>,
    advanced: Notify,
    next_request: Cell<Instant>,
}

impl Progress {
    /// Waits until the stream has reached `revision`. All who wait share one progress request in
    /// each `interval`.
    pub(crate) async fn reach(&self, revision: i64, interval: Duration) -> Result<(), Failure> {
        while self.revision.get() < revision {
            let now = Instant::now();
            if now >= self.next_request.get() {
                self.next_request.set(now + interval);
                self.send(RequestUnion::ProgressRequest(WatchProgressRequest {}))?;
            }
            // After a timeout, the next request is due.
            let _ = timeout_at(self.next_request.get(), self.advanced.notified()).await;
        }
        Ok(())
    }

    fn advance(&self, revision: i64) {
        self.revision.set(revision);
        self.advanced.notify_waiters();
    }

    fn send(&self, request: RequestUnion) -> Result<(), Failure> {
        let request_union = Some(request);
        self.outgoing
            .borrow_mut()
            .send(frame(&WatchRequest { request_union }))
    }
}
