//! Receives a snapshot over a stream and reports progress to the sender, which resumes from there.
//!
//! The stream is read on the raft thread. A low-priority thread checks and stores the chunks. A
//! short channel connects the two, so that a slow disk slows down only the sender of the snapshot.
//!
//! If the connection breaks, the stored chunks are kept for the next attempt: see [`ReceiveSlot`].
//! If the stream ends without a trailer or contains an error, everything is discarded.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorate_proto::peer::{self as wire, snapshot_answer::Answer, snapshot_chunk::Part};
use quorate_runtime::{background, clock::Clock};
use tokio::sync::{mpsc, oneshot};
use tonic::{Status, Streaming};
use tracing::info;

use super::{
    large_chunks::next_chunk,
    receive_slot::{Previous, ReceiveSlot, Received, SlotGuard},
    receiver::SnapshotReceiver,
    transfer_metrics::TransferMetrics,
};
use crate::{
    inbound::Inbound,
    introduction::Ids,
    link_limits::{CHUNKS_QUEUED_MAX, SNAPSHOT_STALL_TIMEOUT},
    message_type,
};

/// Responses to the sender.
pub(crate) type Answers = mpsc::Sender<Result<wire::SnapshotAnswer, Status>>;

/// Interval at which the last report is repeated as a keep-alive. On a slow line, one chunk can
/// take long.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);

/// Reports the progress of the receiver to the sender.
struct ProgressReports {
    answers: Answers,
    /// `None` until the first report, which says where to continue.
    last: Mutex<Option<wire::SnapshotTally>>,
}

impl ProgressReports {
    fn report(&self, stored: wire::SnapshotTally) {
        *self.last.lock() = Some(stored);
        self.send(stored);
    }

    /// Repeats the last report, so that the sender knows that this member is still storing.
    async fn repeat_forever(&self) -> ! {
        loop {
            tokio::time::sleep(REPEAT_INTERVAL).await;
            let last = *self.last.lock();
            if let Some(last) = last {
                self.send(last);
            }
        }
    }

    fn send(&self, stored: wire::SnapshotTally) {
        // A lost report does no harm, because each later one replaces it.
        let _ = self.answers.try_send(Ok(wire::SnapshotAnswer {
            answer: Some(Answer::Stored(stored)),
        }));
    }
}

/// Receives a snapshot, or the rest of one, from the member `from`. Returns its applied index after
/// it was made durable.
///
/// # Errors
/// - `InvalidArgument`: the stream is malformed.
/// - `DataLoss`: a checksum or total is wrong, or the stream ended early.
/// - `Unavailable`: this member cannot receive a snapshot now.
/// - `DeadlineExceeded`: no data arrived for too long.
/// - `Internal`: the snapshot could not be stored.
/// - `Aborted`: the connection broke.
pub(crate) async fn receive(
    inbound: &Arc<dyn Inbound>,
    slot: &Arc<ReceiveSlot>,
    ids: Ids,
    from: u64,
    mut stream: Streaming<wire::SnapshotChunk>,
    answers: &Answers,
) -> Result<u64, Status> {
    let Some(Part::Header(header)) = next(&mut stream).await.map_err(StreamEnd::status)? else {
        return Err(Status::invalid_argument(
            "a snapshot begins with its header",
        ));
    };
    check_header(&header, ids, from)?;
    let metrics = TransferMetrics::receiving(Arc::clone(inbound), from);
    let received = receive_parts(inbound, slot, from, header, stream, answers).await;
    let seconds = metrics.end(received.is_ok()).as_secs_f64();
    let Received { index, bytes } = received?;
    info!(peer = %format_args!("{from:x}"), index, bytes, seconds, "received a snapshot");
    Ok(index)
}

