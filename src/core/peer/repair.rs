//! Calls of a damaged member: it reports the damage, and fetches a snapshot without taking part in
//! Raft.

use std::{net::IpAddr, sync::Arc};

use quorate_net::{
    http_limits::{
        Windows, {self},
    },
    tls::{ClientTls, connect::Connector},
};
use quorate_proto::peer::{
    peer_client::PeerClient,
    snapshot_chunk::Part,
    {self as wire},
};
use tokio::{
    sync::{Semaphore, mpsc},
    time::timeout,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{
    dial::{Client, causes},
    introduction::{Ids, Introduction},
    limits::{
        ATTEMPT_TIMEOUT_MIN, CHUNK_BYTES, CHUNKS_QUEUED_MAX, FORWARD_TIMEOUT, HASH_TIMEOUT,
        RECEIVE_BYTES_MAX, SNAPSHOT_STALL_TIMEOUT,
    },
    snapshot::{
        rows::{Block, PackedRows, Tally},
        traits::SnapshotSource,
    },
};
use crate::runtime::background::spawn_task;

/// The connection of a damaged member to a healthy one.
pub(crate) struct RepairClient {
    client: Client,
    directories: Vec<wire::Directory>,
}

impl RepairClient {
    pub(crate) fn new(
        ids: Ids,
        (member, url): (u64, &str),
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
            directories,
        })
    }

    /// Raises or disarms this member's alarm. Returns whether an operator has requested the repair.
    pub(crate) async fn report(&mut self, is_repaired: bool) -> Result<bool, String> {
        let report = wire::DamageReport {
            directories: self.directories.clone(),
            is_repaired,
        };
        Ok(within(FORWARD_TIMEOUT, self.client.report_damage(report))
            .await?
            .into_inner()
            .is_repair_requested)
    }

    /// Passes all rows of a snapshot to `store`, with the names of their tables.
    pub(crate) async fn fetch(
        &mut self,
        mut store: impl FnMut(&str, PackedRows) -> Result<(), String>,
    ) -> Result<(), String> {
        let request = wire::Introduction {
            directories: self.directories.clone(),
            ..Default::default()
        };
        let mut chunks = within(HASH_TIMEOUT, self.client.fetch_snapshot(request))
            .await?
            .into_inner();
        let mut tally = Tally::default();
        loop {
            match within(SNAPSHOT_STALL_TIMEOUT, chunks.message())
                .await?
                .and_then(|chunk| chunk.part)
            {
                Some(Part::Rows(chunk)) => {
                    let rows = PackedRows::check(&chunk)
                        .map_err(|error| format!("a chunk is damaged: {error}"))?;
                    tally.add(rows.count(), chunk.crc32c);
                    store(&chunk.table, rows)?;
                }
                Some(Part::Trailer(sent)) if tally == sent.into() => return Ok(()),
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
pub(super) fn send_rows(source: Arc<dyn SnapshotSource>) -> Result<ReceiverStream<Chunk>, Status> {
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

async fn read_rows(
    source: &dyn SnapshotSource,
    chunks: &mpsc::Sender<Chunk>,
) -> Result<(), String> {
    let send = async |part| {
        let chunk = Ok(wire::SnapshotChunk { part: Some(part) });
        chunks
            .send_timeout(chunk, SNAPSHOT_STALL_TIMEOUT)
            .await
            .map_err(|error| error.to_string())
    };
    let mut reader = source.open(wire::Message::default())?.reader;
    let mut tally = Tally::default();
    loop {
        source.may_stay_open()?;
        let table;
        let mut block = Block::new(CHUNK_BYTES);
        let reading = tokio::task::spawn_blocking(move || (reader.read(&mut block), reader, block));
        (table, reader, block) = reading.await.map_err(|error| error.to_string())?;
        let Some(table) = table? else {
            return send(Part::Trailer(tally.into())).await;
        };
        let count = block.rows();
        let rows = block.seal(table);
        tally.add(count, rows.crc32c);
        send(Part::Rows(rows)).await?;
    }
}
