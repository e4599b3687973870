//! Tests of the choice among the surviving directories.

use super::*;

#[test]
fn the_newest_term_wins_over_the_longest_log() {
    let (root, places) = survivors(&[
        Crafted {
            id: 1,
            terms: vec![1; 20],
            commit: 12,
            applied: 4,
        },
        Crafted {
            id: 2,
            terms: vec![1, 1, 1, 2],
            commit: 4,
            applied: 4,
        },
    ]);
    let before = fingerprint(root.path());
    let plan = plan(&places).unwrap();
    assert_eq!(plan.best, Some(1));
    let facts = plan.found[1].facts.as_ref().unwrap();
    assert_eq!((facts.rank(), facts.uncommitted()), ((2, 7), 3));
    let quorum = plan.quorum.unwrap();
    assert_eq!(
        (
            quorum.voters.len(),
            quorum.surviving.as_slice(),
            quorum.is_lost()
        ),
        (3, [1, 2].as_slice(), false)
    );
    assert_eq!(fingerprint(root.path()), before);
}

#[test]
fn the_longest_log_wins_within_a_term() {
    let (_root, places) = survivors(&[
        Crafted {
            id: 1,
            terms: vec![1, 2],
            commit: 5,
            applied: 5,
        },
        Crafted {
            id: 3,
            terms: vec![1, 2, 2],
            commit: 3,
            applied: 3,
        },
    ]);
    assert_eq!(plan(&places).unwrap().best, Some(1));
}

#[test]
fn copies_of_one_member_do_not_form_a_quorum() {
    let one = || Crafted {
        id: 1,
        terms: vec![1],
        commit: 4,
        applied: 4,
    };
    let (root, mut places) = survivors(&[one()]);
    assert!(plan(&places).unwrap().quorum.unwrap().is_lost());
    places.push(DataPaths::of(&root.path().join("copy")));
    craft(&places[1].data_dir, CLUSTER, &one());
    assert!(plan(&places).unwrap().quorum.unwrap().is_lost());
    places[1] = DataPaths::of(&root.path().join(".").join("m1"));
    assert!(matches!(plan(&places), Err(OfflineError::Twice { .. })));
}

#[test]
fn directories_of_different_clusters_are_refused() {
    let (root, mut places) = survivors(&[Crafted {
        id: 1,
        terms: vec![1],
        commit: 4,
        applied: 4,
    }]);
    let other = root.path().join("other");
    craft(
        &other,
        0xc2,
        &Crafted {
            id: 2,
            terms: vec![1],
            commit: 4,
            applied: 4,
        },
    );
    places.push(DataPaths::of(&other));
    let Err(error) = plan(&places) else {
        panic!("two clusters were mixed")
    };
    assert!(
        error.to_string().contains(" to c1,") && error.to_string().contains(" to c2"),
        "{error}"
    );
}

#[test]
fn damaged_and_running_survivors_are_reported() {
    let (_root, places) = survivors(&[
        Crafted {
            id: 1,
            terms: vec![1; 9],
            commit: 9,
            applied: 4,
        },
        Crafted {
            id: 2,
            terms: vec![1; 5],
            commit: 8,
            applied: 8,
        },
        Crafted {
            id: 3,
            terms: vec![1; 3],
            commit: 6,
            applied: 6,
        },
    ]);
    let log = places[0]
        .data_dir
        .join("member/wal/0000000000000001.raftlog");
    let mut bytes = fs::read(&log).unwrap();
    let at = bytes.windows(3).position(|three| three == b"v10").unwrap();
    bytes[at] ^= 1;
    fs::write(&log, bytes).unwrap();
    let _running = DataDir::open(&places[1].data_dir, None).unwrap();
    let plan = plan(&places).unwrap();
    let text = |at: usize| plan.found[at].facts.as_ref().unwrap_err().to_string();
    assert!(
        text(0).contains("damaged") && text(0).contains("m1"),
        "{}",
        text(0)
    );
    assert!(text(1).contains("used by another process"), "{}", text(1));
    assert_eq!(plan.best, Some(2));
    let to = places[0].data_dir.with_file_name("new");
    assert!(
        rebuild(&wanted(&places[0], &to), false).is_err()
            && rebuild(&wanted(&places[1], &to), false).is_err()
    );
    assert!(!to.exists());
}

#[test]
fn a_torn_last_record_is_not_repaired_on_disk() {
    let (root, places) = survivors(&[Crafted {
        id: 1,
        terms: vec![1; 5],
        commit: 4,
        applied: 4,
    }]);
    let dir = &places[0].data_dir;
    {
        let log = reopen_log(&DataDir::open(dir, None).unwrap().log());
        let data = Proposal::new(9, command(9)).encode();
        let entry = LogEntry {
            index: 9,
            term: 1,
            kind: LogKind::Proposal,
            data,
            context: Bytes::new(),
        };
        log.write(&[LogWrite {
            entries: vec![entry],
            ..LogWrite::default()
        }])
        .unwrap();
    }
    let log = dir.join("member/wal/0000000000000001.raftlog");
    let bytes = fs::read(&log).unwrap();
    let last_byte = bytes.iter().rposition(|byte| *byte != 0).unwrap();
    fs::write(&log, &bytes[..last_byte]).unwrap();
    // No mark counts a record before it is synced.
    for mark in ["member/wal/durable", "member/synced"] {
        fs::remove_file(dir.join(mark)).unwrap();
    }
    let before = fingerprint(root.path());
    assert_eq!(Survivor::open(&places[0]).unwrap().log_state.last.index, 8);
    assert_eq!(fingerprint(root.path()), before);
}
