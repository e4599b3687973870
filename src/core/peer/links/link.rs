//! A link: one long-lived stream to one peer, which a task connects, watches and reconnects.
//!
//! A peer has two links, control and replicate, each with its own connection. So an append never
//! delays a heartbeat, neither in HTTP/2 windows nor in a full socket.
//!
//! Messages that arrive during an attempt to connect wait for that attempt. If it fails, they are
//! dropped and reported. Raft sends them again, and a forwarded proposal must not arrive long after
//! its client has given up.

use std::{convert::Infallible, sync::Arc, time::Duration};

use quorate_proto::peer as wire;
use tonic::Streaming;
use tracing::{debug, info, warn};

use super::{
    connectivity::Side,
    dial::{Client, DialError, Dialled, Removal, causes, dial},
    remote::{CONNECTED, Peer, wait},
};
use crate::{
    peer::{
        etcd::{
            client::HttpPeer,
            link::{EtcdLink, identify},
        },
        inbound::{Inbound, LinkEvent},
        introduction::OTHER_CLUSTER,
        link_limits::{
            KEEP_ALIVE_TIMEOUT, KEEP_ALIVE_TIMEOUT_BULK, LINK_STABLE_AFTER, RETRY_PAUSE_MAX,
            RETRY_PAUSE_MIN, RETRY_PAUSE_UNREACHABLE,
        },
        message_type::{Route, check},
    },
    runtime::clock,
};

/// How often the round-trip time to a peer is measured.
const ROUND_TRIP_INTERVAL: Duration = Duration::from_secs(5);
const NO_ETCD_MODE: &str = "\
    it runs etcd, but this member is not in etcd mode; start Quorate there. To join a new \
    cluster of etcd, remove this member's directory, and start it after the others";

/// Keeps one stream to a peer connected until the task is aborted. `stream` is [`Route::Replicate`]
/// or [`Route::Control`].
pub(crate) async fn keep_connected(peer: Arc<Peer>, stream: Route, inbound: Arc<dyn Inbound>) {
    let mut pause = RETRY_PAUSE_MIN;
    loop {
        match open(&peer, stream, &*inbound).await {
            Ok(Opened::Etcd(client)) => {
                run_etcd_link(&peer, stream, &client, &*inbound).await;
                pause = RETRY_PAUSE_UNREACHABLE;
            }
            Ok(Opened::Quorate(client, responses)) => {
                let since = clock::now();
                run_quorate_link(&peer, stream, &client, *responses, &*inbound).await;
                if since.elapsed() >= LINK_STABLE_AFTER {
                    pause = RETRY_PAUSE_MIN;
                }
            }
            Err(error) => {
                match &error {
                    DialError::Removed { by_voter, .. } => {
                        inbound.removal_reported(peer.id, *by_voter);
                    }
                    DialError::OtherDirectories { disagreement, .. } => {
                        inbound.directories_compared(peer.id, Err(disagreement));
                    }
                    DialError::Connect { .. } => pause = pause.min(RETRY_PAUSE_UNREACHABLE),
                    _ => {}
                }
                on_failed(&peer, stream, &error, &*inbound);
            }
        }
        if peer.queue(stream).detach() {
            inbound.unreachable(peer.id);
        }
        wait(&peer, pause).await;
        pause = (pause * 2).min(RETRY_PAUSE_MAX);
    }
}

/// Exchanges messages with a member of etcd until the link is lost.
async fn run_etcd_link(peer: &Peer, stream: Route, client: &HttpPeer, inbound: &dyn Inbound) {
    let link = EtcdLink {
        peer,
        client,
        inbound,
    };
    let measuring = measure_round_trips(peer.id, inbound, || client.etcd_versions());
    let reason = tokio::select! {
        reason = link.run(stream, peer.queue(stream).attach()) => reason,
        never = measuring, if stream == Route::Control => match never {},
    };
    on_lost(peer, stream, &reason, inbound);
}

