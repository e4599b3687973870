//! The witness: the real [`Witness`] on a machine of its own, its faults, and the operator that
//! adds it, replaces it and names preferred leaders.
//!
//! A witness syncs before it responds. So a crash between the two is the loss of a message.

use quorate_core::internals::{Initiator, NewRole, add_member, message_type};
use quorate_proto::{peer as wire, storage::PreferredLeaders};
use quorate_raft::{LogPoint, Witness, WitnessState};
use quorate_state::apply::Command;

use super::{Cluster, Event, Phase};
use crate::{
    changes::Change,
    member::{ELECTION_TICKS, MachineState, TICK, WALL_ORIGIN_MILLIS, peer_url},
    network::Nanos,
    plan::{MILLIS, SECONDS},
};

/// How often the operator looks whether the cluster has its witness.
const CHECK_INTERVAL: Nanos = 200 * MILLIS;

pub(super) enum WitnessEvent {
    Tick,
    Restart,
    /// The witness finds that this member refuses connections.
    Stopped(u64),
    /// The operator adds the witness, or sets it up.
    Check,
}

/// The disk and the process of the witness.
#[derive(Default)]
pub(super) struct WitnessMachine {
    saved: WitnessState,
    process: Option<Witness>,
}

impl Cluster {
    /// The position of the witness's machine, in runs that have one.
    pub(super) fn witness_position(&self) -> Option<usize> {
        let is_witness = |at: &usize| self.members[*at].state == MachineState::Witness;
        (0..self.members.len()).find(is_witness)
    }

    /// Whether the run has a witness that was never added. Faults wait for that.
    pub(super) fn awaits_first_witness(&self) -> bool {
        self.witness_position()
            .is_some_and(|at| self.members[at].id == 0)
    }

    /// Whether a process runs on this machine.
    pub(super) fn runs(&self, at: usize) -> bool {
        match self.members[at].state {
            MachineState::Witness => self.witness.process.is_some(),
            _ => self.members[at].process.is_some(),
        }
    }

    pub(super) fn witness_event(&mut self, event: WitnessEvent) {
        let at = self.witness_position().expect("the run has a witness");
        let is_awake = self.members[at].paused_until <= self.now;
        let awake = self.witness.process.as_mut().filter(|_| is_awake);
        match event {
            WitnessEvent::Tick => {
                awake.into_iter().for_each(Witness::tick);
                let tick = TICK.as_nanos() as Nanos;
                self.schedule_after(tick, Event::Witness(WitnessEvent::Tick));
            }
            WitnessEvent::Stopped(id) => awake.into_iter().for_each(|it| it.report_stopped(id)),
            WitnessEvent::Restart => self.start_witness(at),
            WitnessEvent::Check => {
                self.keep_witness(at);
                if self.phase == Phase::Healed {
                    self.end_preference();
                }
                self.schedule_after(CHECK_INTERVAL, Event::Witness(WitnessEvent::Check));
            }
        }
    }

    /// Delivers a message to the machine of the witness, and sends the response.
    pub(super) fn witness_receives(&mut self, at: usize, message: &wire::Message) {
        let is_addressed = self.members[at].id == message.to;
        let Some(witness) = self.witness.process.as_mut().filter(|_| is_addressed) else {
            return;
        };
        let wall_origin = WALL_ORIGIN_MILLIS + self.members[at].time.wall_ahead_millis;
        witness.unix_millis = wall_origin.cast_unsigned() + self.now / MILLIS;
        let stepped = witness.step(message);
        if witness.state() != self.witness.saved && self.stalled_until[at] > self.now {
            // It handles no further input until the sync ends.
            self.members[at].paused_until = self.stalled_until[at];
            return;
        }
        self.witness.saved = witness.state();
        match stepped {
            Ok(response) => response.into_iter().for_each(|it| self.send(at, it)),
            Err(outdated) => self.finding(format!("the witness stops: {outdated}")),
        }
    }

