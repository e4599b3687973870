//! The cluster: its actions, their bounds, and the invariants.
//!
//! Each link delivers in order, like TCP, but after any delay. Members are given by their position.

mod rollbacks;

use parking_lot::Mutex;
use quorate_proto::{MemberKind, is_witness};
use quorate_raft::LogPoint;
use stateright::{Model, Property};

use super::{
    Bug,
    member::{Applied, Facts, Input, START},
    replay::Replay,
};

/// The id of the proposal that must be committed before a repair.
const ALARM: u64 = 100;

/// How often each event may happen in one run. Deliveries and syncs have no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Bounds {
    pub proposals: u8,
    pub resends: u8,
    /// A member gives up its leader and campaigns, or a leader gives up a follower.
    pub suspicions: u8,
    /// A leader steps down, and tells the others.
    pub resignations: u8,
    pub crashes: u8,
    pub lost_messages: u8,
    pub flushes: u8,
    pub repairs: u8,
    /// After a rollback, a leader that has got no response asks a follower for its log again.
    pub repeated_probes: u8,
    /// Two disks are put back after the first proposal. Syncs take no time.
    pub has_rollback: bool,
    /// Two lasting faults: the first leader syncs nothing, and is cut off from the second member.
    pub leader_loses_disk_and_link: bool,
}

/// One step of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// The oldest message from the first member to the second arrives.
    Deliver(usize, usize),
    Lose(usize, usize),
    At(usize, Input),
    /// The leader has stopped or seems to, for this member and for the witness.
    Timeout(usize),
    /// The member stops, because its disk is damaged.
    Damage(usize),
    /// This member helps with the repair, and proposes [`ALARM`].
    Help(usize),
    /// These members start on the copies of their disks whose logs end here.
    RollBack([usize; 2], LogPoint),
    /// This leader probes the member that was not put back again.
    RepeatProbe(usize),
}

/// Why a run is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Violation {
    TwoLeadersInOneTerm,
    /// Two members have applied different entries at one index.
    Diverged,
    AppliedTwice,
    /// A member has stopped, because an assertion of the real code has failed.
    MemberStopped,
    WitnessGotEntries,
    /// The mark keeps a full member from being elected, although none was suspected.
    NeedlessMark,
    /// A member has lost an entry that it knew to be committed, or takes another one for it.
    Overwritten,
    /// A fork is reported without a rollback.
    Forked,
    /// Two members have applied different entries at one index, and would still get a link.
    MissedFork,
}

/// The steps of a repair.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Repair {
    damaged: Option<usize>,
    helper: Option<usize>,
}

/// The state of the whole cluster.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct State {
    /// The numbers of the members' states in [`Replay`].
    members: [u32; 3],
    /// Sender, receiver and number of each message. They are sorted by link, and then by age.
    network: Vec<(u8, u8, u32)>,
    left: Bounds,
    repair: Repair,
    rolled_back: [bool; 3],
    /// After a rollback, the run ends when a member notices that and stops.
    is_over: bool,
    /// The entries that any member has applied, after [`START`].
    decided: Vec<Applied>,
    /// The terms that have had a leader, each with that leader.
    leaders: Vec<(u64, u8)>,
    pub violation: Option<Violation>,
}

/// The model of a cluster in which the first member leads at the start.
pub(super) struct Cluster {
    voters: [u64; 3],
    bounds: Bounds,
    bug: Option<Bug>,
    replay: Mutex<Replay>,
}

impl Cluster {
    /// The third member is of the kind `third`.
    pub(super) fn new(third: MemberKind, bounds: Bounds, bug: Option<Bug>) -> Self {
        let voters = [1, 2, third.id_from(3)];
        Self {
            voters,
            bounds,
            bug,
            replay: Mutex::new(Replay::new(voters, bug)),
        }
    }

    fn facts(&self, state: &State) -> [Facts; 3] {
        let replay = self.replay.lock();
        state.members.map(|member| replay.facts(member))
    }

    fn position_of(&self, id: u64) -> usize {
        self.voters.iter().position(|it| *it == id).unwrap()
    }

    fn has_witness(&self) -> bool {
        is_witness(self.voters[2])
    }

