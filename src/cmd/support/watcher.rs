//! Watches that survive the loss of their connection.
//!
//! All watches of the program share one stream. When it is lost, the next endpoint is dialed. Every
//! watch is created again at the revision after the last one delivered, so that no event is missed
//! or repeated. The server confirms creations in the order of the requests; this order assigns the
//! server's watch ids to our watches.

use std::{collections::VecDeque, ffi::OsString, time::Duration};

use bytes::Bytes;
use quorate_proto::etcdserverpb::{
    WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse,
    watch_request::RequestUnion,
};
use tokio::{sync::mpsc, time::sleep};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request, Status, Streaming};

use super::{
    client::{Client, require_leader},
    error::{CliError, Kind, note},
    rpc_error::{
        REQUIRED_COMPACTED, REQUIRED_FUTURE, {self},
    },
};

/// Pause before a broken stream is replaced.
const RETRY_PAUSE: Duration = Duration::from_millis(25);
/// Time without a connection after which the user is notified.
const WARN_AFTER: Duration = Duration::from_secs(1);
/// Capacity of the stream's channel, in addition to one creation for each watch. Further requests
/// wait in [`Watcher::unsent`].
const REQUESTS_MAX: usize = 16;
/// The watch id of progress notifications for all watches of a stream.
const EVERY_WATCH: i64 = -1;

/// The watches of this program on one cluster.
pub(crate) struct Watcher<'c> {
    client: &'c Client,
    entries: Vec<Entry>,
    stream: Option<Stream>,
    /// Replies to return next. A progress notification gives one for each watch.
    ready: VecDeque<(Watch, WatchResponse)>,
    /// Requests that are not in the stream's channel yet: at most one for each watch, and one for
    /// progress.
    unsent: VecDeque<WatchRequest>,
    warned: bool,
    /// After this time without a reply, a progress notification is requested.
    pub progress_after: Option<Duration>,
}

struct Entry {
    watch: Watch,
    /// The watch id on the current stream, assigned by the server.
    id: Option<i64>,
}

struct Stream {
    requests: mpsc::Sender<WatchRequest>,
    replies: Streaming<WatchResponse>,
    /// Watches whose creation is not confirmed yet, in the order of the requests.
    pending: VecDeque<usize>,
}

impl<'c> Watcher<'c> {
    pub(crate) fn new(client: &'c Client) -> Self {
        Self {
            client,
            entries: Vec::new(),
            stream: None,
            ready: VecDeque::new(),
            unsent: VecDeque::new(),
            warned: false,
            progress_after: None,
        }
    }

    /// Watches one key from a revision on.
    pub(crate) fn of_key(client: &'c Client, key: &Bytes, start_revision: i64) -> Self {
        let mut watcher = Self::new(client);
        watcher.add(Watch {
            key: key.clone(),
            start_revision,
            ..Watch::default()
        });
        watcher
    }

    pub(crate) fn add(&mut self, watch: Watch) {
        if let Some(stream) = &mut self.stream {
            stream.pending.push_back(self.entries.len());
            self.unsent.push_back(create_request(&watch));
        }
        self.entries.push(Entry { watch, id: None });
    }

    /// Requests a progress notification. It arrives as a reply without events.
    pub(crate) fn ask_progress(&mut self) {
        let request = progress_request();
        // One queued request is enough, because it is answered with the progress at that later
        // time.
        if !self.unsent.contains(&request) {
            self.unsent.push_back(request);
        }
    }

    /// Whether there is a watch that the server has not cancelled.
    pub(crate) fn is_watching(&self) -> bool {
        !self.entries.is_empty() || !self.ready.is_empty()
    }

    /// Returns the next reply and its watch. Waits without a time limit, and for ever if there are
    /// no watches. A lost stream is replaced meanwhile. Cancel-safe.
    pub(crate) async fn next(&mut self) -> (Watch, WatchResponse) {
        loop {
            if let Some(reply) = self.ready.pop_front() {
                return reply;
            }
            let Some(stream) = &mut self.stream else {
                self.open().await;
                continue;
            };
            let message = tokio::select! {
                permit = stream.requests.reserve(), if !self.unsent.is_empty() => {
                    if let (Ok(permit), Some(request)) = (permit, self.unsent.pop_front()) {
                        permit.send(request);
                    }
                    continue;
                }
                message = stream.replies.message() => message,
                () = sleep(self.progress_after.unwrap_or_default()), if self.progress_after.is_some() && self.unsent.is_empty() => {
                    self.unsent.push_back(progress_request());
                    continue;
                }
            };
            match message {
                Ok(Some(reply)) => self.deliver(reply),
                Ok(None) => self.reconnect("the stream ended").await,
                Err(status) if is_retryable(self.client, &status) => {
                    self.reconnect(&rpc_error::text(&status)).await
                }
                Err(status) => self.cancel_all(&rpc_error::text(&status)),
            }
        }
    }

