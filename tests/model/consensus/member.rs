//! One member: the real state machine, and a disk that syncs when it is told to.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
};

use bytes::Bytes;
use quorate_peer::message_type::PROPOSE;
use quorate_proto::{is_witness, peer as wire};
use quorate_raft::{
    APPEND_BYTES_MAX, AppliedState, Committed, Configuration, HardState, LogEntry, LogPoint,
    LogStore, LogWrite, Node, NodeOptions, Role, Witness, WitnessState, is_logged,
    memory_log::MemoryLog, recover, start_after_repair,
};
use quorate_server::consensus::node_loop::in_flight::{InFlight, Sent};
use quorate_state::apply::{Command, Proposal};

use super::Bug;

/// The position at which all logs begin.
pub(super) const START: LogPoint = LogPoint { index: 1, term: 1 };
const ELECTION_TICKS: usize = 10;

/// Something that happens to one member. A message is given by its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Input {
    Receive(u32),
    /// All waiting writes of the log become durable.
    Sync,
    /// The applied entries become the durable state.
    Flush,
    /// A client makes the proposal with this id.
    Propose(u64),
    /// The proposals in flight are sent again.
    Resend,
    /// The member believes that this other one has stopped, rightly or not.
    Suspect(u64),
    Campaign,
    /// A leader finds that it can commit nothing, rightly or not.
    StepDown,
    /// The member loses all that is not durable, and starts again.
    Crash,
    /// The member loses its whole disk, and starts from a snapshot at this position.
    Repair(LogPoint),
    /// The member starts on the copy of its disk from the time when its log ended here.
    RollBack(LogPoint),
    /// The link to this other member has ended.
    Unreachable(u64),
    /// One heartbeat interval passes.
    Tick,
}

/// An entry that a member has applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Applied {
    pub point: LogPoint,
    /// The id of its proposal, or 0 for the first entry of a leader.
    pub proposal: u64,
}

/// What an input causes outside the member.
#[derive(Default)]
pub(super) struct Output {
    pub sent: Vec<wire::Message>,
    pub applied: Vec<Applied>,
}

/// What the cluster may know about the state of a member.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Facts {
    pub term: u64,
    pub leader: u64,
    pub leads: bool,
    pub is_stale: bool,
    pub has_met_fork: bool,
    pub applied: LogPoint,
    /// The last entry of the durable log, or the mark of a witness.
    pub durable: LogPoint,
    pub has_unsynced_writes: bool,
    pub may_flush: bool,
    pub may_resend: bool,
}

/// A full member or a witness.
pub(super) enum Member {
    Full(Box<FullMember>),
    Witness(u64, Witness, Option<Bug>),
}

impl Member {
    /// Starts the member `id` of a new cluster.
    pub(super) fn new(id: u64, voters: [u64; 3], bug: Option<Bug>) -> Self {
        if is_witness(id) {
            let witness = Witness::new(id, ELECTION_TICKS, WitnessState::default());
            return Self::Witness(id, witness, bug);
        }
        let configuration = Configuration {
            voters: voters.to_vec(),
            ..Configuration::default()
        };
        let state = AppliedState {
            index: START.index,
            term: START.term,
            configuration,
            ..AppliedState::default()
        };
        let log = committed_log(Vec::new(), START, 0);
        Self::Full(Box::new(FullMember::start(id, 0, log, state, bug)))
    }

    /// Processes an input. `message` is that of [`Input::Receive`]. Panics if the member stops.
    pub(super) fn handle(&mut self, input: Input, message: Option<wire::Message>) -> Output {
        let (id, witness, bug) = match self {
            Self::Full(member) => return member.handle(input, message),
            Self::Witness(id, witness, bug) => (*id, witness, *bug),
        };
        let mut output = Output::default();
        match input {
            // A witness syncs before it responds, so a crash in between is a lost message.
            Input::Receive(_) => output.sent.extend(witness.step(&message.unwrap()).unwrap()),
            Input::Suspect(member) => witness.report_stopped(member),
            Input::Crash => {
                let mut state = witness.state();
                match bug {
                    Some(Bug::ForgetsMark) => state.mark = LogPoint::default(),
                    Some(Bug::ForgetsVote) => state.vote = 0,
                    _ => {}
                }
                *witness = Witness::new(id, ELECTION_TICKS, state);
            }
            _ => unreachable!("a witness gets no {input:?}"),
        }
        output
    }

    pub(super) fn facts(&self) -> Facts {
        match self {
            Self::Full(member) => member.facts(),
            Self::Witness(_, witness, _) => Facts {
                term: witness.state().term,
                leader: witness.leader(),
                durable: witness.state().mark,
                ..Facts::default()
            },
        }
    }

