//! A watch of all keys on one connection, which reports the end of each revision.
//!
//! A large revision arrives in fragments. etcd cuts them across revisions, and its headers run
//! ahead of the events. So a revision is complete only when a later event or the last fragment has
//! arrived.
//!
//! Unlike a [`Watcher`](crate::Watcher), it never resumes. Another connection may lead to a
//! restored cluster, which only the caller can tell.

use std::{collections::VecDeque, time::Duration};

use quorate_proto::{
    etcdserverpb::{WatchCreateRequest, WatchRequest, WatchResponse, watch_request::RequestUnion},
    mvccpb::Event,
};
use tokio::{
    sync::mpsc,
    time::{Instant, timeout},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Status, Streaming};

use crate::{
    connection::{Connection, require_leader},
    observed::Traffic,
    watcher,
};

/// A watch that owes events for this long has stalled.
pub const SILENCE_MAX: Duration = Duration::from_secs(30);
/// The message of the error for a watch that has stalled.
pub const STALLED: &str = "the watch has stalled";
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

/// What a [`RevisionWatch`] reports.
pub enum Update {
    /// An event, with its revision.
    Event(i64, Event),

    /// This revision has no further changes.
    Complete(i64),
    /// The server reports that all events up to this revision were sent.
    Progress(i64),
    /// The next revision is no longer available.
    Compacted,
}

/// The open watch. It ends with its connection.
pub struct RevisionWatch {
    requests: mpsc::Sender<WatchRequest>,
    replies: Streaming<WatchResponse>,
    traffic: Traffic,
    ready: VecDeque<Update>,
    /// The revision whose end has not arrived.
    open: Option<i64>,
    /// When the server last sent anything.
    pub last_reply: Instant,
}

impl RevisionWatch {
    /// Watches from a revision on. A member without a leader ends the watch.
    ///
    /// # Errors
    /// If the connection fails or the member refuses the stream. A watch that the server cancels is
    /// reported by [`Self::next`].
    pub async fn open(connection: &Connection, start_revision: i64) -> Result<Self, Status> {
        let (requests, receiver) = mpsc::channel(1);
        let all = WatchCreateRequest {
            key: "\0".into(),
            range_end: "\0".into(),
            start_revision,
            fragment: true,
            ..Default::default()
        };
        requests
            .try_send(WatchRequest {
                request_union: Some(RequestUnion::CreateRequest(all)),
            })
            .expect("the channel is empty");
        let mut request = Request::new(ReceiverStream::new(receiver));
        require_leader(&mut request);
        let replies = connection
            .clone()
            .watch()
            .watch(request)
            .await?
            .into_inner();
        Ok(Self {
            requests,
            replies,
            traffic: connection.traffic.clone(),
            ready: VecDeque::new(),
            open: None,
            last_reply: Instant::now(),
        })
    }

    /// Requests an [`Update::Progress`]. The server ignores that while the watch is behind.
    pub fn ask_progress(&self) {
        // It fails if a request is waiting already, or the stream has ended. `next` reports the
        // latter.
        let _ = self.requests.try_send(watcher::progress_request());
    }

    /// Waits for the next update, without a time limit. Cancel-safe.
    ///
    /// # Errors
    /// `Aborted` if the server cancels the watch, `Unavailable` if the stream ends, or the status
    /// with which the stream fails. A compaction is no error, but [`Update::Compacted`].
    pub async fn next(&mut self) -> Result<Update, Status> {
        loop {
            if let Some(update) = self.ready.pop_front() {
                return Ok(update);
            }
            let reply = self
                .replies
                .message()
                .await?
                .ok_or_else(|| Status::unavailable("the watch has ended"))?;
            self.last_reply = Instant::now();
            if reply.compact_revision > 0 {
                return Ok(Update::Compacted);
            }
            if reply.canceled {
                return Err(Status::aborted(watcher::reason(&reply)));
            }
            if !reply.created {
                self.split(reply);
            }
        }
    }

    /// Returns the next update, unless it is an event after the revision `last`. The server must
    /// have that revision.
    ///
    /// # Errors
    /// Those of [`Self::next`], and [`STALLED`] if no reply arrives for [`SILENCE_MAX`]. On a busy
    /// link, a reply may take `busy_wait`.
    pub async fn next_up_to(
        &mut self,
        last: i64,
        busy_wait: Duration,
    ) -> Result<Option<Update>, Status> {
        while Instant::now()
            < self
                .traffic
                .overdue_at(self.last_reply, SILENCE_MAX, busy_wait)
        {
            match timeout(PROGRESS_INTERVAL, self.next()).await {
                Ok(Ok(later @ Update::Event(revision, _))) if revision > last => {
                    self.ready.push_front(later);
                    return Ok(None);
                }
                Ok(update) => return update.map(Some),
                Err(_) => self.ask_progress(),
            }
        }
        Err(Status::unavailable(STALLED))
    }

    /// Queues the updates of a reply.
    fn split(&mut self, reply: WatchResponse) {
        if reply.events.is_empty() {
            if self.open.is_none() {
                let revision = reply.header.unwrap_or_default().revision;
                self.ready.push_back(Update::Progress(revision));
            }
            return;
        }
        for event in reply.events {
            let revision = event.kv.as_ref().map_or(0, |kv| kv.mod_revision);
            if self.open != Some(revision) {
                self.complete_open_revision();
                self.open = Some(revision);
            }
            self.ready.push_back(Update::Event(revision, event));
        }
        if !reply.fragment {
            self.complete_open_revision();
        }
    }

    fn complete_open_revision(&mut self) {
        if let Some(revision) = self.open.take() {
            self.ready.push_back(Update::Complete(revision));
        }
    }
}