    /// Checks that a message to the witness has no data, and notes what the run has covered.
    pub(super) fn check_message_to_witness(&mut self, from: usize, message: &wire::Message) {
        if !message.entries.is_empty() || message.r#type == message_type::SNAPSHOT {
            self.finding(format!("the witness is sent data: {message:?}"));
        }
        let sender = self.members[from].process.as_ref();
        let status = sender.map(|process| process.assembly.server.node.status());
        if status.is_some_and(|it| it.is_stale) {
            self.trace.record(self.now, "stale member campaigns", &[]);
        }
    }

    /// Injects a fault that concerns the witness or the preferred leaders, and describes it.
    pub(super) fn witness_fault(&mut self) -> String {
        let at = self.witness_position().expect("the run has a witness");
        let member = self.victim();
        match self.fault_random.below(10) {
            0..=3 => {
                self.crash_witness(at);
                "the witness crashes".into()
            }
            4..=5 => {
                let pause = self.fault_random.skewed(20 * MILLIS..3 * SECONDS);
                self.members[at].paused_until = self.now + pause;
                format!("the witness is paused for {} ms", pause / MILLIS)
            }
            6 => {
                let removal = Change::Remove(self.members[at].id);
                self.ask_without_waiting(member, removal);
                format!("member {} is told to remove the witness", member + 1)
            }
            _ => self.prefer_leader(member),
        }
    }

    pub(super) fn witness_mark(&self) -> LogPoint {
        self.witness.saved.mark
    }

    pub(super) fn kill_witness(&mut self, at: usize) {
        self.trace.record(self.now, "witness crashes", &[]);
        self.witness.process = None;
        self.members[at].paused_until = 0;
        self.report_stopped(at);
        self.refresh_links();
    }

    /// Kills the witness, and starts it again later.
    pub(super) fn crash_witness(&mut self, at: usize) {
        self.kill_witness(at);
        let delay = self.random.skewed(self.plan.restart.clone());
        self.schedule_after(delay, Event::Witness(WitnessEvent::Restart));
    }

    pub(super) fn start_witness(&mut self, at: usize) {
        let id = self.members[at].id;
        if id != 0 && self.witness.process.is_none() {
            self.witness.process = Some(Witness::new(id, ELECTION_TICKS, self.witness.saved));
            self.refresh_links();
        }
    }

    /// Sets up a witness that was added, with an empty disk. If there is none, asks for one.
    fn keep_witness(&mut self, at: usize) {
        match self.recorder.configurations.newest().witness() {
            Some(id) if id == self.members[at].id => {}
            Some(id) => {
                self.trace.record(self.now, "witness set up", &[id]);
                self.members[at].id = id;
                self.witness = WitnessMachine::default();
                self.start_witness(at);
            }
            None if self.phase == Phase::Faults => {
                let asked = self.random.pick(&self.in_use());
                self.add_remote(asked, peer_url(at), NewRole::Witness);
            }
            None => {}
        }
    }

    /// Asks a member to add a witness or a standby.
    pub(super) fn add_remote(&mut self, asked: usize, peer_url: String, role: NewRole) {
        self.members[asked].set_clocks(&self.member_options, self.now);
        let process = self.members[asked].process.as_mut();
        if let Some(process) = process.filter(|it| it.serves_clients()) {
            let server = process.assembly.server.clone();
            let adding =
                async move { add_member(&server, vec![peer_url], role, Initiator::Own).await };
            // The next check shows the outcome.
            process.pool.spawn(async { drop(adding.await) });
            self.settle(asked);
        }
    }

    fn ask_without_waiting(&mut self, asked: usize, change: Change) {
        self.members[asked].set_clocks(&self.member_options, self.now);
        if let Some(process) = &mut self.members[asked].process {
            let sending = change.send(process.assembly.server.clone(), process.cluster.clone());
            process.pool.spawn(async { drop(sending.await) });
            self.settle(asked);
        }
    }

    fn prefer_leader(&mut self, asked: usize) -> String {
        let preferred = self.fault_random.pick(&self.in_use());
        let names = vec![format!("m{:x}", self.members[preferred].id)];
        let text = format!("member {} is told to prefer {names:?}", asked + 1);
        self.propose_preference(asked, names);
        text
    }

    /// A late transfer would give all leases their full time again, and the run would not end.
    fn end_preference(&mut self) {
        let Some(leader) = self.leader() else { return };
        let process = self.members[leader].process.as_ref();
        let state = &process.expect("a leader runs").assembly.server.state;
        if !state.members.read().preferred_leaders().is_empty() {
            self.propose_preference(leader, Vec::new());
        }
    }

    fn propose_preference(&mut self, asked: usize, names: Vec<String>) {
        self.members[asked].set_clocks(&self.member_options, self.now);
        if let Some(process) = &mut self.members[asked].process {
            process.propose(Command::PreferLeaders(PreferredLeaders { names }));
            self.settle(asked);
        }
    }
}
