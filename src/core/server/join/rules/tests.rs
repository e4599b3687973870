//! The rules in situations that are hard to bring about with processes.

use std::collections::BTreeSet;

use quorate_peer::join::{KnownMember, MemberReport, NewcomerReport, Report, Standing, Stopping};
use quorate_planner::stop::StopEffect;
use quorate_proto::{MemberKind, peer::CurrentQuery};
use quorate_state::membership::Membership;

use super::{
    admitting::check_founders_stay_a_majority,
    entering::{Decision, Entry, decide},
    leaderless::{Diagnosis, diagnose},
    leading::{Change, Leader},
    stopping::effect_of_stop,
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
    Leader::new(&survey(reports), &down, &Membership::default())
        .next_changes(true)
        .0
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
fn newcomer_takes_a_reserved_id_only_if_that_member_has_never_run() {
    let reserving = |id| member(id, |it| it.members[2].name.clear());
    let new = |former_id| Report {
        standing: Standing::Newcomer(NewcomerReport {
            applies_to: Some(7),
            takes_added_id: true,
            former_id,
            ..NewcomerReport::default()
        }),
        ..newcomer(3)
    };
    let takes = |reports: &[Report]| {
        matches!(
            decide(&survey(reports)),
            Decision::Enter(Entry::Join { member_id: 3, .. })
        )
    };
    assert!(takes(&[new(None), reserving(1), reserving(2)]));
    assert_eq!(changes(&[reserving(1), reserving(2), new(None)], &[]), []);

    assert!(takes(&[new(None), reserving(1)]));
    assert!(!takes(&[new(None), reserving(2)]));
    assert!(!takes(&[new(None), reserving(1), healthy(2)]));
    assert!(!takes(&[new(Some(3)), reserving(1), reserving(2)]));
    let linked = member(2, |it| {
        it.members[2].name.clear();
        it.members[2].is_connected = true;
    });
    assert!(!takes(&[new(None), reserving(1), linked]));
    // A newcomer of 0.1.0 takes no id, so the leader makes way for it.
    let reports = [reserving(1), reserving(2), newcomer(3)];
    assert_eq!(changes(&reports, &[]), [Change::Remove(3)]);
}

/// Regression: the replacement of a former voter became a voter, in place of the added standby.
#[test]
fn newcomer_does_not_displace_an_added_member_of_another_kind() {
    let reserving = |id| {
        member(id, |it| {
            it.members[2].id = MemberKind::Standby.id_from(3);
            it.members[2].is_learner = true;
            it.members[2].name.clear();
        })
    };
    assert_eq!(changes(&[reserving(1), reserving(2), newcomer(3)], &[]), []);
}

/// Regression: listed standbys counted against unlisted voters, which could thus become a quorum.
#[test]
fn unlisted_voters_do_not_outgrow_the_listed_ones_after_a_switch() {
    let admits = |standbys: &[u64], new: &Report| {
        let known = |id| KnownMember {
            id,
            peer_urls: vec![url(id)],
            is_switched: standbys.contains(&id),
            ..KnownMember::default()
        };
        let members = [1, 2, 3, 4].map(known);
        check_founders_stay_a_majority(&survey(&[healthy(1)]), 7, &members.each_ref(), new).is_ok()
    };
    let standby = Report {
        id: MemberKind::Standby.id_from(5),
        ..newcomer(5)
    };
    assert!(admits(&[3], &newcomer(5)));
    assert!(!admits(&[2, 3], &newcomer(5)));
    assert!(admits(&[2, 3, 4], &newcomer(5)));
    assert!(admits(&[2, 3], &standby));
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
    assert_eq!(
        effect_of_stop(&survey(&[healthy(1)])),
        StopEffect::NoQuorumLeft
    );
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
fn learner_without_data_joins_the_cluster_that_answers() {
    let learner = |log_end| {
        member(2, |it| {
            it.leader = 0;
            it.log_end = log_end;
        })
    };
    assert_eq!(
        diagnose(&survey(&[learner((0, 0))])),
        Some(Diagnosis::NoData)
    );
    assert_eq!(diagnose(&survey(&[learner((1, 1))])), None);
    let beside_other = |own| diagnose(&survey(&[own, member(1, |it| it.cluster_id = 9)]));
    assert!(matches!(
        beside_other(learner((0, 0))),
        Some(Diagnosis::Outdated(_))
    ));
    assert_eq!(beside_other(learner((1, 1))), None);
}

#[test]
fn witness_keeps_its_directory_beside_another_cluster() {
    let mut witness = member(2, |it| {
        it.leader = 0;
        it.log_end = (0, 0);
    });
    witness.id = MemberKind::Witness.id_from(2);
    let other = member(1, |it| it.cluster_id = 9);
    assert_eq!(diagnose(&survey(&[witness, other])), None);
}
