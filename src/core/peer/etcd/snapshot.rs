//! Snapshots between this member and a member of etcd.
//!
//! The body of `POST /raft/snapshot` has a length (big-endian u64), the Raft message, and then
//! etcd's database to its end. It has no digest, and an interrupted transfer begins again.
//!
//! Source: etcd 3.7, `snapshot_sender.go` and `http.go` in `server/etcdserver/api/rafthttp`.

use std::{
    future::ready,
    io::{self, BufWriter, Read, Write},
    sync::Arc,
};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{Method, StatusCode};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use quorate_proto::peer as wire;
use quorate_runtime::blocking::spawn_blocking;
use quorate_state::{
    apply::read_applied,
    etcd::{EtcdFileError, export_member, v2_store},
    membership::Membership,
};
use quorate_storage::{
    backend::DurableRead,
    bbolt::{self, Buckets},
    etcd_log::snapshot::encode_message,
};
use tokio::{
    runtime::Handle,
    sync::{OwnedSemaphorePermit, mpsc, oneshot},
};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::io::{StreamReader, SyncIoBridge};
use tonic::body::Body;
use tracing::{info, warn};

use super::{
    client::HttpPeer,
    codec::{RaftMessage, StreamKind},
    link::EtcdLink,
    refusal::{Refusal, bad_request},
};
use crate::{
    inbound::Inbound,
    link_limits::{
        CHUNK_BYTES, CHUNKS_QUEUED_MAX, RECEIVE_BYTES_MAX, SNAPSHOT_FINISH_TIMEOUT,
        SNAPSHOT_STALL_TIMEOUT,
    },
    links::remote::Peer,
    snapshot::{
        send::Report,
        traits::{SnapshotSource, SpaceCheck},
        transfer_metrics::TransferMetrics,
    },
};

/// Sends the newest durable state. `slot` is released when the state is closed again.
pub(crate) async fn send(
    peer: Arc<Peer>,
    client: Arc<HttpPeer>,
    source: Arc<dyn SnapshotSource>,
    message: wire::Message,
    report: Report,
    slot: OwnedSemaphorePermit,
) {
    let metrics = TransferMetrics::sending(Arc::clone(&report.inbound), peer.id);
    let id = peer.id;
    let index = message.snapshot.as_ref().map(|snapshot| snapshot.index);
    let (chunks, body) = mpsc::channel(CHUNKS_QUEUED_MAX);
    let (began, beginning) = oneshot::channel();
    let runtime = Handle::current();
    let writing = spawn_blocking(move || {
        let _slot = slot;
        let out = BufWriter::with_capacity(
            CHUNK_BYTES,
            Chunks {
                chunks,
                check_space: source.space_check(),
                runtime,
            },
        );
        write(&*source.read()?, message, began, out).map_err(|error| error.to_string())
    });

    let posting = async {
        // etcd waits only 5 seconds for the first byte, and measuring the state may take longer.
        beginning.await.map_err(|_| "the state cannot be read")?;
        let request = EtcdLink {
            peer: &peer,
            client: &client,
            inbound: &*report.inbound,
        }
        .request(Method::POST, "/raft/snapshot")?;
        // Without its empty last chunk the body ends with an error, or etcd would take a part for
        // the whole.
        let body = ReceiverStream::new(body)
            .map(Ok)
            .chain(stream::iter([Err(io::Error::other(
                "the state cannot be read",
            ))]));
        let body = body
            .try_take_while(|chunk: &Bytes| ready(Ok(!chunk.is_empty())))
            .map_ok(Frame::data);
        let status = client
            .open(request, Body::new(StreamBody::new(body)))
            .await?
            .status();
        if status.is_success() {
            Ok(())
        } else {
            Err(format!("etcd answered {status}"))
        }
    };

    // This completes only with an error: the writer has failed, or etcd does not answer.
    let failure = async {
        writing.await.map_err(|error| error.to_string())??;
        tokio::time::sleep(SNAPSHOT_FINISH_TIMEOUT).await;
        Err(format!("no answer within {SNAPSHOT_FINISH_TIMEOUT:?}"))
    };
    let result = tokio::select! {
        biased;
        failed = failure => failed,
        posted = posting => posted,
    };
    let seconds = metrics.end(result.is_ok()).as_secs_f64();
    match &result {
        Ok(()) => {
            info!(
                peer = %format_args!("{id:x}"),
                seconds,
                runs = "etcd",
                "sent a snapshot to a peer"
            );
        }
        Err(error) => {
            info!(
                peer = %format_args!("{id:x}"),
                error,
                runs = "etcd",
                "could not send a snapshot to a peer"
            );
        }
    }
    report.end(index.filter(|_| result.is_ok()));
}

