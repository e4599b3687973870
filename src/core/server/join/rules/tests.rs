//! The rules in situations that are hard to bring about with processes.

use std::collections::BTreeSet;

use quorate_peer::join::{KnownMember, MemberReport, NewcomerReport, Report, Standing, Stopping};
use quorate_proto::{MemberKind, peer::CurrentQuery};
use quorate_state::membership::{ORIGIN_IN_ETCD, successor_id};

use super::{
    entering::{Decision, Entry, decide},
    leaderless::{Diagnosis, diagnose},
    leading::{Change, Leader},
    lineage::RECOVERY_BUMP,
    rivals::{find_rival, followed_leaders},
    stopping::{StopEffect, effect_of_stop},
    survey::{Survey, TIMED_OUT},
};

fn url(host: u64) -> String {
    format!("http://m{host}:1")
}

/// An empty process that lists the hosts 1 to 3.
fn newcomer(host: u64) -> Report {
    Report {
        id: 100 + host,
        name: format!("m{host}"),
        peer_urls: vec![url(host)],
        listed: (1..=3).map(url).collect(),
        standing: Standing::Newcomer(NewcomerReport {
            applies_to: Some(7),
            ..NewcomerReport::default()
        }),
    }
}

/// One of three voters, of which the first leads.
fn member(id: u64, change: impl FnOnce(&mut MemberReport)) -> Report {
    let known = |id| KnownMember {
        id,
        name: format!("m{id}"),
        peer_urls: vec![url(id)],
        ..KnownMember::default()
    };
    let mut report = MemberReport {
        cluster_id: 7,
        origin: Some(8),
        leader: 1,
        log_end: (2, 10),
        members: (1..=3).map(known).collect(),
        has_caught_up: true,
        ..MemberReport::default()
    };
    change(&mut report);
    Report {
        id,
        standing: Standing::Member(report),
        ..newcomer(id)
    }
}

fn healthy(id: u64) -> Report {
    member(id, |_| {})
}

/// The survey of the first process. Listed hosts without a report are silent.
fn survey(reports: &[Report]) -> Survey {
    let mut survey = Survey::new(reports[0].clone());
    survey
        .answers
        .extend((1..=3).map(|host| (url(host), Err("silent".into()))));
    let answer = |report: &Report| (report.peer_urls[0].clone(), Ok(report.clone()));
    survey.answers.extend(reports.iter().map(answer));
    survey
}

fn changes(reports: &[Report], down: &[u64]) -> Vec<Change> {
    let down: BTreeSet<u64> = down.iter().copied().collect();
    Leader::new(&survey(reports), &down).next_changes(true).0
}

#[test]
fn only_the_first_of_empty_founders_with_equal_lists_founds() {
    let founds = |reports: &[Report]| decide(&survey(reports)) == Decision::Enter(Entry::Found);
    assert!(founds(&[1, 2, 3].map(newcomer)));
    assert!(!founds(&[2, 1, 3].map(newcomer)));
    assert!(!founds(&[1, 2].map(newcomer)));
    let flaws: [fn(&mut Report); 4] = [
        |third| third.listed.truncate(2),
        |third| third.name = "m2".into(),
        |third| *third = healthy(3),
        |third| {
            third.standing = Standing::Newcomer(NewcomerReport {
                has_old_data: true,
                ..NewcomerReport::default()
            });
        },
    ];
    for flaw in flaws {
        let mut reports = [1, 2, 3].map(newcomer);
        flaw(&mut reports[2]);
        assert!(!founds(&reports), "{reports:?}");
    }
}

#[test]
fn founder_with_two_listed_urls_is_not_taken_for_two_with_one_name() {
    let mut first = newcomer(1);
    first.peer_urls.push(url(2));
    let reason = "m1 is listed twice; list only one URL of each member";
    let mut asked = survey(&[first.clone(), newcomer(3)]);
    asked.answers.insert(url(2), Ok(first));
    assert_eq!(decide(&asked), Decision::Wait(reason.into()));
}

