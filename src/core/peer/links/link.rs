//! A link: one long-lived stream to one peer, which a task connects, watches and reconnects.
//!
//! A peer has two links, control and replicate, each with its own connection. So an append never
//! delays a heartbeat, neither in HTTP/2 windows nor in a full socket.
//!
//! Messages that arrive during an attempt to connect wait for that attempt. If it fails, they are
//! dropped and reported. Raft sends them again, and a forwarded proposal must not arrive long after
//! its client has given up.

use std::{sync::Arc, time::Duration};

use quorate_proto::{is_witness, peer as wire};
use quorate_runtime::clock;
use tonic::Streaming;
use tracing::{debug, info, warn};

use super::{
    backoff::Backoff,
    connectivity::Side,
    dial::{DialError, Dialled, Removal, causes},
    open::{Opened, connect, open, open_stream},
    remote::{CONNECTED, Peer, wait},
};
use crate::{
    compression::checked_messages,
    etcd::{client::HttpPeer, link::EtcdLink},
    inbound::{Inbound, LinkEvent},
    introduction::OTHER_CLUSTER,
    link_limits::{QUICK_RETRY_AFTER, QUICK_RETRY_PAUSES_MS, RETRY_PAUSE_UNREACHABLE},
    message_type::Route,
};

/// How often the round-trip time to a peer is measured.
const ROUND_TRIP_INTERVAL: Duration = Duration::from_secs(5);

