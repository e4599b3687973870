//! Gives each state of a member a number, and remembers where each input leads.
//!
//! A model checker copies states, and a node cannot be copied. But it is deterministic, so the
//! inputs that have led to a state can be replayed. That happens once for each state and input.

use std::{
    collections::HashMap,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use prost::Message;
use quorate_proto::peer as wire;

use super::{
    Bug,
    member::{Applied, Facts, Input, Member},
};

/// The result of one input.
pub(super) struct Transition {
    pub state: u32,
    /// The receiver and the number of each message that was sent.
    pub sent: Vec<(u64, u32)>,
    pub applied: Vec<Applied>,
    pub sends_entries_to_witness: bool,
}

struct Known {
    id: u64,
    facts: Facts,
    /// The state and the input by which this one was first reached.
    origin: Option<(u32, Input)>,
}

/// All states, messages and transitions that were seen. The first three states are the initial ones.
pub(super) struct Replay {
    voters: [u64; 3],
    bug: Option<Bug>,
    states: Vec<Known>,
    by_fingerprint: HashMap<u64, u32>,
    messages: Vec<wire::Message>,
    by_encoding: HashMap<Vec<u8>, u32>,
    /// `None` if the member stops with a fault.
    transitions: HashMap<(u32, Input), Option<Arc<Transition>>>,
}

impl Replay {
    pub(super) fn new(voters: [u64; 3], bug: Option<Bug>) -> Self {
        let initial = |id| Known {
            id,
            facts: Member::new(id, voters, bug).facts(),
            origin: None,
        };
        Self {
            voters,
            bug,
            states: voters.map(initial).into(),
            by_fingerprint: HashMap::new(),
            messages: Vec::new(),
            by_encoding: HashMap::new(),
            transitions: HashMap::new(),
        }
    }

    pub(super) fn facts(&self, state: u32) -> Facts {
        self.states[state as usize].facts
    }

    /// Returns what `input` does in `state`, or `None` if the member stops with a fault.
    pub(super) fn step(&mut self, state: u32, input: Input) -> Option<Arc<Transition>> {
        if let Some(known) = self.transitions.get(&(state, input)) {
            return known.clone();
        }
        let transition = self.run(state, input).map(Arc::new);
        self.transitions.insert((state, input), transition.clone());
        transition
    }

    fn run(&mut self, state: u32, input: Input) -> Option<Transition> {
        let mut member = self.rebuild(state);
        let handling = AssertUnwindSafe(|| member.handle(input, self.message_of(input)));
        let output = catch_unwind(handling).ok()?;
        let has_data =
            |it: &wire::Message| quorate_proto::is_witness(it.to) && !it.entries.is_empty();
        let fresh = self.states.len() as u32;
        let next = *self
            .by_fingerprint
            .entry(member.fingerprint())
            .or_insert(fresh);
        if next == fresh {
            self.states.push(Known {
                id: self.states[state as usize].id,
                facts: member.facts(),
                origin: Some((state, input)),
            });
        }
        Some(Transition {
            state: next,
            sends_entries_to_witness: output.sent.iter().any(has_data),
            sent: output
                .sent
                .into_iter()
                .map(|it| (it.to, self.number_of(it)))
                .collect(),
            applied: output.applied,
        })
    }

    fn rebuild(&self, state: u32) -> Member {
        let known = &self.states[state as usize];
        let Some((before, input)) = known.origin else {
            return Member::new(known.id, self.voters, self.bug);
        };
        let mut member = self.rebuild(before);
        member.handle(input, self.message_of(input));
        member
    }

    fn message_of(&self, input: Input) -> Option<wire::Message> {
        match input {
            Input::Receive(number) => Some(self.messages[number as usize].clone()),
            _ => None,
        }
    }

    fn number_of(&mut self, message: wire::Message) -> u32 {
        let fresh = self.messages.len() as u32;
        let number = *self
            .by_encoding
            .entry(message.encode_to_vec())
            .or_insert(fresh);
        if number == fresh {
            self.messages.push(message);
        }
        number
    }
}
