//! Tests of a leader that was removed from the cluster, until its process ends.

use bytes::Bytes;
use quorate_proto::peer as wire;

use super::{VOTE_KIND, node_of, settle};
use crate::*;

const APPEND_KIND: i32 = 3;
const APPEND_RESPONSE_KIND: i32 = 4;
const VOTE_RESPONSE_KIND: i32 = 6;
const PRE_VOTE_KIND: i32 = 17;
const HEARTBEAT_KIND: i32 = 8;

/// The `raft` crate took a removed leader for the only remaining voter. It served stale reads while
/// the actual voter accepted writes.
#[test]
fn a_removed_leader_serves_no_reads() {
    let (mut node, log) = node_of(1..=2);
    settle(&mut node, &log);
    node.campaign();
    settle(&mut node, &log);
    let term = node.status().term;
    let from = |kind, index| wire::Message {
        r#type: kind,
        from: 1,
        to: 2,
        term,
        index,
        ..wire::Message::default()
    };
    node.step(from(VOTE_RESPONSE_KIND, 0));
    settle(&mut node, &log);
    node.step(from(APPEND_RESPONSE_KIND, node.status().last_index));
    settle(&mut node, &log);
    node.propose_change(MembershipChange::Remove(2), Bytes::new())
        .unwrap();
    settle(&mut node, &log);
    node.step(from(APPEND_RESPONSE_KIND, node.status().last_index));
    settle(&mut node, &log);
    assert_eq!(node.configuration().voters, [1]);
    assert!(!node.status().decides_alone);
    node.read_index(1);
    while let Some(effects) = node.poll() {
        assert_eq!(effects.reads, []);
    }
}

#[test]
fn the_last_voter_campaigns_only_when_its_log_is_durable() {
    let (mut node, log) = node_of(1..=2);
    settle(&mut node, &log);
    let entry = |index, kind, data: Bytes| wire::Entry {
        r#type: kind,
        term: 1,
        index,
        data,
        context: Bytes::new(),
    };
    let append = |index, entries: Vec<wire::Entry>, commit| wire::Message {
        r#type: APPEND_KIND,
        from: 1,
        to: 2,
        term: 1,
        log_term: 1,
        index,
        entries,
        commit,
        ..wire::Message::default()
    };
    node.step(append(
        2,
        vec![entry(
            3,
            1,
            conf_change::encode(MembershipChange::Remove(1)),
        )],
        3,
    ));
    settle(&mut node, &log);
    assert_eq!(node.configuration().voters, [2]);
    node.step(append(3, vec![entry(4, 0, "late".into())], 3));
    node.campaign();
    assert_eq!(node.status().role, Role::Follower, "it is not written yet");
    settle(&mut node, &log);
    node.campaign();
    settle(&mut node, &log);
    assert_eq!(
        (node.status().role, node.status().committed),
        (Role::Leader, 5)
    );
}