    /// Adds the actions that need no budget: deliveries and syncs.
    fn add_progress(&self, state: &State, actions: &mut Vec<Action>) {
        let has_faults = state.left.leader_loses_disk_and_link;
        for link in state.network.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)) {
            let (from, to) = (link[0].0.into(), link[0].1.into());
            let is_cut = has_faults && matches!((from, to), (0, 1) | (1, 0));
            if !is_cut {
                actions.push(Action::Deliver(from, to));
            }
        }
        for (at, facts) in self.facts(state).iter().enumerate() {
            let is_stalled = has_faults && at == 0;
            if facts.has_unsynced_writes && !is_stalled && state.repair.damaged != Some(at) {
                actions.push(Action::At(at, Input::Sync));
            }
        }
    }

    /// Adds the actions of one running full member that need a budget.
    fn add_events(&self, state: &State, at: usize, facts: Facts, actions: &mut Vec<Action>) {
        let left = state.left;
        let mut allow = |is_allowed: bool, action| actions.extend(is_allowed.then_some(action));
        // Members 2 and 3 are alike at the start, so the clients use only the first two.
        let propose = Input::Propose(left.proposals.into());
        allow(left.proposals > 0 && at < 2, Action::At(at, propose));
        allow(
            left.resends > 0 && facts.may_resend,
            Action::At(at, Input::Resend),
        );
        allow(
            left.flushes > 0 && facts.may_flush,
            Action::At(at, Input::Flush),
        );
        allow(left.suspicions > 0 && !facts.leads, Action::Timeout(at));
        allow(
            left.resignations > 0 && facts.leads,
            Action::At(at, Input::StepDown),
        );
        if self.has_witness() && facts.leads {
            let follower = Input::Suspect(self.voters[1 - at]);
            allow(left.suspicions > 0, Action::At(at, follower));
        }
        match state.repair {
            Repair { damaged: None, .. } => allow(left.repairs > 0, Action::Damage(at)),
            Repair { helper: None, .. } => allow(true, Action::Help(at)),
            Repair {
                damaged: Some(damaged),
                helper: Some(helper),
            } => {
                let is_alarm =
                    |it: &Applied| it.proposal == ALARM && it.point.index <= facts.applied.index;
                let is_new_enough = state.decided.iter().any(is_alarm)
                    || self.bug == Some(Bug::RepairsFromOldSnapshot);
                allow(
                    helper == at && is_new_enough,
                    Action::At(damaged, Input::Repair(facts.applied)),
                );
            }
        }
    }

    /// Gives an input to a member, and checks what follows from it.
    fn give(&self, state: &mut State, at: usize, input: Input) {
        let mut replay = self.replay.lock();
        let before = state.members[at];
        let Some(transition) = replay.step(before, input) else {
            if state.rolled_back[at] {
                state.is_over = true;
            } else {
                state.violation = Some(Violation::MemberStopped);
            }
            return;
        };
        state.members[at] = transition.state;
        for &(to, number) in &transition.sent {
            let to = self.position_of(to);
            if state.repair.damaged != Some(to) {
                let link = (at as u8, to as u8);
                let end = state.network.partition_point(|it| (it.0, it.1) <= link);
                state.network.insert(end, (link.0, link.1, number));
            }
        }
        let facts = replay.facts(transition.state);
        // Raft's own promises end with a rollback.
        if !state.has_rollback() {
            if facts.leads {
                state.record_leader(facts.term, at as u8);
            }
            for applied in &transition.applied {
                state.record_applied(*applied);
            }
        }
        let of_histories = self.check_histories(&replay, state, (at, before), &transition);
        state.violation = state.violation.or(of_histories);
        if transition.sends_entries_to_witness {
            state.violation = Some(Violation::WitnessGotEntries);
        }
        state.is_over |= facts.has_met_fork;
        drop(replay);
        if self.bounds.has_rollback && facts.has_unsynced_writes {
            self.give(state, at, Input::Sync);
        }
    }

    /// Lets `at` campaign. The election timeout passes for the witness too, and for the followers
    /// of a member that has restarted, through the real code.
    fn time_out(&self, state: &mut State, at: usize) {
        let facts = self.facts(state);
        match facts[at].leader {
            0 => self.give(state, at, Input::Campaign),
            leader => self.give(state, at, Input::Suspect(leader)),
        }
        // A leader that still reaches the witness keeps it, until it steps down.
        let hears_leader = self.bounds.leader_loses_disk_and_link;
        if self.has_witness() && facts[2].leader != 0 && !hears_leader {
            self.give(state, 2, Input::Suspect(facts[2].leader));
        }
    }

    /// Checks that the witness excludes no full member in a run without suspicions.
    fn check_mark(&self, state: &mut State) {
        let order = |point: LogPoint| (point.term, point.index);
        let [first, second, mark] = self.facts(state).map(|it| order(it.durable));
        let was_calm = state.left.suspicions == self.bounds.suspicions
            && state.left.resignations == self.bounds.resignations
            && state.left.repairs == self.bounds.repairs;
        if self.has_witness() && was_calm && mark > first.min(second) {
            state.violation = Some(Violation::NeedlessMark);
        }
    }
}

impl State {
    fn take_message(&mut self, from: usize, to: usize) -> u32 {
        let is_on_link = |it: &(u8, u8, u32)| (it.0, it.1) == (from as u8, to as u8);
        let oldest = self.network.iter().position(is_on_link).unwrap();
        self.network.remove(oldest).2
    }

    fn record_leader(&mut self, term: u64, member: u8) {
        match self.leaders.binary_search_by_key(&term, |it| it.0) {
            Ok(at) if self.leaders[at].1 == member => {}
            Ok(_) => self.violation = Some(Violation::TwoLeadersInOneTerm),
            Err(at) => self.leaders.insert(at, (term, member)),
        }
    }

    fn record_applied(&mut self, applied: Applied) {
        let is_repeated = |it: &Applied| it.proposal == applied.proposal && it.proposal != 0;
        match self
            .decided
            .get((applied.point.index - START.index - 1) as usize)
        {
            Some(decided) if *decided == applied => {}
            Some(_) => self.violation = Some(Violation::Diverged),
            None if self.decided.iter().any(is_repeated) => {
                self.violation = Some(Violation::AppliedTwice);
            }
            None => self.decided.push(applied),
        }
    }

