//! The rules in situations that are hard to bring about with processes.

use quorate_peer::history::{Meeting, Met};
use quorate_proto::{
    MemberKind,
    peer::{Ancestor, ClusterAnswer, ClusterMember, Directory, LogHistory, Term},
};

use super::{
    Scene,
    conflicts::{Duty, Lack, judge},
    recovery::{Prospect, prospect},
};

/// The process at this host is a witness.
const WITNESS: u64 = 8;
/// The process at this host is a standby.
const STANDBY: u64 = 9;

fn url(host: u64) -> String {
    format!("http://m{host}:1")
}

fn id(host: u64) -> u64 {
    match host {
        WITNESS => MemberKind::Witness.id_from(host),
        STANDBY => MemberKind::Standby.id_from(host),
        _ => host,
    }
}

/// The histories of the `running` members of a cluster of `hosts`, which have links to each other.
/// The first one leads if they are a majority.
fn side(hosts: &[u64], running: &[u64], change: impl Fn(&mut ClusterAnswer)) -> Vec<ClusterAnswer> {
    let member = |host: &u64| ClusterMember {
        id: id(*host),
        name: format!("m{host}"),
        peer_urls: vec![url(*host)],
        is_learner: *host == STANDBY,
        is_connected: running.contains(host),
        ..ClusterMember::default()
    };
    let history = |host: &u64| {
        let mut history = ClusterAnswer {
            cluster_id: 7,
            origin: 70,
            revision: 5,
            member_id: id(*host),
            peer_urls: vec![url(*host)],
            members: hosts.iter().map(member).collect(),
            leader: if running.len() * 2 > hosts.len() {
                running[0]
            } else {
                0
            },
            last_term: 2,
            last_index: if *host == WITNESS { 0 } else { 20 },
            ..ClusterAnswer::default()
        };
        with_term(1)(&mut history);
        change(&mut history);
        history
    };
    running.iter().map(history).collect()
}

/// Gives a log a term with this checksum.
fn with_term(checksum: u32) -> impl Fn(&mut ClusterAnswer) {
    move |it| {
        let term = Term {
            number: 2,
            first_index: 1,
            checksum,
        };
        it.log = Some(LogHistory {
            terms: vec![term],
            committed: 20,
            last_index: 20,
        });
    }
}

/// Makes it a member of an unrelated cluster.
fn unrelated(it: &mut ClusterAnswer) {
    (it.cluster_id, it.origin) = (8, 80);
    it.member_id += 100;
    it.members.iter_mut().for_each(|member| member.id += 100);
}

fn empty(it: &mut ClusterAnswer) {
    (it.revision, it.is_empty) = (1, true);
}

fn meetings(others: &[ClusterAnswer], list: Option<&[String]>) -> Met {
    let meeting = |history: &ClusterAnswer| Meeting {
        history: history.clone(),
        list: list.map(<[String]>::to_vec),
        ..Meeting::default()
    };
    let entries = others
        .iter()
        .map(|it| (it.peer_urls[0].clone(), meeting(it)));
    entries.collect()
}

/// Returns the duties of the first members of two sides. Each lists this many hosts in `--join`.
fn duties(sides: [Vec<ClusterAnswer>; 2], listed: [u64; 2]) -> [Duty; 2] {
    let lists = listed.map(|count| (1..=count).map(url).collect::<Vec<_>>());
    [(0, 1), (1, 0)].map(|(own, other)| {
        let list = Some(&lists[other][..]).filter(|it| !it.is_empty());
        let scene = Scene {
            own: &sides[own][0],
            listed: &lists[own],
            met: &meetings(&sides[other], list),
        };
        judge(&scene).0
    })
}

const FIRST_SERVES: [Duty; 2] = [Duty::Serve, Duty::GiveWay { fork: None }];
const SECOND_HAS_DIVERGED: [Duty; 2] = [Duty::Serve, Duty::GiveWay { fork: Some(1) }];

#[test]
fn diverged_minority_gives_way_and_both_sides_name_it() {
    let sides = [
        side(&[1, 2, 3], &[1, 2], with_term(2)),
        side(&[1, 2, 3], &[3], |_| {}),
    ];
    assert_eq!(duties(sides.clone(), [0, 0]), SECOND_HAS_DIVERGED);
    let conflict = |own: usize| {
        let scene = Scene {
            own: &sides[own][0],
            listed: &[],
            met: &meetings(&sides[1 - own], None),
        };
        judge(&scene).1.remove(0)
    };
    assert_eq!(
        (conflict(0).diverged, conflict(1).diverged),
        (Some(3), None)
    );
    assert_eq!(conflict(0).text, conflict(1).text);
    assert!(
        conflict(0)
            .text
            .starts_with("m3 has another history than m1, m2")
    );
}

