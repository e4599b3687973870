//! The method `RangeStream`: sends a range in chunks, all at the same revision.
//!
//! It follows etcd 3.7, `server/etcdserver/v3_server.go`:
//!
//! - The first chunk has up to 10 keys. The limit doubles after small chunks and halves after large
//!   ones.
//! - Only the last message contains `header`, `more` and `count`. `count` includes all keys of the
//!   range.
//!
//! Keys are always sent in their own order. [`validate::range_stream`] refuses any other.

use std::{iter::once, sync::Arc};

use bytes::Bytes;
use prost::encoding::{WireType, encode_key, encode_varint};
use quorate_proto::etcdserverpb::RangeRequest;
use quorate_runtime::{background::spawn_task, clock};
use quorate_server::{
    Account, Charge, Cost, Phase, ServerHandle, Subject, Work,
    api_error::{ApiError, read_result},
};
use quorate_state::{
    apply::{OpReply, RangeReply, range_options},
    auth::{AuthStore, Author},
    mvcc::{KvList, RangeOptions, View},
};
use quorate_storage::backend::BackendError;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{encoding::encode_copied, validate};
use crate::grpc::{
    credentials::{RequestCredentials, check_auth_unchanged},
    response_body::Streamed,
    streaming::{Pieces, StreamMessage},
};

/// Maximum number of keys in the first chunk.
const FIRST_CHUNK_KEYS: usize = 10;
/// Chunks that may wait for a slow client.
const CHUNKS_AHEAD: usize = 2;
/// A chunk takes about the share for unread responses, divided by this.
const CHUNK_DIVISOR: usize = 32;

/// The field number of `range_response` in etcd's `RangeStreamResponse`.
const RANGE_RESPONSE_FIELD: u32 = 1;

/// A `RangeStreamResponse` that waits for its client.
pub(crate) struct StreamedChunk {
    /// The start of the field: its tag and its length.
    head: Vec<u8>,
    /// The encoded `RangeResponse`, and its charge to the connection's unread bytes. The listener
    /// charges it anew when it is sent.
    range_response: Option<(Bytes, Charge)>,
}

type QueuedChunk = Result<StreamedChunk, Status>;

impl StreamedChunk {
    fn new(range_response: Vec<u8>, memory: &Arc<Account>) -> Self {
        let mut head = Vec::new();
        encode_key(RANGE_RESPONSE_FIELD, WireType::LengthDelimited, &mut head);
        encode_varint(range_response.len() as u64, &mut head);
        let charge = memory.charge(Phase::Unread, range_response.len());
        Self {
            head,
            range_response: Some((range_response.into(), charge)),
        }
    }

    fn end(&self) -> &[u8] {
        self.range_response.as_ref().map_or(&[], |(bytes, _)| bytes)
    }
}

impl StreamMessage for StreamedChunk {
    fn bytes(&self) -> usize {
        self.head.len() + self.end().len()
    }

    fn append_to(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.head);
        out.extend_from_slice(self.end());
    }

    fn split_off_end(&mut self) -> Option<Pieces> {
        let end = once(self.range_response.take()?);
        Some(Box::new(end.map(|(bytes, _charge)| bytes)))
    }
}

/// Serves `RangeStream`: checks the request, and starts a task that sends the chunks.
///
/// # Errors
/// If the request is malformed or not permitted, or no quorum confirms the read.
pub(crate) async fn range_stream(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: RangeRequest,
) -> Result<Streamed<ReceiverStream<QueuedChunk>>, Status> {
    if server.state.etcd_mode().lacks_range_stream {
        let text = "unknown method RangeStream for service etcdserverpb.KV";
        return Err(Status::unimplemented(text));
    }
    Subject::set_keys(&request.key, &request.range_end);
    validate::range_stream(&request)?;
    // Each chunk waits for its own memory.
    drop(credentials.admit(&server, Cost::default()).await?);
    if !request.serializable {
        server.linearizable().await?;
    }
    let mut auth_revision = None;
    let check = |auth: &AuthStore, author: &Author| {
        auth_revision = Some(auth.revision());
        auth.check_range(author, &request.key, &request.range_end)
    };
    let caller = credentials.authorize(&server, check).await?;
    let (chunks, stream) = mpsc::channel(CHUNKS_AHEAD);
    spawn_task(async move {
        let sending = async {
            send_all(
                &server,
                &credentials,
                credentials.client_name(&caller),
                auth_revision,
                Progress::begin(&server, &request)?,
                &chunks,
            )
            .await?;
            // As in etcd 3.7, a token with a future auth revision is refused only after all chunks.
            check_auth_unchanged(&server, &caller)
        };
        if let Err(status) = sending.await {
            // This fails if the client has disconnected.
            let _ = chunks.send(Err(status)).await;
        }
    });
    Ok(Streamed(ReceiverStream::new(stream)))
}

