//! The routes of several members on a network whose links can be cut.

use super::*;

/// Members with the ids 0, 1 and so on. Responses arrive within their tick.
struct Network(Vec<Routes>);

impl Network {
    fn healthy(size: u64) -> Self {
        let member = |own| {
            let mut routes = Routes::default();
            routes.set_peers(&(0..size).filter(|id| *id != own).collect::<Vec<_>>());
            routes
        };
        let mut network = Self((0..size).map(member).collect());
        assert_eq!(network.run(20, &[]), 0);
        network
    }

    /// Runs while these links are cut. Returns how often the route from 0 to 1 changed.
    fn run(&mut self, ticks: u64, cut: &[(usize, usize)]) -> usize {
        let size = self.0.len();
        let mut routes = vec![self.route()];
        for from in (0..ticks).flat_map(|_| 0..size) {
            let ping = self.0[from].tick().unwrap();
            for to in (0..size).filter(|to| *to != from) {
                if !cut.contains(&(from, to)) && !cut.contains(&(to, from)) {
                    let pong = self.0[to].respond(&ping);
                    self.0[from].on_response(to as u64, &pong);
                }
            }
            routes.push(self.route());
        }
        routes.dedup();
        routes.len() - 1
    }

    /// Runs while the first member of each pair cannot connect to the second.
    fn run_one_way(&mut self, ticks: u64, blocked: &[(usize, usize)]) {
        let size = self.0.len();
        for from in (0..ticks).flat_map(|_| 0..size) {
            let ping = self.0[from].tick().unwrap();
            for to in (0..size).filter(|to| *to != from && !blocked.contains(&(from, *to))) {
                self.0[to].on_ping(to as u64, from as u64, &ping);
                let pong = self.0[to].respond(&ping);
                self.0[from].on_response(to as u64, &pong);
            }
        }
    }

    fn route(&self) -> Option<u64> {
        self.0[0].relay(1)
    }
}

#[test]
fn both_ends_choose_a_relay_after_three_ticks_and_return_after_ten() {
    let mut network = Network::healthy(3);
    assert_eq!(network.run(2, &[(0, 1)]), 0);
    network.run(1, &[(0, 1)]);
    assert_eq!([network.route(), network.0[1].relay(0)], [Some(2); 2]);
    assert_eq!(network.run(100, &[(0, 1)]), 0);
    assert_eq!(network.0[0].detours(), [Detour { to: 1, via: 2 }]);
    assert_eq!(network.run(10, &[]), 0);
    assert_eq!(network.run(1, &[]), 1);
    assert_eq!(network.0[0].detours(), []);
}

#[test]
fn third_member_knows_which_link_is_cut() {
    let mut network = Network::healthy(4);
    network.run(20, &[(0, 1)]);
    assert!(network.0[2].is_link_cut(0, 1));
    assert!(!network.0[2].is_link_cut(0, 3));
    network.run(20, &[]);
    assert!(!network.0[2].is_link_cut(0, 1));
}

#[test]
fn member_that_stops_and_starts_gets_no_relay() {
    let mut network = Network::healthy(3);
    assert_eq!(network.run(50, &[(0, 1), (2, 1)]), 0);
    assert_eq!(network.run(2, &[(0, 1)]), 0);
    assert_eq!(network.run(50, &[]), 0);
}

#[test]
fn false_alarm_is_not_reported() {
    let mut network = Network::healthy(3);
    network.run(4, &[(0, 1)]);
    network.run(9, &[]);
    assert_eq!(network.route(), Some(2));
    assert_eq!(network.0[0].detours(), []);
}

#[test]
fn lost_relay_is_replaced_and_detours_have_one_hop() {
    let mut network = Network::healthy(4);
    network.run(5, &[(0, 1)]);
    assert_eq!(network.route(), Some(2));
    network.run(5, &[(0, 1), (2, 1)]);
    assert_eq!(network.route(), Some(3));
    network.run(20, &[(0, 1), (2, 1), (0, 3)]);
    assert_eq!(network.route(), None);
}

