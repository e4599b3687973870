//! A member whose committed entries are held, because its state machine is overloaded.

use std::sync::Arc;

use quorate_proto::peer as wire;

use super::{VOTE_KIND, node_of, settle};
use crate::{memory_log::MemoryLog, *};

const APPEND_KIND: i32 = 3;
const APPEND_RESPONSE_KIND: i32 = 4;
const VOTE_RESPONSE_KIND: i32 = 6;
const HEARTBEAT_KIND: i32 = 8;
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
    let space_bytes = 32 * MEBIBYTE as u64;
    for index in 4..12 {
        assert!(
            !node.is_apply_backlog_full(space_bytes),
            "before entry {index}"
        );
        assert_eq!(append(&mut node, &log, large_entry()), index);
    }
    assert!(node.is_apply_backlog_full(space_bytes));
    assert_eq!(node.status().applied, 3);

    node.set_overloaded(false);
    settle(&mut node, &log);
    assert_eq!(node.status().applied, 11);
    node.set_overloaded(true);
    assert!(!node.is_apply_backlog_full(space_bytes));
}

/// Regression: a recovery was killed for its memory, because a backlog had 1.7 million tiny entries.
#[test]
fn tiny_entries_fill_the_log_by_their_number() {
    let (mut node, log) = overloaded_follower();
    let space_bytes = 4 * 10 * 512;
    for _ in 0..=10 {
        assert!(!node.is_apply_backlog_full(space_bytes));
        append(&mut node, &log, wire::Entry::default());
    }
    assert!(node.is_apply_backlog_full(space_bytes));
}

/// Member 2 after a restart, with all entries in its log still to apply.
fn restarted(log: &Arc<MemoryLog>) -> Node {
    let applied = AppliedState {
        index: 3,
        term: 1,
        configuration: overloaded_follower().0.configuration(),
        ..AppliedState::default()
    };
    let state = recover(&**log, &applied).unwrap();
    let options = NodeOptions::for_tests(2);
    let mut node = Node::new(options, Arc::clone(log) as _, &state, applied).unwrap();
    node.set_overloaded(true);
    node
}

/// Regression: each restart permitted as many entries again, until the disk was full.
#[test]
fn entries_from_before_a_restart_count() {
    let (mut node, log) = overloaded_follower();
    for _ in 0..8 {
        append(&mut node, &log, large_entry());
    }
    let mut node = restarted(&log);
    settle(&mut node, &log);
    assert!(node.is_apply_backlog_full(32 * MEBIBYTE as u64));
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
fn campaign_does_not_read_the_held_entries() {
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

/// An overloaded follower with a committed change of membership between two other entries.
fn follower_with_a_held_change() -> (Node, Arc<MemoryLog>) {
    let change = wire::Entry {
        r#type: LogKind::ConfChange as i32,
        data: conf_change::encode(MembershipChange::AddVoter(4)),
        ..wire::Entry::default()
    };
    let (mut node, log) = overloaded_follower();
    for entry in [large_entry(), change, large_entry()] {
        append(&mut node, &log, entry);
    }
    (node, log)
}

#[test]
fn held_change_of_membership_prevents_a_campaign() {
    for campaign in CAMPAIGNS {
        let (running, log) = follower_with_a_held_change();
        let (_, other_log) = follower_with_a_held_change();
        for (mut node, log) in [(running, log), (restarted(&other_log), other_log)] {
            campaign(&mut node);
            assert!(!asks_for_votes(&mut node, &log));
            node.set_overloaded(false);
            settle(&mut node, &log);
            campaign(&mut node);
            assert!(asks_for_votes(&mut node, &log));
        }
    }
}

/// Regression: with the shortest timeout, such a member followed its dead leader for ever.
#[test]
fn member_that_may_not_campaign_still_votes() {
    let (mut node, log) = follower_with_a_held_change();
    // Each term has another random timeout.
    for term in (2..100).step_by(2) {
        node.step(message(HEARTBEAT_KIND, term));
        (0..20).for_each(|_| node.tick());
        node.step(wire::Message {
            from: 3,
            index: 6,
            log_term: 2,
            ..message(VOTE_KIND, term + 1)
        });
        let answer = settle(&mut node, &log).pop().unwrap();
        assert_eq!((answer.r#type, answer.reject), (VOTE_RESPONSE_KIND, false));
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

/// Regression: both followers fell 390 MB behind, and a restart of the leader took a minute.
#[test]
fn leader_slows_down_only_if_a_quorum_of_overloaded_followers_would_replace_it() {
    let (mut node, _) = overloaded_leader();
    node.set_overloaded(false);
    let mut accepts_after = |from, is_overloaded: bool| {
        node.step(wire::Message {
            from,
            reject_hint: is_overloaded.into(),
            ..message(HEARTBEAT_RESPONSE_KIND, 2)
        });
        node.propose(&["a".into()]).is_ok()
    };
    assert!(accepts_after(1, true), "member 3 is down");
    assert!(accepts_after(3, false));
    assert!(!accepts_after(3, true));
    assert!(accepts_after(1, false));
}

#[test]
fn overloaded_leader_hands_over_before_it_refuses_proposals() {
    for mebibytes in [8, 16, 24] {
        let (mut node, log) = overloaded_leader();
        for _ in 0..mebibytes / 8 {
            node.propose(&vec![large_entry().data; 8]).unwrap();
            commit(&mut node, &log);
        }
        let hands_over = (0..11).any(|_| {
            node.step(message(HEARTBEAT_RESPONSE_KIND, 2));
            node.tick();
            let sent = settle(&mut node, &log);
            sent.iter().any(|it| it.r#type == TIMEOUT_NOW_KIND)
        });
        assert_eq!(hands_over, mebibytes > 16);
    }
}
