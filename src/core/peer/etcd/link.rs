//! The link to a member that runs etcd.
//!
//! As between members of Quorate, each peer has a task for each route. It sends the messages of its
//! queue, and reads one of etcd's two streams. etcd counts a peer as active only while both are
//! open.
//!
//! While this member cannot connect to the peer, [`send_without_link`] takes the messages of the
//! queue.

use std::{pin::Pin, sync::Arc, time::Duration};

use futures_util::{TryStreamExt, stream};
use http::{Method, StatusCode, header::CONTENT_TYPE, request};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use prost::Message;
use quorate_config::etcd_releases::check_etcd_release;
use quorate_proto::peer as wire;
use quorate_runtime::{background::spawn_task, clock::Clock};
use tokio::{
    task::AbortHandle,
    time::{sleep, timeout},
};
use tokio_stream::StreamExt;
use tonic::body::Body;
use tracing::{debug, info, warn};

use super::{
    client::{CLUSTER_ID, HttpPeer, QUORATE, refusal},
    codec::{RaftMessage, StreamDecoder, StreamKind},
    streams::SILENCE_MAX,
};
use crate::{
    inbound::{Inbound, LinkEvent},
    link_limits::{BATCH_BYTES_MAX, RETRY_PAUSE_UNREACHABLE},
    links::{
        connectivity::Side,
        dial::{DialError, causes},
        queue::Outgoing,
        remote::{CONNECTED, Peer},
    },
    message_type::{APPEND, Route},
};

/// Messages of one route that are posted at the same time. Each takes a round trip.
const POSTS_AT_ONCE: usize = 8;
/// A posted message is given up if it moves more slowly than this, after [`SILENCE_MAX`].
const POST_BYTES_PER_SEC_MIN: usize = 16 * 1024;

/// Finds out what a peer runs, and notes it there. Returns a client if that is etcd.
///
/// # Errors
/// No URL of the peer answers, or it runs an etcd of an unsupported version.
pub(crate) async fn identify(peer: &Peer) -> Result<Option<HttpPeer>, DialError> {
    let dialer = &peer.dialer;
    let mut last = DialError::NoUrl;
    for url in peer.urls() {
        let connector = match dialer.connector(&url) {
            Ok(connector) => connector,
            Err(refused) => {
                last = refused.into();
                continue;
            }
        };
        let client = HttpPeer::new(connector);
        let error = match timeout(dialer.attempt_timeout, client.etcd_versions()).await {
            Ok(Ok(Some(versions))) if let Err(refusal) = check_etcd_release(&versions.server) => {
                DialError::Refused {
                    url,
                    reason: refusal.to_string(),
                }
            }
            Ok(Ok(Some(versions))) => {
                peer.etcd.store(Some(Arc::new(client.clone())));
                peer.version.store(Some(Arc::new(versions.server)));
                return Ok(Some(client));
            }
            Ok(Ok(None)) => {
                peer.etcd.store(None);
                return Ok(None);
            }
            Ok(Err(reason)) => {
                dialer
                    .find_rejection(DialError::Connect { url, reason })
                    .await
            }
            Err(_) => DialError::TimedOut { url },
        };
        last = last.or_next(error);
    }
    peer.note_failure(&last);
    Err(last)
}

/// One route to a member of etcd.
pub(crate) struct EtcdLink<'a> {
    pub peer: &'a Peer,
    pub client: &'a HttpPeer,
    pub inbound: &'a dyn Inbound,
}