#[test]
fn member_that_only_a_follower_reaches_is_not_replaced() {
    let mut reports = [healthy(1), healthy(2), newcomer(3)];
    assert_eq!(changes(&reports, &[]), [Change::Remove(3)]);
    reports[1] = member(2, |it| it.members[2].is_connected = true);
    assert_eq!(changes(&reports, &[]), []);
}

#[test]
fn name_moves_to_another_host_only_when_its_member_is_down() {
    let mut reports = [healthy(1), healthy(2), newcomer(4)];
    reports[2].name = "m3".into();
    assert_eq!(changes(&reports, &[]), []);
    assert_eq!(changes(&reports, &[3]), [Change::Remove(3)]);
}

#[test]
fn member_is_removed_only_if_it_is_unlisted_and_leaving() {
    let mut reports = [1, 2, 3].map(healthy);
    assert_eq!(changes(&reports[..2], &[3]), []);
    reports[0].listed.pop();
    assert_eq!(changes(&reports, &[]), []);
    assert_eq!(changes(&reports[..2], &[3]), [Change::Remove(3)]);
    reports[2] = member(3, |it| it.stopping = Stopping::Waiting);
    assert_eq!(changes(&reports, &[]), [Change::Remove(3)]);
}

#[test]
fn stop_relies_only_on_members_that_have_caught_up_and_stay() {
    let query = CurrentQuery {
        members: vec![2, 3],
        needed: 2,
    };
    let relies_on_both = StopEffect::HarmlessIfCurrent(query);
    let beside =
        |third| effect_of_stop(&survey(&[healthy(1), healthy(2), third])) == relies_on_both;
    assert!(beside(member(3, |it| it.stopping = Stopping::Waiting)));
    assert!(!beside(member(3, |it| it.stopping = Stopping::Leaving)));
    assert!(!beside(member(3, |it| it.has_caught_up = false)));
    assert!(!beside(newcomer(3)));
}

#[test]
fn missing_answer_of_a_connected_voter_is_no_lost_quorum() {
    assert_eq!(effect_of_stop(&survey(&[healthy(1)])), StopEffect::Harmless);
    let connected = member(1, |it| it.members[1].is_connected = true);
    assert_eq!(effect_of_stop(&survey(&[connected])), StopEffect::Unknown);
}

#[test]
fn stalled_voter_without_a_link_is_no_lost_quorum() {
    let mut asked = survey(&[healthy(1)]);
    asked.answers.insert(url(2), Err(format!("{TIMED_OUT} 3s")));
    assert_eq!(effect_of_stop(&asked), StopEffect::Unknown);
}

#[test]
fn survivor_yields_only_to_a_cluster_that_was_recovered_from_its_own() {
    let yields_to = |origin, revision| {
        let other = member(1, |it| {
            it.cluster_id = 9;
            it.origin = Some(origin);
            it.revision = revision;
        });
        let diagnosis = diagnose(&survey(&[member(2, |it| it.leader = 0), other]));
        matches!(diagnosis, Some(Diagnosis::Outdated(_)))
    };
    assert!(yields_to(8, RECOVERY_BUMP));
    assert!(!yields_to(8, 1000));
    assert!(!yields_to(5, RECOVERY_BUMP));
}

#[test]
fn best_survivor_has_the_highest_term_in_its_log() {
    let survivor = |id, log_end| {
        member(id, |it| {
            it.leader = 0;
            it.log_end = log_end;
            it.members[1].is_learner = true;
        })
    };
    let expected = Diagnosis::NoQuorum {
        best: (1, "m1".into()),
        silent: vec!["m3".into()],
        unresolved: Vec::new(),
    };
    let reports = [survivor(2, (2, 90)), survivor(1, (3, 10))];
    assert_eq!(diagnose(&survey(&reports)), Some(expected));
}

#[test]
fn learner_that_is_cut_off_does_not_take_the_others_for_lost() {
    let alone = |log_end: (u64, u64)| {
        let learner = member(1, |it| {
            it.leader = 0;
            it.log_end = log_end;
            it.members.clear();
        });
        diagnose(&survey(&[learner]))
    };
    assert_eq!(alone((0, 0)), Some(Diagnosis::NoData));
    let expected = Diagnosis::NoQuorum {
        best: (1, "m1".into()),
        silent: vec![url(2), url(3)],
        unresolved: Vec::new(),
    };
    assert_eq!(alone((1, 1)), Some(expected));
}

