//! Decides whether each peer is reached directly or through a relay. Pure.
//!
//! Time is counted in *ticks*. A member that is paused counts no ticks, so it does not take its own
//! pause for the silence of others.
//!
//! A member is *calm* while Raft's heartbeats arrive and no member doubts a link. It then pings at
//! every 20th tick, and assumes that its links work in between. Otherwise it pings at every tick.

use std::collections::BTreeMap;

use quorate_proto::{is_witness, peer as wire};

/// A link is silent after this many ticks and two round trips without a response.
const SILENCE_TICKS: u64 = 3;
/// The round trip that is assumed before the first response. It leaves time to connect.
const FIRST_ROUND_TRIP_TICKS: u64 = 4;
/// A link is offered to others after it has worked for this long. Otherwise a member that starts
/// would be reached through the first member that connects to it.
const OFFER_TICKS: u64 = 3;
/// A detour ends when the direct link has worked for this long.
const RETURN_TICKS: u64 = 10;
/// Each end of a detour doubles the wait for the next such end, up to this many times. A change of
/// route repeats the entries in flight, which on a slow link can cause the next silence.
const DOUBLINGS_MAX: u32 = 5;
/// Lost relays are forgotten when the direct link has worked for this long without a detour. A
/// large transfer would have silenced it again by then.
const CALM_TICKS: u64 = 20;
/// Earlier detours are forgotten after this long without one.
const FORGET_TICKS: u64 = 600;
/// A detour is reported to operators if the direct link is silent at this age of the detour, or
/// later.
const REPORT_TICKS: u64 = 5;
/// A peer that can connect to this member sends a ping within these ticks and round trips.
const CONNECT_TICKS: u64 = 10;
const CONNECT_ROUND_TRIPS: u64 = 10;
/// A calm member pings its peers once in this many ticks.
pub(super) const CALM_PING_TICKS: u64 = 20;
/// A heartbeat, or the response to one, is missed this many ticks after the last one.
const MISSED_TICKS: u64 = 2;
/// Missed heartbeats and urgent pings end the calm for this long. Heartbeats also stop for a good
/// reason, when another member leads.
const ALERT_TICKS: u64 = 10;

/// A cut link that is being routed around.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Detour {
    /// The member that cannot be reached directly.
    pub to: u64,
    /// The relay. It equals `to` if the messages use the connections which that member has made.
    pub via: u64,
}

impl Detour {
    /// Whether a third member carries the messages.
    pub fn has_relay(&self) -> bool {
        self.via != self.to
    }
}

/// The routes from one member to its peers.
#[derive(Debug, Default)]
pub struct Routes {
    now: u64,
    links: BTreeMap<u64, Link>,
    /// Until when a peer has asked for a ping at each tick.
    alert_until: u64,
    /// The space for new data on this member's disk, which its responses report.
    usable_bytes: Option<u64>,
    /// That space when the peers were last made to ask for it.
    announced_bytes: u64,
}

/// The direct link to one peer. All times are ticks.
#[derive(Debug, Default)]
struct Link {
    /// When the last response arrived.
    responded_at: u64,
    /// When the link was last known to work: by a response, or by the calm.
    heard_at: u64,
    /// The oldest ping since the last response.
    awaited_since: Option<u64>,
    /// When the last heartbeat or response to one arrived, unless they have ceased.
    heartbeat_at: Option<u64>,
    /// How long the last response took.
    round_trip: u64,
    /// When the first response after a silence arrived. `None` during a silence.
    works_since: Option<u64>,
    /// Whether the two members reject each other's identity. A relay must not hide that.
    is_rejected: bool,
    relay: Option<Relay>,
    /// When the link last had a relay.
    relayed_at: u64,
    /// Recent detours that ended because the direct link worked.
    returns: u32,
    /// Recent detours that ended early, because the relay seemed lost while the direct link worked.
    /// Each doubles the silence before the next detour. So a large transfer that silences whichever
    /// route carries it gets the time to finish on the direct one.
    lost_relays: u32,
    /// The members that the peer reaches only through a relay, according to its last response.
    peer_detours: Vec<u64>,
    /// The space for new data on the peer's disk, likewise.
    peer_usable_bytes: Option<u64>,
    /// When the peer's last ping arrived.
    last_ping_at: u64,
    /// When the peer could last connect to this member, as a ping or the calm has shown.
    pinged_at: u64,
    /// Whether its last ping reported that our responses reach it.
    gets_responses: bool,
    /// For how long its pings have arrived, while ours had no response.
    one_way_ticks: u64,
    /// Recent times at which the link ceased to be one-way, other than through a relay.
    one_way_count: u32,
    /// Whether only the connections that the peer makes work.
    is_one_way: bool,
}

