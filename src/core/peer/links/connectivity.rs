//! Tracks since when a peer has been connected.
//!
//! A peer is connected while both of its streams, control and replicate, are up. It does not matter
//! which side made the connections.
//!
//! This member's own connections end when the peer is silent for [`SILENCE_MAX`]. Those that the
//! peer has made stay open much longer, because they may be idle. So they count only while
//! something arrives from the peer.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_runtime::clock;

use crate::{
    link_limits::{KEEP_ALIVE_INTERVAL, KEEP_ALIVE_TIMEOUT},
    message_type::Route,
};

const SILENCE_MAX: Duration = KEEP_ALIVE_INTERVAL.saturating_add(KEEP_ALIVE_TIMEOUT);

/// The side that made the connection of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Own,
    Peer,
}

/// The state of the long-lived streams to one peer.
#[derive(Default)]
pub struct Connectivity {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    replicate: Sides,
    control: Sides,
    /// When a message or a ping last arrived on a connection that the peer made.
    heard_at: Option<Instant>,
    /// Attempts to connect that have failed in the current outage.
    failures: u64,
}

/// The streams of one kind, by the side that made the connection.
#[derive(Default)]
struct Sides {
    own: Slot,
    peer: Slot,
}

#[derive(Default)]
struct Slot {
    /// Since when the stream has been up. A stream that replaces an open one keeps this time.
    since: Option<Instant>,
    /// The relay of the newest stream.
    via: Option<u64>,
}

impl Connectivity {
    /// Since when streams of both kinds have been up. `None` while one of them is down, or after
    /// the peer has been silent for 5 s.
    pub fn active_since(&self) -> Option<Instant> {
        self.state.lock().active_since(clock::now())
    }

    /// Records that a message or a ping has arrived on a connection that the peer made.
    pub(crate) fn on_heard(&self) {
        self.state.lock().on_heard(clock::now());
    }

    /// Records that a stream is up. Returns whether this made the peer connected.
    pub(crate) fn link_up(&self, stream: Route, made_by: Side) -> bool {
        let mut state = self.state.lock();
        let had_streams = state.has_streams();
        let now = clock::now();
        if made_by == Side::Peer {
            state.on_heard(now);
        }
        state.slot(stream, made_by).since.get_or_insert(now);
        let has_streams = state.has_streams();
        if has_streams {
            state.failures = 0;
        }
        has_streams && !had_streams
    }

    /// Records that a stream was lost. Returns whether this disconnected the peer.
    pub(crate) fn link_down(&self, stream: Route, made_by: Side) -> bool {
        let mut state = self.state.lock();
        let had_streams = state.has_streams();
        state.slot(stream, made_by).since = None;
        had_streams && !state.has_streams()
    }

    /// Returns whether a control stream that the peer opened is up.
    pub(crate) fn has_inbound_control(&self) -> bool {
        self.state.lock().control.peer.since.is_some()
    }

    /// Records the relay of a new stream. Returns whether the stream before it had another route.
    pub(crate) fn set_route(&self, stream: Route, made_by: Side, via: Option<u64>) -> bool {
        std::mem::replace(&mut self.state.lock().slot(stream, made_by).via, via) != via
    }

    /// Counts a failed attempt. Returns whether it is the first since the peer was last connected.
    pub(crate) fn first_failure(&self) -> bool {
        let mut state = self.state.lock();
        state.failures += 1;
        state.failures == 1
    }

    /// Returns the number of failed attempts since the peer was last connected.
    #[cfg(test)]
    pub fn failures(&self) -> u64 {
        self.state.lock().failures
    }
}

impl State {
    fn active_since(&self, now: Instant) -> Option<Instant> {
        let since = |sides: &Sides| {
            let of_peer = sides.peer.since.filter(|_| !self.is_silent(now));
            sides.own.since.into_iter().chain(of_peer).min()
        };
        Some(since(&self.replicate)?.max(since(&self.control)?))
    }

    fn has_streams(&self) -> bool {
        let is_up = |sides: &Sides| sides.own.since.is_some() || sides.peer.since.is_some();
        is_up(&self.replicate) && is_up(&self.control)
    }

    fn is_silent(&self, now: Instant) -> bool {
        self.heard_at.is_none_or(|at| now >= at + SILENCE_MAX)
    }

    /// After a silence, the peer's streams count as new.
    fn on_heard(&mut self, now: Instant) {
        if self.is_silent(now) {
            for sides in [&mut self.replicate, &mut self.control] {
                sides.peer.since = sides.peer.since.map(|_| now);
            }
        }
        self.heard_at = Some(now);
    }

    fn slot(&mut self, stream: Route, made_by: Side) -> &mut Slot {
        let sides = if stream == Route::Replicate {
            &mut self.replicate
        } else {
            &mut self.control
        };
        if made_by == Side::Own {
            &mut sides.own
        } else {
            &mut sides.peer
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_is_connected_while_both_streams_are_up() {
        let connectivity = Connectivity::default();
        assert!(!connectivity.link_up(Route::Replicate, Side::Own));
        assert_eq!(connectivity.active_since(), None);
        assert!(connectivity.link_up(Route::Control, Side::Own));
        let since = connectivity.active_since().unwrap();
        assert!(connectivity.link_down(Route::Replicate, Side::Own));
        assert!(
            !connectivity.link_down(Route::Control, Side::Own),
            "it was lost with the first stream"
        );
        connectivity.link_up(Route::Replicate, Side::Own);
        connectivity.link_up(Route::Control, Side::Own);
        assert!(connectivity.active_since().unwrap() >= since);
    }

    #[test]
    fn peer_is_connected_while_either_side_has_connections() {
        let connectivity = Connectivity::default();
        connectivity.link_up(Route::Control, Side::Peer);
        assert!(connectivity.link_up(Route::Replicate, Side::Peer));
        let since = connectivity.active_since();
        assert!(
            !connectivity.link_up(Route::Control, Side::Own),
            "it was connected already"
        );
        assert!(!connectivity.link_down(Route::Control, Side::Own));
        assert_eq!(connectivity.active_since(), since);
        assert!(connectivity.link_down(Route::Replicate, Side::Peer));
    }

    /// Regression: a frozen member counted as connected for 12 s, so another one could be removed.
    #[test]
    fn streams_of_a_silent_peer_do_not_count() {
        let connectivity = Connectivity::default();
        connectivity.link_up(Route::Control, Side::Peer);
        connectivity.link_up(Route::Replicate, Side::Peer);
        let mut state = connectivity.state.lock();
        let connected = state.heard_at.unwrap();
        let second = |count| connected + Duration::from_secs(count);
        state.on_heard(second(4));
        assert_eq!(state.active_since(second(8)), Some(connected));
        assert_eq!(state.active_since(second(9)), None);
        state.on_heard(second(10));
        assert_eq!(state.active_since(second(11)), Some(second(10)));
    }

    #[test]
    fn outage_is_reported_once() {
        let connectivity = Connectivity::default();
        assert_eq!(
            [connectivity.first_failure(), connectivity.first_failure()],
            [true, false]
        );
        connectivity.link_up(Route::Replicate, Side::Own);
        assert!(
            !connectivity.first_failure(),
            "half a connection ends no outage"
        );
        connectivity.link_up(Route::Control, Side::Own);
        assert!(connectivity.first_failure());
    }
}