/// Writes the body of a request, and reports to `began` before its first byte.
fn write(
    disk: &dyn DurableRead,
    message: wire::Message,
    began: oneshot::Sender<()>,
    mut out: BufWriter<Chunks>,
) -> Result<(), EtcdFileError> {
    let mut message = RaftMessage::of(message).expect("the message of a snapshot has no entries");
    message.snapshot =
        encode_message(&read_applied(disk)?, v2_store(&Membership::load(disk)?)).into();
    let fill = |file: &mut dyn Buckets| export_member(disk, file);
    let bytes = bbolt::measure(fill)?;
    began
        .send(())
        .map_err(|()| io::Error::other("the transfer was cancelled"))?;
    out.write_all(&StreamKind::Message.frames([&message]))?;
    bbolt::write(&mut out, bytes, fill)?;
    out.flush()?;
    Ok(out.get_mut().send(Bytes::new())?)
}

/// The body of a request.
struct Chunks {
    chunks: mpsc::Sender<Bytes>,
    check_space: SpaceCheck,
    runtime: Handle,
}

impl Chunks {
    fn send(&self, chunk: Bytes) -> io::Result<()> {
        (self.check_space)().map_err(io::Error::other)?;
        self.runtime
            .block_on(self.chunks.send_timeout(chunk, SNAPSHOT_STALL_TIMEOUT))
            .map_err(|error| io::Error::other(error.to_string()))
    }
}

impl Write for Chunks {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !bytes.is_empty() {
            self.send(Bytes::copy_from_slice(bytes))?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Stores and converts a snapshot, and passes it to consensus.
///
/// etcd keeps its log while the request is open. So it is answered only at the end.
pub(super) async fn receive(
    inbound: &Arc<dyn Inbound>,
    from: u64,
    own: u64,
    body: Body,
) -> Result<(), Refusal> {
    let chunks = tokio_stream::StreamExt::timeout(
        body.into_data_stream().map_err(io::Error::other),
        SNAPSHOT_STALL_TIMEOUT,
    );
    let mut body = SyncIoBridge::new(StreamReader::new(Box::pin(chunks.map(|chunk| chunk?))));
    let metrics = TransferMetrics::receiving(Arc::clone(inbound), from);
    let inbound = Arc::clone(inbound);
    let received = spawn_blocking(move || {
        let (header, applied, v2_store) = read_message(&mut body)
            .map_err(|error| error.to_string())?
            .snapshot_for(own)?;
        let mut sink = inbound.begin_snapshot(&header)?;
        sink.etcd_database(&mut body, &applied, v2_store)?;
        sink.finish()
    });
    let received = received.await.map_err(bad_request)?;
    let seconds = metrics.end(received.is_ok()).as_secs_f64();
    match &received {
        Ok(index) => {
            info!(
                peer = %format_args!("{from:x}"),
                index,
                seconds,
                runs = "etcd",
                "received a snapshot from a peer"
            );
        }
        Err(reason) => {
            warn!(
                peer = %format_args!("{from:x}"),
                reason,
                "failed to receive a snapshot from a peer"
            );
        }
    }
    received
        .map(drop)
        .map_err(|reason| (StatusCode::INTERNAL_SERVER_ERROR, reason))
}

fn read_message(body: &mut impl Read) -> io::Result<RaftMessage> {
    let mut length = [0; 8];
    body.read_exact(&mut length)?;
    let length = u64::from_be_bytes(length);
    if length > RECEIVE_BYTES_MAX as u64 {
        return Err(io::Error::other("the message is too large"));
    }
    let mut message = Vec::new();
    body.take(length).read_to_end(&mut message)?;
    if message.len() as u64 != length {
        return Err(io::Error::other("the message is incomplete"));
    }
    RaftMessage::read(&message).map_err(io::Error::other)
}