/// Progress of a stream.
struct Progress {
    options: RangeOptions,
    /// Maximum number of keys to send.
    limit: usize,
    /// The revision of all reads.
    pinned: i64,
    /// The store's revision at the start, which the header shows.
    current: i64,
    /// Start of the next chunk, and its maximum number of keys.
    from: Bytes,
    chunk_keys: usize,
    /// Number of keys sent so far.
    sent: usize,
    /// Whether the last message has been read.
    is_done: bool,
    /// Half the maximum size of a request. After a smaller chunk, the next one has twice as many
    /// keys.
    small_bytes: usize,
}

impl Progress {
    /// Fixes the revision that the stream reads. A limit of 0 or less means no limit.
    fn begin(server: &ServerHandle, request: &RangeRequest) -> Result<Self, Status> {
        let (view, current) = server
            .state
            .store
            .view_at(request.revision)
            .map_err(ApiError::from)?;
        let options = range_options(request);
        Ok(Self {
            limit: usize::try_from(request.limit)
                .ok()
                .filter(|limit| *limit > 0)
                .unwrap_or(usize::MAX),
            pinned: view.upper().main,
            current,
            from: options.range.start().clone(),
            chunk_keys: FIRST_CHUNK_KEYS,
            sent: 0,
            is_done: false,
            small_bytes: server.config.max_request_bytes / 2,
            options,
        })
    }

    /// Reads the next message.
    ///
    /// Each chunk has its own view of the store, so no read transaction stays open while the client
    /// reads.
    fn next(&mut self, server: &ServerHandle) -> Result<Vec<u8>, Status> {
        let count_only = self.options.count_only;
        let wanted = if count_only {
            0
        } else {
            self.chunk_keys.min(self.limit - self.sent)
        };
        let is_last = self.sent + wanted == self.limit || count_only;
        let part = RangeOptions {
            range: self.options.range.starting_at(self.from.clone()),
            ..self.options.clone()
        };
        let bytes_max = server.memory().budget.bytes_max(Phase::Unread) / CHUNK_DIVISOR;
        let read = |view: &View| read_chunk(view, &part, wanted, bytes_max, is_last);
        let (chunk, _) = read_result(server, server.state.store.read_at(self.pinned, read))?;
        self.sent += chunk.kvs.len();
        let bytes = chunk.kvs.frames().len();
        match chunk.next {
            Some(next) if chunk.rest.is_none() => {
                self.from = next;
                if bytes < self.small_bytes {
                    // With little memory, `bytes_max` ends each chunk before `chunk_keys` does.
                    self.chunk_keys = 2 * chunk.kvs.len();
                } else if bytes > self.small_bytes * 4 {
                    self.chunk_keys = (self.chunk_keys / 2).max(1);
                }
                let reply = RangeReply {
                    kvs: chunk.kvs,
                    ..RangeReply::default()
                };
                Ok(encode_copied(None, OpReply::Range(reply)))
            }
            next => {
                let more = next.is_some() && !count_only;
                let count = self.sent as i64 + chunk.rest.unwrap_or(0);
                let reply = RangeReply {
                    revision: self.current,
                    kvs: chunk.kvs,
                    more,
                    count,
                };
                self.is_done = true;
                Ok(encode_copied(
                    server.header_at(self.current).as_ref(),
                    OpReply::Range(reply),
                ))
            }
        }
    }
}

/// Reads and sends all chunks.
///
/// A chunk is read only when there is space in the queue, so a slow client occupies neither a
/// thread nor one of the slots for long reads. `auth_revision` is the revision of users and roles
/// at the permission check, or `None` if authentication was off.
async fn send_all(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    client: &str,
    auth_revision: Option<u64>,
    mut progress: Progress,
    chunks: &mpsc::Sender<QueuedChunk>,
) -> Result<(), Status> {
    let gone = || Status::cancelled("context canceled");
    let first_key = progress.from.clone();
    loop {
        let slot = chunks.reserve().await.map_err(|_| gone())?;
        let on_thread = server.clone();
        let read = move || Ok((progress.next(&on_thread)?, progress));
        let memory = credentials.memory(server);
        let timer = server.metrics.time_range(clock::now());
        // The size of a chunk is known only afterwards.
        let reading = server.run_in_turn(memory, Work::Part(usize::MAX), read);
        let ((response, rest), _turn) = reading.await?;
        progress = rest;
        timer.succeeded(clock::now());
        // Check again for each chunk, since permissions may have changed.
        if let Some(revision) = auth_revision {
            server
                .state
                .auth
                .read()
                .check_auth_revision(revision)
                .map_err(ApiError::from)?;
        }
        // Like a page of `Range`, each chunk counts as a read.
        server
            .metrics
            .activity
            .read(client, &first_key, response.len());
        slot.send(Ok(StreamedChunk::new(response, memory)));
        if progress.is_done {
            return Ok(());
        }
    }
}

