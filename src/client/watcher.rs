//! Watches that survive the loss of their connection.
//!
//! All watches of a [`Watcher`] share one stream. When it is lost, the next endpoint is dialed.
//! Every watch is created again at the revision after the last one delivered, so that no event is
//! missed or repeated. The server confirms creations in the order of the requests; this order
//! assigns the server's watch ids to our watches.

use std::{collections::VecDeque, time::Duration};

use bytes::Bytes;
use futures_util::FutureExt;
use prost::Message;
use quorate_proto::{
    etcdserverpb::{
        RangeRequest, WatchCancelRequest, WatchCreateRequest, WatchProgressRequest, WatchRequest,
        WatchResponse, watch_request::RequestUnion,
    },
    mvccpb::Event,
};
use tokio::{sync::mpsc, time::sleep};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request, Status, Streaming};

use crate::{
    client::{Client, LOGINS_MAX},
    connection::require_leader,
    error::Error,
    keys::{range::prefix_range, requests},
    rpc_error::{self, REQUIRED_COMPACTED, REQUIRED_FUTURE},
};

/// Pause before a broken stream is replaced. It doubles with each failure in a row, so that a member
/// without a leader is not flooded with connections.
const RETRY_PAUSE: Duration = Duration::from_millis(25);
const RETRY_PAUSE_MAX: Duration = Duration::from_millis(500);
/// Time without a connection after which the user is notified.
const WARN_AFTER: Duration = Duration::from_secs(1);
/// A batch of replies ends after this many bytes. The others wait for the next one.
const BATCH_BYTES_MAX: usize = 256 << 10;
/// Capacity of the stream's channel, in addition to one creation for each watch. Further requests
/// wait in [`Watcher::unsent`].
const REQUESTS_MAX: usize = 16;
/// The watch id of progress notifications for all watches of a stream.
const EVERY_WATCH: i64 = -1;

/// The keys to watch, and the revision to start at.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Watch {
    /// The only key, or the first one of the range.
    pub key: Bytes,
    /// The first key after the range; empty for a single key.
    pub range_end: Bytes,
    /// First revision to watch; 0 means from now on.
    pub start_revision: i64,
    /// Whether events include the previous value.
    pub prev_kv: bool,
    /// Whether the server reports its revision periodically while there are no events.
    pub progress_notify: bool,
}

impl Watch {
    /// Watches one key.
    pub fn key(key: impl Into<Bytes>) -> Self {
        Self {
            key: key.into(),
            ..Self::default()
        }
    }

    /// Watches all keys with a prefix.
    pub fn prefix(prefix: impl Into<Bytes>) -> Self {
        let (key, range_end) = prefix_range(prefix.into());
        Self {
            key,
            range_end,
            ..Self::default()
        }
    }
}

impl Client {
    /// Starts a watch. It delivers every change after this call, or from its start revision on.
    ///
    /// # Errors
    /// Those of [`requests::range`], if the watch has no start revision and the current one cannot
    /// be read. [`Watcher::events`] reports a watch that the server refuses.
    pub async fn watch(&self, mut watch: Watch) -> Result<Watcher, Error> {
        // The stream opens only when the watcher is polled. So the start is fixed here.
        if watch.start_revision == 0 {
            let request = RangeRequest {
                key: watch.key.clone(),
                count_only: true,
                ..RangeRequest::default()
            };
            let reply = requests::range(self, request).await?;
            watch.start_revision = reply.header.unwrap_or_default().revision + 1;
        }
        let mut watcher = Watcher::new(self);
        watcher.add(watch);
        Ok(watcher)
    }
}

/// Identifies a watch within its [`Watcher`], across all connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct WatchId(u64);

/// Watches that share a stream, and resume after its loss without missing or repeating an event.
pub struct Watcher {
    client: Client,
    /// The number of watches that were ever added.
    added: u64,
    entries: Vec<Entry>,
    stream: Option<Stream>,
    /// Replies to return next. A progress notification gives one for each watch.
    ready: VecDeque<(WatchId, WatchResponse)>,
    /// Requests that are not in the stream's channel yet: at most one for each watch, and one for
    /// progress.
    unsent: VecDeque<WatchRequest>,
    /// Whether the user was told that there is no connection.
    warned: bool,
    /// Logins since the server has last confirmed all watches.
    logins: u32,
    /// The pause after the next failure.
    retry_pause: Duration,
    /// After this time without a reply, a progress notification is requested.
    pub progress_after: Option<Duration>,
}

struct Entry {
    id: WatchId,
    watch: Watch,
    /// The watch id on the current stream, assigned by the server.
    server_id: Option<i64>,
}

struct Stream {
    requests: mpsc::Sender<WatchRequest>,
    replies: Streaming<WatchResponse>,
    /// Watches whose creation is not confirmed yet, in the order of the requests.
    pending: VecDeque<usize>,
}

