//! Runs [`Routes`] with a clock, and passes its decisions to the links.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorate_proto::peer as wire;
use quorate_runtime::clock::Clock;
use tokio::{runtime::Handle, sync::watch, task::AbortHandle};
use tracing::info;

use super::routes::{Detour, Routes};
use crate::links::remote::{Peer, Relay};

/// Shortest interval between pings. With less, a busy machine would cause many false alarms.
const TICK_MIN: Duration = Duration::from_millis(50);

/// Chooses the route to each peer.
pub struct Router {
    tick: Duration,
    /// The ping of the current tick.
    pub(super) ping: watch::Sender<wire::Ping>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    routes: Routes,
    peers: BTreeMap<u64, Arc<Peer>>,
    /// The task that counts the ticks.
    ticker: Option<AbortHandle>,
}

impl Router {
    pub fn new(heartbeat_interval: Duration) -> Arc<Self> {
        Arc::new(Self {
            tick: heartbeat_interval.max(TICK_MIN),
            ping: watch::Sender::default(),
            state: Mutex::default(),
        })
    }

    /// Sets the peers. They are pinged only if there are two or more, so that one can be a relay.
    pub fn set_peers(self: &Arc<Self>, peers: BTreeMap<u64, Arc<Peer>>, runtime: &Handle) {
        let mut state = self.state.lock();
        let ids: Vec<_> = peers.keys().copied().collect();
        state.routes.set_peers(&ids);
        state.peers = peers;
        state.publish();
        if ids.len() >= 2 {
            let start = || runtime.spawn(Arc::clone(self).count_ticks()).abort_handle();
            state.ticker.get_or_insert_with(start);
        } else if let Some(ticker) = state.ticker.take() {
            ticker.abort();
        }
    }

    /// See [`Routes::detours`].
    pub fn detours(&self) -> Vec<Detour> {
        self.state.lock().routes.detours()
    }

    /// See [`Routes::is_link_cut`].
    pub fn is_link_cut(&self, one: u64, other: u64) -> bool {
        self.state.lock().routes.is_link_cut(one, other)
    }

    /// See [`Routes::usable_bytes`].
    pub fn set_usable_bytes(&self, bytes: u64) {
        self.state.lock().routes.usable_bytes = Some(bytes);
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

    /// Records a ping, and returns its response.
    pub(crate) fn respond(&self, from: u64, ping: wire::Ping) -> wire::Pong {
        let routes = &mut self.state.lock().routes;
        routes.on_ping(from);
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

    async fn count_ticks(self: Arc<Self>) {
        let mut ticker = Clock::System.ticker(self.tick);
        loop {
            ticker.tick().await;
            let ping = self.state.lock().tick();
            self.ping.send_replace(ping);
        }
    }
}

impl State {
    fn tick(&mut self) -> wire::Ping {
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