#[test]
fn removed_relay_is_left_at_once() {
    let mut network = Network::healthy(3);
    network.run(5, &[(0, 1)]);
    network.0[0].set_peers(&[1]);
    assert_eq!(network.route(), None);
}

#[test]
fn disconnected_relay_is_left_at_once_if_the_direct_link_works() {
    let mut network = Network::healthy(3);
    network.run(5, &[(0, 1)]);
    network.0[0].on_disconnect(2);
    assert_eq!(network.route(), Some(2));
    assert_eq!(network.run(1, &[]), 0);
    network.0[0].on_disconnect(2);
    assert_eq!(network.route(), None);
}

#[test]
fn rejected_member_gets_no_relay() {
    let mut network = Network::healthy(3);
    network.run(5, &[(0, 1)]);
    network.0[0].set_rejected(1, true);
    assert_eq!(network.run(50, &[(0, 1)]), 1);
    assert_eq!(network.route(), None);
}

#[test]
fn route_does_not_follow_a_flapping_link() {
    let mut network = Network::healthy(3);
    let changes = (0..100).map(|_| network.run(5, &[(0, 1)]) + network.run(30, &[]));
    assert_eq!(changes.sum::<usize>(), 5);

    network.run(2 * FORGET_TICKS, &[]);
    assert_eq!(network.run(5, &[(0, 1)]) + network.run(11, &[]), 2);
}

/// A large entry silences whichever route carries it, and begins again after each change.
#[test]
fn transfer_that_silences_its_route_gets_time_to_finish() {
    let mut network = Network::healthy(3);
    let mut undisturbed = 0;
    let mut changes = 0;
    while undisturbed < 60 {
        let busy = if network.route().is_some() { 2 } else { 0 };
        undisturbed += 1;
        if network.run(1, &[(busy, 1)]) > 0 {
            undisturbed = 0;
            changes += 1;
        }
        assert!(changes < 20, "the route never settles");
    }
}

/// Regression: after some lost relays, a frozen one was kept for seconds, and the leader was lost.
#[test]
fn silent_relay_is_left_soon_whatever_happened_before() {
    let second_faults: [&[_]; 3] = [&[(0, 2), (1, 2)], &[(0, 2)], &[(1, 2)]];
    for second_fault in second_faults {
        let mut network = Network::healthy(3);
        for _ in 0..10 {
            while network.route().is_none() {
                network.run(1, &[(0, 1)]);
            }
            network.run(SILENCE_TICKS + 2, second_fault);
            assert_eq!(network.route(), None);
        }

        network.run(2 * CALM_TICKS, &[]);
        network.run(SILENCE_TICKS, &[(0, 1)]);
        assert_eq!(
            network.route(),
            Some(2),
            "the next cut is noticed as soon as the first"
        );
    }
}

#[test]
fn long_round_trips_delay_the_alarm() {
    let mut network = Network::healthy(3);
    let late = wire::Pong {
        tick: network.0[0].now - 4,
        ..wire::Pong::default()
    };
    network.0[0].on_response(1, &late);
    assert_eq!(network.run(10, &[(0, 1)]), 0);
    assert_eq!(network.run(1, &[(0, 1)]), 1);
}

/// Regression: such a member waited 7 s for its dead connections, and its clients' writes failed.
#[test]
fn link_without_a_relay_is_one_way_while_only_the_pings_of_the_peer_arrive() {
    let mut network = Network::healthy(3);
    network.run_one_way(50, &[(0, 1)]);
    assert_eq!(network.0[0].detours(), [Detour { to: 1, via: 2 }]);
    network.run_one_way(50, &[]);

    let blocked = [(0, 1), (0, 2)];
    network.run_one_way(5, &blocked);
    assert!(!network.0[0].is_one_way(1));
    network.run_one_way(1, &blocked);
    let one_way = [1, 2].map(|to| Detour { to, via: to });
    assert_eq!(network.0[0].detours(), one_way);
    network.run_one_way(2, &[]);
    assert_eq!(network.0[0].detours(), []);

    network.run(50, &blocked);
    assert_eq!(network.0[0].detours(), []);
}

