//! What must hold in a run. The checks know the truth from the disks, and compare no histories.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorate_core::internals::{Duty, Prospect};

use super::{
    network::CALL_TIMEOUT,
    run::{Faults, Run, STEP},
};

/// A guard learns what a reachable process knows within this time. Its last round may still wait
/// for a silent process, and the next one begins a second later.
const LEARNING_TIME: Duration = CALL_TIMEOUT
    .saturating_add(Duration::from_secs(1))
    .saturating_add(STEP);

/// Why a run is wrong. Members are given by their machine.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Violation {
    /// The follower has lost an entry that it knew to be committed.
    Overwritten {
        leader: usize,
        follower: usize,
    },
    /// Two members have committed different entries, but neither gives way, or one reports nothing.
    UnnoticedFork {
        one: usize,
        other: usize,
    },
    ReplacedMemberServes {
        member: usize,
        informed: usize,
    },
    /// A member gives way to an ancestor, or stops although its cluster was not replaced.
    SuccessorGivesWay {
        member: usize,
    },
    RecoveryBesideLeader {
        member: usize,
        follower: usize,
    },
    FalseAlarm {
        member: usize,
    },
}

/// Something that a search must reach, or it would prove nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Situation {
    Replacement,
    /// A member without a leader finds that another one has one.
    CutOffFromLeader,
    Fork,
    Recovery,
    OldMemberStops,
}

/// What a member can learn by calling another process.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum News {
    Successor,
    Leader,
}

impl News {
    /// Returns how long a guard may need to act on it.
    fn delay_max(self) -> Duration {
        match self {
            Self::Successor => LEARNING_TIME,
            // An offer changes only at the end of the round.
            Self::Leader => LEARNING_TIME + CALL_TIMEOUT,
        }
    }
}

/// What the checks remember between steps.
#[derive(Default)]
pub(super) struct Observations {
    pub situations: BTreeSet<Situation>,
    /// The clusters that a recovery has replaced.
    pub replaced: BTreeSet<u64>,
    /// Since when the first machine can get news from the second, without a break.
    available: BTreeMap<(usize, usize, News), Duration>,
}

impl Observations {
    /// Forgets a process that has stopped.
    pub(super) fn forget(&mut self, at: usize) {
        self.available.retain(|it, _| it.0 != at && it.1 != at);
    }
}

impl Run {
    /// Checks all that must hold after each step.
    pub(super) fn check(&mut self) -> Result<(), Violation> {
        self.observe_news();
        for (&(member, source, news), &since) in &self.observed.available {
            let process = &self.processes[&member];
            let must_know = self.now > since + news.delay_max();
            // A process asks before it serves its first client.
            let was_there_at_start = since <= process.started + STEP;
            let prospect = || process.findings().prospect;
            match news {
                News::Successor if (must_know || was_there_at_start) && process.serves() => {
                    let informed = source;
                    return Err(Violation::ReplacedMemberServes { member, informed });
                }
                News::Leader
                    if must_know && matches!(prospect(), Some(Prospect::Recovery { .. })) =>
                {
                    let follower = source;
                    return Err(Violation::RecoveryBesideLeader { member, follower });
                }
                _ => {}
            }
        }
        for (&member, process) in &self.processes {
            let findings = process.findings();
            let is_alarmed = findings.duty != Duty::Serve || !findings.conflicts.is_empty();
            if is_alarmed && self.faults == Faults::Ordinary {
                return Err(Violation::FalseAlarm { member });
            }
            let lost = findings
                .conflicts
                .iter()
                .filter(|it| it.duty != Duty::Serve);
            let mut winners = lost.filter_map(|it| it.cluster);
            if winners.any(|it| self.disks[member].ancestors.contains(&it)) {
                return Err(Violation::SuccessorGivesWay { member });
            }
            if matches!(findings.prospect, Some(Prospect::LeaderAt(_))) {
                self.observed.situations.insert(Situation::CutOffFromLeader);
            }
        }
        Ok(())
    }

    /// Checks a member that stops because it takes its cluster for replaced.
    pub(super) fn check_is_replaced(&mut self, member: usize) -> Result<(), Violation> {
        if !self.observed.replaced.contains(&self.disks[member].cluster) {
            return Err(Violation::SuccessorGivesWay { member });
        }
        self.observed.situations.insert(Situation::OldMemberStops);
        Ok(())
    }

    /// Checks the end of a run, when all processes have long been able to reach each other.
    pub(super) fn check_forks_are_reported(&mut self) -> Result<(), Violation> {
        for (&one, process) in &self.processes {
            for (&other, opponent) in &self.processes {
                let (own, others) = (&self.disks[one], &self.disks[other]);
                let mut pairs = own
                    .committed_entries()
                    .iter()
                    .zip(others.committed_entries());
                if own.cluster != others.cluster || pairs.all(|(a, b)| a == b) {
                    continue;
                }
                self.observed.situations.insert(Situation::Fork);
                // A follower may keep a link from the time when it was only behind, and so ask nothing.
                let findings = process.findings();
                let must_report = process.leader.is_none_or(|it| it == one);
                let may_serve = [&findings, &opponent.findings()].map(|it| it.duty == Duty::Serve);
                if may_serve == [true, true] || (must_report && findings.conflicts.is_empty()) {
                    return Err(Violation::UnnoticedFork { one, other });
                }
            }
        }
        Ok(())
    }

    fn observe_news(&mut self) {
        let earlier = std::mem::take(&mut self.observed.available);
        for &member in self.processes.keys() {
            for &source in self.disks[member].members.keys() {
                if let Some(news) = self.news_for(member, source) {
                    let key = (member, source, news);
                    let since = earlier.get(&key).copied().unwrap_or(self.now);
                    self.observed.available.insert(key, since);
                }
            }
        }
    }

    /// Returns what `member` would learn now by calling `source`.
    fn news_for(&self, member: usize, source: usize) -> Option<News> {
        if member == source || !self.wires.lock().reaches(member, source) {
            return None;
        }
        let (cluster, disk) = (self.disks[member].cluster, &self.disks[source]);
        let knows_successor = match disk.successor {
            Some(_) => disk.cluster == cluster,
            None => disk.ancestors.contains(&cluster),
        };
        let has_leader = self.leader_of(source).is_some_and(|it| self.leads(it));
        if knows_successor {
            Some(News::Successor)
        } else {
            (disk.cluster == cluster && has_leader).then_some(News::Leader)
        }
    }
}
