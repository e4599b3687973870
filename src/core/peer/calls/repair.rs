//! Calls of a damaged member: it reports the damage, and fetches a snapshot without taking part in
//! Raft.

use std::{net::IpAddr, sync::Arc};

use quorate_net::{
    http_limits::{self, Windows},
    tls::{ClientTls, connect::Connector},
};
use quorate_proto::peer::{self as wire, peer_client::PeerClient, snapshot_chunk::Part};
use quorate_runtime::{background::spawn_task, blocking::spawn_blocking, clock::Clock};
use tokio::{
    sync::{Semaphore, mpsc},
    time::timeout,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use crate::{
    introduction::{Ids, Introduction},
    link_limits::{
        ATTEMPT_TIMEOUT_MIN, CHUNK_BYTES, CHUNKS_QUEUED_MAX, FORWARD_TIMEOUT, HASH_TIMEOUT,
        RECEIVE_BYTES_MAX,
    },
    links::dial::{Client, causes},
    snapshot::{
        large_chunks::{announced, next_chunk, rows_bytes, stall_timeout},
        receiver::SnapshotReceiver,
        sender::SnapshotSender,
        traits::{SnapshotSink, SnapshotSource},
    },
};

/// A repair is not resumed, so its transfers need not be told apart.
const NO_NONCE: u64 = 0;

/// The connection of a damaged member to a healthy one.
pub struct RepairClient {
    client: Client,
    member: u64,
    directories: Vec<wire::Directory>,
}

impl RepairClient {
    /// Prepares calls to `member` at `url`. The first call connects.
    ///
    /// # Errors
    /// If the URL is malformed, or needs TLS and `tls` is `None`.
    pub fn new(
        ids: Ids,
        member: u64,
        url: &str,
        tls: Option<&Arc<ClientTls>>,
        source: Option<IpAddr>,
        directories: Vec<wire::Directory>,
    ) -> Result<Self, String> {
        let connector = Connector::new(url, tls)
            .map_err(|error| error.to_string())?
            .with_source(source);
        let channel = http_limits::endpoint(connector.uri(), Windows::PEER)
            .connect_timeout(ATTEMPT_TIMEOUT_MIN)
            .connect_with_connector_lazy(connector);
        let client = PeerClient::with_interceptor(channel, Introduction::new(ids, member))
            .max_decoding_message_size(RECEIVE_BYTES_MAX);
        Ok(Self {
            client,
            member,
            directories,
        })
    }

    /// Asks the other member to raise the alarm that marks this member as damaged. Returns whether
    /// an operator has requested the repair.
    ///
    /// # Errors
    /// If the other member cannot be reached, does not answer within 7 seconds, or cannot commit
    /// the change of the alarm.
    pub async fn report_damaged(&mut self) -> Result<bool, String> {
        self.report(false).await
    }

    /// Asks the other member to disarm the alarm that marks this member as damaged.
    ///
    /// # Errors
    /// If the other member cannot be reached, does not answer within 7 seconds, or cannot commit
    /// the change of the alarm.
    pub async fn report_repaired(&mut self) -> Result<(), String> {
        self.report(true).await?;
        Ok(())
    }

    async fn report(&mut self, is_repaired: bool) -> Result<bool, String> {
        let report = wire::DamageReport {
            directories: self.directories.clone(),
            is_repaired,
        };
        Ok(within(FORWARD_TIMEOUT, self.client.report_damage(report))
            .await?
            .into_inner()
            .is_repair_requested)
    }

    /// Fetches a snapshot into `sink`, and finishes the sink. Returns the applied index.
    ///
    /// # Errors
    /// If the other member cannot be reached or refuses, for example because no quorum has the same
    /// data. Also if the transfer stalls, is incomplete or damaged, or `sink` cannot store it.
    pub async fn fetch(&mut self, sink: Box<dyn SnapshotSink>) -> Result<u64, String> {
        let request = wire::Introduction {
            directories: self.directories.clone(),
            ..Default::default()
        };
        let mut chunks = within(HASH_TIMEOUT, self.client.fetch_snapshot(request))
            .await?
            .into_inner();
        let mut receiver = SnapshotReceiver::new(self.member, NO_NONCE, sink);
        loop {
            let chunk = next_chunk(&mut chunks, &Clock::System)
                .await
                .map_err(|_| "the snapshot has stalled")?
                .map_err(|status| causes(&status))?;
            match chunk.and_then(|chunk| chunk.part) {
                Some(Part::Rows(rows)) => receiver.take(&rows).map_err(|status| causes(&status))?,
                Some(Part::Trailer(totals)) => {
                    return receiver.finish(totals).map_err(|status| causes(&status));
                }
                _ => return Err("the snapshot is incomplete".into()),
            }
        }
    }
}

async fn within<T>(
    limit: std::time::Duration,
    call: impl Future<Output = Result<T, Status>>,
) -> Result<T, String> {
    timeout(limit, call)
        .await
        .map_err(|_| format!("no answer within {limit:?}"))?
        .map_err(|status| causes(&status))
}

type Chunk = Result<wire::SnapshotChunk, Status>;

/// Sends the newest durable state, to one member at a time.
pub(crate) fn send_rows(source: Arc<dyn SnapshotSource>) -> Result<ReceiverStream<Chunk>, Status> {
    static SENDING: Semaphore = Semaphore::const_new(1);
    let turn = SENDING
        .try_acquire()
        .map_err(|_| Status::unavailable("another repair is in progress"))?;
    let (chunks, stream) = mpsc::channel(CHUNKS_QUEUED_MAX);
    spawn_task(async move {
        if let Err(reason) = read_rows(&*source, &chunks).await {
            tracing::warn!(reason, "failed to send a snapshot for a repair");
        }
        drop(turn);
    });
    Ok(ReceiverStream::new(stream))
}

/// Sends a snapshot to `chunks`. Fails if the channel stays full for [`stall_timeout`].
async fn read_rows(
    source: &dyn SnapshotSource,
    chunks: &mpsc::Sender<Chunk>,
) -> Result<(), String> {
    let opened = timeout(stall_timeout(0), source.open(wire::Message::default()))
        .await
        .map_err(|_| "the state could not be opened in time")??;
    let mut sender = SnapshotSender::new(opened, NO_NONCE, CHUNK_BYTES);
    let mut chunk_bytes_max = 0;
    let check_space = source.space_check();
    loop {
        check_space()?;
        // No chunk is requested again, so the sender need not remember any.
        sender.confirm(u64::MAX);
        let reading = spawn_blocking(move || (sender.next_part(), sender));
        let (part, returned) = reading.await.map_err(|error| error.to_string())?;
        sender = returned;

        let part = part?;
        let is_last = matches!(part, Part::Trailer(_));
        chunk_bytes_max = rows_bytes(&part).max(chunk_bytes_max);
        for chunk in announced(part) {
            chunks
                .send_timeout(Ok(chunk), stall_timeout(chunk_bytes_max))
                .await
                .map_err(|error| error.to_string())?;
        }
        if is_last {
            return Ok(());
        }
    }
}