/// Regression: both ends closed their working connections, and the leases of the follower expired.
#[test]
fn link_is_not_one_way_when_its_latency_rises() {
    enum Packet {
        Ping(wire::Ping),
        Pong(wire::Pong),
    }
    for (there, back) in (0..12).flat_map(|there| (0..12).map(move |back| (there, back))) {
        let mut network = Network::healthy(3);
        network.run_one_way(50, &[]);
        let delay = |from, to| match (from, to) {
            (0, _) => there,
            (_, 0) => back,
            _ => 0,
        };
        let mut in_flight = Vec::new();
        for now in 0..50 {
            for (from, routes) in network.0.iter_mut().enumerate() {
                let ping = routes.tick().unwrap();
                for to in (0..3).filter(|to| *to != from) {
                    in_flight.push((now + delay(from, to), from, to, Packet::Ping(ping.clone())));
                }
            }
            while let Some(due) = in_flight.iter().position(|(due, ..)| *due <= now) {
                match in_flight.remove(due) {
                    (_, from, to, Packet::Ping(ping)) => {
                        network.0[to].on_ping(to as u64, from as u64, &ping);
                        let pong = Packet::Pong(network.0[to].respond(&ping));
                        in_flight.push((now + delay(to, from), to, from, pong));
                    }
                    (_, from, to, Packet::Pong(pong)) => {
                        network.0[to].on_response(from as u64, &pong);
                    }
                }
            }
            let is_one_way = network.0[0].is_one_way(1) || network.0[1].is_one_way(0);
            assert!(
                !is_one_way,
                "delays of {there} and {back} ticks, at tick {now}"
            );
        }
    }
}

/// Regression: each loss of the relay doubled the pause of a healthy quorum.
#[test]
fn one_way_link_is_used_at_once_whenever_its_relay_falls_silent() {
    let mut network = Network::healthy(3);
    for _ in 0..5 {
        network.run_one_way(50, &[(0, 1)]);
        assert_eq!(network.route(), Some(2));
        network.run_one_way(3, &[(0, 1), (0, 2), (2, 0), (1, 2), (2, 1)]);
        assert!(network.0[0].is_one_way(1));
    }
}

/// Regression: such a leader stayed, and the leases that were renewed at its followers expired.
#[test]
fn member_is_unreachable_only_if_no_peer_can_connect_and_one_responds() {
    let is_unreachable = |blocked: &[(usize, usize)]| {
        let mut network = Network::healthy(3);
        network.run_one_way(5, &[]);
        network.run_one_way(11, blocked);
        network.0[0].is_unreachable_for(&[1, 2])
    };
    assert!(is_unreachable(&[(1, 0), (2, 0)]));
    assert!(!is_unreachable(&[(1, 0)]));
    assert!(!is_unreachable(&[(1, 0), (2, 0), (0, 1), (0, 2)]));
}

/// Regression: the disk of a frozen member counted for seconds, and that of one that reconnected did not.
#[test]
fn peer_is_reached_until_it_has_been_silent_for_all() {
    let mut network = Network::healthy(3);
    network.run(50, &[(0, 1)]);
    assert!(network.0[0].is_reached(1));
    network.run(50, &[]);
    network.run(5, &[(0, 1), (2, 1)]);
    assert!(network.0[0].is_reached(1));
    network.run(1, &[(0, 1), (2, 1)]);
    assert!(!network.0[0].is_reached(1));
}

/// Three members, of which the first leads. Messages arrive within their tick.
struct LedNetwork {
    members: Vec<Routes>,
    /// The directions in which nothing arrives.
    blocked: Vec<(usize, usize)>,
    pings: usize,
}

