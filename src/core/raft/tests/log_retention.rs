//! Tests of how long the log is kept for followers, and when a follower gets a snapshot instead.

use std::sync::Arc;

use bytes::Bytes;
use quorate_proto::peer as wire;

use crate::{memory_log::MemoryLog, tests::settle, *};

const APPEND_KIND: i32 = 3;
const APPEND_RESPONSE_KIND: i32 = 4;
const VOTE_RESPONSE_KIND: i32 = 6;
const SNAPSHOT_KIND: i32 = 7;
const HEARTBEAT_RESPONSE_KIND: i32 = 9;

fn leader() -> (Node, Arc<MemoryLog>) {
    let log = Arc::new(MemoryLog::default());
    bootstrap(&*log, (1..=3).map(|id| (id, Bytes::new())).collect()).unwrap();
    let state = recover(&*log, &AppliedState::default()).unwrap();
    let mut node = Node::new(
        NodeOptions::for_tests(1),
        Arc::clone(&log) as _,
        &state,
        AppliedState::default(),
    )
    .unwrap();
    settle(&mut node, &log);
    node.campaign();
    settle(&mut node, &log);
    node.step(message(&node, 2, VOTE_RESPONSE_KIND, 0));
    settle(&mut node, &log);
    for _ in 0..NodeOptions::for_tests(1).cut_entries_min * 2 {
        node.propose(&["entry".into()]).unwrap();
    }
    settle(&mut node, &log);
    (node, log)
}

fn message(node: &Node, from: u64, kind: i32, index: u64) -> wire::Message {
    wire::Message {
        r#type: kind,
        from,
        to: 1,
        term: node.status().term,
        index,
        ..wire::Message::default()
    }
}

fn flushed(node: &Node) -> AppliedState {
    let status = node.status();
    AppliedState {
        index: status.applied,
        term: status.term,
        configuration: node.configuration(),
        ..AppliedState::default()
    }
}

/// Right after a quorum check the `raft` crate counts no member as active. The log was then
/// truncated although a follower was catching up.
#[test]
fn the_log_is_kept_for_a_recently_active_follower() {
    let (mut node, log) = leader();
    let election = NodeOptions::for_tests(1).election_ticks;
    let last = node.status().last_index;
    node.step(message(&node, 2, APPEND_RESPONSE_KIND, last));
    node.step(message(&node, 3, APPEND_RESPONSE_KIND, 4));
    settle(&mut node, &log);
    assert_eq!(
        (node.status().role, node.status().applied),
        (Role::Leader, last)
    );
    for _ in 0..election {
        node.tick();
    }
    settle(&mut node, &log);
    node.flushed(flushed(&node), 0);
    assert!(
        node.log_span().0 <= 5,
        "member 3 needs the entries from 5 on: {:?}",
        node.log_span()
    );

    // The log is not kept for a follower that is silent for longer.
    for _ in 0..6 * election {
        node.tick();
        node.step(message(&node, 2, APPEND_RESPONSE_KIND, last));
        settle(&mut node, &log);
    }
    node.flushed(flushed(&node), 0);
    assert_eq!(node.log_span().0, last + 1);
}

/// Regression: an idle leader kept hundreds of megabytes, because only a flush truncated the log.
#[test]
fn the_log_is_truncated_when_the_follower_has_caught_up() {
    let (mut node, log) = leader();
    let last = node.status().last_index;
    node.step(message(&node, 2, APPEND_RESPONSE_KIND, last));
    node.step(message(&node, 3, APPEND_RESPONSE_KIND, 4));
    settle(&mut node, &log);
    node.flushed(flushed(&node), 0);
    node.tick();
    assert!(node.log_span().0 <= 5, "{:?}", node.log_span());

    node.step(message(&node, 3, APPEND_RESPONSE_KIND, last));
    node.tick();

    assert_eq!(node.log_span().0, last + 1);
}

/// Regression: the leader read everything at once that a returning follower needed. Its clients
/// waited for seconds.
#[test]
fn returning_follower_gets_the_log_in_parts() {
    const ENTRIES: usize = 20;
    const ENTRY_BYTES: usize = 1 << 20;
    let (mut node, log) = leader();
    for _ in 0..ENTRIES {
        node.propose(&[vec![7; ENTRY_BYTES].into()]).unwrap();
        settle(&mut node, &log);
        node.step(message(
            &node,
            2,
            APPEND_RESPONSE_KIND,
            node.status().last_index,
        ));
        settle(&mut node, &log);
    }
    node.step(message(&node, 3, APPEND_RESPONSE_KIND, 4));
    let mut sent = 0;
    while sent < ENTRIES {
        let messages: Vec<_> = std::iter::from_fn(|| node.poll())
            .flat_map(|effects| effects.send)
            .collect();
        let entries = messages
            .iter()
            .filter(|message| message.to == 3)
            .flat_map(|message| &message.entries);
        let large = entries
            .filter(|entry| entry.data.len() == ENTRY_BYTES)
            .count();
        assert!(large <= 3, "{large} in one turn");
        sent += large;
        assert!(
            sent == ENTRIES || node.has_more_to_send(),
            "{sent} are sent"
        );
    }
}

