//! Follows the source by a watch over all keys.

use std::{fmt, time::Duration};

use futures_util::FutureExt;
use prost::Message;
use quorate_proto::{
    etcdserverpb::{WatchCreateRequest, WatchRequest, WatchResponse, watch_request::RequestUnion},
    migration::Position,
    mvccpb::{Event, KeyValue, event::EventType},
};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, timeout_at},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Status, Streaming};

use super::target::{CHUNK_BYTES, Chunk};
use crate::cmd::support::{
    client::{Client, RpcError, require_leader},
    error::{CliError, Kind, note},
    rpc_error,
};
use quorate_core::offline::backup::record;

/// Why a watch has ended. Another one may succeed.
#[derive(Debug)]
pub(crate) enum Lost {
    Connection(String),
    /// The source has compacted the next revision.
    Compacted,
}

impl fmt::Display for Lost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Connection(text) => f.write_str(text),
            Self::Compacted => f.write_str("the history was compacted"),
        }
    }
}

/// Pause before another watch is opened.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// A watch over all keys that can be opened again.
#[derive(Default)]
pub(crate) struct ResumableWatch(Option<Follower>);

impl ResumableWatch {
    pub(crate) fn is_open(&self) -> bool {
        self.0.is_some()
    }

    /// Opens the watch, if the cluster allows it. `received` is the last known record, and `complete` the last
    /// revision whose records are all known.
    pub(crate) async fn open(&mut self, client: &Client, received: Position, complete: i64) {
        match Follower::open(client, received, complete).await {
            Ok(follower) => self.0 = Some(follower),
            Err(error) => fail_over(client, &format!("Cannot watch all keys: {error}")).await,
        }
    }

    /// Returns the next records of the open watch, or [`Lost`] if it has ended. Cancel-safe.
    ///
    /// # Errors
    /// A revision is missing.
    pub(crate) async fn next(&mut self, client: &Client) -> Result<Result<Chunk, Lost>, CliError> {
        let next = self.0.as_mut().expect("the watch is open").next().await?;
        if let Err(lost) = &next {
            self.0 = None;
            fail_over(client, &format!("The watch has ended: {lost}")).await;
        }
        Ok(next)
    }
}

/// Uses another member from now on.
async fn fail_over(client: &Client, reason: &str) {
    note(format_args!("{reason}; trying again"));
    client.fail_over(reason);
    sleep(RETRY_PAUSE).await;
}

/// A watch over all keys, which gives the records of all revisions.
struct Follower {
    _requests: mpsc::Sender<WatchRequest>,
    replies: Streaming<WatchResponse>,
    events: EventReader,
}

impl Follower {
    async fn open(client: &Client, received: Position, complete: i64) -> Result<Self, CliError> {
        let watch = WatchCreateRequest {
            key: "\0".into(),
            range_end: "\0".into(),
            start_revision: complete + 1,
            fragment: true,
            ..WatchCreateRequest::default()
        };
        let (requests, replies) = open_watch(client, watch).await?;
        Ok(Self { _requests: requests, replies, events: EventReader::new(received, complete) })
    }

    /// Returns the records of the next response, and of further ones that have already arrived.
    async fn next(&mut self) -> Result<Result<Chunk, Lost>, CliError> {
        let mut chunk = Chunk::default();
        let mut bytes = 0;
        while bytes < CHUNK_BYTES {
            let reply = if chunk.records.is_empty() && chunk.complete == 0 {
                self.replies.message().await
            } else {
                let Some(reply) = self.replies.message().now_or_never() else { break };
                reply
            };
            match reply {
                Ok(Some(reply)) if reply.compact_revision > 0 => return Ok(Err(Lost::Compacted)),
                Ok(Some(reply)) if reply.canceled => return Ok(Err(Lost::Connection(reply.cancel_reason))),
                Ok(Some(reply)) => bytes += self.events.read(reply, &mut chunk)?,
                Ok(None) => return Ok(Err(Lost::Connection("the watch ended".to_owned()))),
                Err(status) => return Ok(Err(Lost::Connection(rpc_error::text(&status)))),
            }
        }
        Ok(Ok(chunk))
    }
}

