//! Machines: which member runs where, which members are connected, and how removed members learn
//! that they were removed.

use std::sync::Arc;

use quorate_core::internals::Inbound;
use quorate_proto::is_witness;

use super::{Cluster, Event, links::LinkEvent, witness::WitnessEvent};
use crate::{
    member::{MachineState, Process, position_of},
    plan::{MILLIS, SECONDS},
};

impl Cluster {
    /// Positions of machines with a member, running or not.
    pub(super) fn in_use(&self) -> Vec<usize> {
        (0..self.members.len())
            .filter(|&at| self.members[at].state == MachineState::Member)
            .collect()
    }

    /// Positions of the members of the newest configuration whose disks are intact.
    pub(super) fn current(&self) -> Vec<usize> {
        let newest = self.recorder.configurations.newest();
        let belongs = |at: &usize| newest.get(self.members[*at].id).is_some();
        self.in_use().into_iter().filter(belongs).collect()
    }

    /// Returns whether the member at this position votes.
    pub(super) fn votes(&self, at: usize) -> bool {
        let member = self
            .recorder
            .configurations
            .newest()
            .get(self.members[at].id);
        self.members[at].state == MachineState::Member
            && member.is_some_and(|member| !member.is_learner)
    }

    /// Replaces what is on a machine with a new member that has an empty disk.
    pub(super) fn set_up(&mut self, at: usize, id: u64, seeds: Vec<(u64, Vec<String>)>) {
        self.crash(at);
        self.transfers.retain(|_, transfer| !transfer.is_of(at));
        self.members[at].join(id, seeds);
        self.trace.record(self.now, "set up", &[at as u64, id]);
        self.trace.log(self.now, || {
            format!("member {id:x} is set up on machine {}", at + 1)
        });
    }

    /// Starts every member of the newest configuration. Sets up those that their operator did not
    /// get to.
    pub(super) fn run_all_members(&mut self) {
        let newest = self.recorder.configurations.newest().clone();
        for member in newest.members.iter().filter(|it| !is_witness(it.id)) {
            let at = member
                .peer_urls
                .first()
                .and_then(|url| position_of(url))
                .expect("machines have URLs of their own");
            if self.members[at].id != member.id {
                let others = newest.members.iter().filter(|other| other.id != member.id);
                let seeds = others
                    .map(|other| (other.id, other.peer_urls.clone()))
                    .collect();
                self.set_up(at, member.id, seeds);
            }
            self.start(at);
        }
    }

    /// Updates which members are connected. Removed members that connect again are notified.
    pub(super) fn refresh_links(&mut self) {
        let mut notices = Vec::new();
        for (at, member) in self.members.iter().enumerate() {
            let Some(process) = &member.process else {
                continue;
            };
            for (other, peer) in self
                .members
                .iter()
                .enumerate()
                .filter(|(other, _)| *other != at)
            {
                let cut = self.network.is_cut(at, other) || self.network.is_cut(other, at);
                let connected = peer.process.as_ref().filter(|_| !cut);
                let since = (self.runs(other) && !cut)
                    .then(|| member.instant(&self.member_options, self.now));
                let anew = process.transport.set_connected(peer.id, since);
                if anew && connected.is_some_and(|peer| peer.assembly.inbound.is_removed(member.id))
                {
                    notices.push((at, peer.id));
                }
            }
        }
        for (at, by) in notices {
            self.notify_removed(at, by);
        }
    }

    /// Lets the members that can reach this machine find that it refuses connections.
    pub(super) fn report_stopped(&mut self, at: usize) {
        let id = self.members[at].id;
        if let Some(to) = self.witness_position()
            && let Some(delay) = self.network.passage(at, to, &mut self.random)
        {
            self.schedule_after(3 * delay, Event::Witness(WitnessEvent::Stopped(id)));
        }
        for to in 0..self.members.len() {
            let Some(process) = &self.members[to].process else {
                continue;
            };
            let Some(delay) = self.network.passage(at, to, &mut self.random) else {
                continue;
            };
            let node = process.assembly.server.node.clone();
            let report = LinkEvent::Reply {
                to,
                incarnation: self.members[to].incarnation,
                reply: Box::new(move || node.report_stopped(id)),
            };
            // The end of the connection, the new attempt and its refusal each cross the link.
            self.schedule_after(3 * delay, Event::Link(report));
        }
    }

    /// Notifies a removed member that it was removed, on behalf of the member `by`.
    pub(super) fn notify_removed(&mut self, at: usize, by: u64) {
        let Some(process) = &self.members[at].process else {
            return;
        };
        let notifier = self
            .members
            .iter()
            .find(|member| member.id == by)
            .and_then(|member| member.process.as_ref());
        let by_voter = notifier.is_some_and(|notifier| notifier.assembly.inbound.votes());
        let inbound = Arc::clone(&process.assembly.inbound);
        let incarnation = self.members[at].incarnation;
        let reply = Box::new(move || inbound.removal_reported(by, by_voter));
        self.schedule_after(
            MILLIS,
            Event::Link(LinkEvent::Reply {
                to: at,
                incarnation,
                reply,
            }),
        );
    }

    /// Notifies removed members that still have a connection. Repeats every second.
    pub(super) fn notify_removed_members(&mut self) {
        let mut notices = Vec::new();
        for (at, member) in self
            .members
            .iter()
            .enumerate()
            .filter(|(_, member)| member.process.is_some())
        {
            for (by, peer) in self.members.iter().enumerate().filter(|(by, _)| *by != at) {
                let cut = self.network.is_cut(at, by) || self.network.is_cut(by, at);
                let refuses = |process: &Process| process.assembly.inbound.is_removed(member.id);
                if !cut && peer.process.as_ref().is_some_and(refuses) {
                    notices.push((at, peer.id));
                }
            }
        }
        for (at, by) in notices {
            self.notify_removed(at, by);
        }
        self.schedule_after(SECONDS, Event::Link(LinkEvent::NotifyRemovedMembers));
    }

    /// Stops a member that has learned that it was removed.
    pub(super) fn leave(&mut self, at: usize) {
        if self.members[at].process.is_none() || self.stopping[at] {
            return;
        }
        self.trace
            .record(self.now, "stops because it was removed", &[at as u64]);
        // Mostly the member is not started again.
        if self.plan.loses_quorum || self.random.percent(70) {
            self.members[at].state = MachineState::Spare;
        }
        self.stop(at);
    }

    /// Stops a process in an orderly way.
    pub(super) fn stop(&mut self, at: usize) {
        self.stopping[at] = true;
        if let Some(process) = &self.members[at].process {
            process.assembly.watch.stop();
            process.assembly.server.node.stop(true);
            self.settle(at);
        }
    }
}