/// The snapshot on disk was usually from before the member was added. It was sent completely, then
/// refused, and another one had to follow.
#[test]
fn a_member_gets_no_snapshot_from_before_it_was_added() {
    let (mut node, log) = leader();
    let last = node.status().last_index;
    for follower in [2, 3] {
        node.step(message(&node, follower, APPEND_RESPONSE_KIND, last));
    }
    settle(&mut node, &log);
    node.flushed(flushed(&node), 0);
    assert_eq!(
        node.log_span().0,
        last + 1,
        "there is nothing but the state to be sent"
    );
    node.propose_change(MembershipChange::AddLearner(4), Bytes::new())
        .unwrap();
    settle(&mut node, &log);
    node.step(message(&node, 2, APPEND_RESPONSE_KIND, last + 1));
    let mut sent = settle(&mut node, &log);
    assert_eq!(node.configuration().learners, [4]);
    node.tick();
    sent.extend(settle(&mut node, &log));
    if let Some(append) = sent
        .iter()
        .find(|message| (message.r#type, message.to) == (APPEND_KIND, 4))
    {
        node.step(wire::Message {
            reject: true,
            ..message(&node, 4, APPEND_RESPONSE_KIND, append.index)
        });
    }
    node.step(message(&node, 4, HEARTBEAT_RESPONSE_KIND, 0));
    sent.extend(settle(&mut node, &log));
    let is_snapshot = |message: &wire::Message| (message.r#type, message.to) == (SNAPSHOT_KIND, 4);
    assert!(!sent.iter().any(is_snapshot), "it is not in that state");
    node.flushed(flushed(&node), 0);
    node.step(message(&node, 4, HEARTBEAT_RESPONSE_KIND, 0));
    assert!(settle(&mut node, &log).iter().any(is_snapshot));
}

#[test]
fn follower_is_probed_behind_the_snapshot_that_it_has_got() {
    let (mut node, log) = leader();
    let acknowledge_and_cut = |node: &mut Node| {
        for _ in 0..6 * NodeOptions::for_tests(1).election_ticks {
            node.tick();
            let last = node.status().last_index;
            node.step(message(node, 2, APPEND_RESPONSE_KIND, last));
            settle(node, &log);
        }
        node.flushed(flushed(node), 0);
    };
    let response_to_a_heartbeat = |node: &mut Node| {
        node.step(message(node, 3, HEARTBEAT_RESPONSE_KIND, 0));
        let sent = std::iter::from_fn(|| node.poll()).flat_map(|effects| effects.send);
        let to_follower = sent.filter(|message| message.to == 3);
        let kinds = to_follower.map(|message| (message.r#type, message.index));
        kinds.collect::<Vec<_>>()
    };
    acknowledge_and_cut(&mut node);
    assert_eq!(response_to_a_heartbeat(&mut node), [(SNAPSHOT_KIND, 0)]);

    // The transfer takes so long that the log is cut behind the announced index.
    for _ in 0..NodeOptions::for_tests(1).cut_entries_min * 2 {
        node.propose(&["entry".into()]).unwrap();
    }
    settle(&mut node, &log);
    acknowledge_and_cut(&mut node);
    let index = node.status().applied;
    assert_eq!(node.log_span().0, index + 1);
    node.report_snapshot(3, Some(index));
    assert_eq!(response_to_a_heartbeat(&mut node), [(APPEND_KIND, index)]);
}

/// Regression: the limit was 2 GiB. That was too little for a snapshot of 16 GB, and it filled a
/// small disk.
#[test]
fn log_for_a_follower_has_the_limit_that_the_caller_sets() {
    const GIB: u64 = 1 << 30;
    let (mut node, log) = leader();
    let entry = Bytes::from(vec![7; 1 << 20]);
    let before = node.status().last_index;
    for _ in 0..3 * 1024 {
        node.propose(std::slice::from_ref(&entry)).unwrap();
        settle(&mut node, &log);
        let last = node.status().last_index;
        node.step(message(&node, 2, APPEND_RESPONSE_KIND, last));
        settle(&mut node, &log);
    }
    // No mark of the log's size follows this entry.
    node.propose(&[Bytes::from_static(b"small")]).unwrap();
    settle(&mut node, &log);
    node.step(message(&node, 3, APPEND_RESPONSE_KIND, before));
    for (catch_up_bytes, removed) in [(4 * GIB, 0), (5 * GIB / 2, 513), (0, 3 * 1024)] {
        node.catch_up_bytes = catch_up_bytes;
        node.flushed(flushed(&node), 0);
        assert_eq!(node.log_span().0, before + removed + 1);
    }
}