/// Receives everything after the header.
async fn receive_parts(
    inbound: &Arc<dyn Inbound>,
    slot: &Arc<ReceiveSlot>,
    from: u64,
    header: wire::SnapshotHeader,
    mut stream: Streaming<wire::SnapshotChunk>,
    answers: &Answers,
) -> Result<Received, Status> {
    let (mut guard, previous) = slot.acquire(from, &header).await?;
    let nonce = header.nonce;
    if let Previous::Complete(received) = previous {
        guard.keep_result(from, nonce, received);
        return Ok(received);
    }
    let (parts, waiting) = mpsc::channel(CHUNKS_QUEUED_MAX);
    let (keep, is_kept) = oneshot::channel();
    let (end, ended) = oneshot::channel();
    let reports = Arc::new(ProgressReports {
        answers: answers.clone(),
        last: Mutex::new(None),
    });
    let storing = {
        let inbound = Arc::clone(inbound);
        let reports = Arc::clone(&reports);
        move || {
            let begun = resume_or_begin(inbound.as_ref(), from, &header, previous);
            let outcome = match begun {
                Ok(receiving) => store(receiving, waiting, &reports, is_kept),
                Err(status) => StoreResult::Rejected(status),
            };
            // This fails only while the member is stopping. The stored rows are dropped here then.
            drop(end.send(outcome));
        }
    };
    background::spawn_background("state-store", storing).map_err(|error| {
        Status::internal(format!(
            "cannot start a thread to store the snapshot: {error}"
        ))
    })?;

    let stream_end = tokio::select! {
        stream_end = forward_parts(&mut stream, &parts) => stream_end,
        // Storing has failed, perhaps before its first report. The sender waits for that report.
        () = parts.closed() => None,
        () = guard.cancelled() => {
            Some(StreamEnd::Broken(Status::aborted("a newer transfer replaced this one")))
        }
        never = reports.repeat_forever() => match never {},
    };
    if matches!(stream_end, Some(StreamEnd::Broken(_))) {
        // The thread may have ended already.
        let _ = keep.send(());
    } else {
        drop(keep);
    }
    drop(parts);

    let stored = ended
        .await
        .map_err(|_| Status::internal("storing the snapshot failed"))?;
    match (stored, stream_end) {
        (StoreResult::Complete(received), _) => {
            guard.keep_result(from, nonce, received);
            Ok(received)
        }
        (StoreResult::Rejected(status), _)
        | (StoreResult::Discarded, Some(StreamEnd::Invalid(status))) => Err(status),
        (
            StoreResult::Partial(receiving),
            Some(StreamEnd::Broken(status) | StreamEnd::Invalid(status)),
        ) => {
            keep_partial(guard, receiving);
            Err(Status::aborted(status.message()))
        }
        (StoreResult::Partial(_) | StoreResult::Discarded, _) => {
            Err(Status::data_loss("the snapshot stream ended early"))
        }
    }
}

fn keep_partial(guard: SlotGuard, receiving: SnapshotReceiver) {
    let tally = receiving.tally();
    info!(
        chunks = tally.chunks(),
        rows = tally.rows(),
        "a snapshot transfer was interrupted; keeping the received part to resume it"
    );
    guard.keep_partial(receiving);
}

/// Why a stream returned no further parts.
enum StreamEnd {
    /// It contained an error, or no data arrived in time. The transfer cannot be resumed.
    Invalid(Status),
    /// The connection broke.
    Broken(Status),
}

impl StreamEnd {
    fn status(self) -> Status {
        let (Self::Invalid(status) | Self::Broken(status)) = self;
        status
    }
}

/// Passes on each part until the trailer or the end of the stream.
async fn forward_parts(
    stream: &mut Streaming<wire::SnapshotChunk>,
    parts: &mpsc::Sender<Part>,
) -> Option<StreamEnd> {
    loop {
        match next(stream).await {
            Ok(Some(part)) => {
                let is_last = matches!(part, Part::Trailer(_));
                // The channel is closed when storing has failed. That error is more useful than one
                // from here.
                let sent = parts.send(part).await;
                if sent.is_err() || is_last {
                    return None;
                }
            }
            Ok(None) => return None,
            Err(stream_end) => return Some(stream_end),
        }
    }
}