#[test]
fn converted_survivor_yields_only_to_a_cluster_with_one_of_its_members() {
    let yields_to = |host| {
        let own = member(2, |it| {
            it.leader = 0;
            it.origin = Some(ORIGIN_IN_ETCD);
        });
        let other = member(host, |it| {
            it.cluster_id = 9;
            it.origin = Some(ORIGIN_IN_ETCD);
            it.revision = RECOVERY_BUMP;
            it.members.truncate(1);
            it.members[0].peer_urls = vec![url(host)];
        });
        let diagnosis = diagnose(&survey(&[own, other]));
        matches!(diagnosis, Some(Diagnosis::Outdated(_)))
    };
    assert!(yields_to(1));
    assert!(!yields_to(4));
}

#[test]
fn witness_keeps_its_directory_beside_another_cluster() {
    let mut witness = member(2, |it| {
        it.leader = 0;
        it.log_end = (0, 0);
    });
    witness.id = MemberKind::Witness.id_from(2);
    let other = member(1, |it| it.cluster_id = 9);
    let expected = Diagnosis::OtherCluster(vec![url(1)]);
    assert_eq!(diagnose(&survey(&[witness, other])), Some(expected));
}

#[test]
fn recovery_without_a_damaged_member_needs_consent() {
    let mut reports = [member(1, |it| it.leader = 0), newcomer(2), newcomer(3)];
    reports[2].standing = Standing::Newcomer(NewcomerReport {
        has_old_data: true,
        ..NewcomerReport::default()
    });
    let expected = Diagnosis::NoQuorum {
        best: (1, "m1".into()),
        silent: vec!["m3 (it runs, but has damaged or old data)".into()],
        unresolved: Vec::new(),
    };
    assert_eq!(diagnose(&survey(&reports)), Some(expected));
}

/// The reports of a cluster of `hosts`, of which those in `running` answer. All list `1..=listed`.
fn cluster(hosts: &[u64], running: &[u64], revision: i64, listed: u64) -> Vec<Report> {
    let cluster_id = hosts.iter().fold(0, |id, host| id * 10 + host);
    let known = |host: &u64| KnownMember {
        id: cluster_id * 10 + host,
        peer_urls: vec![url(*host)],
        ..KnownMember::default()
    };
    let report = |host: &u64| Report {
        id: known(host).id,
        listed: (1..=listed).map(url).collect(),
        ..member(*host, |it| {
            it.cluster_id = cluster_id;
            it.leader = 0;
            it.revision = revision;
            it.members = hosts.iter().map(known).collect();
        })
    };
    running.iter().map(report).collect()
}

/// Returns the hosts that need not give way.
fn serving(clusters: &[Vec<Report>]) -> Vec<u64> {
    let mut reports = clusters.concat();
    let mut hosts = Vec::new();
    for _ in 0..reports.len() {
        let rival = find_rival(&survey(&reports), None);
        if rival.is_none_or(|it| it.precedence.is_none()) {
            hosts.push(reports[0].id % 10);
        }
        reports.rotate_left(1);
    }
    hosts
}

#[test]
fn cluster_with_more_listed_members_serves() {
    let old = cluster(&[1, 2, 3], &[2, 3], 5, 3);
    assert_eq!(serving(&[old, cluster(&[1], &[1], 900, 3)]), [2, 3]);
    let restarting = cluster(&[1, 2, 3], &[1, 2], 5, 5);
    let smaller = cluster(&[4, 5], &[4, 5], 5, 5);
    assert_eq!(serving(&[restarting, smaller]), [1, 2]);
}

#[test]
fn empty_cluster_gives_way_to_any_data() {
    let empty = cluster(&[1, 2], &[1, 2], 1, 3);
    assert_eq!(serving(&[empty, cluster(&[1, 2, 3], &[3], 5, 3)]), [3]);
}