#[test]
fn link_from_before_the_fork_is_no_quorum() {
    // m2 was only behind when it opened its link to m3, and has followed m1 since.
    let mut apart = side(&[1, 2, 3], &[3, 2], |it| it.leader = 0);
    apart.truncate(1);
    let serving = side(&[1, 2, 3], &[1, 2], with_term(2));
    assert_eq!(duties([serving, apart], [0, 0]), SECOND_HAS_DIVERGED);
}

#[test]
fn larger_restore_does_not_stop_a_cluster_that_serves() {
    let restored = |it: &mut ClusterAnswer| {
        let (cluster_id, origin) = (0, it.origin);
        it.ancestors = vec![Ancestor { cluster_id, origin }];
        (it.cluster_id, it.origin) = (8, 0);
    };
    let sides = [
        side(&[4], &[4], |_| {}),
        side(&[1, 2, 3], &[1, 2], restored),
    ];
    let [serving, restored] = duties(sides, [0, 0]);
    assert_eq!(serving, Duty::Serve);
    assert!(matches!(restored, Duty::Replaced(_)), "{restored:?}");
}

#[test]
fn only_a_process_at_the_address_of_a_member_can_report_a_successor() {
    for (host, expected) in [(3, Duty::Replaced("8".into())), (4, Duty::Serve)] {
        let informed = side(&[1, 2, 3], &[3], |it| {
            (it.successor, it.peer_urls) = ("8".into(), vec![url(host)]);
        });
        let serving = side(&[1, 2, 3], &[1, 2], |_| {});
        assert_eq!(duties([serving, informed], [0, 0])[0], expected);
    }
}

#[test]
fn thawed_leader_does_not_stop_the_members_that_it_believes_to_lead() {
    let thawed = side(&[1, 2, 3], &[3, 1, 2], |_| {})[..1].to_vec();
    let serving = side(&[1, 2, 3], &[1, 2], with_term(2));
    assert_eq!(duties([serving, thawed], [0, 0])[0], Duty::Serve);
}

#[test]
fn witness_that_has_seen_lost_writes_does_not_stop_its_leader() {
    let linked =
        |change: &dyn Fn(&mut ClusterAnswer)| side(&[1, 2, WITNESS], &[1, 2, WITNESS], change);
    let sides = [
        linked(&with_term(2))[..2].to_vec(),
        linked(&|_| {})[2..].to_vec(),
    ];
    assert_eq!(duties(sides, [0, 0]), SECOND_HAS_DIVERGED);
}

#[test]
fn copy_of_the_only_member_gives_way_to_the_grown_cluster() {
    let sides = [
        side(&[1, 2, 3], &[2, 3], |_| {}),
        side(&[1], &[1], with_term(2)),
    ];
    assert_eq!(duties(sides, [0, 0]), SECOND_HAS_DIVERGED);
}

#[test]
fn of_two_clusters_behind_one_list_the_stronger_serves() {
    let empty_unrelated = |it: &mut ClusterAnswer| {
        unrelated(it);
        empty(it);
    };
    for (case, sides, listed) in [
        (
            "more listed members",
            [
                side(&[1, 2, 3], &[2, 3], |_| {}),
                side(&[1], &[1], unrelated),
            ],
            [3, 3],
        ),
        (
            "only one has keys",
            [
                side(&[1, 2, 3], &[3], |_| {}),
                side(&[1, 2], &[1, 2], empty_unrelated),
            ],
            [3, 3],
        ),
        (
            "the other lists only itself",
            [
                side(&[1, 2, 3], &[2, 3], |_| {}),
                side(&[1], &[1], unrelated),
            ],
            [3, 1],
        ),
        (
            "a tie in the list of the other",
            [side(&[1], &[1], |_| {}), side(&[2], &[2], unrelated)],
            [1, 2],
        ),
    ] {
        assert_eq!(duties(sides, listed), FIRST_SERVES, "{case}");
    }
}

#[test]
fn remains_of_a_larger_cluster_do_not_stop_one_with_a_quorum() {
    let sides = [
        side(&[1], &[1], unrelated),
        side(&[1, 2, 3, 4, 5], &[2, 3], |_| {}),
    ];
    assert_eq!(duties(sides, [5, 5])[0], Duty::Serve);
}

#[test]
fn neither_of_two_equal_clusters_serves() {
    let sides = [
        side(&[1, 2, 3], &[1, 2, 3], |_| {}),
        side(&[4, 5, 6], &[4, 5, 6], unrelated),
    ];
    let gives_way = Duty::GiveWay { fork: None };
    assert_eq!(duties(sides, [6, 6]), [gives_way.clone(), gives_way]);
}

#[test]
fn unrelated_cluster_without_the_secret_stops_no_member() {
    let sides = [
        side(&[1, 2, 3], &[2, 3], |_| {}),
        side(&[1], &[1], unrelated),
    ];
    assert_eq!(duties(sides, [0, 0]), [Duty::Serve, Duty::Serve]);
}