async fn next(stream: &mut Streaming<wire::SnapshotChunk>) -> Result<Option<Part>, StreamEnd> {
    match next_chunk(stream, &Clock::System).await {
        Ok(Ok(Some(wire::SnapshotChunk { part: Some(part) }))) => Ok(Some(part)),
        Ok(Ok(Some(wire::SnapshotChunk { part: None }))) => Err(StreamEnd::Invalid(
            Status::invalid_argument("a chunk of a snapshot is empty"),
        )),
        Ok(Ok(None)) => Ok(None),
        Ok(Err(status)) => Err(StreamEnd::Broken(status)),
        Err(_) => Err(StreamEnd::Invalid(Status::deadline_exceeded(format!(
            "no chunk within {SNAPSHOT_STALL_TIMEOUT:?} for each MiB"
        )))),
    }
}

fn check_header(header: &wire::SnapshotHeader, ids: Ids, from: u64) -> Result<(), Status> {
    let refuse = |reason: String| Err(Status::invalid_argument(reason));
    let Some(message) = &header.message else {
        return refuse("the header of a snapshot has no message".to_owned());
    };
    if message.r#type != message_type::SNAPSHOT {
        return refuse(format!(
            "the header of a snapshot has message type {}",
            message.r#type
        ));
    }
    if message.to != ids.member_id || message.from != from {
        return refuse(format!(
            "the header of a snapshot is from {:x} to {:x}",
            message.from, message.to
        ));
    }
    match &message.snapshot {
        Some(snapshot) if snapshot.index > 0 => Ok(()),
        _ => refuse("the header of a snapshot has no index".to_owned()),
    }
}

/// Continues with the chunks of the previous attempt, or begins a new snapshot.
fn resume_or_begin(
    inbound: &dyn Inbound,
    from: u64,
    header: &wire::SnapshotHeader,
    previous: Previous,
) -> Result<SnapshotReceiver, Status> {
    match previous {
        Previous::Same(receiving) => return Ok(receiving),
        // Dropped first, because only one snapshot can be stored at a time.
        Previous::Other(receiving) => drop(receiving),
        Previous::None | Previous::Complete(_) => {}
    }
    let message = header.message.as_ref().expect("the header was checked");
    let sink = inbound
        .begin_snapshot(message)
        .map_err(Status::unavailable)?;
    Ok(SnapshotReceiver::new(from, header.nonce, sink))
}

/// The result of storing the parts of one stream.
enum StoreResult {
    Complete(Received),
    Rejected(Status),
    /// There was no trailer, but the transfer may be resumed.
    Partial(SnapshotReceiver),
    /// There was no trailer, and the transfer cannot be resumed.
    Discarded,
}

/// Checks and stores each part, and reports the progress to the sender.
///
/// A partial snapshot is returned if `is_kept` allows it. Otherwise it is dropped on this thread,
/// because removing its file may take long.
fn store(
    mut receiving: SnapshotReceiver,
    mut parts: mpsc::Receiver<Part>,
    reports: &ProgressReports,
    is_kept: oneshot::Receiver<()>,
) -> StoreResult {
    reports.report(receiving.tally().into());
    while let Some(part) = parts.blocking_recv() {
        match part {
            Part::Header(_) => {
                return StoreResult::Rejected(Status::invalid_argument(
                    "a snapshot has one header",
                ));
            }
            Part::NextRowsBytes(_) => {
                return StoreResult::Rejected(Status::invalid_argument(
                    "a chunk was announced twice",
                ));
            }
            Part::Rows(chunk) => {
                if let Err(status) = receiving.take(&chunk) {
                    return StoreResult::Rejected(status);
                }
                reports.report(receiving.tally().into());
            }
            Part::Trailer(trailer) => {
                let bytes = receiving.bytes();
                return match receiving.finish(trailer) {
                    Ok(index) => StoreResult::Complete(Received { index, bytes }),
                    Err(status) => StoreResult::Rejected(status),
                };
            }
        }
    }
    if is_kept.blocking_recv().is_ok() {
        StoreResult::Partial(receiving)
    } else {
        StoreResult::Discarded
    }
}
