//! Runs [`Routes`] at the ticks of the node loop, and passes its decisions to the links.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorate_proto::peer as wire;
use tokio::sync::watch;
use tracing::info;

use super::routes::{CALM_PING_TICKS, Detour, Routes};
use crate::{
    keep_alive::KeepAlive,
    link_limits::KEEP_ALIVE_INTERVAL,
    links::remote::{Peer, Relay},
};

/// Shortest interval between pings. With less, a busy machine would cause many false alarms.
const TICK_MIN: Duration = Duration::from_millis(50);

/// Chooses the route to each peer.
pub struct Router {
    /// The heartbeat intervals that make one tick of the routes.
    heartbeats_per_tick: u128,
    /// For the connections of the pings. Their responses are signs of life, unless they are rare.
    pub(super) keep_alive: KeepAlive,
    /// The latest ping.
    pub(super) ping: watch::Sender<wire::Ping>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    routes: Routes,
    peers: BTreeMap<u64, Arc<Peer>>,
    heartbeats: u128,
}

impl Router {
    pub fn new(heartbeat_interval: Duration) -> Arc<Self> {
        Arc::new(Self {
            heartbeats_per_tick: TICK_MIN
                .as_nanos()
                .div_ceil(heartbeat_interval.as_nanos().max(1)),
            keep_alive: KeepAlive {
                needs_pings: heartbeat_interval * CALM_PING_TICKS as u32 > KEEP_ALIVE_INTERVAL,
                ..KeepAlive::CONTROL
            },
            ping: watch::Sender::default(),
            state: Mutex::default(),
        })
    }

    pub fn set_peers(&self, peers: BTreeMap<u64, Arc<Peer>>) {
        let mut state = self.state.lock();
        let ids: Vec<_> = peers.keys().copied().collect();
        state.routes.set_peers(&ids);
        state.peers = peers;
        state.publish();
    }

    /// Advances the time by one heartbeat interval, and pings the peers if that is due.
    pub(crate) fn tick(&self) {
        let mut state = self.state.lock();
        state.heartbeats += 1;
        if state.has_pings()
            && state.heartbeats.is_multiple_of(self.heartbeats_per_tick)
            && let Some(ping) = state.tick()
        {
            self.ping.send_replace(ping);
        }
    }

    /// See [`Routes::on_heartbeat`].
    pub(crate) fn on_heartbeat(&self, from: u64) {
        self.state.lock().routes.on_heartbeat(from);
    }

    /// See [`Routes::is_calm`]. A member without pings is always calm.
    pub fn is_calm(&self) -> bool {
        let state = self.state.lock();
        !state.has_pings() || state.routes.is_calm()
    }

    /// See [`Routes::detours`].
    pub fn detours(&self) -> Vec<Detour> {
        self.state.lock().routes.detours()
    }

    /// See [`Routes::is_link_cut`].
    pub fn is_link_cut(&self, one: u64, other: u64) -> bool {
        self.state.lock().routes.is_link_cut(one, other)
    }

    /// See [`Routes::set_usable_bytes`].
    pub fn set_usable_bytes(&self, bytes: Option<u64>) {
        self.state.lock().routes.set_usable_bytes(bytes);
    }

    /// See [`Routes::usable_bytes_of`].
    pub fn usable_bytes_of(&self, peer: u64) -> Option<u64> {
        self.state.lock().routes.usable_bytes_of(peer)
    }

    /// See [`Routes::is_reached`].
    pub fn is_reached(&self, peer: u64) -> bool {
        self.state.lock().routes.is_reached(peer)
    }

    /// See [`Routes::is_unreachable_for`].
    pub fn is_unreachable_for(&self, peers: &[u64]) -> bool {
        self.state.lock().routes.is_unreachable_for(peers)
    }

    /// Records a ping that has arrived at the member `own`, and returns its response.
    pub(crate) fn respond(&self, own: u64, from: u64, ping: &wire::Ping) -> wire::Pong {
        let State { routes, peers, .. } = &mut *self.state.lock();
        if let Some(peer) = peers.get(&from) {
            peer.connectivity.on_heard();
        }
        if let Some(own_ping) = routes.on_ping(own, from, ping) {
            self.ping.send_replace(own_ping);
        }
        routes.respond(ping)
    }

    pub(super) fn on_response(&self, from: u64, pong: &wire::Pong) {
        let mut state = self.state.lock();
        state.routes.on_response(from, pong);
        state.publish();
    }

    pub(super) fn on_disconnect(&self, peer: u64) {
        let mut state = self.state.lock();
        state.routes.on_disconnect(peer);
        state.publish();
    }
}

impl State {
    /// Peers are pinged only if there are two or more, so that one can be a relay.
    fn has_pings(&self) -> bool {
        self.peers.len() >= 2
    }

    fn tick(&mut self) -> Option<wire::Ping> {
        for peer in self.peers.values() {
            self.routes.set_rejected(peer.id, peer.is_rejected());
        }
        let ping = self.routes.tick();
        self.publish();
        ping
    }

    /// Notifies the links whose route has changed.
    fn publish(&self) {
        for peer in self.peers.values() {
            peer.set_one_way(self.routes.is_one_way(peer.id));
            let via = self.routes.relay(peer.id);
            if via == peer.via() {
                continue;
            }
            let name = format!("{:x}", peer.id);
            if let Some(via) = via {
                let relay = format!("{via:x}");
                info!(
                    peer = name,
                    relay, "the link to a peer is silent; using a relay"
                );
            } else {
                info!(peer = name, "no longer using a relay for a peer");
            }
            peer.set_relay(via.map(|id| Relay {
                id,
                peer: Arc::downgrade(&self.peers[&id]),
            }));
        }
    }
}