/// Serves an open stream to a member of Quorate until it is lost.
async fn run_quorate_link(
    peer: &Peer,
    stream: Route,
    client: &Client,
    responses: Streaming<wire::Batch>,
    inbound: &dyn Inbound,
) {
    inbound.directories_compared(peer.id, Ok(()));
    on_connected(peer, stream, client.clone());
    let measuring = measure_round_trips(peer.id, inbound, || {
        let mut client = client.clone();
        async move {
            client
                .cluster_information(wire::ClusterQuery::default())
                .await
        }
    });
    let (reason, removal) = tokio::select! {
        ended = receive_responses(responses, peer, stream, inbound) => ended,
        never = measuring, if stream == Route::Control => match never {},
    };
    if let Some(Removal { by_voter }) = removal {
        inbound.removal_reported(peer.id, by_voter);
    }
    on_lost(peer, stream, &reason, inbound);
}

/// A new link, by the program that the peer runs.
enum Opened {
    Quorate(Box<Client>, Box<Streaming<wire::Batch>>),
    Etcd(Box<HttpPeer>),
}

/// Connects to a peer, in the protocol of the program that it runs.
async fn open(peer: &Peer, stream: Route, inbound: &dyn Inbound) -> Result<Opened, DialError> {
    if inbound.etcd_mode().is_some()
        && let Some(client) = identify(peer).await?
    {
        return Ok(Opened::Etcd(Box::new(client)));
    }
    peer.etcd.store(None);
    let is_bulk = stream == Route::Replicate;
    let keep_alive_timeout = if is_bulk {
        KEEP_ALIVE_TIMEOUT_BULK
    } else {
        KEEP_ALIVE_TIMEOUT
    };
    let Dialled {
        mut client,
        url,
        version,
    } = dial_quorate(peer, keep_alive_timeout).await?;
    peer.version.store(Some(Arc::new(version)));
    if !is_bulk {
        let dialer = wire::Dialer {
            peer_urls: peer.own_urls.to_vec(),
        };
        match tokio::time::timeout(peer.dialer.attempt_timeout, client.reach_me_at(dialer)).await {
            Ok(Ok(answer)) => peer
                .dialer
                .moved_members
                .set(peer.id, answer.into_inner().members),
            Ok(Err(status)) => return Err(DialError::from_status(&url, &status)),
            Err(_) => return Err(DialError::TimedOut { url }),
        }
    }

    let outgoing = peer.queue(stream).attach();
    let opening = async {
        if is_bulk {
            client.replicate(outgoing).await
        } else {
            client.control(outgoing).await
        }
    };
    match tokio::time::timeout(peer.dialer.attempt_timeout, opening).await {
        Ok(Ok(response)) => Ok(Opened::Quorate(
            Box::new(client),
            Box::new(response.into_inner()),
        )),
        Ok(Err(status)) => Err(DialError::from_status(&url, &status)),
        Err(_) => Err(DialError::TimedOut { url }),
    }
}

/// Like [`dial`], with a better error if the peer turns out to run etcd.
async fn dial_quorate(peer: &Peer, keep_alive_timeout: Duration) -> Result<Dialled, DialError> {
    let dialled = dial(&peer.urls(), &peer.dialer, peer.id, keep_alive_timeout).await;
    // etcd's peer port fails on HTTP/2.
    if let Err(DialError::Connect { url, reason }) = &dialled
        && (reason.contains("http2") || reason.contains("h2 "))
    {
        let is_etcd = matches!(identify(peer).await, Ok(Some(_)));
        peer.etcd.store(None);
        if is_etcd {
            return Err(DialError::Refused {
                url: url.clone(),
                reason: NO_ETCD_MODE.into(),
            });
        }
    }
    dialled
}

