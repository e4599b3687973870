//! A sketch of links and of Raft. An election or a replication takes one step, and a leader
//! replaces the whole log of a follower, as a snapshot does.

use quorate_raft::find_fork;

use super::{checks::Violation, disk::Entry, run::Run};

impl Run {
    /// Closes the links of `at` that have broken, and opens those that both histories allow.
    pub(super) fn update_links(&mut self, at: usize) {
        let wires = self.wires.lock();
        let disk = &self.disks[at];
        let is_member = |to: &usize| {
            let other = &self.disks[*to];
            other.cluster == disk.cluster && other.members[to] == disk.members[to]
        };
        let peers = disk.members.keys().copied().filter(is_member);
        let reachable: Vec<usize> = peers
            .filter(|&to| to != at && wires.reaches(at, to) && self.processes.contains_key(&to))
            .collect();
        let process = self.processes.get_mut(&at).unwrap();
        process.links.retain(|to| reachable.contains(to));
        for to in reachable {
            let dials = !process.links.contains(&to) && self.random.percent(30);
            if dials
                && let Some(history) = wires.call(at, to)
                && process.meetings.meet(history).is_one_history()
            {
                process.links.insert(to);
            }
        }
    }

    /// Lets `at` lead, follow or campaign for one step.
    pub(super) fn take_part(&mut self, at: usize) -> Result<(), Violation> {
        match self.processes[&at].leader {
            Some(leader) if leader == at => return self.lead(at),
            Some(leader) if self.leads(leader) && self.peers_of(at).contains(&leader) => {}
            Some(_) => self.set_leader(at, None),
            None if self.random.percent(10) => self.campaign(at),
            None => {}
        }
        Ok(())
    }

    pub(super) fn leader_of(&self, at: usize) -> Option<usize> {
        self.processes.get(&at)?.leader
    }

    pub(super) fn leads(&self, at: usize) -> bool {
        self.leader_of(at) == Some(at)
    }

    fn set_leader(&mut self, at: usize, leader: Option<usize>) {
        self.processes.get_mut(&at).unwrap().leader = leader;
    }

    /// Returns the machines with which `at` has links in both directions.
    fn peers_of(&self, at: usize) -> Vec<usize> {
        let links = self.processes[&at].links.iter().copied();
        let links_back = |to: &usize| self.processes[to].links.contains(&at);
        links.filter(links_back).collect()
    }

    fn campaign(&mut self, at: usize) {
        let rank = self.disks[at].rank();
        let mut voters = self.peers_of(at);
        voters.retain(|&it| self.leader_of(it).is_none() && self.disks[it].rank() <= rank);
        voters.push(at);
        if voters.len() < self.disks[at].quorum() {
            return;
        }
        let term = 1 + voters.iter().map(|&it| self.disks[it].term).max().unwrap();
        for voter in voters {
            self.disks[voter].term = term;
        }
        self.disks[at].log.push(Entry { term, write: None });
        self.set_leader(at, Some(at));
    }

    fn lead(&mut self, at: usize) -> Result<(), Violation> {
        let (term, peers) = (self.disks[at].term, self.peers_of(at));
        if let Some(later) = peers.iter().find(|&&it| self.disks[it].term > term) {
            self.disks[at].term = self.disks[*later].term;
            self.set_leader(at, None);
            return Ok(());
        }
        if self.processes[&at].serves() && self.random.percent(20) {
            let write = Some(self.random.number());
            self.disks[at].log.push(Entry { term, write });
        }
        let mut copies = 1;
        for follower in peers {
            copies += usize::from(self.replicate(at, follower)?);
        }
        if copies >= self.disks[at].quorum() {
            self.disks[at].committed = self.disks[at].log.len();
        } else if self.random.percent(30) {
            self.set_leader(at, None);
        }
        Ok(())
    }

    /// Gives the log of `leader` to `follower`. Returns whether that has taken it.
    fn replicate(&mut self, leader: usize, follower: usize) -> Result<bool, Violation> {
        let (source, target) = (&self.disks[leader], &self.disks[follower]);
        if self.leader_of(follower) != Some(leader) || source.term != target.term {
            let mut offered = source.log_history(self.bug);
            offered.committed = offered.last_index;
            if find_fork(&target.log_history(self.bug), &offered).is_some() {
                self.give_way(follower);
                return Ok(false);
            }
            // Only the next entry can show whether this term has had another leader.
            if target.log.len() > source.log.len() && target.log.starts_with(&source.log) {
                return Ok(false);
            }
        }
        if !source.log.starts_with(target.committed_entries()) {
            return Err(Violation::Overwritten { leader, follower });
        }
        let committed = target.committed.max(source.committed);
        let (term, log) = (source.term, source.log.clone());
        let target = &mut self.disks[follower];
        (target.term, target.log, target.committed) = (term, log, committed);
        self.set_leader(follower, Some(leader));
        Ok(true)
    }
}
