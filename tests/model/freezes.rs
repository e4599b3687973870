//! A follower freezes at any point of a write. Its client gives up, and writes through another member.
//!
//! The real [`Freezes`] decides when the write may continue. It cannot be copied, so it is rebuilt
//! from the times at which it was asked. Reading the socket may take many ticks before the write
//! is proposed, and less than one afterwards.

use std::{collections::VecDeque, time::Duration};

use quorate_runtime::clock::now;
use quorate_server::consensus::freezes::{Confirmation, Freezes};
use stateright::{Model, Property};

use crate::{exhaust, find_violation};

const TICK: Duration = Duration::from_millis(100);
const FREEZE_TICKS: u32 = 3;
const TICKS_MAX: u32 = 9;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Frame {
    Write,
    Cancellation,
    /// The answer to the ping of this tick.
    Pong(u32),
}

/// Where the old write is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Place {
    Socket,
    Call,
    Proposed,
    Leader,
    Dropped,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    tick: u32,
    /// The ticks in which the member has read its clock.
    observed: Vec<u32>,
    socket: VecDeque<Frame>,
    /// The tick of the last ping, and of the last one that was answered.
    pinged: Option<u32>,
    confirmed: Option<u32>,
    place: Place,
    has_newer_write: bool,
    is_overtaken: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Tick,
    Freeze { gives_up: bool },
    Read,
    Propose,
    Forward,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Bug {
    /// A ping counts as answered when it is sent.
    PongNotAwaited,
    /// The raft thread forwards its queue at once after a thaw.
    ProposalsNotHeld,
}

struct Thawing(Option<Bug>);

impl State {
    /// Returns whether the connection is confirmed, and whether proposals are held.
    fn ask(&mut self) -> (bool, bool) {
        if self.observed.last() != Some(&self.tick) {
            self.observed.push(self.tick);
        }
        let start = now();
        let freezes = Freezes::new(TICK);
        freezes.expect_ticks(true, start);
        let mut is_held = false;
        for tick in &self.observed {
            is_held = freezes.holds_proposals(start + *tick * TICK);
        }
        let connection = Confirmation::new(start);
        if let Some(tick) = self.confirmed {
            connection.advance(start + tick * TICK);
        }
        let is_confirmed = freezes.is_confirmed(&connection, start + self.tick * TICK);
        (is_confirmed, is_held)
    }

    fn read(&mut self) -> Option<()> {
        match self.socket.pop_front()? {
            Frame::Write => self.place = Place::Call,
            Frame::Cancellation if self.place == Place::Leader => {}
            Frame::Cancellation => self.place = Place::Dropped,
            Frame::Pong(tick) => self.confirmed = Some(tick),
        }
        Some(())
    }
}

impl Model for Thawing {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            tick: 0,
            observed: Vec::new(),
            socket: [Frame::Write].into(),
            pinged: None,
            confirmed: None,
            place: Place::Socket,
            has_newer_write: false,
            is_overtaken: false,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.push(Action::Read);
        if state.tick < TICKS_MAX {
            actions.extend([false, true].map(|gives_up| Action::Freeze { gives_up }));
            if state.socket.is_empty() || matches!(state.place, Place::Socket | Place::Call) {
                actions.push(Action::Tick);
            }
        }
        match state.place {
            Place::Call => actions.push(Action::Propose),
            Place::Proposed => actions.push(Action::Forward),
            Place::Socket | Place::Leader | Place::Dropped => {}
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut state = state.clone();
        match action {
            Action::Tick => {
                state.ask();
                state.tick += 1;
            }
            Action::Freeze { gives_up } => {
                state.tick += FREEZE_TICKS;
                if gives_up && !state.has_newer_write {
                    state.socket.push_back(Frame::Cancellation);
                    state.has_newer_write = true;
                }
            }
            Action::Read => state.read()?,
            Action::Propose if state.ask().0 => state.place = Place::Proposed,
            Action::Propose if self.0 == Some(Bug::PongNotAwaited) => {
                state.confirmed = Some(state.tick);
            }
            Action::Propose => {
                if state.pinged.replace(state.tick) != Some(state.tick) {
                    state.socket.push_back(Frame::Pong(state.tick));
                }
            }
            Action::Forward => {
                let (_, is_held) = state.ask();
                if !is_held || self.0 == Some(Bug::ProposalsNotHeld) {
                    state.place = Place::Leader;
                    state.is_overtaken = state.has_newer_write;
                }
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(
                "the old write overtakes no newer one",
                |_, state: &State| !state.is_overtaken,
            ),
            Property::sometimes("a write survives a freeze", |_, state: &State| {
                state.place == Place::Leader && state.confirmed.is_some()
            }),
        ]
    }
}

#[test]
fn cancelled_write_is_dropped_wherever_the_freeze_finds_it() {
    exhaust(Thawing(None));
}

#[test]
fn planted_bugs_are_found() {
    for bug in [Bug::PongNotAwaited, Bug::ProposalsNotHeld] {
        assert!(find_violation(Thawing(Some(bug))).is_overtaken);
    }
}
