//! Three processes with `--join`, which found a cluster, join it, and lose their disks.
//!
//! A survey asks one process after the other, and anything may happen in between. The real
//! [`decide`] judges it. As in `join/newcomer.rs`, a founder needs two equal surveys in a row.

use quorate_peer::join::{KnownMember, MemberReport, NewcomerReport, Report, Standing};
use quorate_proto::{MemberKind, is_witness};
use quorate_server::join::rules::{
    entering::{Decision, Entry, decide},
    survey::Survey,
};
use stateright::{Model, Property};

use crate::{exhaust, find_violation};

const URLS: [&str; 3] = ["http://a:1", "http://b:1", "http://c:1"];

/// What a process reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Process {
    /// Each start without data draws a new one.
    id: u64,
    /// The id of the founder of its cluster, or 0 for a newcomer.
    cluster: u64,
    /// The ids in its member list, by position; all 0 until it has received the log.
    members: [u64; 3],
    /// Whether it has served a cluster. That outlasts its disk.
    has_marker: bool,
}

/// The answers of the other two processes. `None` is a lost answer.
type Answers = Vec<Option<Process>>;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    processes: [Process; 3],
    /// The survey that each process is making, and its previous one.
    surveys: [(Answers, Answers); 3],
    lost_disks: u64,
    lost_answers: u8,
    /// Whether a cluster was founded after another one had served.
    is_founded_again: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    /// A newcomer asks the next process, and gets the answer or not.
    Ask(usize, bool),
    Decide(usize),
    /// The first process adds the second to its cluster.
    Add(usize, usize),
    /// The first process sends its log to the second.
    Replicate(usize, usize),
    /// A member with data opens its client port.
    Serve(usize),
    LoseDisk(usize),
}

struct Founding {
    kinds: [MemberKind; 3],
    lost_disks_max: u64,
    lost_answers_max: u8,
    /// The planted bug is to found a cluster after a single survey.
    confirms_survey: bool,
    markers: Markers,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Markers {
    Off,
    Reported,
    /// The planted bug is that a founder checks only its own marker.
    OnlyOwn,
}

impl Process {
    fn new(id: u64) -> Self {
        Self {
            id,
            cluster: 0,
            members: [0; 3],
            has_marker: false,
        }
    }

    fn has_data(&self) -> bool {
        self.members != [0; 3] && !is_witness(self.id)
    }

