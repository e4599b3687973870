//! Checks terms and indexes of received messages for values that no correct member sends.
//!
//! A member stores a higher term as soon as a message contains it, and terms never decrease. So a
//! forged term must not use up the numbers that later elections need.

use quorate_proto::peer as wire;
use raft::eraftpb::MessageType;

use super::convert::InvalidMessage;

/// The lowest value of [`term_max`]. It applies on a machine whose clock is not set.
const TERM_MAX_WITHOUT_CLOCK: u64 = 1 << 40;
/// A term that is at most this far above the member's own is accepted, even with a wrong clock.
const TERMS_AHEAD_MIN: u64 = 16;
/// Requests that members forward. They have no term, and all other messages have one.
const WITHOUT_TERM: [MessageType; 2] = [MessageType::MsgPropose, MessageType::MsgReadIndex];
/// How far an index may be ahead of this member's log. A leader needs years to write this many
/// entries.
const INDEXES_AHEAD_MAX: u64 = 1 << 40;

/// Returns the highest term that a member accepts, at `unix_millis` milliseconds since 1970. No
/// real cluster has had an election in every millisecond since then.
///
/// All members have about the same limit, and it rises faster than their terms. So they can still
/// elect leaders after a forged term just below it. A limit relative to each member's own term
/// would exclude the members that missed the forged message.
pub fn term_max(unix_millis: u64) -> u64 {
    unix_millis.max(TERM_MAX_WITHOUT_CLOCK)
}

/// Checks the terms and indexes of a message. The other arguments describe the receiving member.
pub(super) fn check(
    message: &wire::Message,
    own_term: u64,
    last_index: u64,
    unix_millis: u64,
) -> Result<(), InvalidMessage> {
    let needs_term = WITHOUT_TERM
        .iter()
        .all(|kind| *kind as i32 != message.r#type);
    if needs_term != (message.term > 0)
        || message.term > term_max(unix_millis).max(own_term.saturating_add(TERMS_AHEAD_MIN))
    {
        return Err(InvalidMessage::Term {
            term: message.term,
            own: own_term,
        });
    }
    // An append names the entry before it, and every entry has a term.
    if message.r#type == MessageType::MsgAppend as i32 && message.index > 0 && message.log_term == 0
    {
        return Err(InvalidMessage::Entry {
            index: message.index,
            term: 0,
        });
    }
    if message.request_snapshot > last_index {
        return Err(InvalidMessage::Index(message.request_snapshot));
    }
    // A follower can acknowledge only entries that this member has sent to it as the leader.
    let is_acknowledgment =
        message.r#type == MessageType::MsgAppendResponse as i32 && !message.reject;
    if is_acknowledgment && message.term >= own_term && message.index > last_index {
        return Err(InvalidMessage::Index(message.index));
    }
    let state = message.snapshot.as_ref().map_or(0, |state| state.index);
    let indexes = [message.index, message.commit, message.reject_hint, state];
    match indexes
        .into_iter()
        .find(|index| *index > last_index.saturating_add(INDEXES_AHEAD_MAX))
    {
        Some(index) => Err(InvalidMessage::Index(index)),
        None => Ok(()),
    }
}

/// Checks that the leader's log has the entry that this member began with. `committed` is the index
/// and the term of the last committed entry. Only entries from before the first election have
/// term 1.
///
/// # Panics
/// If the logs began differently. No append could ever succeed.
pub(super) fn assert_same_beginning(message: &wire::Message, own_term: u64, committed: (u64, u64)) {
    let is_append = message.r#type == MessageType::MsgAppend as i32 && message.term >= own_term;
    assert!(
        !is_append || committed != (message.index, 1) || message.log_term == 1,
        "this member was restored from a backup, but its leader began empty or was restored by another program; stop the \
         cluster, and restore every member from the same file with the same program"
    );
}

/// Checks that this member's log has every entry that the leader knows it to have.
///
/// # Panics
/// If entries are missing that this member has acknowledged. It must not take part any longer.
pub(super) fn assert_log_is_complete(message: &wire::Message, own_term: u64, last_index: u64) {
    let is_heartbeat =
        message.r#type == MessageType::MsgHeartbeat as i32 && message.term >= own_term;
    assert!(
        !is_heartbeat || message.commit <= last_index,
        "this member's log ends at index {last_index}, but the leader knows that it reached {}; an older copy of its data directory may \
         have been put back; start this member again, and if it stops with the same error, remove it and add it again with an empty \
         directory",
        message.commit
    );
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;

    use super::{
        super::{
            AppliedState, LogStore, Node, NodeOptions, bootstrap, recover,
            removed_leader_tests::settle,
        },
        *,
    };
    use crate::memory_log::MemoryLog;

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
        );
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
}