/// A removed leader must not step down at once: if the last append was refused, the last voter did
/// not learn of the removal and waited for a vote that could not come.
#[test]
fn a_removed_leader_announces_its_removal_and_commits_nothing() {
    let (mut node, log) = node_of(1..=3);
    settle(&mut node, &log);
    node.campaign();
    settle(&mut node, &log);
    let term = node.status().term;
    let from = |from, kind, index| wire::Message {
        r#type: kind,
        from,
        to: 2,
        term,
        index,
        ..wire::Message::default()
    };
    node.step(from(1, VOTE_RESPONSE_KIND, 0));
    settle(&mut node, &log);
    assert_eq!(node.status().role, Role::Leader);
    node.step(from(1, APPEND_RESPONSE_KIND, node.status().last_index));
    settle(&mut node, &log);

    node.propose_change(MembershipChange::Remove(2), Bytes::new())
        .unwrap();
    node.propose(&["after it".into()]).unwrap();
    settle(&mut node, &log);
    let last = node.status().last_index;
    node.step(from(1, APPEND_RESPONSE_KIND, last - 1));
    settle(&mut node, &log);
    assert_eq!(node.configuration().voters, [1, 3]);
    for member in [1, 3] {
        node.step(from(member, APPEND_RESPONSE_KIND, last));
    }
    // Later input is ignored and causes no panic.
    let _ = node.propose(&["too late".into()]);
    settle(&mut node, &log);
    assert_eq!(node.status().committed, last - 1);
    node.tick();
    let heard = settle(&mut node, &log)
        .into_iter()
        .filter(|message| message.r#type == HEARTBEAT_KIND);
    assert!(
        heard
            .into_iter()
            .any(|heartbeat| heartbeat.to == 1 && heartbeat.commit == last - 1),
        "it is told of the change"
    );
}

/// A leader removed itself while the last voter was unreachable, and exited a second later. That
/// voter then waited for its vote forever.
#[test]
fn a_removed_leader_steps_down_notifies_others_and_still_votes() {
    let (mut node, log) = node_of(1..=2);
    settle(&mut node, &log);
    node.campaign();
    settle(&mut node, &log);
    let term = node.status().term;
    let from = |kind, index| wire::Message {
        r#type: kind,
        from: 1,
        to: 2,
        term,
        index,
        ..wire::Message::default()
    };
    node.step(from(VOTE_RESPONSE_KIND, 0));
    settle(&mut node, &log);
    node.step(from(APPEND_RESPONSE_KIND, node.status().last_index));
    settle(&mut node, &log);
    node.propose_change(MembershipChange::Remove(2), Bytes::new())
        .unwrap();
    settle(&mut node, &log);
    let change = node.status().last_index;
    node.step(wire::Message {
        commit: change - 1,
        ..from(APPEND_RESPONSE_KIND, change)
    });
    settle(&mut node, &log);
    assert_eq!(node.configuration().voters, [1]);
    // Without contact it steps down. Then it notifies the other member, and grants it the vote that
    // it still asks for.
    let mut told = Vec::new();
    for _ in 0..40 {
        node.tick();
        let sent = settle(&mut node, &log).into_iter();
        told.extend(sent.filter(|message| {
            (message.r#type, message.commit, message.to) == (PRE_VOTE_KIND, change, 1)
        }));
    }
    assert_eq!(node.status().role, Role::Follower);
    assert!((1..=3).contains(&told.len()), "{told:?}");
    let stands = wire::Message {
        r#type: VOTE_KIND,
        from: 1,
        to: 2,
        term: term + 1,
        index: change,
        log_term: term,
        commit: change - 1,
        commit_term: term,
        ..wire::Message::default()
    };
    node.step(stands);
    let answers = settle(&mut node, &log);
    assert!(
        answers
            .iter()
            .any(|answer| answer.r#type == VOTE_RESPONSE_KIND && !answer.reject),
        "{answers:?}"
    );
}

/// The last voter takes the commit index from the notice of the removed leader.
#[test]
fn the_last_voter_learns_of_a_removal_from_the_removed_leader() {
    let (mut node, log) = node_of(1..=2);
    settle(&mut node, &log);
    let entry = wire::Entry {
        r#type: 1,
        term: 1,
        index: 3,
        data: conf_change::encode(MembershipChange::Remove(1)),
        context: Bytes::new(),
    };
    let append = wire::Message {
        r#type: APPEND_KIND,
        from: 1,
        to: 2,
        term: 1,
        log_term: 1,
        index: 2,
        entries: vec![entry],
        commit: 2,
        ..wire::Message::default()
    };
    node.step(append);
    settle(&mut node, &log);
    assert_eq!(node.configuration().voters, [1, 2]);
    node.step(wire::Message {
        to: 2,
        ..removed_member::notice(1, 1, (3, 1))
    });
    let answers = settle(&mut node, &log);
    assert_eq!(node.configuration().voters, [2]);
    assert!(answers.iter().all(|answer| answer.reject), "{answers:?}");
    node.campaign();
    settle(&mut node, &log);
    assert_eq!(node.status().role, Role::Leader);
}
