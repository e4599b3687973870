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
use quorate_peer::message_type::APPEND_RESPONSE;
use quorate_proto::peer as wire;
use quorate_raft::{LogPoint, find_fork};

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
    /// The receiver, the term and the index of each acknowledgement of entries.
    pub acknowledged: Vec<(u64, LogPoint)>,
    pub sends_entries_to_witness: bool,
}

struct Known {
    id: u64,
    facts: Facts,
    log: Vec<Applied>,
    history: wire::LogHistory,
    /// The state and the input by which this one was first reached.
    origin: Option<(u32, Input)>,
}

impl Known {
    fn new(id: u64, member: &Member, origin: Option<(u32, Input)>) -> Self {
        Self {
            id,
            facts: member.facts(),
            log: member.log(),
            history: member.history(),
            origin,
        }
    }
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
        let initial = |id| Known::new(id, &Member::new(id, voters, bug), None);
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

    /// Returns the durable entries.
    pub(super) fn log(&self, state: u32) -> &[Applied] {
        &self.states[state as usize].log
    }

    /// Returns the durable entries that the member knows to be committed.
    pub(super) fn committed(&self, state: u32) -> &[Applied] {
        let (log, last) = (self.log(state), self.facts(state).applied.index);
        &log[..log.partition_point(|it| it.point.index <= last)]
    }

    /// Whether two members in these states would refuse a link.
    pub(super) fn finds_fork(&self, one: u32, other: u32) -> bool {
        let history = |state: u32| &self.states[state as usize].history;
        find_fork(history(one), history(other)).is_some()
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
            let id = self.states[state as usize].id;
            self.states
                .push(Known::new(id, &member, Some((state, input))));
        }
        let acknowledgement = |it: &wire::Message| {
            let (index, term) = (it.index, it.term);
            (it.r#type == APPEND_RESPONSE && !it.reject)
                .then_some((it.to, LogPoint { index, term }))
        };
        Some(Transition {
            state: next,
            acknowledged: output.sent.iter().filter_map(acknowledgement).collect(),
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
