//! Etcd mode: until an operator ends it, etcd must know every entry. Then all members must have
//! left it.

use quorate_raft::LogPoint;
use quorate_state::{
    apply::{Command, Proposal},
    etcd::begin_etcd_mode,
    membership::Membership,
};

use super::Cluster;
use crate::member::Member;

/// Puts an initial member into etcd mode, as if it had converted the directory of a new etcd.
pub(super) fn begin(member: &Member) {
    begin_etcd_mode(
        &Membership::default(),
        LogPoint { index: 0, term: 0 },
        &member.disk.open_state(),
    )
    .expect("the disk is new");
}

impl Cluster {
    pub(super) fn end_etcd_mode(&mut self, at: usize) -> String {
        self.members[at].set_clocks(&self.member_options, self.now);
        if let Some(process) = &mut self.members[at].process {
            process.propose(Command::EndEtcdMode);
            self.settle(at);
        }
        format!("member {} is told to end etcd mode", at + 1)
    }

    pub(super) fn check_etcd_mode(&mut self, current: &[usize]) {
        if !self.plan.begins_in_etcd_mode {
            return;
        }
        let has_ended = self.recorder.first_own.is_some();
        match self
            .recorder
            .first_own
            .take()
            .map(|entry| (entry.index, Proposal::decode(entry.data)))
        {
            Some((
                index,
                Ok(Proposal {
                    command: Command::EndEtcdMode,
                    ..
                }),
            )) => {
                self.trace.record(self.now, "etcd mode ended", &[index]);
            }
            Some((index, entry)) => self.finding(format!(
                "etcd does not know entry {index}, which is in etcd mode: {entry:?}"
            )),
            None => {}
        }
        let processes = current
            .iter()
            .filter_map(|at| self.members[*at].process.as_ref());
        let modes: Vec<_> = processes
            .map(|process| process.assembly.server.state.etcd_mode().is_on)
            .collect();
        if modes.contains(&has_ended) {
            self.finding(format!(
                "the members have the etcd modes {modes:?}; the log ends the mode: {has_ended}"
            ));
        }
    }
}
