//! Reads watches in a separate task, so that a compaction does not overtake a slow reader.

use std::{collections::HashMap, ffi::OsString, sync::Arc};

use prost::Message;
use quorate_client::{Client, watcher::Watcher};
use quorate_proto::etcdserverpb::WatchResponse;
use tokio::{
    sync::{
        OwnedSemaphorePermit, Semaphore,
        mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
    },
    task::JoinSet,
};

use super::args::WatchCommand;

/// Memory for the replies that wait. Beyond that, the server holds the events back.
const WAITING_BYTES_MAX: u32 = 256 << 20;
/// Replies whose origins are read together. The others wait for the next batch.
const BATCH_REPLIES_MAX: usize = 10_000;
/// The memory of a reply or an event without its keys and values, roughly.
const OVERHEAD_BYTES: usize = 512;

/// What the user asks of the watcher.
pub(super) enum Request {
    Watch(WatchCommand),
    Progress,
}

/// A reply of the server, and the command of its watch.
pub(super) struct Received {
    pub reply: WatchResponse,
    pub command: Arc<[OsString]>,
    _memory: OwnedSemaphorePermit,
}

/// The replies to all watches, in order.
pub(super) struct ReadAhead {
    /// [`WAITING_BYTES_MAX`] limits this queue.
    replies: UnboundedReceiver<Received>,
    /// The task ends when this is dropped.
    _reader: JoinSet<()>,
}

impl ReadAhead {
    /// Starts the task. The returned sender takes one request for each line of the user.
    pub(super) fn start(client: &Client) -> (UnboundedSender<Request>, Self) {
        let (sender, requests) = unbounded_channel();
        let (queue, replies) = unbounded_channel();
        let mut reader = JoinSet::new();
        reader.spawn(read(Watcher::new(client), requests, queue));
        let read_ahead = Self {
            replies,
            _reader: reader,
        };
        (sender, read_ahead)
    }

    /// Returns the replies that wait, at least one. Returns `None` when the sender of requests is
    /// dropped, and the server has cancelled all watches. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<Vec<Received>> {
        let mut batch = Vec::new();
        self.replies.recv_many(&mut batch, BATCH_REPLIES_MAX).await;
        (!batch.is_empty()).then_some(batch)
    }
}

async fn read(
    mut watcher: Watcher,
    mut requests: UnboundedReceiver<Request>,
    queue: UnboundedSender<Received>,
) {
    let free_bytes = Arc::new(Semaphore::new(WAITING_BYTES_MAX as usize));
    let mut commands = HashMap::new();
    loop {
        tokio::select! {
            Some(request) = requests.recv() => match request {
                Request::Watch(WatchCommand { watch, command, .. }) => {
                    commands.insert(watcher.add(watch), Arc::from(command));
                }
                Request::Progress if watcher.is_watching() => watcher.ask_progress(),
                Request::Progress => {}
            },
            (watch, reply) = watcher.next(), if watcher.is_watching() => {
                let memory = Arc::clone(&free_bytes).acquire_many_owned(weight(&reply)).await;
                // The receiver is gone only while this task is being ended.
                let _ = queue.send(Received {
                    reply,
                    command: Arc::clone(&commands[&watch]),
                    _memory: memory.expect("the semaphore is never closed"),
                });
            }
            else => return,
        }
    }
}

/// Returns the bytes for which a reply counts. Even the largest one fits into an empty queue.
fn weight(reply: &WatchResponse) -> u32 {
    // The values keep their receive buffer, which has up to twice their size.
    let bytes = 2 * reply.encoded_len() + (reply.events.len() + 1) * OVERHEAD_BYTES;
    u32::try_from(bytes).map_or(WAITING_BYTES_MAX, |bytes| bytes.min(WAITING_BYTES_MAX))
}
