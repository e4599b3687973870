//! The method `Snapshot`: sends a backup of this member's state, in one of two [formats](Format).
//!
//! 1. Everything that is applied is flushed to the disk.
//! 2. A background thread reads the state and sends the file. For etcd's format, it first computes
//!    the size of that ([`BackupFile`]).
//! 3. The last message has the checksum of all bytes before it.
//!
//! Writes continue meanwhile. But the disk cannot reuse pages while the thread waits for the client
//! in a read transaction. So the client gets an error if it reads nothing for [`STALL_TIMEOUT`], or
//! if the state file nears the space quota.

use std::{
    io::{self, Write},
    pin::Pin,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use futures_util::{Stream, StreamExt, future::ready, stream};
use quorate_config::limits;
use quorate_listener::counter::Counter;
use quorate_peer::{SnapshotSource, SpaceCheck};
use quorate_proto::{etcdserverpb::SnapshotResponse, metadata};
use quorate_runtime::{background, clock::now};
use quorate_server::{
    BackendSnapshotSource, HeldRecords, ServerHandle,
    api_error::read_fault,
    disk::backup::{BackupFile, write_native},
};
use quorate_state::etcd::EtcdFileError;
use quorate_storage::bbolt::{BboltError, digest::DigestWriter};
use tokio::{
    runtime::{Builder, Runtime},
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, metadata::MetadataMap};
use tracing::{info, warn};

/// Backups that are sent at a time. Further requests wait, for at most [`QUEUE_TIMEOUT`].
const SNAPSHOTS_MAX: usize = 4;
const QUEUE_TIMEOUT: Duration = Duration::from_hours(1);
/// How long a backup waits for each of two commits before it begins. In a large and busy store, they
/// can take longer than the request timeout. etcd 3.7 has no limit.
const FLUSH_TIMEOUT: Duration = Duration::from_mins(5);
/// Bytes of the file in one message. Source: etcd 3.7,
/// `server/etcdserver/api/v3rpc/maintenance.go`.
const BLOB_BYTES: usize = 32 * 1024;
/// Bytes whose messages are queued together. For single messages, the two threads would spend much
/// of their time on waking each other.
const BATCH_BYTES: usize = 8 * BLOB_BYTES;
/// Batches that may wait for a slow client.
const BATCHES_AHEAD: usize = 2;
/// How long the queue of messages may stay full. A pause that does harm ends earlier, by the check
/// of the space quota.
const STALL_TIMEOUT: Duration = Duration::from_mins(10);
/// The same while another backup waits for its turn.
const STALL_TIMEOUT_WHILE_AWAITED: Duration = Duration::from_mins(1);
/// How often the size of the disk file is checked.
const QUOTA_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The format of a backup.
#[derive(Clone, Copy)]
pub(crate) enum Format {
    /// A continuous backup asks for the origins of the revisions too.
    Etcd { has_history: bool },
    /// See [`write_native`]. The remaining bytes in its messages are an estimate.
    Native,
}

impl Format {
    /// Returns the format that the metadata of a request names.
    pub(crate) fn asked_for(request: &MetadataMap) -> Self {
        if request.contains_key(metadata::NATIVE_SNAPSHOT) {
            Self::Native
        } else {
            Self::Etcd {
                has_history: request.contains_key(metadata::WITH_HISTORY),
            }
        }
    }
}

/// Limits the backups that a member sends at a time.
#[derive(Clone)]
pub(crate) struct SnapshotSlots {
    free: Arc<Semaphore>,
    waiting: Counter,
}

impl Default for SnapshotSlots {
    fn default() -> Self {
        Self {
            free: Arc::new(Semaphore::new(SNAPSHOTS_MAX)),
            waiting: Counter::default(),
        }
    }
}

impl SnapshotSlots {
    async fn acquire(&self) -> Result<OwnedSemaphorePermit, Status> {
        let _waiting = self.waiting.add();
        match tokio::time::timeout(QUEUE_TIMEOUT, Arc::clone(&self.free).acquire_owned()).await {
            Ok(Ok(slot)) => Ok(slot),
            _ => Err(Status::resource_exhausted(format!(
                "quorate: {SNAPSHOTS_MAX} snapshots are being sent already; try again later"
            ))),
        }
    }
}

/// The messages of a backup.
pub(crate) type Messages = Pin<Box<dyn Stream<Item = Result<SnapshotResponse, Status>> + Send>>;

/// Starts to send a backup to the `client`, whose address is logged. It contains every write that was
/// acknowledged through this member before.
///
/// # Errors
/// If it waits too long for other backups, or the state cannot be flushed in time.
pub(crate) async fn send_snapshot(
    server: &ServerHandle,
    slots: &SnapshotSlots,
    client: &str,
    format: Format,
) -> Result<Messages, Status> {
    let slot = slots.acquire().await?;
    let held = flushed_records(server).await?;
    let (messages, stream) = mpsc::channel(BATCHES_AHEAD);
    let (fail, failed) = oneshot::channel();
    let on_thread = server.clone();
    let waiting = slots.waiting.clone();
    let client = client.to_owned();
    let sending = move || {
        let _slot = slot;
        let metrics = &on_thread.metrics;
        // etcd 3.7 logs the same texts at the beginning and after a success.
        info!(client, "sending database snapshot to client");
        metrics.snapshots_to_clients.inc();
        let timer = metrics.backend_snapshot_duration.start_timer();
        let sent = Blobs::new(&on_thread, messages, waiting)
            .map_err(EtcdFileError::from)
            .and_then(|blobs| send_file(held, format, blobs));
        let seconds = timer.stop_and_record();
        metrics.snapshots_to_clients.dec();
        match sent {
            Ok(()) => info!(
                client,
                seconds, "successfully sent database snapshot to client"
            ),
            Err(error) => {
                warn!(client, seconds, %error, "a snapshot for a client has failed");
                // Fails if the client has disconnected.
                let _ = fail.send(status_of(&on_thread, error));
            }
        }
    };
    background::spawn_background("snapshot", sending).map_err(|error| {
        Status::resource_exhausted(format!(
            "quorate: cannot start a thread to send a snapshot: {error}"
        ))
    })?;
    // The error comes after the messages, because their queue may be full.
    let end = stream::once(failed).filter_map(|failed| ready(failed.ok().map(Err)));
    let messages = ReceiverStream::new(stream).flat_map(stream::iter);
    Ok(Box::pin(messages.map(Ok).chain(end)))
}

/// Flushes what is applied now, and keeps the records of the state file.
async fn flushed_records(server: &ServerHandle) -> Result<HeldRecords, Status> {
    let too_slow = || {
        Status::deadline_exceeded(
            "quorate: the disk is too slow: recent writes could not be flushed in time",
        )
    };
    let flushed = server.flush_applied_within(FLUSH_TIMEOUT).await;
    flushed.map_err(|_| too_slow())?;
    let held = tokio::time::timeout(FLUSH_TIMEOUT, server.hold_records()).await;
    held.map_err(|_| too_slow())
}

/// Sends the state as a file, and then its checksum.
fn send_file(held: HeldRecords, format: Format, mut blobs: Blobs) -> Result<(), EtcdFileError> {
    let checksum = match format {
        Format::Etcd { has_history } => {
            let backup = BackupFile::prepare(held, has_history)?;
            blobs.remaining = backup.bytes;
            let mut file = DigestWriter::new(&mut blobs);
            backup.write(&mut file)?;
            file.digest().to_vec()
        }
        Format::Native => {
            blobs.remaining = held.bytes_in_use()?;
            write_native(held, &mut blobs)?.to_vec()
        }
    };
    blobs.flush()?;
    Ok(blobs.send(vec![message(checksum.into(), 0)])?)
}

fn message(blob: Bytes, remaining_bytes: u64) -> SnapshotResponse {
    SnapshotResponse {
        header: None,
        remaining_bytes,
        blob,
        version: limits::CLUSTER_VERSION.into(),
    }
}

fn status_of(server: &ServerHandle, error: EtcdFileError) -> Status {
    match error {
        EtcdFileError::Backend(error) => read_fault(server, error),
        EtcdFileError::File(BboltError::Io(error)) => {
            Status::deadline_exceeded(format!("quorate: {error}"))
        }
        error => Status::internal(format!("quorate: {error}")),
    }
}

/// Sends the bytes that are written to it. It blocks while the client reads slowly.
struct Blobs {
    messages: mpsc::Sender<Vec<SnapshotResponse>>,
    buffer: Vec<u8>,
    /// Bytes of the file that are not sent yet.
    remaining: u64,
    /// A runtime for the time limits, so that sending does not depend on the runtime that serves
    /// clients.
    runtime: Runtime,
    check_space: SpaceCheck,
    /// The backups that wait for a slot.
    waiting: Counter,
    next_quota_check: Instant,
}

impl Blobs {
    fn new(
        server: &ServerHandle,
        messages: mpsc::Sender<Vec<SnapshotResponse>>,
        waiting: Counter,
    ) -> io::Result<Self> {
        Ok(Self {
            messages,
            buffer: Vec::with_capacity(BATCH_BYTES),
            remaining: 0,
            runtime: Builder::new_current_thread().enable_time().build()?,
            check_space: BackendSnapshotSource::new(server).space_check(),
            waiting,
            next_quota_check: now() + QUOTA_CHECK_INTERVAL,
        })
    }

    /// Queues a batch. Fails if the client is gone or stalls, or if space runs out.
    fn send(&mut self, batch: Vec<SnapshotResponse>) -> io::Result<()> {
        let began = now();
        loop {
            if now() >= self.next_quota_check {
                (self.check_space)().map_err(io::Error::other)?;
                self.next_quota_check = now() + QUOTA_CHECK_INTERVAL;
            }
            let reserving =
                async { tokio::time::timeout(QUOTA_CHECK_INTERVAL, self.messages.reserve()).await };
            match self.runtime.block_on(reserving) {
                Ok(Ok(slot)) => {
                    slot.send(batch);
                    return Ok(());
                }
                Ok(Err(_)) => {
                    return Err(io::Error::new(
                        io::ErrorKind::BrokenPipe,
                        "the client has disconnected",
                    ));
                }
                Err(_queue_is_still_full) => {}
            }
            let timeout = if self.waiting.get() > 0 {
                STALL_TIMEOUT_WHILE_AWAITED
            } else {
                STALL_TIMEOUT
            };
            if now() >= began + timeout {
                let text =
                    format!("the snapshot was aborted: the client read nothing for {timeout:?}");
                return Err(io::Error::new(io::ErrorKind::TimedOut, text));
            }
        }
    }
}

impl Write for Blobs {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = bytes.len().min(BATCH_BYTES - self.buffer.len());
        self.buffer.extend_from_slice(&bytes[..count]);
        if self.buffer.len() == BATCH_BYTES {
            self.flush()?;
        }
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        let filled = std::mem::replace(&mut self.buffer, Vec::with_capacity(BATCH_BYTES));
        let filled = Bytes::from(filled);
        let mut batch = Vec::new();
        for blob in filled.chunks(BLOB_BYTES) {
            self.remaining = self.remaining.saturating_sub(blob.len() as u64);
            batch.push(message(filled.slice_ref(blob), self.remaining));
        }
        self.send(batch)
    }
}
