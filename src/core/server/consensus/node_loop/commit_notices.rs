//! Lets the next append announce a commit, while writes follow each other closely.
//!
//! After each commit, the leader sends its followers a *commit notice*: an append without entries.
//! For a single client, these notices and their responses are half of all messages. An append with
//! entries also has the commit index, so a notice may wait for one. Raft tolerates any delay or
//! loss of a message.

use std::time::{Duration, Instant};

use quorate_peer::message_type::{APPEND, PROPOSE, READ_INDEX};
use quorate_proto::{is_witness, peer::Message};

/// A notice waits this long, and only if an append followed the last one as quickly.
const DELAY: Duration = Duration::from_millis(1);
/// No notice waits for this time after one has waited in vain, or after a request of a follower's
/// client.
const PAUSE: Duration = Duration::from_millis(10);

/// The notices that wait: at most one for each follower.
#[derive(Default)]
pub(super) struct CommitNotices {
    waiting: Vec<Message>,
    /// [`DELAY`] after the oldest waiting notice, or else after the last notice.
    due: Option<Instant>,
    /// Whether the last append with entries came within [`DELAY`] of a notice.
    expects_append: bool,
    paused_until: Option<Instant>,
}

impl CommitNotices {
    /// Takes the notices that can wait out of `messages`, and drops those that these replace.
    pub(super) fn delay(&mut self, messages: &mut Vec<Message>, now: Instant) {
        messages.retain_mut(|message| {
            // A witness gets no notices. Its marks look like them, but commits may wait for those.
            if message.r#type != APPEND || is_witness(message.to) {
                return true;
            }
            if !self.note_append(message, now) {
                return true;
            }
            self.waiting.push(std::mem::take(message));
            false
        });
    }

    /// Records an outgoing append, which replaces the waiting notice for its follower. Returns
    /// whether it is a notice that can wait.
    fn note_append(&mut self, append: &Message, now: Instant) -> bool {
        let is_notice = append.entries.is_empty();
        if !is_notice {
            self.expects_append = self.due.is_some_and(|due| now < due);
        } else if self.waiting.is_empty() {
            self.due = Some(now + DELAY);
        }
        self.waiting.retain(|notice| notice.to != append.to);
        let is_paused = self.paused_until.is_some_and(|until| now < until);
        is_notice && self.expects_append && !is_paused
    }

    /// Returns the notices that must be sent: they are due, or `received` shows that a follower
    /// needs them.
    pub(super) fn release(&mut self, received: &[Message], now: Instant) -> Vec<Message> {
        let is_due = self.due().is_some_and(|due| due <= now);
        let follower_has_client = received
            .iter()
            .any(|message| matches!(message.r#type, PROPOSE | READ_INDEX));
        if !is_due && !follower_has_client {
            return Vec::new();
        }
        self.due = None;
        self.expects_append = false;
        self.paused_until = Some(now + PAUSE);
        std::mem::take(&mut self.waiting)
    }

    /// When the waiting notices must be sent, if there are any.
    pub(super) fn due(&self) -> Option<Instant> {
        if self.waiting.is_empty() {
            None
        } else {
            self.due
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends an append with this many entries to two followers. Returns how many of them leave.
    fn send(notices: &mut CommitNotices, entries: usize, now: Instant) -> usize {
        let append = |to| Message {
            r#type: APPEND,
            to,
            entries: vec![Default::default(); entries],
            ..Message::default()
        };
        let mut messages = vec![append(2), append(3)];
        notices.delay(&mut messages, now);
        messages.len()
    }

    fn waiting(now: Instant) -> CommitNotices {
        let mut notices = CommitNotices::default();
        assert_eq!(
            [1, 0, 1, 0].map(|entries| send(&mut notices, entries, now)),
            [2, 2, 2, 0]
        );
        notices
    }

    #[test]
    fn separate_writes_are_announced_at_once() {
        let mut notices = CommitNotices::default();
        let start = Instant::now();
        for write in 0..3 {
            assert_eq!(
                [1, 0].map(|entries| send(&mut notices, entries, start + DELAY * write)),
                [2, 2]
            );
        }
    }

    #[test]
    fn next_append_replaces_the_notices() {
        let now = Instant::now();
        let mut notices = waiting(now);
        assert_eq!((send(&mut notices, 1, now), notices.due()), (2, None));
    }

    #[test]
    fn later_notices_do_not_extend_the_wait() {
        let now = Instant::now();
        let mut notices = waiting(now);
        assert_eq!(send(&mut notices, 0, now + DELAY / 2), 0);
        assert_eq!(
            [DELAY / 2, DELAY].map(|waited| notices.release(&[], now + waited).len()),
            [0, 2]
        );
    }

    #[test]
    fn requests_of_followers_do_not_wait() {
        for r#type in [PROPOSE, READ_INDEX] {
            let now = Instant::now();
            let mut notices = waiting(now);
            assert_eq!(
                notices
                    .release(
                        &[Message {
                            r#type,
                            ..Message::default()
                        }],
                        now
                    )
                    .len(),
                2
            );
            assert_eq!(
                [1, 0, 1, 0].map(|entries| send(&mut notices, entries, now)),
                [2; 4]
            );
        }
    }
}
