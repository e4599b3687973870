//! Feeds: the proxy's watches at the member. Each feed passes its responses to one or more
//! watchers.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use quorate_client::watcher::last_revision;
use quorate_proto::etcdserverpb::{
    WatchProgressRequest, WatchRequest, WatchResponse, watch_request::RequestUnion,
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    task::AbortHandle,
};
use tonic::{Status, Streaming};

use super::{
    upstream::for_client,
    wire::{CallerMetadata, decode, encode},
};

/// Limit of the bytes that are queued for a watcher; a single response may be larger. A watcher
/// that exceeds it is removed from its feed.
const QUEUE_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Memory of a waiting response besides its contents.
const RESPONSE_OVERHEAD_BYTES: usize = 512;

type Received = Result<Arc<WatchResponse>, Status>;

#[derive(Default)]
pub(crate) struct Feeds {
    topics: Mutex<HashMap<Topic, Vec<Feed>>>,
    next_id: AtomicU64,
    responses_saved: AtomicU64,
}

/// The work that merging saves the cluster.
pub(crate) struct Savings {
    /// The watches at present.
    pub watches: u64,
    /// The responses since the proxy's start.
    pub responses: u64,
}

/// What a feed watches. Feeds with equal topics get the same events, and so can be merged.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Topic {
    pub member: String,
    pub caller: CallerMetadata,
    /// The request without its start revision.
    pub request: Bytes,
}

/// The position of a feed in the history.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    /// The feed will deliver all revisions from this one on.
    next: i64,
    /// Whether it has caught up with the member.
    is_current: bool,
}

impl Position {
    pub(crate) fn new(next: i64, response: &WatchResponse) -> Self {
        Self {
            next,
            is_current: next > response.header.unwrap_or_default().revision,
        }
    }

    /// Whether the watchers of another feed can move here, without a gap and without a long wait.
    fn can_replace(self, other: Self) -> bool {
        self.next == other.next || (self.is_current && self.next < other.next)
    }
}

struct Feed {
    id: u64,
    position: Position,
    queues: HashMap<u64, Queue>,
    requests: mpsc::Sender<Bytes>,
    reader: AbortHandle,
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

struct Queue {
    sender: mpsc::UnboundedSender<(Received, OwnedSemaphorePermit)>,
    free_bytes: Arc<Semaphore>,
}

impl Queue {
    /// Queues a response of this size. Returns `false` if the queue is full or closed.
    fn try_push(&self, received: &Received, bytes: usize) -> bool {
        let Ok(space) = Arc::clone(&self.free_bytes).try_acquire_many_owned(bytes as u32) else {
            return false;
        };
        self.sender.send((received.clone(), space)).is_ok()
    }
}

/// A watcher's end of its queue. The feed ends with its last subscription.
pub(crate) struct Subscription {
    feeds: Arc<Feeds>,
    topic: Topic,
    id: u64,
    receiver: mpsc::UnboundedReceiver<(Received, OwnedSemaphorePermit)>,
}

impl Feeds {
    /// Makes a feed of a watch that the member has just created.
    pub(crate) fn add(
        self: &Arc<Self>,
        topic: Topic,
        position: Position,
        requests: mpsc::Sender<Bytes>,
        responses: Streaming<Bytes>,
    ) -> Subscription {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let (sender, receiver) = mpsc::unbounded_channel();
        let queue = Queue {
            sender,
            free_bytes: Arc::new(Semaphore::new(QUEUE_BYTES_MAX)),
        };
        let queues = HashMap::from([(id, queue)]);
        self.change(&topic, |feeds| {
            // The lock is held, so that the reader cannot publish a response before its feed is
            // registered.
            let reader =
                tokio::spawn(Arc::clone(self).read(topic.clone(), id, responses)).abort_handle();
            feeds.push(Feed {
                id,
                position,
                queues,
                requests,
                reader,
            });
            // The member may still cancel a watch that begins in the past, because of a compaction.
            if position.is_current {
                let last = feeds.len() - 1;
                merge(feeds, last);
            }
        });
        Subscription {
            feeds: Arc::clone(self),
            topic,
            id,
            receiver,
        }
    }