/// Makes a side know the first data directories of the members 1 to 3, or their second ones.
fn with_directories(generation: u64) -> impl Fn(&mut ClusterAnswer) {
    move |it| {
        let known = (1..=3).filter(|member| generation == 1 || *member == it.member_id);
        let directory = |member| Directory {
            member,
            id: generation * 10 + member,
        };
        it.directories = known.map(directory).collect();
    }
}

#[test]
fn members_that_began_again_with_the_same_flags_leave_unless_they_work() {
    let old = |hosts: &[u64], running: &[u64]| side(hosts, running, with_directories(1));
    let new = |hosts: &[u64], running: &[u64], is_empty| {
        side(hosts, running, |it| {
            with_directories(2)(it);
            it.origin = 0;
            if is_empty {
                empty(it);
            }
        })
    };
    let has_lost_data = [Duty::Serve, Duty::Leave(Lack::Directory)];
    let three = [1, 2, 3];
    for sides in [
        [old(&three, &[1, 2]), new(&three, &[3], false)],
        [old(&three, &[3]), new(&three, &[1, 2], true)],
        [
            old(&[1, 2, WITNESS], &[WITNESS]),
            new(&[1, 2], &[1, 2], true),
        ],
    ] {
        assert_eq!(duties(sides, [0, 0]), has_lost_data);
    }

    let working = || new(&three, &[1, 2], false);
    let is_earlier = [Duty::Serve, Duty::Leave(Lack::Members)];
    assert_eq!(duties([working(), old(&three, &[3])], [0, 0]), is_earlier);
    let standby = old(&[1, 2, STANDBY], &[STANDBY]);
    assert_eq!(duties([working(), standby], [0, 0]), FIRST_SERVES);
}

/// Returns the prospect of the first process, which has asked the others.
fn prospect_of(processes: &[ClusterAnswer], listed: u64) -> Option<Prospect> {
    prospect(&Scene {
        own: &processes[0],
        listed: &(1..=listed).map(url).collect::<Vec<_>>(),
        met: &meetings(&processes[1..], None),
    })
}

fn recovery(better: Option<&str>, silent: &[&str]) -> Prospect {
    Prospect::Recovery {
        better: better.map(str::to_owned),
        silent: silent.iter().map(|it| (*it).to_owned()).collect(),
    }
}

#[test]
fn no_recovery_is_offered_while_any_process_follows_a_leader() {
    for cut_off in [2, STANDBY] {
        let mut processes = side(&[1, 2, WITNESS, STANDBY], &[cut_off, WITNESS], |it| {
            it.is_stale = true;
        });
        assert!(matches!(
            prospect_of(&processes, 0),
            Some(Prospect::Recovery { .. })
        ));
        processes[1].leader = 1;
        assert_eq!(
            prospect_of(&processes, 0),
            Some(Prospect::LeaderAt("m8".into()))
        );
        // It has a link, but its answer is missing.
        assert_eq!(prospect_of(&processes[..1], 0), Some(Prospect::Election));
    }
}

#[test]
fn no_recovery_is_offered_while_a_quorum_answers() {
    let processes = side(&[1, 2, 3], &[1, 2], |it| it.leader = 0);
    assert_eq!(prospect_of(&processes, 0), Some(Prospect::Election));
}

#[test]
fn best_survivor_has_the_highest_term_in_its_log() {
    let mut processes = side(&[1, 2, 3, 4, 5], &[2, 1], |_| {});
    processes[0].last_index = 90;
    let silent = ["m3", "m4", "m5"];
    assert_eq!(prospect_of(&processes, 0), Some(recovery(None, &silent)));
    processes[1].last_term = 3;
    assert_eq!(
        prospect_of(&processes, 0),
        Some(recovery(Some("m1"), &silent))
    );
}

#[test]
fn recovery_needs_consent_for_each_process_that_may_have_data() {
    let newcomer = |host, has_old_data| ClusterAnswer {
        peer_urls: vec![url(host)],
        has_old_data,
        ..ClusterAnswer::default()
    };
    let mut processes = side(&[1, 2, 3], &[1], |_| {});
    processes.extend([newcomer(2, false), newcomer(3, false)]);
    assert_eq!(prospect_of(&processes, 3), Some(recovery(None, &[])));
    assert_eq!(prospect_of(&processes, 4), Some(recovery(None, &[&url(4)])));
    processes[2] = newcomer(3, true);
    let damaged = "m3 (it runs, but has damaged or old data)";
    assert_eq!(prospect_of(&processes, 3), Some(recovery(None, &[damaged])));
}

#[test]
fn cluster_that_has_never_served_offers_no_recovery() {
    assert_eq!(
        prospect_of(&side(&[1, 2, 3], &[1], |it| it.origin = 0), 0),
        None
    );
}
