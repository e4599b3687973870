//! Reads a watch in a separate task, so that a compaction does not overtake a slow reader.

use std::sync::Arc;

use prost::Message;
use quorate_client::watcher::Watcher;
use quorate_proto::etcdserverpb::WatchResponse;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    task::JoinSet,
};

/// Bytes of the replies that may wait. Beyond that, the server holds the events back.
const WAITING_BYTES_MAX: u32 = 256 << 20;
/// The memory of a reply or an event beyond its encoded size, roughly.
const OVERHEAD_BYTES: usize = 512;

/// The replies of a watcher, in order.
pub(super) struct ReadAhead {
    /// The permits limit this queue.
    replies: mpsc::UnboundedReceiver<(WatchResponse, OwnedSemaphorePermit)>,
    /// The task ends when this is dropped.
    _reader: JoinSet<()>,
}

impl ReadAhead {
    pub(super) fn start(mut watcher: Watcher) -> Self {
        let (queue, replies) = mpsc::unbounded_channel();
        let free_bytes = Arc::new(Semaphore::new(WAITING_BYTES_MAX as usize));
        let mut reader = JoinSet::new();
        reader.spawn(async move {
            while watcher.is_watching() {
                let (_, reply) = watcher.next().await;
                let permit = Arc::clone(&free_bytes).acquire_many_owned(weight(&reply));
                let permit = permit.await.expect("the semaphore is never closed");
                if queue.send((reply, permit)).is_err() {
                    return;
                }
            }
        });
        Self {
            replies,
            _reader: reader,
        }
    }

    /// Returns the next reply, or `None` after the server has cancelled the last watch.
    pub(super) async fn next(&mut self) -> Option<WatchResponse> {
        let (reply, _permit) = self.replies.recv().await?;
        Some(reply)
    }
}

/// Returns the bytes for which a reply counts. Even the largest one fits into an empty queue.
fn weight(reply: &WatchResponse) -> u32 {
    let bytes = reply.encoded_len() + (reply.events.len() + 1) * OVERHEAD_BYTES;
    u32::try_from(bytes).map_or(WAITING_BYTES_MAX, |bytes| bytes.min(WAITING_BYTES_MAX))
}