    async fn open(&mut self) {
        if self.entries.is_empty() {
            // There is nothing to watch.
            std::future::pending::<()>().await;
        }
        let connection = tokio::select! {
            connection = self.client.connection_without_deadline() => connection,
            () = sleep(WARN_AFTER), if !self.warned => {
                self.warned = true;
                if let Some(error) = self.client.last_error() {
                    note(format_args!("Waiting for a connection: {error}"));
                }
                return;
            }
        };
        if let Some(status) = self.client.login_error() {
            return self.cancel_all(&rpc_error::text(&status));
        }
        // The server responds only after the first request, so the creations must be sent before.
        let (requests, receiver) = mpsc::channel(self.entries.len() + REQUESTS_MAX);
        for entry in &self.entries {
            requests
                .try_send(create_request(&entry.watch))
                .expect("the channel has room for every entry");
        }
        let mut request = Request::new(ReceiverStream::new(receiver));
        require_leader(&mut request);
        match connection.watch().watch(request).await {
            Ok(replies) => {
                let pending = (0..self.entries.len()).collect();
                self.stream = Some(Stream {
                    requests,
                    replies: replies.into_inner(),
                    pending,
                });
                self.warned = false;
                self.unsent.retain(|request| {
                    !matches!(request.request_union, Some(RequestUnion::CreateRequest(_)))
                });
            }
            Err(status) if is_retryable(self.client, &status) => {
                self.reconnect(&rpc_error::text(&status)).await
            }
            Err(status) => self.cancel_all(&rpc_error::text(&status)),
        }
    }

    /// Finds the watch of a reply, updates its position and queues the reply.
    fn deliver(&mut self, reply: WatchResponse) {
        let stream = self.stream.as_mut().expect("a reply comes from a stream");
        let revision = reply.header.unwrap_or_default().revision;
        if reply.created {
            let Some(at) = stream.pending.pop_front() else {
                return;
            };
            if reply.canceled {
                self.remove(at, reply);
                return;
            }
            let entry = &mut self.entries[at];
            entry.id = Some(reply.watch_id);
            // A stream that replaces this one must start after this revision, not at a later "now".
            if entry.watch.start_revision == 0 {
                entry.watch.start_revision = revision + 1;
            }
            return;
        }
        if reply.watch_id == EVERY_WATCH && !reply.canceled {
            for entry in self.entries.iter_mut().filter(|entry| entry.id.is_some()) {
                entry.mark_delivered(revision);
                self.ready.push_back((entry.watch.clone(), reply.clone()));
            }
            return;
        }
        let Some(at) = self
            .entries
            .iter()
            .position(|entry| entry.id == Some(reply.watch_id))
        else {
            return;
        };
        if reply.canceled || reply.compact_revision != 0 {
            self.remove(
                at,
                WatchResponse {
                    canceled: true,
                    ..reply
                },
            );
            return;
        }
        let entry = &mut self.entries[at];
        let last = reply
            .events
            .last()
            .and_then(|event| event.kv.as_ref())
            .map_or(revision, |kv| kv.mod_revision);
        entry.mark_delivered(last);
        self.ready.push_back((entry.watch.clone(), reply));
    }

    /// Removes a watch that the server has cancelled.
    fn remove(&mut self, at: usize, reply: WatchResponse) {
        let entry = self.entries.remove(at);
        for later in self
            .stream
            .iter_mut()
            .flat_map(|stream| &mut stream.pending)
            .filter(|later| **later > at)
        {
            *later -= 1;
        }
        self.ready.push_back((entry.watch, reply));
    }

    fn cancel_all(&mut self, reason: &str) {
        self.stream = None;
        for entry in self.entries.drain(..) {
            let reply = WatchResponse {
                canceled: true,
                cancel_reason: reason.to_owned(),
                ..Default::default()
            };
            self.ready.push_back((entry.watch, reply));
        }
    }

    async fn reconnect(&mut self, reason: &str) {
        self.stream = None;
        self.entries.iter_mut().for_each(|entry| entry.id = None);
        self.client.fail_over(reason);
        sleep(RETRY_PAUSE).await;
    }
}

impl Entry {
    /// Records that all changes up to a revision have been delivered.
    fn mark_delivered(&mut self, revision: i64) {
        self.watch.start_revision = self.watch.start_revision.max(revision + 1);
    }
}

fn progress_request() -> WatchRequest {
    WatchRequest {
        request_union: Some(RequestUnion::ProgressRequest(WatchProgressRequest {})),
    }
}

fn create_request(watch: &Watch) -> WatchRequest {
    let request = WatchCreateRequest {
        key: watch.key.clone(),
        range_end: watch.range_end.clone(),
        start_revision: watch.start_revision,
        progress_notify: watch.progress_notify,
        prev_kv: watch.prev_kv,
        ..Default::default()
    };
    WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(request)),
    }
}

/// Whether another stream may succeed: the connection was lost, or the member has no leader or is a
/// learner.
fn is_retryable(client: &Client, status: &Status) -> bool {
    rpc_error::is_connection_error(status)
        || client.can_leave_learner(status)
        || matches!(status.code(), Code::Unavailable | Code::Internal)
}

/// A watch and its command.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Watch {
    pub key: Bytes,
    pub range_end: Bytes,
    /// First revision to watch; 0 means from now on.
    pub start_revision: i64,
    pub prev_kv: bool,
    pub progress_notify: bool,
    /// Command to run for each event; empty for none.
    pub command: Vec<OsString>,
}

/// The error for a watch that the server has cancelled.
pub(crate) fn cancellation(reply: &WatchResponse) -> CliError {
    CliError::new(
        Kind::Interrupted,
        format!("watch was canceled ({})", reason(reply)),
    )
}

pub(crate) fn reason(reply: &WatchResponse) -> &str {
    match reply.cancel_reason.as_str() {
        _ if reply.compact_revision != 0 => REQUIRED_COMPACTED,
        "" => REQUIRED_FUTURE,
        reason => reason,
    }
}