impl EtcdLink<'_> {
    /// Exchanges messages until the peer is lost or etcd mode ends. Returns the reason.
    pub(crate) async fn run(&self, route: Route, outgoing: Outgoing) -> String {
        let Err(reason) = tokio::select! {
            ended = self.receive(route) => ended,
            ended = send(self.peer, self.inbound, outgoing, Some(self)) => ended,
        };
        reason
    }

    /// Begins a request below `/raft`.
    pub(super) fn request(&self, method: Method, path: &str) -> Result<request::Builder, String> {
        let ids = self.peer.dialer.ids;
        let mode = self.inbound.etcd_cluster().ok_or("etcd mode has ended")?;
        let headers = [
            ("x-server-from", format!("{:x}", ids.member_id)),
            ("x-server-version", mode.version),
            ("x-min-cluster-version", "3.0.0".to_owned()),
            ("x-peerurls", self.peer.own_urls.join(",")),
            ("x-raft-to", format!("{:x}", self.peer.id)),
            (CLUSTER_ID, format!("{:x}", ids.cluster_id)),
        ];
        let mut request = self.client.request(method, path);
        for (name, value) in headers {
            request = request.header(name, value);
        }
        Ok(request)
    }

    /// Delivers the messages of the peer's stream for this route, until that fails.
    async fn receive(&self, route: Route) -> Result<!, String> {
        let own = self.peer.dialer.ids.member_id;
        let id = self.peer.id;
        let kind = if route == Route::Control {
            StreamKind::Message
        } else {
            StreamKind::Append
        };
        let mut body = self.open(kind).await?;
        let mut decoder = StreamDecoder::new(kind, id, own);
        if self.peer.connectivity.link_up(route, Side::Own) {
            info!(
                peer = %format_args!("{id:x}"),
                direction = "outbound",
                runs = "etcd",
                "{CONNECTED}"
            );
        }
        loop {
            let frame = timeout(SILENCE_MAX, Pin::new(&mut body).frame())
                .await
                .map_err(|_| "the peer stopped sending data")?;
            let bytes = frame
                .ok_or("closed by the peer")?
                .map_err(|error| causes(&error))?
                .into_data()
                .unwrap_or_default();
            let messages = decoder.add(&bytes).inspect_err(|reason| {
                self.inbound.link_event(id, LinkEvent::ReceiveFailed);
                if self.peer.warnings.is_due("malformed") {
                    warn!(peer = %format_args!("{id:x}"), reason, "ended a stream from a peer");
                }
            })?;
            self.inbound.etcd_cluster().ok_or("etcd mode has ended")?;
            if !messages.is_empty() {
                self.inbound.deliver(messages);
            }
        }
    }

    /// Opens a stream of the peer. One that is joining has none until it has applied the list of
    /// members.
    async fn open(&self, kind: StreamKind) -> Result<Incoming, String> {
        loop {
            let request = self.request(
                Method::GET,
                &format!("{}{:x}", kind.path(), self.peer.dialer.ids.member_id),
            )?;
            let response = timeout(SILENCE_MAX, self.client.open(request, Body::empty()))
                .await
                .map_err(|_| "no answer in time")??;
            if response.headers().contains_key(QUORATE) {
                return Err("it runs Quorate now".into());
            }
            match response.status() {
                StatusCode::OK => return Ok(response.into_body()),
                StatusCode::NOT_FOUND => sleep(RETRY_PAUSE_UNREACHABLE).await,
                StatusCode::GONE => {
                    self.inbound.removal_reported(self.peer.id, false);
                    return Err("this member has been permanently removed from the cluster".into());
                }
                status => {
                    if self.peer.warnings.is_due("refused") {
                        warn!(
                            peer = %format_args!("{:x}", self.peer.id),
                            %status,
                            "a peer refused the connection or has an unexpected identity"
                        );
                    }
                    return Err(format!("etcd answered {status}"));
                }
            }
        }
    }

    async fn post(&self, message: RaftMessage) -> Result<(), String> {
        let request = self
            .request(Method::POST, "/raft")?
            .header(CONTENT_TYPE, "application/protobuf");
        let body = message.encode_to_vec();
        let limit = SILENCE_MAX + Duration::from_secs((body.len() / POST_BYTES_PER_SEC_MIN) as u64);
        let response = timeout(limit, self.client.call(request, body))
            .await
            .map_err(|_| "no answer in time")??;
        if response.status().is_success() {
            Ok(())
        } else {
            Err(refusal(&response))
        }
    }
}

/// Starts a task that sends messages over the peer's streams whenever this member has no link to
/// it. The caller aborts the task when the stream of this kind ends.
///
/// As in etcd, such a peer does not count as connected: it can get no snapshot, and answer no call.
pub(super) fn send_without_link(
    peer: Arc<Peer>,
    kind: StreamKind,
    inbound: Arc<dyn Inbound>,
) -> AbortHandle {
    let route = if kind == StreamKind::Message {
        Route::Control
    } else {
        Route::Replicate
    };
    let outgoing = peer.attach_stream_of_etcd(route);
    spawn_task(async move { send(&peer, &*inbound, outgoing, None).await }).abort_handle()
}

/// Sends messages until the queue passes to another stream.
async fn send(
    peer: &Peer,
    inbound: &dyn Inbound,
    mut outgoing: Outgoing,
    link: Option<&EtcdLink<'_>>,
) -> Result<!, String> {
    while let Some(batch) = outgoing.next().await {
        if let Err(reason) = send_batch(peer, batch, link).await {
            debug!(peer = %format_args!("{:x}", peer.id), reason, "messages to a peer were lost");
            inbound.unreachable(peer.id);
        }
    }
    Err("the link was closed".into())
}

/// Writes messages to the peer's streams. Those without a stream are posted over the link.
async fn send_batch(
    peer: &Peer,
    batch: wire::Batch,
    link: Option<&EtcdLink<'_>>,
) -> Result<(), String> {
    let messages = batch
        .messages
        .into_iter()
        .map(RaftMessage::of)
        .collect::<Option<Vec<_>>>();
    let (appends, others): (Vec<_>, Vec<_>) = messages
        .ok_or("etcd does not know an entry")?
        .into_iter()
        .partition(|message| message.kind == APPEND);
    for (kind, messages) in [(StreamKind::Message, others), (StreamKind::Append, appends)] {
        if messages.is_empty() {
            continue;
        }
        // A large proposal would delay the responses to heartbeats, which share its stream.
        let is_large = |message: &RaftMessage| message.encoded_len() > BATCH_BYTES_MAX;
        let is_posted =
            kind == StreamKind::Message && link.is_some() && messages.iter().any(is_large);
        if !is_posted && let Some(stream) = peer.etcd_streams.get(kind) {
            peer.etcd_streams
                .write(kind, &stream, kind.frames(&messages), &Clock::System)
                .await?;
        } else {
            let link = link.ok_or("the peer has no open stream")?;
            stream::iter(messages)
                .map(Ok)
                .try_for_each_concurrent(POSTS_AT_ONCE, |message| link.post(message))
                .await?;
        }
    }
    Ok(())
}