#[test]
fn remains_of_a_larger_cluster_do_not_stop_one_with_a_quorum() {
    let remains = cluster(&[1, 2, 3, 4, 5], &[2, 3], 900, 5);
    assert_eq!(serving(&[cluster(&[1], &[1], 5, 5), remains]), [1]);
}

#[test]
fn recovered_cluster_never_gives_way_to_the_one_that_it_has_replaced() {
    let old = cluster(&[1, 2, 3], &[2, 3], 5, 3);
    let was = old[0].member().unwrap();
    let mut new = cluster(&[1], &[1], 900, 3);
    if let Standing::Member(it) = &mut new[0].standing {
        it.cluster_id = successor_id(was.cluster_id, was.members[0].id);
    }
    assert_eq!(serving(&[old, new]), [1]);
}

#[test]
fn neither_of_two_equal_clusters_serves() {
    let halves = [[1, 2, 3], [4, 5, 6]].map(|hosts| cluster(&hosts, &hosts, 5, 6));
    assert!(serving(&halves).is_empty());
}

#[test]
fn list_of_another_cluster_counts_unless_the_two_are_equal() {
    let alone = cluster(&[1], &[1], 5, 1);
    let larger = cluster(&[1, 2, 3], &[2, 3], 5, 3);
    assert_eq!(serving(&[alone.clone(), larger]), [2, 3]);
    assert_eq!(serving(&[alone, cluster(&[2], &[2], 5, 2)]), [1]);
}

#[test]
fn member_gives_way_until_the_other_cluster_is_wiped_or_unlisted() {
    let own = cluster(&[1], &[1], 5, 3);
    let both = [own.clone(), cluster(&[1, 2, 3], &[2, 3], 5, 3)].concat();
    let earlier = find_rival(&survey(&both), None);
    let later = |reports: &[Report]| find_rival(&survey(reports), earlier.clone());
    assert!(earlier.is_some());
    assert_eq!(later(&both[..2]), earlier);
    assert_eq!(later(&own), earlier);
    assert_eq!(later(&[own[0].clone(), newcomer(2), newcomer(3)]), None);
    assert_eq!(later(&cluster(&[1], &[1], 5, 1)), None);
}

#[test]
fn cluster_that_regains_its_quorum_does_not_wait_for_a_stopped_rival() {
    let stray = cluster(&[1], &[1], 5, 3);
    let both = [cluster(&[1, 2, 3], &[2], 5, 3), stray].concat();
    let earlier = find_rival(&survey(&both), None);
    assert!(earlier.as_ref().is_some_and(|it| it.precedence.is_some()));
    let healed = cluster(&[1, 2, 3], &[2, 3], 5, 3);
    assert_eq!(find_rival(&survey(&healed), earlier), None);
}

#[test]
fn member_that_lists_only_itself_gives_way_while_the_other_cluster_restarts() {
    let own = cluster(&[1], &[1], 5, 1);
    let with =
        |running: &[u64]| survey(&[own.clone(), cluster(&[1, 2, 3], running, 5, 3)].concat());
    let earlier = find_rival(&with(&[2, 3]), None);
    assert!(earlier.as_ref().is_some_and(|it| it.precedence.is_some()));
    assert_eq!(find_rival(&with(&[3]), earlier.clone()), earlier);
}

#[test]
fn leaders_count_only_if_their_followers_know_this_member() {
    let copy = member(1, |it| it.members.truncate(1));
    let real = member(2, |it| it.leader = 3);
    assert_eq!(
        followed_leaders(&survey(&[copy, real.clone()])),
        [1, 3].into()
    );

    // The copy has admitted a member. That one says nothing about the real cluster.
    let admitted = |is_caller_removed| {
        member(4, |it| {
            it.members.truncate(1);
            it.leader = 4;
            it.is_caller_removed = is_caller_removed;
        })
    };
    let leaders = |other| followed_leaders(&survey(&[real.clone(), other]));
    assert_eq!(leaders(admitted(false)), [3].into());
    assert_eq!(leaders(admitted(true)), [3, 4].into());
}
