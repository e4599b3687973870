//! A stream of Raft messages that another member has opened.
//!
//! A stream of messages needs no separate task. Polling the response stream delivers the incoming
//! messages. The response stream also carries messages of this member to the caller, as long as
//! this member cannot connect to it.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use quorate_proto::peer as wire;
use quorate_runtime::clock;
use quorate_storage::batch_compression::BatchCompressor;
use tokio::time::{Instant, Sleep, sleep_until};
use tokio_stream::Stream;
use tonic::{Status, Streaming};
use tracing::{debug, warn};

use super::{
    compression::{checked_messages, compress},
    inbound::{Inbound, LinkEvent},
    introduction::Ids,
    keep_alive::KeepAlive,
    links::{dial::Removal, outbox::Outbox, queue::Outgoing, remote::Peer},
    message_type::Route,
};

/// Batches that one stream delivers before other streams on the same thread get their turn.
const BATCHES_PER_TURN: usize = 32;

/// The response to a stream of messages. Polling it delivers the incoming messages.
pub(super) struct MessageStream {
    member: u64,
    from: u64,
    expected: Route,
    return_path: ReturnPath,
    /// Compresses the batches of the return path.
    compressor: BatchCompressor,
    batches: Streaming<wire::Batch>,
    inbound: Arc<dyn Inbound>,
    stopping: Pin<Box<dyn Future<Output = ()> + Send>>,
    /// Ends when an empty batch is due. The stream then also checks whether the peer was removed,
    /// because a peer that sends no messages would not be notified otherwise.
    keep_alive: Pin<Box<Sleep>>,
}

/// How messages of this member reach the caller over the caller's connection.
enum ReturnPath {
    /// This member has no links, or the caller has made a newer connection.
    None,
    /// The caller is not known as a peer yet.
    Wanted(Arc<Outbox>),
    Open(Arc<Peer>, Outgoing),
}

impl MessageStream {
    /// Accepts the messages of the member `from` on one route, until `stopping` completes. With an
    /// outbox, the response also carries this member's messages.
    pub(super) fn new(
        ids: Ids,
        from: u64,
        expected: Route,
        batches: Streaming<wire::Batch>,
        inbound: Arc<dyn Inbound>,
        outbox: Option<Arc<Outbox>>,
        stopping: Pin<Box<dyn Future<Output = ()> + Send>>,
    ) -> Self {
        Self {
            member: ids.member_id,
            from,
            expected,
            return_path: outbox.map_or(ReturnPath::None, ReturnPath::Wanted),
            batches,
            compressor: BatchCompressor::default(),
            inbound,
            stopping,
            keep_alive: Box::pin(sleep_until(next_keep_alive(expected))),
        }
    }

    fn open_return_path(&mut self) {
        if let ReturnPath::Wanted(outbox) = &self.return_path
            && let Some(peer) = outbox.peer(self.from)
        {
            let outgoing = peer.attach_return_path(self.expected);
            self.return_path = ReturnPath::Open(peer, outgoing);
        }
    }

    fn close_return_path(&mut self) {
        if let ReturnPath::Open(peer, outgoing) =
            std::mem::replace(&mut self.return_path, ReturnPath::None)
            && outgoing.is_newest()
        {
            peer.return_path_lost(self.expected);
        }
    }

    fn poll_return_path(&mut self, context: &mut Context<'_>) -> Poll<wire::Batch> {
        self.open_return_path();
        if let ReturnPath::Open(peer, outgoing) = &mut self.return_path {
            match std::task::ready!(Pin::new(outgoing).poll_next(context)) {
                Some(batch) if !peer.dialer.compresses => return Poll::Ready(batch),
                Some(batch) => return Poll::Ready(compress(batch, &mut self.compressor)),
                None => self.close_return_path(),
            }
        }
        Poll::Pending
    }
}

impl Drop for MessageStream {
    fn drop(&mut self) {
        self.close_return_path();
    }
}

impl Stream for MessageStream {
    type Item = Result<wire::Batch, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.stopping.as_mut().poll(context).is_ready() {
            return Poll::Ready(None);
        }
        if self.keep_alive.as_mut().poll(context).is_ready() {
            let next = next_keep_alive(self.expected);
            self.keep_alive.as_mut().reset(next);
            if self.inbound.is_removed(self.from) {
                return Poll::Ready(Some(Err(removed_status(&*self.inbound))));
            }
            // The empty batch is a keep-alive. On a slow line, the response to the caller's ping
            // waits behind all data that the caller has sent.
            return Poll::Ready(Some(Ok(wire::Batch::default())));
        }
        for _ in 0..BATCHES_PER_TURN {
            let Poll::Ready(batch) = Pin::new(&mut self.batches).poll_next(context) else {
                return self.poll_return_path(context).map(|batch| Some(Ok(batch)));
            };
            match batch {
                Some(Ok(batch)) => {
                    let messages = match checked_messages(batch, self.member, self.expected) {
                        Ok(messages) => messages,
                        Err(reason) => {
                            warn!(
                                peer = %format_args!("{:x}", self.from),
                                reason,
                                "ended a stream from a peer"
                            );
                            return Poll::Ready(Some(Err(Status::invalid_argument(reason))));
                        }
                    };
                    if self.inbound.is_removed(self.from) {
                        return Poll::Ready(Some(Err(removed_status(&*self.inbound))));
                    }
                    if let ReturnPath::Open(peer, _) = &self.return_path {
                        peer.connectivity.on_heard();
                    }
                    self.inbound.deliver(messages);
                }
                Some(Err(status)) => {
                    debug!(
                        peer = %format_args!("{:x}", self.from),
                        reason = status.message(),
                        "a stream from a peer broke"
                    );
                    self.inbound.link_event(self.from, LinkEvent::ReceiveFailed);
                    return Poll::Ready(Some(Err(status)));
                }
                None => return Poll::Ready(None),
            }
        }
        context.waker().wake_by_ref();
        self.poll_return_path(context).map(|batch| Some(Ok(batch)))
    }
}

fn next_keep_alive(stream: Route) -> Instant {
    clock::next_multiple(KeepAlive::of(stream).interval, clock::now()).into()
}

/// Returns the error for a caller that was removed from the cluster.
pub(super) fn removed_status(inbound: &dyn Inbound) -> Status {
    Removal {
        by_voter: inbound.votes(),
    }
    .status()
}
