//! Tests of messages with implausible terms and indexes.

use std::sync::Arc;

use bytes::Bytes;

use super::{
    super::{AppliedState, LogStore, Node, NodeOptions, bootstrap, recover},
    *,
};
use crate::{memory_log::MemoryLog, tests::settle};

const NOW: u64 = 1_800_000_000_000;
const APPEND_KIND: i32 = 3;
const VOTE_KIND: i32 = 5;
const HEARTBEAT_KIND: i32 = 8;

#[test]
fn members_agree_again_after_a_forged_term_at_the_limit() {
    let of_term = |term| wire::Message {
        r#type: HEARTBEAT_KIND,
        term,
        ..wire::Message::default()
    };
    for own_term in [0, 2, term_max(NOW)] {
        assert!(check(&of_term(0), own_term, 0, NOW).is_err());
        assert!(check(&of_term(term_max(NOW) + 100), own_term, 0, NOW).is_err());
        assert_eq!(
            check(&of_term(term_max(NOW) + 1), own_term, 0, NOW + 1000),
            Ok(())
        );
    }
    assert_eq!(
        check(&of_term(NOW), 2, 0, NOW),
        Ok(()),
        "a member that missed the forged message follows the others"
    );
    assert_eq!(
        check(&of_term(NOW + 1), NOW, 0, NOW - 3_600_000),
        Ok(()),
        "the clock was set back"
    );
}

/// A single heartbeat with the highest term was stored by every member, and none could start
/// again.
#[test]
fn a_forged_term_or_index_leaves_no_trace() {
    let log = Arc::new(MemoryLog::default());
    bootstrap(&*log, (1..=3).map(|id| (id, Bytes::new())).collect()).unwrap();
    let start = || {
        let state = recover(&*log, &AppliedState::default()).unwrap();
        Node::new(
            NodeOptions::for_tests(2),
            Arc::clone(&log) as _,
            &state,
            AppliedState::default(),
        )
        .unwrap()
    };
    let mut node = start();
    settle(&mut node, &log);
    let heartbeat = wire::Message {
        r#type: HEARTBEAT_KIND,
        from: 1,
        to: 2,
        term: 7,
        ..wire::Message::default()
    };
    node.step(heartbeat.clone());
    settle(&mut node, &log);
    let stored = log.state().unwrap();
    assert_eq!(stored.hard_state.term, 7);
    for r#type in [APPEND_KIND, VOTE_KIND, HEARTBEAT_KIND] {
        node.step(wire::Message {
            r#type,
            term: u64::MAX,
            ..heartbeat.clone()
        });
        node.step(wire::Message {
            r#type,
            term: 0,
            log_term: 7,
            index: 9,
            ..heartbeat.clone()
        });
        for number in [u64::MAX, 1 << 61] {
            node.step(wire::Message {
                r#type,
                commit: number,
                index: number,
                ..heartbeat.clone()
            });
        }
    }
    settle(&mut node, &log);
    assert_eq!(log.state().unwrap(), stored);
    let mut node = start();
    settle(&mut node, &log);
    node.campaign();
    settle(&mut node, &log);
    assert_eq!(node.status().term, 8);
}

#[test]
fn only_forwarded_requests_have_no_term() {
    for r#type in 2..=18 {
        let is_valid = |term| {
            check(
                &wire::Message {
                    r#type,
                    term,
                    ..wire::Message::default()
                },
                7,
                9,
                NOW,
            )
            .is_ok()
        };
        let is_forwarded = [2, 15].contains(&r#type);
        assert_eq!(
            (is_valid(0), is_valid(7)),
            (is_forwarded, !is_forwarded),
            "kind {type}"
        );
    }
}

#[test]
fn an_append_follows_an_entry_with_a_term() {
    let append = |index, log_term| wire::Message {
        r#type: APPEND_KIND,
        term: 7,
        index,
        log_term,
        ..wire::Message::default()
    };
    assert_eq!(check(&append(0, 0), 7, 9, NOW), Ok(()));
    assert_eq!(check(&append(5, 1), 7, 9, NOW), Ok(()));
    assert_eq!(
        check(&append(5, 0), 7, 9, NOW),
        Err(InvalidMessage::Entry { index: 5, term: 0 })
    );
}

