//! Routes around cut links, with the decisions of the server's [`Routes`].
//!
//! Pings take no time here, and members are named by their positions. A witness also has its kind in
//! its name, so that it never becomes a relay.

use quorate_core::internals::Routes;
use quorate_proto::MemberKind;

use super::{Cluster, Event, links::LinkEvent};
use crate::{member::TICK, network::Nanos};

impl Cluster {
    /// Begins the pings between all members.
    pub(super) fn start_routing(&mut self) {
        let size = self.members.len();
        let routes_of = |own| {
            let mut routes = Routes::default();
            let peers = (0..size).filter(|at| *at != own);
            routes.set_peers(&peers.map(|at| self.route_name(at)).collect::<Vec<_>>());
            routes
        };
        self.exchange_pings((0..size).map(routes_of).collect());
    }

    fn route_name(&self, at: usize) -> u64 {
        if self.witness_position() == Some(at) {
            MemberKind::Witness.id_from(at as u64)
        } else {
            at as u64
        }
    }

    /// Lets each running member ping the others, and applies its routes. Repeats at each tick.
    pub(super) fn exchange_pings(&mut self, mut routes: Vec<Routes>) {
        let runs = |&at: &usize| self.runs(at) && self.members[at].paused_until <= self.now;
        let running: Vec<_> = (0..routes.len()).filter(runs).collect();
        for &from in &running {
            let ping = routes[from]
                .tick()
                .expect("without heartbeats, each tick has a ping");
            for &to in &running {
                if to != from && self.network.has_direct_link(from, to) {
                    let pong = routes[to].respond(&ping);
                    routes[from].on_response(self.route_name(to), &pong);
                }
            }
            for to in 0..routes.len() {
                let relay = routes[from]
                    .relay(self.route_name(to))
                    .map(|at| at as usize);
                if self.network.set_relay(from, to, relay) {
                    self.route_changed(from, to);
                }
            }
        }
        let next = Event::Link(LinkEvent::Pings(routes));
        self.schedule_after(TICK.as_nanos() as Nanos, next);
    }

    /// Reports to both ends that messages may have been lost, as the transport does.
    fn route_changed(&mut self, from: usize, to: usize) {
        self.trace
            .record(self.now, "route changed", &[from as u64, to as u64]);
        self.refresh_links();
        let unreachable = LinkEvent::Unreachable {
            from,
            incarnation: self.members[from].incarnation,
            to,
        };
        self.schedule_after(0, Event::Link(unreachable));
        let changed = LinkEvent::RouteChanged { at: to, peer: from };
        self.schedule_after(0, Event::Link(changed));
    }
}
