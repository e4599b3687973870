//! Sends the records of a large range in parts. Each part is read when the client has received most
//! of the last one.
//!
//! The response is still a single message, whose length is sent first. If the rest can't be read
//! any more, the stream is reset in a way that lets clients repeat the call.

use std::{
    pin::pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Bytes;
use tokio::sync::mpsc;
use tonic::Status;

use crate::{
    api::grpc::{blocking::run_blocking, error::read_fault},
    listener::limits::connections::{ConnectionUsage, UnreadCharge},
    runtime::background::spawn_task,
    server::{PinnedRecords, ServerHandle},
};

/// Limits for the size of a part. It doubles while the client reads fast, and is halved otherwise.
/// It also depends on the free memory.
const PART_BYTES_MIN: usize = 64 * 1024;
const PART_BYTES_MAX: usize = 8 * 1024 * 1024;
/// A client reads fast if it takes a part within this time.
const FAST: Duration = Duration::from_millis(100);
/// For this long, the records stay readable if history is compacted. A slower client loses its
/// response then.
const PINNED_MAX: Duration = Duration::from_secs(60);

/// The records of a response, while they are being sent.
pub(crate) struct RangeParts {
    /// Bytes that have not been received from `parts`.
    bytes_left: usize,
    parts: mpsc::Receiver<Part>,
}

/// A part and its charge to the connection's unread bytes. The listener charges it anew when it
/// leaves the queue.
type Part = (Result<Bytes, Status>, Option<UnreadCharge>);

impl RangeParts {
    /// Starts a task that reads the records. They take `bytes` in the response, and are charged to
    /// the connection with this `usage`.
    pub(crate) fn send(
        server: ServerHandle,
        usage: Option<&Arc<ConnectionUsage>>,
        records: PinnedRecords,
        bytes: usize,
    ) -> Self {
        let (sender, parts) = mpsc::channel(1);
        spawn_task(send_parts(server, usage.cloned(), records, bytes, sender));
        Self {
            bytes_left: bytes,
            parts,
        }
    }

    /// The size of all records in the response.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes_left
    }

    /// Returns the next part, or `None` at the end.
    pub(crate) fn poll_next(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Status>>> {
        if self.bytes_left == 0 {
            return Poll::Ready(None);
        }
        let part = match ready!(self.parts.poll_recv(cx)) {
            Some((Ok(part), _)) if part.len() <= self.bytes_left => part,
            Some((Err(interrupted), _)) => return Poll::Ready(Some(Err(interrupted))),
            _ => {
                return Poll::Ready(Some(Err(Status::internal(
                    "quorate: the response has a wrong length",
                ))));
            }
        };
        self.bytes_left -= part.len();
        Poll::Ready(Some(Ok(part)))
    }
}

/// Reads the records part by part, each when the queue has space for it.
async fn send_parts(
    server: ServerHandle,
    usage: Option<Arc<ConnectionUsage>>,
    mut records: PinnedRecords,
    bytes: usize,
    parts: mpsc::Sender<Part>,
) {
    let _charge = usage
        .as_ref()
        .map(|usage| usage.charge(records.memory_bytes()));
    let mean_record_bytes = bytes / records.len().max(1) + 1;
    let mut part_bytes = PART_BYTES_MIN;
    let clock = &server.clock;
    let mut pin_expired = pin!(clock.sleep(PINNED_MAX));
    let mut is_pinned = true;
    while !records.is_empty() {
        let asked = clock.now();
        let slot = loop {
            tokio::select! {
                slot = parts.reserve() => break slot,
                () = &mut pin_expired, if is_pinned => {
                    is_pinned = false;
                    records.release();
                }
            }
        };
        let Ok(slot) = slot else { return };

        let is_fast = clock.now() - asked < FAST;
        let budget = &server.response_budget;
        let turn = budget
            .wait_for_part(usage.as_ref().map(|usage| usage.reads()))
            .await;
        part_bytes = if is_fast {
            part_bytes * 2
        } else {
            part_bytes / 2
        };
        part_bytes = part_bytes
            .min(budget.part_bytes())
            .clamp(PART_BYTES_MIN, PART_BYTES_MAX);

        let on_thread = server.clone();
        let read = run_blocking(move || {
            let part = records
                .next_part(part_bytes / mean_record_bytes + 1, part_bytes)
                .map_err(|error| read_fault(&on_thread, error))?;
            Ok((part, records))
        });
        let (part, rest) = match read.await {
            Ok((Some(part), rest)) => (part, rest),
            Ok((None, _)) => return slot.send((Err(compacted()), None)),
            Err(fault) => return slot.send((Err(fault), None)),
        };
        drop(turn);
        records = rest;
        let part = Bytes::from(part.into_frames());
        let charge = usage.as_ref().map(|usage| usage.charge(part.len()));
        slot.send((Ok(part), charge));
    }
}

/// The error for a client that read so slowly that its records were deleted. It resets the stream
/// as refused, so clients may repeat the call.
fn compacted() -> Status {
    let mut status = Status::unavailable(
        "quorate: history was compacted before the client had read the response",
    );
    status.set_source(Arc::new(h2::Error::from(h2::Reason::REFUSED_STREAM)));
    status
}