    /// Returns the durable entries.
    pub(super) fn log(&self) -> Vec<Applied> {
        let Self::Full(member) = self else {
            return Vec::new();
        };
        let describe = |LogEntry {
                            index, term, data, ..
                        }| Applied {
            point: LogPoint { index, term },
            proposal: Proposal::id_of(&data).unwrap_or(0),
        };
        member.log.all().into_iter().map(describe).collect()
    }

    /// Returns the history that the member reports when it opens a link.
    pub(super) fn history(&self) -> wire::LogHistory {
        match self {
            Self::Full(member) => member.node.history().into(),
            Self::Witness(..) => wire::LogHistory::default(),
        }
    }

    /// Returns a hash that is equal for states with equal behaviour.
    pub(super) fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        match self {
            Self::Full(member) => member.hash(&mut hasher),
            Self::Witness(_, witness, _) => witness.hash(&mut hasher),
        }
        hasher.finish()
    }
}

/// A node, with the part of the node loop that proposes, applies and flushes.
pub(super) struct FullMember {
    id: u64,
    starts: u64,
    bug: Option<Bug>,
    node: Node,
    log: Arc<MemoryLog>,
    unsynced: Vec<LogWrite>,
    applied: AppliedState,
    flushed: AppliedState,
    /// The ids of the proposals that wait for a leader.
    queued: Vec<u64>,
    in_flight: InFlight,
    next_number: u64,
}

impl FullMember {
    fn start(
        id: u64,
        starts: u64,
        log: Arc<MemoryLog>,
        flushed: AppliedState,
        bug: Option<Bug>,
    ) -> Self {
        let state = recover(&*log, &flushed).unwrap();
        let options = NodeOptions {
            id,
            election_ticks: ELECTION_TICKS,
            election_seed: id,
            pre_vote: true,
            start_nonce: starts,
            window_bytes_max: usize::MAX,
            append_bytes_max: APPEND_BYTES_MAX,
            cut_entries_min: u64::MAX,
            kept_bytes_max: u64::MAX,
        };
        Self {
            id,
            starts,
            bug,
            node: Node::new(options, log.clone(), &state, flushed.clone())
                .expect("the log is in memory"),
            log,
            unsynced: Vec::new(),
            applied: flushed.clone(),
            flushed,
            queued: Vec::new(),
            in_flight: InFlight::default(),
            next_number: 1,
        }
    }

    fn handle(&mut self, input: Input, message: Option<wire::Message>) -> Output {
        match input {
            Input::Receive(_) => self.receive(message.unwrap()),
            Input::Sync => self.sync(),
            Input::Flush => self.flushed = self.applied.clone(),
            Input::Propose(id) => self.queued.push(id),
            Input::Resend => self.resend(),
            Input::Suspect(member) => self.node.report_stopped(member),
            Input::Campaign => self.node.campaign(),
            Input::StepDown => self.node.step_down(),
            Input::Unreachable(member) => self.node.report_unreachable(member),
            Input::Tick => self.node.tick(),
            Input::RollBack(last) => self.roll_back(last),
            Input::Crash => self.restart(Arc::clone(&self.log)),
            Input::Repair(point) => {
                let log = Arc::new(MemoryLog::default());
                (self.flushed.index, self.flushed.term) = (point.index, point.term);
                start_after_repair(&*log, &self.flushed, self.id).unwrap();
                self.restart(log);
            }
        }
        let mut output = Output::default();
        self.carry_out_effects(&mut output);
        self.offer_queued();
        self.carry_out_effects(&mut output);
        output
    }

    fn restart(&mut self, log: Arc<MemoryLog>) {
        let flushed = self.flushed.clone();
        *self = Self::start(self.id, self.starts + 1, log, flushed, self.bug);
    }

    fn roll_back(&mut self, last: LogPoint) {
        let mut entries = self.log.all();
        entries.retain(|entry| entry.index <= last.index);
        let HardState { term, vote, .. } = self.log.state().unwrap().hard_state;
        let vote = if term == last.term { vote } else { 0 };
        self.restart(committed_log(entries, last, vote));
    }