    /// Whether a proposal of a client was committed by a later leader than the first.
    fn has_commit_after_election(&self) -> bool {
        let first_term = self.leaders[0].0;
        let is_later = |it: &Applied| it.point.term > first_term && it.proposal != 0;
        self.decided.iter().any(is_later)
    }
}

impl Model for Cluster {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut state = State {
            members: [0, 1, 2],
            network: Vec::new(),
            left: Bounds::default(),
            repair: Repair::default(),
            rolled_back: [false; 3],
            is_over: false,
            decided: Vec::new(),
            leaders: Vec::new(),
            violation: None,
        };
        self.give(&mut state, 0, Input::Campaign);
        loop {
            let mut actions = Vec::new();
            self.add_progress(&state, &mut actions);
            match actions.first() {
                Some(action) => state = self.next_state(&state, *action).unwrap(),
                None => break,
            }
        }
        state.left = self.bounds;
        vec![state]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.violation.is_some() || state.is_over {
            return;
        }
        self.add_progress(state, actions);
        if state.has_rollback() {
            return self.add_events_after_rollback(state, actions);
        }
        if self.bounds.has_rollback {
            return self.add_rollbacks(state, actions);
        }
        if state.left.lost_messages > 0 {
            for action in actions.clone() {
                if let Action::Deliver(from, to) = action {
                    actions.push(Action::Lose(from, to));
                }
            }
        }
        for (at, facts) in self.facts(state).into_iter().enumerate() {
            if state.repair.damaged == Some(at) {
                continue;
            }
            if state.left.crashes > 0 {
                actions.push(Action::At(at, Input::Crash));
            }
            if !is_witness(self.voters[at]) {
                self.add_events(state, at, facts, actions);
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut state = state.clone();
        match action {
            Action::Deliver(from, to) => {
                let number = state.take_message(from, to);
                self.give(&mut state, to, Input::Receive(number));
            }
            Action::Lose(from, to) => {
                state.left.lost_messages -= 1;
                state.take_message(from, to);
            }
            Action::Timeout(at) => {
                state.left.suspicions -= 1;
                self.time_out(&mut state, at);
            }
            Action::Damage(at) => {
                state.left.repairs -= 1;
                state.repair.damaged = Some(at);
                state.network.retain(|it| usize::from(it.1) != at);
            }
            Action::Help(at) => {
                state.repair.helper = Some(at);
                self.give(&mut state, at, Input::Propose(ALARM));
            }
            Action::RepeatProbe(at) => self.repeat_probe(&mut state, at),
            Action::RollBack(victims, copy) => self.roll_back(&mut state, victims, copy),
            Action::At(at, input) => {
                match input {
                    Input::Propose(_) => state.left.proposals -= 1,
                    Input::Resend => state.left.resends -= 1,
                    Input::Flush => state.left.flushes -= 1,
                    Input::Suspect(_) => state.left.suspicions -= 1,
                    Input::StepDown => state.left.resignations -= 1,
                    Input::Crash => state.left.crashes -= 1,
                    Input::Repair(_) => state.repair = Repair::default(),
                    Input::Receive(_)
                    | Input::Sync
                    | Input::Campaign
                    | Input::Tick
                    | Input::Unreachable(_)
                    | Input::RollBack(_) => {}
                }
                self.give(&mut state, at, input);
            }
        }
        self.check_mark(&mut state);
        Some(state)
    }

    /// The properties with `sometimes` prove that the bounds leave room for each mechanism.
    fn properties(&self) -> Vec<Property<Self>> {
        let mut properties = vec![Property::always("no violation", |_, state: &State| {
            state.violation.is_none()
        })];
        let mut expect = |is_expected: bool, name, condition: fn(&Self, &State) -> bool| {
            properties.extend(is_expected.then(|| Property::sometimes(name, condition)));
        };
        let Bounds {
            proposals,
            suspicions,
            repairs,
            has_rollback,
            ..
        } = self.bounds;
        let may_elect =
            suspicions > 0 && (self.has_witness() || self.bounds.crashes + suspicions > 1);
        expect(
            may_elect && proposals > 0,
            "a new leader commits",
            |_, state| state.has_commit_after_election(),
        );
        expect(
            proposals > 0 && !self.has_witness() && !has_rollback,
            "an entry is applied before its sync",
            |cluster, state| {
                let facts = cluster.facts(state);
                facts.iter().any(|it| it.applied.index > it.durable.index)
            },
        );
        expect(repairs > 0, "a member is repaired", |_, state| {
            state.left.repairs == 0 && state.repair.damaged.is_none()
        });
        expect(
            self.has_witness() && suspicions > 1,
            "a member is stale",
            |cluster, state| cluster.facts(state).iter().any(|it| it.is_stale),
        );
        expect(has_rollback, "a member meets a fork", |cluster, state| {
            cluster.facts(state).iter().any(|it| it.has_met_fork)
        });
        properties
    }
}
