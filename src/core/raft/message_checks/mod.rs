//! Checks terms and indexes of received messages for values that no correct member sends.
//!
//! A member stores a higher term as soon as a message contains it, and terms never decrease. So a
//! forged term must not use up the numbers that later elections need.

use quorate_proto::peer as wire;
use raft::eraftpb::MessageType;

use crate::{LogKind, messages::InvalidMessage};

/// A part of the fault of a member whose log lacks entries that it has acknowledged.
pub const OLDER_COPY: &str = "an older copy of its data directory may have been put back";

/// The lowest value of [`term_max`]. It applies on a machine whose clock is not set.
const TERM_MAX_WITHOUT_CLOCK: u64 = 1 << 40;
/// A term that is at most this far above the member's own is accepted, even with a wrong clock.
const TERMS_AHEAD_MIN: u64 = 16;
/// Requests that members forward. They have no term unless they are bound to one.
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
    let needs_term = is_bound_proposal(message)
        || WITHOUT_TERM
            .iter()
            .all(|kind| *kind as i32 != message.r#type);
    let has_term = message.term > 0;
    let highest_term = term_max(unix_millis).max(own_term.saturating_add(TERMS_AHEAD_MIN));
    if has_term != needs_term || message.term > highest_term {
        return Err(InvalidMessage::Term {
            term: message.term,
            own: own_term,
        });
    }

    // An append names the entry before it, and every entry has a term.
    let follows_entry = message.r#type == MessageType::MsgAppend as i32 && message.index > 0;
    if follows_entry && message.log_term == 0 {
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

    let highest_index = last_index.saturating_add(INDEXES_AHEAD_MAX);
    let snapshot_index = message.snapshot.as_ref().map_or(0, |state| state.index);
    for index in [
        message.index,
        message.commit,
        message.reject_hint,
        snapshot_index,
    ] {
        if index > highest_index {
            return Err(InvalidMessage::Index(index));
        }
    }
    Ok(())
}

/// Whether a message has the form that [`super::Node::forward`] gives it.
fn is_bound_proposal(message: &wire::Message) -> bool {
    let is_proposal = |entry: &wire::Entry| entry.r#type == LogKind::Proposal as i32;
    message.r#type == MessageType::MsgPropose as i32
        && message.context.len() == size_of::<u64>()
        && message.entries.iter().all(is_proposal)
}

/// Returns the heartbeat with which a leader tells a follower that it lacks an entry which that
/// follower has acknowledged. `None` for all other messages. etcd takes it for an ordinary heartbeat.
pub(super) fn report_of_missing_entry(
    message: &wire::Message,
    own_term: u64,
    last_index: u64,
) -> Option<wire::Message> {
    let is_acknowledgment =
        message.r#type == MessageType::MsgAppendResponse as i32 && !message.reject;
    let is_missing = is_acknowledgment && message.term == own_term && message.index > last_index;
    is_missing.then(|| wire::Message {
        r#type: MessageType::MsgHeartbeat as i32,
        from: message.to,
        to: message.from,
        term: own_term,
        index: message.index,
        reject: true,
        ..wire::Message::default()
    })
}

/// Checks that the leader has the last entry that this member has committed. `committed` is the
/// index and the term of that entry. Every leader has it, unless members have lost their logs (Raft
/// paper, section 5.4). This is all that can be checked of a leader that sends no history.
///
/// # Panics
/// If it lacks the entry. No append could ever succeed.
pub(super) fn assert_leader_has(message: &wire::Message, own_term: u64, committed: (u64, u64)) {
    let (commit_index, commit_term) = committed;
    if message.term < own_term || message.index != commit_index {
        return;
    }
    let has_other_entry =
        message.r#type == MessageType::MsgAppend as i32 && message.log_term != commit_term;
    // Only entries from before the first election have term 1.
    assert!(
        !has_other_entry || commit_term != 1,
        "this member was restored from a backup, but its leader began empty or was restored by \
         another program; stop the cluster, and restore every member from the same file with the \
         same program"
    );
    let has_no_entry = message.r#type == MessageType::MsgHeartbeat as i32 && message.reject;
    assert!(
        !has_other_entry && !has_no_entry,
        "this member cannot follow, because its leader lacks entries that this member has \
         committed, such as entry {commit_index}. Other members were probably started on older copies of their data, so keep this data \
         directory. To continue with its data, stop the others and run `quorate recover` on it. \
         To continue with theirs, replace this member (`quorate member replace`)"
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
        "this member's log ends at index {last_index}, but the leader knows that it reached {}; \
         {OLDER_COPY}; put the newest one back, or replace this member (`quorate member replace`)",
        message.commit
    );
}

#[cfg(test)]
mod tests;