impl Watcher {
    /// Creates a watcher without watches.
    pub fn new(client: &Client) -> Self {
        Self {
            client: client.clone(),
            added: 0,
            entries: Vec::new(),
            stream: None,
            ready: VecDeque::new(),
            unsent: VecDeque::new(),
            warned: false,
            logins: 0,
            retry_pause: RETRY_PAUSE,
            progress_after: None,
        }
    }

    /// Watches one key from a revision on.
    pub fn of_key(client: &Client, key: &Bytes, start_revision: i64) -> Self {
        let mut watcher = Self::new(client);
        watcher.add(Watch {
            key: key.clone(),
            start_revision,
            ..Watch::default()
        });
        watcher
    }

    /// Adds a watch. It is sent to the server during [`Watcher::next`].
    pub fn add(&mut self, watch: Watch) -> WatchId {
        if let Some(stream) = &mut self.stream {
            stream.pending.push_back(self.entries.len());
            self.unsent.push_back(create_request(&watch));
        }
        let id = WatchId(self.added);
        self.added += 1;
        self.entries.push(Entry {
            id,
            watch,
            server_id: None,
        });
        id
    }

    /// Requests a progress notification. It arrives as a reply without events.
    pub fn ask_progress(&mut self) {
        let request = progress_request();
        // One queued request is enough, because it is answered with the progress at that later
        // time.
        if !self.unsent.contains(&request) {
            self.unsent.push_back(request);
        }
    }

    /// Whether there is a watch that the server has not cancelled.
    pub fn is_watching(&self) -> bool {
        !self.entries.is_empty() || !self.ready.is_empty()
    }

    /// Waits for the next events, at least one. Cancel-safe.
    ///
    /// # Errors
    /// [`Error::WatchCanceled`], for example because the next revision has been compacted, or
    /// because no watch is left.
    pub async fn events(&mut self) -> Result<Vec<Event>, Error> {
        loop {
            if !self.is_watching() {
                return Err(Error::WatchCanceled("no watch is left".into()));
            }
            let (_, reply) = self.next().await;
            if reply.canceled {
                return Err(cancellation(&reply));
            }
            if !reply.events.is_empty() {
                return Ok(reply.events);
            }
        }
    }

    /// Returns the next reply, and those that have arrived with it. So a caller that makes a request
    /// for each batch keeps up with busy keys. Cancel-safe.
    pub async fn next_batch(&mut self) -> Vec<WatchResponse> {
        let (_, first) = self.next().await;
        let mut bytes = first.encoded_len();
        let mut batch = vec![first];
        while bytes < BATCH_BYTES_MAX
            && let Some((_, reply)) = self.next().now_or_never()
        {
            bytes += reply.encoded_len();
            batch.push(reply);
        }
        batch
    }

    /// Returns the next reply and its watch. Waits without a time limit, and for ever if there are
    /// no watches. A lost stream is replaced meanwhile. Cancel-safe.
    pub async fn next(&mut self) -> (WatchId, WatchResponse) {
        loop {
            if let Some(reply) = self.ready.pop_front() {
                return reply;
            }
            let Some(stream) = &mut self.stream else {
                self.open().await;
                continue;
            };
            let wants_progress = self.progress_after.is_some() && self.unsent.is_empty();
            let message = tokio::select! {
                permit = stream.requests.reserve(), if !self.unsent.is_empty() => {
                    let request = self.unsent.pop_front().expect("the queue is not empty");
                    // If the stream is closed, its replacement creates all watches again.
                    if let Ok(permit) = permit {
                        permit.send(request);
                    }
                    continue;
                }
                message = stream.replies.message() => message,
                () = sleep(self.progress_after.unwrap_or_default()), if wants_progress => {
                    self.unsent.push_back(progress_request());
                    continue;
                }
            };
            match message {
                Ok(Some(reply)) if self.needs_new_login(&reply) => {
                    self.logins += 1;
                    self.drop_stream();
                    self.client.reconnect(&reply.cancel_reason);
                }
                Ok(Some(reply)) => self.deliver(reply),
                Ok(None) => self.reconnect("the stream ended").await,
                Err(status) if is_retryable(&self.client, &status) => {
                    self.reconnect(&rpc_error::text(&status)).await;
                }
                Err(status) => self.cancel_all(&rpc_error::text(&status)),
            }
        }
    }