struct Chunk {
    kvs: KvList,
    /// The key after the chunk.
    next: Option<Bytes>,
    /// Number of keys from `next` on. Only counted for the last chunk.
    rest: Option<i64>,
}

/// Reads up to `keys` keys, and about `bytes_max` bytes. If these keys are the last to send, it
/// also counts the remaining ones.
fn read_chunk(
    view: &View,
    options: &RangeOptions,
    keys: usize,
    bytes_max: usize,
    is_last: bool,
) -> Result<Chunk, BackendError> {
    let mut scan = view.scan(&options.range)?;
    let mut kvs = KvList::default();
    while let Some((key, found)) = scan.next_key()? {
        if kvs.len() == keys || kvs.frames().len() > bytes_max {
            let next = Bytes::copy_from_slice(key);
            let rest = if is_last && kvs.len() == keys {
                let mut unlimited = usize::MAX;
                Some(view.count(&options.range.starting_at(next.clone()), &mut unlimited)?)
            } else {
                None
            };
            return Ok(Chunk {
                kvs,
                next: Some(next),
                rest,
            });
        }
        options.show(view, key, found, &mut kvs)?;
    }
    Ok(Chunk {
        kvs,
        next: None,
        rest: None,
    })
}

#[cfg(test)]
mod tests {
    use prost::Message;
    use quorate_proto::etcdserverpb::{AuthRoleAddRequest, RangeResponse};
    use quorate_server::testing::isolated_server;
    use quorate_state::{
        auth::AuthCommand,
        mvcc::{WriteTxn, WriterDisk},
    };
    use quorate_storage::backend::Generation;

    use super::*;

    /// Regression: the number of keys doubled with each chunk that the memory had cut, until it
    /// overflowed to zero. The stream then sent empty chunks without end.
    #[test]
    fn stream_of_many_small_chunks_ends() {
        const KEYS: usize = 100;
        // A chunk of this server has about 32 KiB.
        let value = vec![7; 40_000];
        let server = isolated_server();
        let mut disk = WriterDisk::default();
        for number in 0..KEYS {
            let mut txn = WriteTxn::begin(&server.state.store, &mut disk);
            txn.put(&format!("k{number:02}").into(), &value, 0, None);
            txn.end();
        }
        let request = RangeRequest {
            key: "k".into(),
            range_end: "l".into(),
            ..RangeRequest::default()
        };
        let mut progress = Progress::begin(&server, &request).unwrap();
        for chunks in 1..=KEYS {
            progress.next(&server).unwrap();
            assert_eq!(progress.sent, chunks);
        }
        assert!(progress.is_done);
    }

    /// The client's permission may be revoked while it reads.
    #[tokio::test]
    async fn stream_ends_when_users_or_roles_change() {
        let server = isolated_server();
        let mut disk = WriterDisk::default();
        for number in 0..2 * FIRST_CHUNK_KEYS {
            let mut txn = WriteTxn::begin(&server.state.store, &mut disk);
            txn.put(&format!("k{number:02}").into(), b"v", 0, None);
            txn.end();
        }
        let request = RangeRequest {
            key: "k".into(),
            range_end: "l".into(),
            ..RangeRequest::default()
        };
        let progress = Progress::begin(&server, &request).unwrap();
        let auth = &server.state.auth;
        // With one slot, the second chunk is read after the first one was received.
        let (chunks, mut stream) = mpsc::channel::<QueuedChunk>(1);
        let change_after_first = async {
            let first = stream.recv().await.unwrap().unwrap();
            let change = AuthCommand::RoleAdd(AuthRoleAddRequest { name: "r".into() });
            auth.apply(
                &change,
                &Author::default(),
                1,
                quorate_state::membership::EtcdMode::default(),
                &Generation::default(),
            )
            .unwrap();
            RangeResponse::decode(first.end()).unwrap().kvs.len()
        };
        let credentials = RequestCredentials::default();
        let sending = send_all(
            &server,
            &credentials,
            "local",
            Some(auth.revision()),
            progress,
            &chunks,
        );
        let (sent, received) = tokio::join!(sending, change_after_first);
        assert_eq!(received, FIRST_CHUNK_KEYS);
        assert_eq!(
            sent.unwrap_err().message(),
            "etcdserver: revision of auth store is old"
        );
        assert!(stream.try_recv().is_err(), "the second chunk is not sent");
    }
}