#[test]
fn a_follower_ignores_a_request_to_transfer_leadership() {
    let log = Arc::new(MemoryLog::default());
    bootstrap(&*log, (1..=3).map(|id| (id, Bytes::new())).collect()).unwrap();
    let state = recover(&*log, &AppliedState::default()).unwrap();
    let mut node = Node::new(
        NodeOptions::for_tests(2),
        log,
        &state,
        AppliedState::default(),
    )
    .unwrap();
    let r#type = MessageType::MsgTransferLeader as i32;
    node.step(wire::Message {
        r#type,
        from: 1,
        to: 2,
        term: 7,
        ..wire::Message::default()
    });
    assert_eq!(node.status().term, 1);
}

#[test]
fn only_entries_of_the_leader_can_be_acknowledged() {
    let response = |index, reject| wire::Message {
        r#type: 4,
        term: 7,
        index,
        reject,
        ..wire::Message::default()
    };
    assert_eq!(check(&response(9, false), 7, 9, NOW), Ok(()));
    assert_eq!(
        check(&response(10, false), 7, 9, NOW),
        Err(InvalidMessage::Index(10))
    );
    assert_eq!(check(&response(10, true), 7, 9, NOW), Ok(()));
    assert_eq!(
        check(&response(10, false), 8, 9, NOW),
        Ok(()),
        "messages of earlier terms have no effect"
    );
}

#[test]
#[should_panic(
    expected = "log ends at index 3, but the leader knows that it reached 9; an older copy"
)]
fn a_log_that_lost_entries_ends_the_member() {
    let heartbeat = wire::Message {
        r#type: HEARTBEAT_KIND,
        term: 7,
        commit: 9,
        ..wire::Message::default()
    };
    assert_log_is_complete(&heartbeat, 8, 3);
    assert_log_is_complete(&heartbeat, 7, 9);
    assert_log_is_complete(&heartbeat, 7, 3);
}

/// Starts the founder `id` of three, after it has committed `entries` further entries in term 2.
fn member_with(id: u64, entries: u64) -> (Node, Arc<MemoryLog>) {
    let log = Arc::new(MemoryLog::default());
    bootstrap(&*log, (1..=3).map(|id| (id, Bytes::new())).collect()).unwrap();
    let entry = |index| crate::LogEntry {
        index,
        term: 2,
        kind: LogKind::Proposal,
        data: Bytes::new(),
        context: Bytes::new(),
    };
    let write = crate::LogWrite {
        entries: (4..4 + entries).map(entry).collect(),
        hard_state: Some(crate::HardState {
            term: 2,
            vote: 0,
            commit: 3 + entries,
        }),
        ..Default::default()
    };
    log.write(&[write]).unwrap();
    let state = recover(&*log, &AppliedState::default()).unwrap();
    let options = NodeOptions::for_tests(id);
    let mut node = Node::new(options, log.clone(), &state, AppliedState::default()).unwrap();
    settle(&mut node, &log);
    (node, log)
}

/// Lets a leader that has lost five committed entries, and has `proposals` new ones, lead a member
/// that has kept them. Returns that member. A leader of etcd or of version 0.1.0 sends no history.
fn lead_member_that_is_ahead(proposals: usize, sends_history: bool) -> Node {
    let (mut ahead, ahead_log) = member_with(1, 5);
    let (mut leader, leader_log) = member_with(2, 1);
    let (mut voter, voter_log) = member_with(3, 1);
    leader.campaign();
    for round in 0..40 {
        if round == 10 {
            leader.propose(&vec!["new".into(); proposals]).unwrap();
        }
        leader.tick();
        for mut message in settle(&mut leader, &leader_log) {
            message.history.take_if(|_| !sends_history);
            match message.to {
                3 => drop(voter.step(message)),
                _ if round > 15 => drop(ahead.step(message)),
                _ => {}
            }
        }
        for answer in [
            settle(&mut voter, &voter_log),
            settle(&mut ahead, &ahead_log),
        ]
        .concat()
        {
            leader.step(answer);
        }
    }
    ahead
}

#[test]
fn member_that_has_committed_more_than_its_leader_has_reports_the_fork() {
    for proposals in [1, 10] {
        assert_eq!(lead_member_that_is_ahead(proposals, true).fork(), Some(5));
    }
}

/// Regression: the member waited for ever, and the leader dropped its acknowledgements.
#[test]
#[should_panic(expected = "its leader lacks entries that this member has committed")]
fn member_that_has_committed_more_than_its_leader_has_stops() {
    lead_member_that_is_ahead(1, false);
}

#[test]
#[should_panic(expected = "its leader lacks entries that this member has committed")]
fn member_that_has_committed_other_entries_than_its_leader_stops() {
    lead_member_that_is_ahead(10, false);
}