/// Delivers messages from the response stream until it ends. A peer that cannot connect to this
/// member sends its messages there.
///
/// Returns why the stream ended, and whether the peer reported that this member was removed.
async fn receive_responses(
    mut responses: Streaming<wire::Batch>,
    peer: &Peer,
    stream: Route,
    inbound: &dyn Inbound,
) -> (String, Option<Removal>) {
    loop {
        match responses.message().await {
            Ok(Some(wire::Batch { messages })) if messages.is_empty() => {}
            Ok(Some(wire::Batch { messages })) => {
                if let Err(reason) = messages
                    .iter()
                    .try_for_each(|message| check(message, peer.dialer.ids.member_id, stream))
                {
                    return (reason, None);
                }
                if !inbound.is_removed(peer.id) {
                    inbound.deliver(messages);
                }
            }
            Ok(None) => return ("closed by the peer".to_owned(), None),
            Err(status) => return (causes(&status), Removal::from_status(&status)),
        }
    }
}

/// Measures the round-trip time to a peer, with a call that needs neither its disk nor consensus.
/// As in etcd's prober, the smoothed time begins at 0, and each measurement makes up an eighth of
/// it.
async fn measure_round_trips<T, E, F: Future<Output = Result<T, E>>>(
    peer: u64,
    inbound: &dyn Inbound,
    ask: impl Fn() -> F,
) -> Infallible {
    let mut smoothed = Duration::ZERO;
    loop {
        let sent = clock::now();
        // If the connection is broken, its stream ends too, which is reported.
        if ask().await.is_ok() {
            let last = sent.elapsed();
            smoothed = (smoothed * 7 + last) / 8;
            inbound.link_event(peer, LinkEvent::RoundTrip { last, smoothed });
        }
        tokio::time::sleep(ROUND_TRIP_INTERVAL).await;
    }
}

fn on_connected(peer: &Peer, stream: Route, client: Client) {
    if stream == Route::Control {
        peer.client.store(Some(Arc::new(client)));
    }
    if peer.connectivity.link_up(stream, Side::Own) {
        info!(peer = %format_args!("{:x}", peer.id), direction = "outbound", "{CONNECTED}");
    }
}

fn on_lost(peer: &Peer, stream: Route, reason: &str, inbound: &dyn Inbound) {
    if stream == Route::Control {
        peer.client.store(None);
        inbound.link_event(peer.id, LinkEvent::Disconnected);
    }
    if peer.connectivity.link_down(stream, Side::Own) {
        info!(
            peer = %format_args!("{:x}", peer.id),
            ?stream,
            reason,
            "lost the connection to a peer"
        );
    } else {
        debug!(peer = %format_args!("{:x}", peer.id), ?stream, reason, "lost a stream to a peer");
    }
}

/// Logs a failed attempt to connect. Repeated failures are logged only at the level `debug`.
fn on_failed(peer: &Peer, stream: Route, error: &DialError, inbound: &dyn Inbound) {
    // Scripts delete the data directory after this line of etcd, which tries only the listed URLs.
    if is_other_cluster_at_listed_url(peer, error, inbound) && peer.warnings.is_due("cluster") {
        let text = "request sent was ignored by remote peer due to cluster ID mismatch";
        warn!(peer = %format_args!("{:x}", peer.id), error = "cluster ID mismatch", "{text}");
    }
    if error.is_permanent() && peer.warnings.is_due("refused") {
        warn!(
            peer = %format_args!("{:x}", peer.id),
            %error,
            "a peer refused the connection or has an unexpected identity"
        );
    } else if matches!(error, DialError::Tls { .. }) && peer.warnings.is_due("tls") {
        warn!(peer = %format_args!("{:x}", peer.id), %error, "TLS handshake with a peer failed");
    } else if peer.connectivity.first_failure() {
        info!(
            peer = %format_args!("{:x}", peer.id),
            %error,
            "cannot reach a peer yet; trying again until it answers"
        );
    } else {
        debug!(peer = %format_args!("{:x}", peer.id), ?stream, %error, "cannot reach a peer");
    }
}

fn is_other_cluster_at_listed_url(peer: &Peer, error: &DialError, inbound: &dyn Inbound) -> bool {
    let DialError::Refused { url, reason } = error else {
        return false;
    };
    let has_url =
        |member: &wire::ClusterMember| member.id == peer.id && member.peer_urls.contains(url);
    reason.starts_with(OTHER_CLUSTER) && inbound.cluster(0).members.iter().any(has_url)
}
