//! A member whose committed entries are held, because its state machine is overloaded.

use std::sync::Arc;

use quorate_proto::peer as wire;

use super::{VOTE_KIND, node_of, settle};
use crate::{memory_log::MemoryLog, *};

const APPEND_KIND: i32 = 3;
const APPEND_RESPONSE_KIND: i32 = 4;
const VOTE_RESPONSE_KIND: i32 = 6;
const HEARTBEAT_RESPONSE_KIND: i32 = 9;
const TIMEOUT_NOW_KIND: i32 = 14;
const MEBIBYTE: usize = 1 << 20;

/// Member 2 of three, which has applied the first entries and holds all further ones.
fn overloaded_follower() -> (Node, Arc<MemoryLog>) {
    let (mut node, log) = node_of(1..=3);
    settle(&mut node, &log);
    node.set_overloaded(true);
    (node, log)
}

fn message(kind: i32, term: u64) -> wire::Message {
    wire::Message {
        r#type: kind,
        from: 1,
        to: 2,
        term,
        ..wire::Message::default()
    }
}

/// Lets member 1 append and commit `entry` in term 2. Returns the index that is acknowledged.
fn append(node: &mut Node, log: &MemoryLog, entry: wire::Entry) -> u64 {
    let last = log.state().unwrap().last;
    let index = last.index + 1;
    node.step(wire::Message {
        index: last.index,
        log_term: last.term,
        commit: index,
        entries: vec![wire::Entry {
            index,
            term: 2,
            ..entry
        }],
        ..message(APPEND_KIND, 2)
    });
    settle(node, log).last().unwrap().index
}

fn large_entry() -> wire::Entry {
    wire::Entry {
        data: vec![7; MEBIBYTE].into(),
        ..wire::Entry::default()
    }
}

#[test]
fn follower_acknowledges_entries_until_its_log_has_no_space() {
    let (mut node, log) = overloaded_follower();
    let usable_bytes = 32 * MEBIBYTE as u64;
    for index in 4..12 {
        assert!(
            !node.is_apply_backlog_full(usable_bytes),
            "before entry {index}"
        );
        assert_eq!(append(&mut node, &log, large_entry()), index);
    }
    assert!(node.is_apply_backlog_full(usable_bytes));
    assert_eq!(node.status().applied, 3);

    node.set_overloaded(false);
    settle(&mut node, &log);
    assert_eq!(node.status().applied, 11);
    node.set_overloaded(true);
    assert!(!node.is_apply_backlog_full(usable_bytes));
}

/// Each way to begin a campaign.
const CAMPAIGNS: [fn(&mut Node); 3] = [
    Node::campaign,
    |node| (0..20).for_each(|_| node.tick()),
    |node| _ = node.step(message(TIMEOUT_NOW_KIND, 2)),
];

fn asks_for_votes(node: &mut Node, log: &MemoryLog) -> bool {
    settle(node, log).iter().any(|it| it.r#type == VOTE_KIND)
}

#[test]
fn campaign_does_not_load_the_held_entries_at_once() {
    for campaign in CAMPAIGNS {
        let (mut node, log) = overloaded_follower();
        for _ in 0..16 {
            append(&mut node, &log, large_entry());
        }
        campaign(&mut node);
        assert!(asks_for_votes(&mut node, &log));
        assert_eq!(log.most_entries_read(), 3, "the first entries at the start");
    }
}

#[test]
fn held_change_of_membership_prevents_a_campaign() {
    let change = wire::Entry {
        r#type: LogKind::ConfChange as i32,
        data: conf_change::encode(MembershipChange::AddVoter(4)),
        ..wire::Entry::default()
    };
    for campaign in CAMPAIGNS {
        let (mut node, log) = overloaded_follower();
        for entry in [large_entry(), change.clone(), large_entry()] {
            append(&mut node, &log, entry);
        }
        for _ in 0..2 {
            campaign(&mut node);
            assert!(!asks_for_votes(&mut node, &log));
        }
        node.set_overloaded(false);
        settle(&mut node, &log);
        campaign(&mut node);
        assert!(asks_for_votes(&mut node, &log));
    }
}

/// Member 2 as the overloaded leader of three.
fn overloaded_leader() -> (Node, Arc<MemoryLog>) {
    let (mut node, log) = node_of(1..=3);
    settle(&mut node, &log);
    node.campaign();
    settle(&mut node, &log);
    node.step(message(VOTE_RESPONSE_KIND, 2));
    commit(&mut node, &log);
    node.applied(4);
    node.set_overloaded(true);
    (node, log)
}

/// Lets member 1 acknowledge all entries. Returns the number of committed ones, and applies none.
fn commit(node: &mut Node, log: &MemoryLog) -> usize {
    settle(node, log);
    node.step(wire::Message {
        index: node.status().last_index,
        ..message(APPEND_RESPONSE_KIND, 2)
    });
    std::iter::from_fn(|| node.poll())
        .map(|effects| effects.committed.len())
        .sum()
}

#[test]
fn overloaded_leader_passes_its_entries_on_and_limits_proposals() {
    let (mut node, log) = overloaded_leader();
    let batch = vec![large_entry().data; 8];
    for _ in 0..4 {
        node.propose(&batch).unwrap();
        assert_eq!(commit(&mut node, &log), 8);
    }
    assert_eq!(node.propose(&batch), Err(ProposeError::Backlog));
    node.set_overloaded(false);
    node.propose(&batch).unwrap();
}

#[test]
fn overloaded_leader_hands_over_before_it_refuses_proposals() {
    let (mut node, log) = overloaded_leader();
    for mebibytes in [8, 16, 24] {
        node.propose(&vec![large_entry().data; 8]).unwrap();
        commit(&mut node, &log);
        let hands_over = (0..11).any(|_| {
            node.step(message(HEARTBEAT_RESPONSE_KIND, 2));
            node.tick();
            let sent = settle(&mut node, &log);
            sent.iter().any(|it| it.r#type == TIMEOUT_NOW_KIND)
        });
        assert_eq!(hands_over, mebibytes > 16);
    }
}