#[derive(Clone, Copy, Debug)]
struct Relay {
    id: u64,
    chosen_at: u64,
    /// When the relay last reported that it hears the peer.
    confirmed_at: u64,
    /// The patience of the link to the relay.
    patience: u64,
    is_reported: bool,
}

impl Routes {
    /// Sets the other members. New ones are reached directly.
    pub fn set_peers(&mut self, peers: &[u64]) {
        self.links.retain(|id, _| peers.contains(id));
        for &id in peers {
            let link = self.links.entry(id).or_insert(Link {
                heard_at: self.now,
                pinged_at: self.now,
                round_trip: FIRST_ROUND_TRIP_TICKS,
                ..Link::default()
            });
            link.relay.take_if(|relay| !peers.contains(&relay.id));
        }
    }

    /// Sets whether a peer and this member reject each other's identity. Such a peer gets no relay.
    pub fn set_rejected(&mut self, peer: u64, is_rejected: bool) {
        if let Some(link) = self.links.get_mut(&peer) {
            link.is_rejected = is_rejected;
        }
    }

    /// Sets the space for new data on this member's disk. If that has halved or doubled, the next
    /// ping is urgent. The peers then ping at once, and the responses have the new value.
    pub fn set_usable_bytes(&mut self, bytes: Option<u64>) {
        self.usable_bytes = bytes;
    }

    /// Advances the time, which may end detours. Returns the ping for all peers, if one is due.
    pub fn tick(&mut self) -> Option<wire::Ping> {
        self.now += 1;
        let is_calm = self.is_calm();
        for link in self.links.values_mut() {
            if is_calm {
                link.assume_working(self.now);
            }
            link.tick(self.now);
            link.check_direction(self.now);
        }
        let ping = (!is_calm || self.now.is_multiple_of(CALM_PING_TICKS)).then(|| self.ping());
        if self.has_news_of_space() {
            self.announced_bytes = self.usable_bytes.unwrap_or(0);
        }
        ping
    }

    /// Returns whether heartbeats arrive, and no member doubts a link.
    pub fn is_calm(&self) -> bool {
        self.now >= self.alert_until && !self.has_doubt()
    }

    /// Returns whether this member itself has a reason for pings at each tick.
    fn has_doubt(&self) -> bool {
        let links = || self.links.values();
        links().all(|link| link.heartbeat_at.is_none())
            || links().any(|link| link.is_doubtful(self.now))
            || self.has_news_of_space()
    }

    fn has_news_of_space(&self) -> bool {
        let usable = self.usable_bytes.unwrap_or(0);
        usable.abs_diff(self.announced_bytes) > usable.min(self.announced_bytes)
    }

    /// Returns a ping for all peers, and records that their responses are awaited.
    fn ping(&mut self) -> wire::Ping {
        for link in self.links.values_mut() {
            link.awaited_since.get_or_insert(self.now);
        }
        let ids_where = |is_listed: &dyn Fn(&Link) -> bool| {
            let listed = self.links.iter().filter(|(_, link)| is_listed(link));
            listed.map(|(id, _)| *id).collect()
        };
        wire::Ping {
            tick: self.now,
            is_urgent: self.has_doubt(),
            missed: ids_where(&|link| link.misses_heartbeat(self.now)),
            responding: ids_where(&|link| self.now <= link.responded_at + 1),
        }
    }

    /// Records a heartbeat of the leader, or the response of a follower to one.
    pub fn on_heartbeat(&mut self, from: u64) {
        if let Some(link) = self.links.get_mut(&from) {
            link.heartbeat_at = Some(self.now);
        }
    }

    /// Records a ping that has arrived at the member `own`. If it ends the calm, the result is a
    /// ping for all peers: the sender may soon need this member as its relay.
    pub fn on_ping(&mut self, own: u64, from: u64, ping: &wire::Ping) -> Option<wire::Ping> {
        let was_calm = self.is_calm();
        let link = self.links.get_mut(&from)?;
        link.last_ping_at = self.now;
        link.pinged_at = self.now;
        link.gets_responses = ping.responding.contains(&own);
        if !ping.is_urgent {
            return None;
        }
        if was_calm
            && ping.missed.contains(&own)
            && let Some(heartbeat_at) = link.heartbeat_at
        {
            // The last heartbeat has arrived here, but its response was lost.
            link.heard_at = heartbeat_at.saturating_sub(1);
        }
        self.alert_until = self.now + ALERT_TICKS;
        was_calm.then(|| self.ping())
    }