    /// Ends the feeds from other members, so that their watchers resume at this member. A member
    /// that is cut off from the cluster keeps its watches open, but sends no events.
    pub(crate) fn keep_only(&self, member: &str) {
        self.topics.lock().retain(|topic, _| topic.member == member);
    }

    /// Counts what merging saves: each feed replaces the watches of all its watchers but one.
    pub(crate) fn savings(&self) -> Savings {
        let watches = self
            .topics
            .lock()
            .values()
            .flatten()
            .map(|feed| feed.queues.len() as u64 - 1)
            .sum();
        Savings {
            watches,
            responses: self.responses_saved.load(Ordering::Relaxed),
        }
    }

    /// Publishes the member's responses until the watch fails or is cancelled.
    async fn read(self: Arc<Self>, topic: Topic, id: u64, mut responses: Streaming<Bytes>) {
        let mut is_open = true;
        while is_open {
            let received: Received = match responses.message().await {
                Ok(Some(response)) => decode(&response).map(Arc::new),
                Ok(None) => Err(Status::unavailable("the member has ended the watch")),
                Err(status) => Err(for_client(status)),
            };
            is_open = received.as_ref().is_ok_and(|response| !response.canceled);
            self.change(&topic, |feeds| self.publish(feeds, id, &received));
        }
    }

    /// Queues a response for each watcher of the feed `id`. Then it merges or ends the feed.
    fn publish(&self, feeds: &mut Vec<Feed>, id: u64, received: &Received) {
        let Some(at) = feeds.iter().position(|feed| feed.id == id) else {
            return;
        };
        let feed = &mut feeds[at];
        self.responses_saved
            .fetch_add(feed.queues.len() as u64 - 1, Ordering::Relaxed);

        let bytes = match received {
            Ok(response) => (response.encoded_len() + RESPONSE_OVERHEAD_BYTES).min(QUEUE_BYTES_MAX),
            Err(_) => 0,
        };
        // A watcher whose queue is full leaves the feed, and resumes with a new one.
        feed.queues
            .retain(|_, queue| queue.try_push(received, bytes));

        match received {
            Ok(response) if !response.canceled => {
                feed.position = Position::new(
                    feed.position.next.max(last_revision(response) + 1),
                    response,
                );
                merge(feeds, at);
            }
            _ => {
                feeds.remove(at);
            }
        }
    }

    /// Changes the feeds of a topic, and then ends those without watchers.
    fn change(&self, topic: &Topic, change: impl FnOnce(&mut Vec<Feed>)) {
        let mut topics = self.topics.lock();
        let (topic, mut feeds) = topics
            .remove_entry(topic)
            .unwrap_or_else(|| (topic.clone(), Vec::new()));
        change(&mut feeds);
        feeds.retain(|feed| !feed.queues.is_empty());
        if !feeds.is_empty() {
            topics.insert(topic, feeds);
        }
    }
}

/// Moves the watchers of a feed to another one, if one can replace it.
fn merge(feeds: &mut [Feed], from: usize) {
    if let Some(to) = (0..feeds.len())
        .find(|to| *to != from && feeds[*to].position.can_replace(feeds[from].position))
    {
        let queues = std::mem::take(&mut feeds[from].queues);
        feeds[to].queues.extend(queues);
    }
}

impl Subscription {
    /// Returns the next response. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Received {
        match self.receiver.recv().await {
            Some((received, _space)) => received,
            None => Err(Status::unavailable("the feed has ended")),
        }
    }

    /// Asks the member for a progress notification.
    pub(crate) fn ask_progress(&self) {
        let request = encode(&WatchRequest {
            request_union: Some(RequestUnion::ProgressRequest(WatchProgressRequest {})),
        });
        // Every feed of the topic asks, because the watcher may move to another one. If a channel
        // is full, it already holds such a request.
        self.feeds.change(&self.topic, |feeds| {
            for feed in feeds {
                let _ = feed.requests.try_send(request.clone());
            }
        });
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.feeds.change(&self.topic, |feeds| {
            for feed in feeds {
                feed.queues.remove(&self.id);
            }
        });
    }
}