impl LedNetwork {
    fn calm() -> Self {
        let mut network = Self {
            members: Network::healthy(3).0,
            blocked: Vec::new(),
            pings: 0,
        };
        network.run(45);
        assert!(network.members.iter().all(Routes::is_calm));
        network
    }

    fn run(&mut self, ticks: usize) {
        for _ in 0..ticks {
            for from in 0..3 {
                if let Some(ping) = self.members[from].tick() {
                    self.send(from, &ping);
                }
            }
            for follower in [1, 2] {
                if !self.blocked.contains(&(0, follower)) {
                    self.members[follower].on_heartbeat(0);
                    if !self.blocked.contains(&(follower, 0)) {
                        self.members[0].on_heartbeat(follower as u64);
                    }
                }
            }
        }
    }

    fn send(&mut self, from: usize, ping: &wire::Ping) {
        self.pings += 1;
        for to in 0..3 {
            if to == from || self.blocked.contains(&(from, to)) {
                continue;
            }
            let own_ping = self.members[to].on_ping(to as u64, from as u64, ping);
            if !self.blocked.contains(&(to, from)) {
                let pong = self.members[to].respond(ping);
                self.members[from].on_response(to as u64, &pong);
            }
            if let Some(own_ping) = own_ping {
                self.send(to, &own_ping);
            }
        }
    }

    /// Returns the relays that two members use for each other.
    fn relays(&self, one: usize, other: usize) -> [Option<u64>; 2] {
        [(one, other), (other, one)].map(|(from, to)| self.members[from].relay(to as u64))
    }
}

#[test]
fn calm_members_ping_at_every_20th_tick() {
    let mut network = LedNetwork::calm();
    network.pings = 0;
    network.run(1000);
    assert_eq!(network.pings, 3 * 50);
    assert!(network.members[1].is_reached(2));
    assert!(!network.members[0].is_unreachable_for(&[1, 2]));
}

/// Regression: writes were refused for up to 20 ticks after a disk had space again.
#[test]
fn large_change_of_disk_space_is_known_after_one_tick() {
    let mut network = LedNetwork::calm();
    for bytes in [1000, 400, 0, 5000] {
        network.members[2].set_usable_bytes(Some(bytes));
        network.run(1);
        assert_eq!(network.members[1].usable_bytes_of(2), Some(bytes));
        network.run(22);
    }
    network.members[2].set_usable_bytes(Some(4000));
    network.run(1);
    assert!(network.members.iter().all(Routes::is_calm));
}

#[test]
fn cut_link_of_the_leader_is_noticed_as_soon_during_the_calm() {
    for blocked in [&[(0, 1), (1, 0)][..], &[(0, 1)], &[(1, 0)]] {
        for phase in 0..20 {
            let mut network = LedNetwork::calm();
            network.run(phase);
            network.blocked = blocked.to_vec();
            network.run(2);
            assert_eq!(network.relays(0, 1), [None; 2], "{blocked:?} {phase}");
            network.run(1);
            assert_eq!(network.relays(0, 1), [Some(2); 2], "{blocked:?} {phase}");
            network.blocked.clear();
            network.run(25);
            assert!(network.members.iter().all(Routes::is_calm));
        }
    }
}

#[test]
fn cut_link_between_followers_is_noticed_after_the_next_ping() {
    for phase in 0..20 {
        let mut network = LedNetwork::calm();
        network.run(phase);
        network.blocked = vec![(1, 2), (2, 1)];
        network.run(25);
        assert_eq!(network.relays(1, 2), [Some(0); 2]);
    }
}

#[test]
fn member_that_stops_during_the_calm_gets_no_relay() {
    for phase in 0..20 {
        let mut network = LedNetwork::calm();
        network.run(phase);
        network.blocked = vec![(0, 1), (1, 0), (1, 2), (2, 1)];
        for _ in 0..20 {
            network.run(1);
            assert_eq!([network.relays(0, 1), network.relays(1, 2)], [[None; 2]; 2]);
        }
    }
}