    /// Returns the response to another member's ping.
    pub fn respond(&self, ping: &wire::Ping) -> wire::Pong {
        let offered = self.links.iter().filter(|(_, link)| {
            let is_current = self.now <= link.responded_at + 1 + link.round_trip;
            is_current && link.has_worked_for(OFFER_TICKS, self.now)
        });
        let relayed = self.links.iter().filter(|(_, link)| {
            link.relay
                .is_some_and(|relay| relay.is_reported || link.is_silent(self.now))
        });
        wire::Pong {
            tick: ping.tick,
            hears: offered.map(|(id, _)| *id).collect(),
            relayed: relayed.map(|(id, _)| *id).collect(),
            usable_bytes: self.usable_bytes,
            is_urgent: self.has_doubt(),
        }
    }

    /// Records a response. Its sender becomes the relay for the silent peers that it hears,
    /// unless it is a witness.
    pub fn on_response(&mut self, from: u64, pong: &wire::Pong) {
        let now = self.now;
        let Some(sender) = self.links.get_mut(&from) else {
            return;
        };
        if pong.is_urgent {
            self.alert_until = now + ALERT_TICKS;
        }
        sender.responded_at = now;
        sender.heard_at = now;
        sender.awaited_since = None;
        sender.round_trip = now.saturating_sub(pong.tick);
        sender.works_since.get_or_insert(now);
        sender.peer_detours.clone_from(&pong.relayed);
        sender.peer_usable_bytes = pong.usable_bytes;
        if is_witness(from) {
            // A relay sees all data.
            return;
        }
        let patience = sender.patience();

        for (id, link) in &mut self.links {
            if *id == from || link.is_rejected || !pong.hears.contains(id) {
                continue;
            }
            // The response to an earlier ping may list a peer that has stopped since.
            let needed_relay_at_ping =
                pong.tick >= link.heard_at + doubled(link.patience(), link.lost_relays);
            match &mut link.relay {
                Some(relay) if relay.id == from => {
                    relay.confirmed_at = now;
                    relay.patience = patience;
                }
                None if needed_relay_at_ping => {
                    link.relay = Some(Relay {
                        id: from,
                        chosen_at: now,
                        confirmed_at: now,
                        patience,
                        is_reported: false,
                    });
                }
                _ => {}
            }
        }
    }

    /// Records that the connection to `peer` has ended. Detours through it end at once if their
    /// direct link works, because the peer may have stopped.
    pub fn on_disconnect(&mut self, peer: u64) {
        for link in self.links.values_mut() {
            if link.works_since.is_some() {
                link.relay.take_if(|relay| relay.id == peer);
            }
        }
    }

    /// Returns the relay for a peer, or `None` if it is reached directly.
    pub fn relay(&self, peer: u64) -> Option<u64> {
        Some(self.links.get(&peer)?.relay?.id)
    }

    /// Returns the detours that operators should see, which excludes false alarms.
    pub fn detours(&self) -> Vec<Detour> {
        let reported = self.links.iter().filter_map(|(&to, link)| {
            let relay = link.relay.filter(|relay| relay.is_reported);
            let via = relay
                .map(|relay| relay.id)
                .or(link.is_one_way.then_some(to))?;
            Some(Detour { to, via })
        });
        reported.collect()
    }

    /// Returns whether one of two peers reports a detour to the other. Silent peers are ignored.
    pub fn is_link_cut(&self, one: u64, other: u64) -> bool {
        let reports = |from: u64, to: u64| {
            let link = self.links.get(&from);
            link.is_some_and(|link| !link.is_silent(self.now) && link.peer_detours.contains(&to))
        };
        reports(one, other) || reports(other, one)
    }

    /// Returns the space for new data that a peer has reported in the last minute, in bytes.
    pub fn usable_bytes_of(&self, peer: u64) -> Option<u64> {
        let link = self.links.get(&peer)?;
        // With a single peer there are no pings, and the time stands still.
        let is_recent = self.links.len() > 1 && self.now < link.heard_at + FORGET_TICKS;
        link.peer_usable_bytes.filter(|_| is_recent)
    }

    /// Returns whether a peer runs and is reached in some way. A short silence does not count.
    pub fn is_reached(&self, peer: u64) -> bool {
        self.links.get(&peer).is_some_and(|link| {
            let last_sign = link.heard_at.max(link.pinged_at);
            self.now < last_sign + 2 * link.patience() || link.relay.is_some()
        })
    }