    fn report(&self, at: usize) -> Report {
        let known = |(id, url): (u64, &str)| KnownMember {
            id,
            peer_urls: vec![url.to_owned()],
            ..KnownMember::default()
        };
        let members = self.members.into_iter().zip(URLS).filter(|it| it.0 != 0);
        let standing = match self.cluster {
            0 => Standing::Newcomer(NewcomerReport {
                marker: self.has_marker.then(String::new),
                ..NewcomerReport::default()
            }),
            cluster_id => Standing::Member(MemberReport {
                cluster_id,
                members: members.map(known).collect(),
                ..MemberReport::default()
            }),
        };
        Report {
            id: self.id,
            name: format!("m{at}"),
            peer_urls: vec![URLS[at].to_owned()],
            listed: URLS.map(str::to_owned).into(),
            standing,
        }
    }
}

fn others(at: usize) -> impl Iterator<Item = usize> {
    (0..3).filter(move |other| *other != at)
}

impl Founding {
    fn decide(&self, state: &mut State, at: usize) {
        let (answers, previous) = std::mem::take(&mut state.surveys[at]);
        let has_served = state.processes.iter().any(|it| it.has_marker);
        let own = &mut state.processes[at];
        let mut survey = Survey::new(own.report(at));
        for (other, answer) in others(at).zip(&answers) {
            let answer = answer.map(|it| Process {
                has_marker: it.has_marker && self.markers == Markers::Reported,
                ..it
            });
            let report = answer.map(|it| it.report(other)).ok_or_else(String::new);
            survey.answers.insert(URLS[other].to_owned(), report);
        }
        match decide(&survey) {
            Decision::Enter(Entry::Found) if self.confirms_survey && answers != previous => {
                state.surveys[at].1 = answers;
            }
            Decision::Enter(Entry::Found) => {
                own.cluster = own.id;
                own.members[at] = own.id;
                state.is_founded_again |= has_served;
            }
            Decision::Enter(Entry::Join { cluster_id, .. }) => own.cluster = cluster_id,
            Decision::Apply { .. } | Decision::Wait(_) => {}
        }
    }
}

impl Model for Founding {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            processes: [0, 1, 2].map(|at| Process::new(self.kinds[at].id_from(at as u64 + 1))),
            surveys: Default::default(),
            lost_disks: 0,
            lost_answers: 0,
            is_founded_again: false,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for (at, process) in state.processes.iter().enumerate() {
            if state.lost_disks < self.lost_disks_max {
                actions.push(Action::LoseDisk(at));
            }
            if self.markers != Markers::Off && process.has_data() && !process.has_marker {
                actions.push(Action::Serve(at));
            }
            if process.cluster == 0 && state.surveys[at].0.len() == 2 {
                actions.push(Action::Decide(at));
            } else if process.cluster == 0 {
                actions.push(Action::Ask(at, true));
                if state.lost_answers < self.lost_answers_max {
                    actions.push(Action::Ask(at, false));
                }
            }
            // Any member with data may lead. That allows more runs than real elections do.
            for other in others(at).filter(|_| process.has_data()) {
                match state.processes[other].cluster {
                    0 => actions.push(Action::Add(at, other)),
                    it if it == process.cluster => actions.push(Action::Replicate(at, other)),
                    _ => {}
                }
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut state = state.clone();
        match action {
            Action::Ask(at, is_answered) => {
                let answers = &mut state.surveys[at].0;
                let asked = state.processes[others(at).nth(answers.len())?];
                answers.push(is_answered.then_some(asked));
                state.lost_answers += u8::from(!is_answered);
            }
            Action::Decide(at) => self.decide(&mut state, at),
            Action::Add(leader, new) => {
                state.processes[leader].members[new] = state.processes[new].id;
            }
            Action::Replicate(leader, to) => {
                state.processes[to].members = state.processes[leader].members;
            }
            Action::Serve(at) => state.processes[at].has_marker = true,
            Action::LoseDisk(at) => {
                state.lost_disks += 1;
                let number = state.processes[at].id + 3;
                state.processes[at] = Process {
                    has_marker: state.processes[at].has_marker,
                    ..Process::new(self.kinds[at].id_from(number))
                };
                state.surveys[at] = Default::default();
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("one cluster has data", |_, state: &State| {
                let mut with_data = state.processes.iter().filter(|it| it.has_data());
                let first = with_data.next().map(|it| it.cluster);
                with_data.all(|it| Some(it.cluster) == first)
            }),
            Property::always("no witness founds a cluster", |_, state: &State| {
                state.processes.iter().all(|it| !is_witness(it.cluster))
            }),
            Property::always(
                "no cluster follows one that has served",
                |_, state: &State| !state.is_founded_again,
            ),
            Property::sometimes("all have joined", |_, state: &State| {
                let first = state.processes[0].cluster;
                first != 0 && state.processes.iter().all(|it| it.cluster == first)
            }),
        ]
    }
}

const THREE_FULL_MEMBERS: Founding = Founding {
    kinds: [MemberKind::Full; 3],
    lost_disks_max: 2,
    lost_answers_max: 1,
    confirms_survey: true,
    markers: Markers::Off,
};

const WITH_MARKERS: Founding = Founding {
    lost_answers_max: 0,
    markers: Markers::Reported,
    ..THREE_FULL_MEMBERS
};

#[test]
fn no_cluster_is_founded_beside_one_that_has_data() {
    exhaust(THREE_FULL_MEMBERS);
}

#[test]
fn witness_with_the_first_url_leaves_the_founding_to_a_full_member() {
    exhaust(Founding {
        kinds: [MemberKind::Witness, MemberKind::Full, MemberKind::Full],
        ..THREE_FULL_MEMBERS
    });
}

#[test]
fn founding_after_a_single_survey_is_found() {
    let state = find_violation(Founding {
        confirms_survey: false,
        ..THREE_FULL_MEMBERS
    });
    assert_eq!(state.lost_disks, 2, "{state:?}");
}

#[test]
fn members_that_lost_their_disks_found_no_empty_cluster() {
    exhaust(WITH_MARKERS);
}

#[test]
fn founder_that_checks_only_its_own_marker_is_found() {
    let state = find_violation(Founding {
        markers: Markers::OnlyOwn,
        ..WITH_MARKERS
    });
    assert!(state.is_founded_again, "{state:?}");
}
