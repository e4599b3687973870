//! Each verdict, from both sides.

use quorate_proto::peer::{Directory, LogHistory, Term};
use quorate_state::membership::ORIGIN_IN_ETCD;

use super::*;

const ORIGIN: u64 = 70;

/// A member of cluster 7 that has committed 20 entries of one term, and has met members 1 and 2.
fn member(id: u64, change: impl FnOnce(&mut ClusterAnswer)) -> ClusterAnswer {
    let term = Term {
        number: 2,
        first_index: 1,
        checksum: 5,
    };
    let mut history = ClusterAnswer {
        cluster_id: 7,
        member_id: id,
        origin: ORIGIN,
        revision: 10,
        last_term: 2,
        last_index: 20,
        log: Some(LogHistory {
            terms: vec![term],
            committed: 20,
            last_index: 20,
        }),
        directories: [1, 2].map(|member| Directory { member, id: member }).into(),
        ..ClusterAnswer::default()
    };
    change(&mut history);
    history
}

/// Cluster 8, which was made from a cluster with these ids.
fn made_from(
    cluster_id: u64,
    origin: u64,
    change: impl FnOnce(&mut ClusterAnswer),
) -> ClusterAnswer {
    member(9, |it| {
        it.cluster_id = 8;
        it.ancestors = vec![Ancestor { cluster_id, origin }];
        change(it);
    })
}

fn both(one: &ClusterAnswer, other: &ClusterAnswer) -> [Verdict; 2] {
    [compare(one, other), compare(other, one)]
}

const REPLACED: [Verdict; 2] = [Verdict::Replaced, Verdict::Replaces];
const FOREIGN: [Verdict; 2] = [Verdict::Foreign; 2];

#[test]
fn members_of_one_cluster_are_ranked_by_their_logs_unless_those_have_forked() {
    let own = member(1, |_| {});
    assert_eq!(both(&own, &member(2, |_| {})), [Verdict::Same; 2]);
    let ahead = member(2, |it| it.last_index = 30);
    assert_eq!(both(&own, &ahead), [Verdict::Behind, Verdict::Ahead]);
    let forked = member(2, |it| it.log.as_mut().unwrap().terms[0].checksum = 6);
    assert_eq!(both(&own, &forked), [Verdict::Diverged(1); 2]);
    assert_eq!(compare(&own, &ClusterAnswer::default()), Verdict::Empty);
}

#[test]
fn answer_of_etcd_or_an_older_release_proves_nothing() {
    let bare = ClusterAnswer {
        cluster_id: 7,
        ..ClusterAnswer::default()
    };
    assert!(compare(&member(1, |_| {}), &bare).is_one_history());
}

#[test]
fn other_id_origin_or_directory_is_foreign() {
    let own = member(1, |_| {});
    let unrelated = member(2, |it| (it.cluster_id, it.origin) = (8, 80));
    let same_flags = member(2, |it| it.origin = 80);
    let wiped = member(2, |it| (it.origin, it.directories[1].id) = (0, 22));
    for (other, is_related) in [(unrelated, false), (same_flags, true), (wiped, true)] {
        assert_eq!(both(&own, &other), FOREIGN);
        assert_eq!(are_related(&own, &other), is_related);
    }
}

#[test]
fn recovery_replaces_its_ancestors_whatever_their_revision() {
    let recovered = made_from(7, ORIGIN, |_| {});
    let busy = member(1, |it| it.revision = i64::MAX);
    assert_eq!(both(&busy, &recovered), REPLACED);
    assert_eq!(both(&member(1, |it| it.origin = 0), &recovered), REPLACED);
    assert_eq!(both(&member(1, |it| it.origin = 80), &recovered), FOREIGN);
}

#[test]
fn two_recoveries_of_one_cluster_are_related_foreigners() {
    let first = made_from(7, ORIGIN, |_| {});
    let second = made_from(7, ORIGIN, |it| (it.cluster_id, it.revision) = (9, 1 << 40));
    assert_eq!(both(&first, &second), FOREIGN);
    assert!(are_related(&first, &second));
}

#[test]
fn recovery_by_an_older_release_is_known_by_its_origin_and_revision() {
    let recovered = |origin| {
        member(9, |it| {
            (it.cluster_id, it.origin, it.revision) = (8, origin, 1_000_000_010);
        })
    };
    assert_eq!(both(&member(1, |_| {}), &recovered(ORIGIN)), REPLACED);

    let converted = member(1, |it| it.origin = ORIGIN_IN_ETCD);
    let inherited = inherited_origin(ORIGIN_IN_ETCD, 7);
    assert_eq!(both(&converted, &recovered(inherited)), REPLACED);
    assert_eq!(both(&converted, &recovered(ORIGIN_IN_ETCD)), FOREIGN);
}

#[test]
fn restore_replaces_its_parent_only_after_it_has_served() {
    let parent = member(1, |_| {});
    let restored = |origin| made_from(0, ORIGIN, |it| (it.origin, it.revision) = (origin, 1 << 40));
    assert_eq!(both(&parent, &restored(80)), REPLACED);
    assert_eq!(both(&parent, &restored(0)), FOREIGN);
    assert!(are_related(&parent, &restored(0)));
}

#[test]
fn restore_that_keeps_its_revision_replaces_its_parent_but_no_later_recovery() {
    let restored = made_from(0, ORIGIN, |it| (it.origin, it.revision) = (80, 5));
    assert_eq!(both(&member(1, |_| {}), &restored), REPLACED);
    let recovered = made_from(7, ORIGIN, |it| (it.cluster_id, it.revision) = (9, 1 << 40));
    assert_eq!(both(&recovered, &restored), FOREIGN);
    assert!(are_related(&recovered, &restored));
}

#[test]
fn two_restores_of_one_cluster_are_related_foreigners() {
    let first = made_from(0, ORIGIN, |it| it.origin = 80);
    let second = made_from(0, ORIGIN, |it| (it.cluster_id, it.origin) = (9, 90));
    assert_eq!(both(&first, &second), FOREIGN);
    assert!(are_related(&first, &second));
}

#[test]
fn only_a_peer_of_the_same_cluster_can_report_its_successor() {
    let own = member(1, |_| {});
    let informed = |origin| member(2, |it| (it.origin, it.successor) = (origin, "8".into()));
    assert_eq!(compare(&own, &informed(ORIGIN)), Verdict::Replaced);
    assert_eq!(compare(&own, &informed(80)), Verdict::Foreign);
}