/// Keeps one stream to a peer connected until the task is aborted. `stream` is [`Route::Replicate`]
/// or [`Route::Control`].
pub(crate) async fn keep_connected(peer: Arc<Peer>, stream: Route, inbound: Arc<dyn Inbound>) {
    let mut backoff = Backoff::new();
    let mut quick_pauses = [].iter();
    // Whether the peer has been connected since it was last reported as stopped.
    let mut was_running = false;
    loop {
        let via = peer.via();
        let opened = tokio::select! {
            biased;
            () = peer.route_differs_from(via) => continue,
            opened = open(&peer, stream, &*inbound) => opened,
        };
        let since = clock::now();
        was_running |= opened.is_ok();
        match opened {
            Ok(Opened::Etcd(client)) => {
                run_etcd_link(&peer, stream, &client, &*inbound).await;
                backoff.on_lost_to_etcd();
            }
            Ok(Opened::Quorate(dialled, responses)) => {
                let reason = run_quorate_link(&peer, stream, *dialled, *responses, &*inbound).await;
                on_lost(&peer, stream, &reason, &*inbound);
                backoff.on_lost();
            }
            Err(error) => {
                match &error {
                    DialError::Removed { by_voter, .. } => {
                        inbound.removal_reported(peer.id, *by_voter);
                    }
                    DialError::Refused { .. } => peer.dialer.meetings.refusal.notify_one(),
                    _ => {}
                }
                // A proxy that restarts closes the port too, but not the peer's own connections.
                let is_gone = error.is_port_closed() && !peer.connectivity.has_inbound_control();
                if was_running && via.is_none() && is_gone {
                    was_running = false;
                    quick_pauses = [].iter();
                    if stream == Route::Control {
                        inbound.stopped(peer.id);
                    }
                }
                on_failed(&peer, stream, &error, &*inbound);
                backoff.on_failed(&error);
            }
        }
        if peer.queue(stream).detach() {
            inbound.unreachable(peer.id);
        }
        if since.elapsed() >= QUICK_RETRY_AFTER {
            quick_pauses = QUICK_RETRY_PAUSES_MS.iter();
        }
        if let Some(&millis) = quick_pauses.next() {
            tokio::time::sleep(Duration::from_millis(millis)).await;
            continue;
        }
        tokio::select! {
            () = wait(&peer, backoff.next_pause()) => {}
            () = peer.route_differs_from(via) => {}
        }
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

/// Serves an open link to a member of Quorate, and moves it whenever the route changes. Returns
/// why it was lost.
async fn run_quorate_link(
    peer: &Peer,
    stream: Route,
    mut dialled: Dialled,
    mut responses: Streaming<wire::Batch>,
    inbound: &dyn Inbound,
) -> String {
    loop {
        on_connected(peer, stream, &dialled, inbound);
        let connected = tokio::select! {
            reason = serve_stream(peer, stream, &dialled, &mut responses, inbound) => {
                // After an outage, TCP would repeat the other link's data only seconds later.
                if stream == Route::Control {
                    peer.seems_dead.notify_waiters();
                }
                return reason;
            }
            () = peer.seems_dead.notified() => return "the peer does not respond".to_owned(),
            connected = connect_over_next_route(peer, stream, dialled.via) => connected,
        };
        dialled = match connected {
            Ok(dialled) => dialled,
            Err(error) => return error.to_string(),
        };
        let opened = tokio::select! {
            opened = open_stream(peer, stream, &dialled) => opened,
            () = peer.route_differs_from(dialled.via) => return "the route changed".to_owned(),
        };
        responses = match opened {
            Ok(responses) => responses,
            Err(error) => return error.to_string(),
        };
    }
}

/// Waits until the route differs from `current`, and connects over the new one. Tries again for as
/// long as it differs, unless the connection is rejected.
async fn connect_over_next_route(
    peer: &Peer,
    stream: Route,
    current: Option<u64>,
) -> Result<Dialled, DialError> {
    loop {
        peer.route_differs_from(current).await;
        let connected = tokio::select! {
            connected = connect(peer, stream) => connected,
            () = peer.route_differs_from(peer.via()) => continue,
        };
        match connected {
            Err(error) if !error.is_rejection() => {
                debug!(peer = %format_args!("{:x}", peer.id), %error, "cannot use a new route");
                wait(peer, RETRY_PAUSE_UNREACHABLE).await;
            }
            connected => return connected,
        }
    }
}

/// Serves one stream until it is lost, and returns the reason.
async fn serve_stream(
    peer: &Peer,
    stream: Route,
    dialled: &Dialled,
    responses: &mut Streaming<wire::Batch>,
    inbound: &dyn Inbound,
) -> String {
    let measuring = measure_round_trips(peer.id, inbound, || {
        let mut client = dialled.client.clone();
        // A witness that cannot connect to its leader gets the member list in this way.
        let needs_history = is_witness(peer.id) && !peer.connectivity.has_inbound_control();
        let query = wire::ClusterQuery {
            history: needs_history.then(|| peer.dialer.meetings.own()),
            ..wire::ClusterQuery::default()
        };
        async move { client.cluster_information(query).await }
    });
    let (reason, removal) = tokio::select! {
        ended = receive_responses(responses, peer, stream, inbound) => ended,
        never = measuring, if stream == Route::Control => match never {},
    };
    if let Some(Removal { by_voter }) = removal {
        inbound.removal_reported(peer.id, by_voter);
    }
    reason
}

/// Delivers messages from the response stream until it ends. A peer that cannot connect to this
/// member sends its messages there.
///
/// Returns why the stream ended, and whether the peer reported that this member was removed.
async fn receive_responses(
    responses: &mut Streaming<wire::Batch>,
    peer: &Peer,
    stream: Route,
    inbound: &dyn Inbound,
) -> (String, Option<Removal>) {
    loop {
        match responses.message().await {
            Ok(Some(batch)) => match checked_messages(batch, peer.dialer.ids.member_id, stream) {
                Ok(messages) if messages.is_empty() || inbound.is_removed(peer.id) => {}
                Ok(messages) => inbound.deliver(messages),
                Err(reason) => return (reason, None),
            },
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
) -> ! {
    let mut smoothed = Duration::ZERO;
    loop {
        let sent = clock::now();
        // If the connection is broken, its stream ends too, which is reported.
        if ask().await.is_ok() {
            let last = sent.elapsed();
            smoothed = (smoothed * 7 + last) / 8;
            inbound.link_event(peer, LinkEvent::RoundTrip { last, smoothed });
        }
        clock::Clock::System
            .sleep_to_multiple(ROUND_TRIP_INTERVAL)
            .await;
    }
}

fn on_connected(peer: &Peer, stream: Route, dialled: &Dialled, inbound: &dyn Inbound) {
    if stream == Route::Control {
        peer.client.send_replace(Some(dialled.client.clone()));
    }
    peer.stream_opened(stream, Side::Own, dialled.via, inbound);
    if peer.connectivity.link_up(stream, Side::Own) {
        info!(peer = %format_args!("{:x}", peer.id), direction = "outbound", "{CONNECTED}");
    }
}

fn on_lost(peer: &Peer, stream: Route, reason: &str, inbound: &dyn Inbound) {
    if stream == Route::Control {
        peer.client.send_replace(None);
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