/// Converts events to records. Events of one revision come in the order of their sub-revisions.
pub(crate) struct EventReader {
    /// The last event.
    last: Position,
    /// The target has the records up to here.
    received: Position,
}

impl EventReader {
    /// Creates a reader for a watch that starts after revision `complete`. The target has the
    /// records up to `received`.
    pub(crate) fn new(received: Position, complete: i64) -> Self {
        Self { last: Position { main: complete, sub: 0 }, received }
    }

    /// Adds the records of a response to a chunk, and returns their size.
    ///
    /// # Errors
    /// If a revision is missing.
    pub(crate) fn read(&mut self, reply: WatchResponse, chunk: &mut Chunk) -> Result<usize, CliError> {
        let mut bytes = 0;
        for event in reply.events {
            let is_tombstone = event.r#type() == EventType::Delete;
            let Event { kv: Some(kv), .. } = event else { continue };
            self.last = next_position(self.last, kv.mod_revision)?;
            if (self.last.main, self.last.sub) <= (self.received.main, self.received.sub) {
                continue;
            }
            let kv = if is_tombstone { KeyValue { key: kv.key, ..KeyValue::default() } } else { kv };
            let value = kv.encode_to_vec();
            bytes += value.len();
            chunk.records.push(record(self.last, is_tombstone, value.into()));
        }
        // The next response continues a fragment, also within a revision.
        chunk.complete = if reply.fragment { self.last.main - 1 } else { self.last.main };
        Ok(bytes)
    }
}

/// Returns the position of the next event, which is of revision `main`.
///
/// # Errors
/// If a revision is missing between them. Each has at least one event.
fn next_position(last: Position, main: i64) -> Result<Position, CliError> {
    if main == last.main {
        return Ok(Position { main, sub: last.sub + 1 });
    }
    if main == last.main + 1 {
        return Ok(Position { main, sub: 0 });
    }
    let text = format!("the source sent no event of revision {}, but one of revision {main}", last.main + 1);
    Err(CliError::new(Kind::General, text).hint("Nothing was copied beyond it. Run the command again"))
}

/// Opens a watch. It lasts as long as the returned sender.
pub(crate) async fn open_watch(
    client: &Client,
    watch: WatchCreateRequest,
) -> Result<(mpsc::Sender<WatchRequest>, Streaming<WatchResponse>), CliError> {
    let deadline = Instant::now() + super::target::PATIENCE;
    let connection = client.connection(deadline).await?;
    if let Some(status) = client.login_error() {
        return Err(RpcError::Login(Box::new(status)).into());
    }
    let (requests, receiver) = mpsc::channel(1);
    let create = WatchRequest { request_union: Some(RequestUnion::CreateRequest(watch)) };
    requests.try_send(create).expect("the channel is empty");
    let mut request = Request::new(ReceiverStream::new(receiver));
    require_leader(&mut request);
    let opened = timeout_at(deadline, connection.watch().watch(request)).await;
    let replies = opened.map_err(|_| CliError::new(Kind::Connection, "the cluster opens no watch"))?.map_err(refused)?;
    Ok((requests, replies.into_inner()))
}

pub(crate) fn refused(status: Status) -> CliError {
    RpcError::Status(Box::new(status)).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_revision_is_an_error() {
        let at = |main, sub| Position { main, sub };
        assert_eq!(next_position(at(5, 0), 6).unwrap(), at(6, 0));
        assert_eq!(next_position(at(6, 0), 6).unwrap(), at(6, 1));
        assert!(next_position(at(6, 1), 8).unwrap_err().to_string().contains("no event of revision 7"));
    }
}