    /// Makes one attempt to open a stream with all watches.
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
                    self.client.warn(&format!("Waiting for a connection: {error}"));
                }
                return;
            }
        };
        if let Some(status) = self.client.login_error() {
            let reason = rpc_error::text(&status);
            self.client.reconnect(&reason);
            self.cancel_all(&reason);
            return;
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
                self.unsent.retain(|request| *request == progress_request());
            }
            Err(status) if is_retryable(&self.client, &status) => {
                self.reconnect(&rpc_error::text(&status)).await;
            }
            Err(status) => self.cancel_all(&rpc_error::text(&status)),
        }
    }

    /// Whether the server has refused a watch because the token of the stream is outdated.
    fn needs_new_login(&self, reply: &WatchResponse) -> bool {
        let is_refusal = reply.created && reply.canceled;
        if !is_refusal || self.logins == LOGINS_MAX {
            return false;
        }
        // The reason may have the form "rpc error: code = … desc = MESSAGE".
        let message = reply
            .cancel_reason
            .rsplit("desc = ")
            .next()
            .unwrap_or_default();
        self.client
            .has_outdated_credentials(&Status::unauthenticated(message))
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
            if stream.pending.is_empty() {
                self.logins = 0;
                self.retry_pause = RETRY_PAUSE;
            }
            let entry = &mut self.entries[at];
            entry.server_id = Some(reply.watch_id);
            // A stream that replaces this one must start after this revision, not at a later "now".
            if entry.watch.start_revision == 0 {
                entry.watch.start_revision = revision + 1;
            }
            return;
        }
        if reply.watch_id == EVERY_WATCH && !reply.canceled {
            for entry in self
                .entries
                .iter_mut()
                .filter(|entry| entry.server_id.is_some())
            {
                entry.mark_delivered(revision);
                self.ready.push_back((entry.id, reply.clone()));
            }
            return;
        }
        let Some(at) = self
            .entries
            .iter()
            .position(|entry| entry.server_id == Some(reply.watch_id))
        else {
            return;
        };
        if reply.compact_revision != 0 {
            // The server keeps such a watch, and answers no request for progress meanwhile.
            self.unsent.push_back(cancel_request(reply.watch_id));
        }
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
        entry.mark_delivered(last_revision(&reply));
        self.ready.push_back((entry.id, reply));
    }

    /// Removes a watch that the server has cancelled.
    fn remove(&mut self, at: usize, reply: WatchResponse) {
        let entry = self.entries.remove(at);
        // The entries behind the removed one have moved up.
        for later in self
            .stream
            .iter_mut()
            .flat_map(|stream| &mut stream.pending)
            .filter(|later| **later > at)
        {
            *later -= 1;
        }
        self.ready.push_back((entry.id, reply));
    }

    fn cancel_all(&mut self, reason: &str) {
        self.stream = None;
        for entry in self.entries.drain(..) {
            let reply = WatchResponse {
                canceled: true,
                cancel_reason: reason.to_owned(),
                ..Default::default()
            };
            self.ready.push_back((entry.id, reply));
        }
    }

    /// Forgets the stream. The next one creates all watches again.
    fn drop_stream(&mut self) {
        self.stream = None;
        for entry in &mut self.entries {
            entry.server_id = None;
        }
    }

    async fn reconnect(&mut self, reason: &str) {
        self.drop_stream();
        self.client.fail_over(reason);
        let pause = self.retry_pause;
        self.retry_pause = (2 * pause).min(RETRY_PAUSE_MAX);
        sleep(pause).await;
    }
}

impl Entry {
    /// Records that all changes up to a revision have been delivered.
    fn mark_delivered(&mut self, revision: i64) {
        self.watch.start_revision = self.watch.start_revision.max(revision + 1);
    }
}

pub(crate) fn progress_request() -> WatchRequest {
    WatchRequest {
        request_union: Some(RequestUnion::ProgressRequest(WatchProgressRequest {})),
    }
}

fn cancel_request(watch_id: i64) -> WatchRequest {
    WatchRequest {
        request_union: Some(RequestUnion::CancelRequest(WatchCancelRequest { watch_id })),
    }
}

pub(crate) fn create_request(watch: &Watch) -> WatchRequest {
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
    if rpc_error::is_from_learner(status) {
        return client.can_leave_learner(status);
    }
    rpc_error::is_connection_error(status)
        || matches!(status.code(), Code::Unavailable | Code::Internal)
}

/// Returns the error for a watch that the server has cancelled.
pub fn cancellation(reply: &WatchResponse) -> Error {
    Error::WatchCanceled(reason(reply).to_owned())
}

/// Returns why the server has cancelled a watch, in the words of etcd's client. That one ignores
/// the reason for a compaction, which only Quorate gives.
pub fn reason(reply: &WatchResponse) -> &str {
    match reply.cancel_reason.as_str() {
        "" if reply.compact_revision != 0 => REQUIRED_COMPACTED,
        "" => REQUIRED_FUTURE,
        reason => reason,
    }
}

/// Returns the revision up to which a reply has delivered all events.
pub fn last_revision(reply: &WatchResponse) -> i64 {
    match reply.events.last().and_then(|event| event.kv.as_ref()) {
        Some(kv) => kv.mod_revision,
        None => reply.header.unwrap_or_default().revision,
    }
}