    /// Returns whether only the connections that this peer makes work.
    pub fn is_one_way(&self, peer: u64) -> bool {
        self.links.get(&peer).is_some_and(|link| link.is_one_way)
    }

    /// Returns whether none of these peers can connect to this member, although one of them responds.
    pub fn is_unreachable_for(&self, peers: &[u64]) -> bool {
        let links = || peers.iter().filter_map(|id| self.links.get(id));
        let patience = |link: &Link| CONNECT_TICKS + CONNECT_ROUND_TRIPS * link.round_trip;
        links().all(|link| self.now >= link.pinged_at + patience(link))
            && links().any(|link| link.has_worked_for(patience(link), self.now))
    }
}

impl Link {
    /// Returns whether anything suggests that the link does not work in both directions.
    fn is_doubtful(&self, now: u64) -> bool {
        let is_late = |sent| now > sent + 1 + self.round_trip;
        self.works_since.is_none()
            || self.relay.is_some()
            || self.misses_heartbeat(now)
            || self.awaited_since.is_some_and(is_late)
            || now > self.last_ping_at + 2 * CALM_PING_TICKS
    }

    fn misses_heartbeat(&self, now: u64) -> bool {
        self.heartbeat_at.is_some_and(|at| now >= at + MISSED_TICKS)
    }

    /// Replaces the pings that calm members do not send.
    fn assume_working(&mut self, now: u64) {
        self.heard_at = self.heard_at.max(self.heartbeat_at.unwrap_or(now));
        self.pinged_at = now;
    }

    /// Returns the ticks without a response after which the link is silent.
    fn patience(&self) -> u64 {
        SILENCE_TICKS + 2 * self.round_trip
    }

    fn is_silent(&self, at: u64) -> bool {
        at >= self.heard_at + self.patience()
    }

    fn has_worked_for(&self, ticks: u64, now: u64) -> bool {
        self.works_since.is_some_and(|since| now >= since + ticks)
    }

    /// Finds out whether the link is one-way. A relay is better, so it gets the time to be found.
    fn check_direction(&mut self, now: u64) {
        if self.has_worked_for(FORGET_TICKS, now) || self.one_way_ticks >= FORGET_TICKS {
            self.one_way_count = 0;
        }
        let is_recent = |tick| now < tick + SILENCE_TICKS;
        if is_recent(self.heard_at) || !is_recent(self.pinged_at) {
            self.one_way_ticks = 0;
            self.one_way_count += u32::from(self.is_one_way);
        } else {
            // This also counts during a detour, so that the loss of its relay costs no further wait.
            self.one_way_ticks += 1;
        }
        // Like a change of route, this repeats the entries in flight. So the wait doubles too.
        let wait = doubled(self.patience(), self.one_way_count);
        // When the latency rises, the peer's pings arrive before the responses to ours. But then the
        // peer lacks responses too, and its connections are no better than ours.
        let peer_is_better = self.gets_responses || self.is_one_way;
        self.is_one_way = self.relay.is_none() && self.one_way_ticks > wait && peer_is_better;
    }

    fn tick(&mut self, now: u64) {
        self.heartbeat_at.take_if(|at| now >= *at + ALERT_TICKS);
        let is_silent = self.is_silent(now);
        if is_silent {
            self.works_since = None;
        }
        let Some(relay) = &mut self.relay else {
            if now >= self.relayed_at + FORGET_TICKS {
                self.returns = 0;
            }
            if now >= self.relayed_at + CALM_TICKS && self.has_worked_for(CALM_TICKS, now) {
                self.lost_relays = 0;
            }
            return;
        };
        self.relayed_at = now;
        relay.is_reported |= is_silent && now >= relay.chosen_at + REPORT_TICKS;
        // A working direct link never waits long for a relay, or a healthy quorum would be lost.
        let patience = if is_silent {
            relay.patience
        } else {
            SILENCE_TICKS
        };
        if now >= relay.confirmed_at + patience || self.is_rejected {
            self.relay = None;
            self.lost_relays += u32::from(!is_silent);
        } else if self.has_worked_for(doubled(RETURN_TICKS, self.returns), now) {
            self.relay = None;
            self.returns += 1;
        }
    }
}

fn doubled(ticks: u64, times: u32) -> u64 {
    ticks << times.min(DOUBLINGS_MAX)
}

#[cfg(test)]
mod tests;
