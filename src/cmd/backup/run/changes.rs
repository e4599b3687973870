//! The watch of all keys on one connection.
//!
//! A large revision arrives in fragments. etcd cuts them across revisions, and its headers run
//! ahead of the events. So a revision is complete only when a later event or the last fragment has
//! arrived.
//!
//! The watch is never resumed here, because another connection may lead to another history.

use std::{collections::VecDeque, time::Duration};

use quorate_proto::{
    etcdserverpb::{
        WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse,
        watch_request::RequestUnion,
    },
    mvccpb::Event,
    storage::TreeRevision,
};
use tokio::{
    sync::mpsc,
    time::{Instant, timeout},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Status, Streaming};

use super::tree::TreeFeed;
use crate::cmd::support::{
    client::{Connection, require_leader},
    watcher,
};

/// A watch that owes events for this long is replaced.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(30);
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

pub(super) enum Change {
    Event(i64, Event),
    /// The changes of directories and TTLs. They come before the events of their revision.
    Tree(TreeRevision),
    /// This revision has no further changes.
    Complete(i64),
    /// The server reports that all events up to this revision were sent.
    Progress(i64),
    /// The next revision is no longer available.
    Compacted,
}

pub(super) struct Changes {
    requests: mpsc::Sender<WatchRequest>,
    replies: Streaming<WatchResponse>,
    ready: VecDeque<Change>,
    /// The revision whose end has not arrived.
    open: Option<i64>,
    pub last_reply: Instant,
    /// `None` while only events are needed.
    pub tree: Option<TreeFeed>,
}

impl Changes {
    /// Watches from a revision on. A member without a leader ends the watch.
    pub(super) async fn open(connection: &Connection, start_revision: i64) -> Result<Self, Status> {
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
            ready: VecDeque::new(),
            open: None,
            last_reply: Instant::now(),
            tree: None,
        })
    }

    /// Whether the server makes revisions without events. Only a request for progress shows them.
    pub(super) fn has_silent_revisions(&self) -> bool {
        self.tree.as_ref().is_some_and(|tree| tree.is_quorate)
    }

    pub(super) fn ask_progress(&self) {
        let request = WatchRequest {
            request_union: Some(RequestUnion::ProgressRequest(WatchProgressRequest {})),
        };
        // It fails if a request is waiting already, or the stream has ended. `next` reports the
        // latter.
        let _ = self.requests.try_send(request);
    }

    /// Cancel-safe.
    pub(super) async fn next(&mut self) -> Result<Change, Status> {
        loop {
            if let Some(tree) = &mut self.tree {
                tree.insert_into(&mut self.ready).await?;
            }
            if let Some(change) = self.ready.pop_front() {
                return Ok(change);
            }
            let reply = self
                .replies
                .message()
                .await?
                .ok_or_else(|| Status::unavailable("the watch has ended"))?;
            self.last_reply = Instant::now();
            match reply {
                WatchResponse {
                    compact_revision: 1..,
                    ..
                } => return Ok(Change::Compacted),
                WatchResponse { canceled: true, .. } => {
                    return Err(Status::aborted(watcher::reason(&reply)));
                }
                WatchResponse { created: true, .. } => {}
                _ => self.split(reply),
            }
        }
    }

    /// Returns the next change, unless it is an event after the revision `last`. The server must
    /// have that revision.
    pub(super) async fn next_up_to(&mut self, last: i64) -> Result<Option<Change>, Status> {
        while self.last_reply.elapsed() < SILENCE_MAX {
            match timeout(PROGRESS_INTERVAL, self.next()).await {
                Ok(Ok(later @ Change::Event(revision, _))) if revision > last => {
                    self.ready.push_front(later);
                    return Ok(None);
                }
                Ok(change) => return change.map(Some),
                Err(_) => self.ask_progress(),
            }
        }
        Err(Status::unavailable("the watch has stalled"))
    }

    fn split(&mut self, reply: WatchResponse) {
        if reply.events.is_empty() {
            let revision = reply.header.unwrap_or_default().revision;
            return self
                .ready
                .extend(self.open.is_none().then_some(Change::Progress(revision)));
        }
        for event in reply.events {
            let revision = event.kv.as_ref().map_or(0, |kv| kv.mod_revision);
            self.ready.extend(
                self.open
                    .replace(revision)
                    .filter(|open| *open != revision)
                    .map(Change::Complete),
            );
            self.ready.push_back(Change::Event(revision, event));
        }
        self.ready
            .extend(self.open.take_if(|_| !reply.fragment).map(Change::Complete));
    }
}
