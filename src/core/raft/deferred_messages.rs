//! Messages that this member can't process yet. The `raft` crate would drop them, and their senders
//! would wait until they time out.

use std::collections::VecDeque;

use raft::eraftpb::{Message, MessageType};

/// At most this many read-index requests wait for a new leader's first commit. More are dropped.
const READS_MAX: usize = 1024;
/// At most this many membership changes wait until the previous one is applied. More are dropped.
const CHANGES_MAX: usize = 64;

/// Which messages must be deferred at the moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Deferral {
    /// Read-index requests: the leader has not committed in its term yet, so it does not know the
    /// newest commit index.
    pub reads: bool,
    /// Membership changes: leadership is being transferred, or an earlier change is not applied
    /// yet. The `raft` crate would replace a second change by an empty entry.
    pub changes: bool,
}

#[derive(Default)]
pub(super) struct DeferredMessages {
    reads: Vec<Message>,
    changes: VecDeque<Message>,
    /// Ticks since the first message was deferred.
    ticks: usize,
}

impl DeferredMessages {
    /// Advances the time by one tick. After `limit` ticks all messages are dropped: a proposal must
    /// not be applied long after its client has given up.
    pub(crate) fn tick(&mut self, limit: usize) {
        self.ticks = if self.is_empty() { 0 } else { self.ticks + 1 };
        if self.ticks > limit {
            *self = Self::default();
        }
    }

    /// Keeps `message` if it must be deferred, or drops it if too many wait. Returns `None` in both
    /// cases, otherwise the message.
    pub(crate) fn defer(&mut self, message: Message, deferral: Deferral) -> Option<Message> {
        match message.get_msg_type() {
            MessageType::MsgReadIndex if deferral.reads => {
                if self.reads.len() < READS_MAX {
                    self.reads.push(message);
                }
                None
            }
            MessageType::MsgPropose if deferral.changes => {
                if self.changes.len() < CHANGES_MAX {
                    self.changes.push_back(message);
                }
                None
            }
            _ => Some(message),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.reads.is_empty() && self.changes.is_empty()
    }

    /// Removes and returns the messages that can now be processed, or forwarded to the new leader.
    /// A member that does not lead drops read-index requests: their senders repeat them when they
    /// learn of the new leader.
    pub(crate) fn release(&mut self, leads: bool, deferral: Deferral) -> Vec<Message> {
        let mut released = Vec::new();
        if !deferral.reads {
            let reads = std::mem::take(&mut self.reads);
            if leads {
                released.extend(reads);
            }
        }
        if !leads {
            released.extend(self.changes.drain(..));
        } else if !deferral.changes {
            // A leader releases one change, because the next must wait until that is applied.
            released.extend(self.changes.pop_front());
        }
        released
    }
}

#[cfg(test)]
mod tests {
    use raft::eraftpb::{Entry, EntryType};

    use super::*;

    const READS: Deferral = Deferral {
        reads: true,
        changes: false,
    };
    const CHANGES: Deferral = Deferral {
        reads: false,
        changes: true,
    };
    const NOTHING: Deferral = Deferral {
        reads: false,
        changes: false,
    };

    fn message(kind: MessageType) -> Message {
        let mut message = Message::default();
        message.set_msg_type(kind);
        message
    }

    fn change() -> Message {
        let mut entry = Entry::default();
        entry.set_entry_type(EntryType::EntryConfChange);
        let mut message = message(MessageType::MsgPropose);
        message.set_entries(vec![entry].into());
        message
    }

    #[test]
    fn only_blocked_messages_are_deferred() {
        let mut deferred = DeferredMessages::default();
        assert!(
            deferred
                .defer(message(MessageType::MsgReadIndex), CHANGES)
                .is_some()
        );
        assert!(deferred.defer(change(), READS).is_some());
        assert!(
            deferred
                .defer(message(MessageType::MsgAppend), CHANGES)
                .is_some()
        );
        assert!(deferred.is_empty());
    }

    #[test]
    fn changes_are_released_one_at_a_time() {
        let mut deferred = DeferredMessages::default();
        (0..2).for_each(|_| assert!(deferred.defer(change(), CHANGES).is_none()));
        assert!(deferred.release(true, CHANGES).is_empty());
        assert_eq!(deferred.release(true, NOTHING).len(), 1);
        assert_eq!(deferred.release(true, NOTHING).len(), 1);
        assert!(deferred.is_empty());
    }

    #[test]
    fn a_former_leader_forwards_changes_and_drops_reads() {
        let mut deferred = DeferredMessages::default();
        assert!(
            deferred
                .defer(message(MessageType::MsgReadIndex), READS)
                .is_none()
        );
        (0..2).for_each(|_| assert!(deferred.defer(change(), CHANGES).is_none()));
        assert_eq!(deferred.release(false, NOTHING).len(), 2);
        assert!(deferred.is_empty());
    }

    #[test]
    fn deferred_messages_expire() {
        let mut deferred = DeferredMessages::default();
        (0..9).for_each(|_| deferred.tick(2));
        assert!(deferred.defer(change(), CHANGES).is_none());
        (0..2).for_each(|_| deferred.tick(2));
        assert!(!deferred.is_empty());
        deferred.tick(2);
        assert!(deferred.is_empty());
    }

    #[test]
    fn the_number_of_deferred_messages_is_limited() {
        let mut deferred = DeferredMessages::default();
        for _ in 0..2 * READS_MAX {
            assert!(deferred.defer(change(), CHANGES).is_none());
            assert!(
                deferred
                    .defer(message(MessageType::MsgReadIndex), READS)
                    .is_none()
            );
        }
        assert_eq!(
            (deferred.changes.len(), deferred.reads.len()),
            (CHANGES_MAX, READS_MAX)
        );
    }
}
