//! Tests of `--force-new-cluster`.

use super::*;

/// Forces a new cluster and returns the result with the log's state after a start.
fn forced(place: &DataPaths, own: u64) -> Result<(Vec<u64>, LogState), OfflineError> {
    let dir = DataDir::open(&place.data_dir, None).unwrap();
    let log = reopen_log(&dir.log());
    let others = force_new_cluster(dir.open_state().unwrap() as _, &log, own)?;
    Ok((others, log.state().unwrap()))
}

#[test]
fn forced_cluster_keeps_the_whole_log() {
    let (_root, places) = survivors(&[Crafted {
        id: 2,
        terms: vec![1, 1, 1, 4],
        commit: 4,
        applied: 3,
    }]);
    let (others, state) = forced(&places[0], 2).unwrap();
    assert_eq!(others, [1, 3]);
    let term = 4 + TERMS_AHEAD;
    assert_eq!(
        (state.last, state.hard_state),
        (
            LogPoint { index: 9, term },
            HardState {
                term,
                vote: 2,
                commit: 9
            }
        )
    );
    let facts = Facts::of(&Survivor::open(&places[0]).unwrap()).unwrap();
    assert_eq!(
        (
            facts.configuration.voters,
            facts.members.len(),
            facts.revision
        ),
        (vec![2], 1, Some(4))
    );
    assert_eq!(
        forced(&places[0], 2).unwrap(),
        (vec![], state),
        "nothing is left to do"
    );
}

/// Appends the addition of member 4 as a learner to its own log: the survivor of a cluster that was
/// to get a fourth member.
fn added_as_learner(place: &DataPaths) {
    let dir = DataDir::open(&place.data_dir, None).unwrap();
    let log = reopen_log(&dir.log());
    let LogPoint { index, term } = log.state().unwrap().last;
    let learner = Member {
        id: 4,
        peer_urls: urls(4),
        is_learner: true,
        ..Member::default()
    };
    let mut change = MemberChange::new(Operation::Add, learner);
    change.learners_max = 1;
    let entry = change_entry(
        index + 1,
        term,
        MembershipChange::AddLearner(4),
        change.encode_to_vec().into(),
    );
    log.write(&[LogWrite {
        entries: vec![entry],
        ..LogWrite::default()
    }])
    .unwrap();
}

#[test]
fn forced_learner_becomes_the_only_voter() {
    let (root, places) = survivors(&[Crafted {
        id: 4,
        terms: vec![1, 1],
        commit: 5,
        applied: 4,
    }]);
    added_as_learner(&places[0]);
    let found = plan(&places).unwrap();
    let before = found.found[0].facts.as_ref().unwrap();
    assert_eq!(
        (
            &before.configuration.voters[..],
            &before.configuration.learners[..]
        ),
        (&[1, 2, 3][..], &[4][..])
    );
    assert!(
        found.quorum.unwrap().surviving.is_empty(),
        "it does not count as one of the voters"
    );

    let rebuilt = rebuild(&wanted(&places[0], &root.path().join("new")), false).unwrap();
    let after =
        Facts::of(&Survivor::open(&DataPaths::of(&root.path().join("new"))).unwrap()).unwrap();
    assert_eq!(
        after.configuration,
        Configuration {
            voters: vec![rebuilt.member_id],
            ..Configuration::default()
        }
    );
    assert!(
        matches!(&after.members[..], [own] if own.id == rebuilt.member_id && !own.is_learner),
        "{after:?}"
    );

    assert_eq!(forced(&places[0], 4).unwrap().0, [1, 2, 3]);
    let after = Facts::of(&Survivor::open(&places[0]).unwrap()).unwrap();
    assert_eq!(
        after.configuration,
        Configuration {
            voters: vec![4],
            ..Configuration::default()
        }
    );
    assert!(
        matches!(&after.members[..], [own] if own.id == 4 && !own.is_learner),
        "{after:?}"
    );
    assert_eq!(
        forced(&places[0], 4).unwrap().0,
        Vec::<u64>::new(),
        "nothing is left to do"
    );
}

#[test]
fn removed_members_cannot_force_a_new_cluster() {
    let (_root, places) = survivors(&[Crafted {
        id: 2,
        terms: vec![1],
        commit: 4,
        applied: 3,
    }]);
    assert!(matches!(
        forced(&places[0], 7),
        Err(OfflineError::NoMember { member: 7 })
    ));
    assert_eq!(Survivor::open(&places[0]).unwrap().log_state.last.index, 4);
}

#[test]
fn start_and_recovery_report_a_lost_log_alike() {
    let (_root, places) = survivors(&[Crafted {
        id: 1,
        terms: vec![1],
        commit: 4,
        applied: 4,
    }]);
    for entry in fs::read_dir(places[0].data_dir.join("member/wal")).unwrap() {
        fs::remove_file(entry.unwrap().path()).unwrap();
    }
    let recovered = Survivor::open(&places[0]).err().unwrap().to_string();
    let config = ServerConfig {
        data_dir: places[0].data_dir.clone(),
        ..ServerConfig::default()
    };
    let started = open_member(&config, LogSettings::default())
        .err()
        .unwrap()
        .to_string();
    assert_eq!(recovered, started);
    assert!(
        started.contains("is empty, but the state in") && started.contains("put it back"),
        "{started}"
    );
}