    fn receive(&mut self, mut message: wire::Message) {
        match (self.bug, &mut message.history) {
            (Some(Bug::IgnoresHistory), history) => *history = None,
            (Some(Bug::DropsChecksums), Some(history)) => {
                history.terms.iter_mut().for_each(|term| term.checksum = 0);
            }
            _ => {}
        }
        if message.r#type == PROPOSE && self.bug == Some(Bug::IgnoresBinding) {
            message.term = self.node.status().term;
        }
        let forwarded = self.node.step(message);
        self.node.propose(&forwarded).unwrap();
    }

    fn sync(&mut self) {
        let writes = std::mem::take(&mut self.unsynced);
        self.log.write(&writes).unwrap();
        self.node.persisted(writes.last().unwrap().number);
    }

    fn resend(&mut self) {
        let term = self.node.status().term;
        let shift = u64::from(self.bug == Some(Bug::RenumbersProposals)) * self.next_number;
        let bound = self.in_flight.bound_to(term);
        self.node
            .forward(bound.map(|(it, data)| (it + shift, data)));
    }

    /// Gives the queued proposals to the leader, bound to its term.
    fn offer_queued(&mut self) {
        let status = self.node.status();
        if status.leader == 0 {
            return;
        }
        for id in std::mem::take(&mut self.queued) {
            let data = encode(id);
            if status.role == Role::Leader {
                self.node.propose(std::slice::from_ref(&data)).unwrap();
            } else {
                let numbered = (self.next_number, data.clone());
                self.node.forward(std::iter::once(numbered));
            }
            self.in_flight.add(Sent {
                id,
                data,
                deadline: quorate_runtime::clock::now(),
                term: status.term,
                number: Some(self.next_number),
            });
            self.next_number += 1;
        }
    }

    fn carry_out_effects(&mut self, output: &mut Output) {
        while let Some(effects) = self.node.poll() {
            assert_eq!(effects.install_snapshot, None, "no log is cut");
            output.sent.extend(effects.send);
            if let Some(write) = effects.write {
                if self.bug == Some(Bug::SkipsSync) {
                    self.node.persisted(write.number);
                }
                self.unsynced.push(write);
            }
            let lost = self.in_flight.committed(&effects.committed);
            self.queued.extend(lost.iter().map(|sent| sent.id));
            for entry in &effects.committed {
                output.applied.push(self.apply(entry));
            }
        }
    }

    fn apply(&mut self, entry: &Committed) -> Applied {
        assert_eq!(entry.index, self.applied.index + 1);
        (self.applied.index, self.applied.term) = (entry.index, entry.term);
        self.node.applied(entry.index);
        Applied {
            point: self.applied.point(),
            proposal: Proposal::id_of(&entry.data).unwrap_or(0),
        }
    }

    fn facts(&self) -> Facts {
        let status = self.node.status();
        let is_logged = is_logged(&*self.log, self.applied.point()).unwrap();
        let is_flush_allowed = is_logged || self.bug == Some(Bug::FlushesUnlogged);
        let follows = status.leader != 0 && status.role != Role::Leader;
        Facts {
            term: status.term,
            leader: status.leader,
            leads: status.role == Role::Leader,
            is_stale: status.is_stale,
            has_met_fork: self.node.fork().is_some(),
            applied: self.applied.point(),
            durable: self.log.state().unwrap().last,
            has_unsynced_writes: !self.unsynced.is_empty(),
            may_flush: self.applied != self.flushed && is_flush_allowed,
            may_resend: follows && self.in_flight.bound_to(status.term).next().is_some(),
        }
    }

    fn hash(&self, hasher: &mut DefaultHasher) {
        self.node.fingerprint(hasher);
        let state = self.log.state().unwrap();
        let HardState { term, vote, commit } = state.hard_state;
        (self.id, self.starts, state.start, term, vote, commit).hash(hasher);
        (self.applied.index, self.flushed.index).hash(hasher);
        let waiting = self.unsynced.iter().map(|write| write.entries.clone());
        for entries in [self.log.all(), waiting.flatten().collect()] {
            entries.len().hash(hasher);
            for entry in entries {
                (entry.index, entry.term, entry.data).hash(hasher);
            }
        }
        let last_write = self.unsynced.last().and_then(|write| write.hard_state);
        last_write.map(|it| it.commit).hash(hasher);
        (&self.queued, self.next_number, self.node.fork()).hash(hasher);
        for term in START.term..=self.node.status().term {
            let bound: Vec<_> = self.in_flight.bound_to(term).collect();
            bound.hash(hasher);
        }
    }
}

/// Returns a log whose entries end at `last`, with a vote in that term.
fn committed_log(entries: Vec<LogEntry>, last: LogPoint, vote: u64) -> Arc<MemoryLog> {
    let log = Arc::new(MemoryLog::default());
    let write = LogWrite {
        reset: Some(START),
        entries,
        hard_state: Some(HardState {
            term: last.term,
            vote,
            commit: last.index,
        }),
        ..LogWrite::default()
    };
    log.write(&[write]).unwrap();
    log
}

fn encode(id: u64) -> Bytes {
    let proposal = Proposal::new(id, Command::Nothing);
    proposal.encode()
}
