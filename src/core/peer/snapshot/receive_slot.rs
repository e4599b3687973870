//! The slot for the one snapshot that a member can receive at a time.
//!
//! An attempt to send a snapshot holds a [`SlotGuard`]. When its connection breaks, the stored
//! chunks stay in the slot for a limited time:
//!
//! - The next attempt at the same snapshot continues with them.
//! - An attempt at any other snapshot discards them.
//!
//! The result of a complete snapshot stays too, because a break may have kept it from the sender.
//!
//! A newer attempt cancels an active one in two cases. If both come from the same member, the older
//! connection is dead, because a member never makes two attempts at a time. If the newer one comes
//! from the leader of a later term, the older snapshot is outdated.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use parking_lot::Mutex;
use quorate_proto::peer as wire;
use quorate_runtime::background;
use tokio::sync::{Notify, watch};
use tonic::Status;
use tracing::info;

use super::receiver::SnapshotReceiver;
use crate::link_limits::SNAPSHOT_CANCEL_TIMEOUT;

/// Holds the snapshot that is being received, or the stored part of an interrupted one.
pub(crate) struct ReceiveSlot {
    /// How long an interrupted snapshot is kept.
    keep_for: Duration,
    current: Mutex<SlotState>,
    changed: Notify,
}

#[derive(Default)]
struct SlotState {
    /// Number of the newest attempt.
    attempts: u64,
    stage: Stage,
}

#[derive(Default)]
enum Stage {
    #[default]
    Empty,
    Active {
        from: u64,
        term: u64,
        cancel: watch::Sender<bool>,
    },
    Interrupted(SnapshotReceiver),
    Complete {
        from: u64,
        nonce: u64,
        received: Received,
    },
}

/// The result of a complete snapshot.
#[derive(Clone, Copy)]
pub(crate) struct Received {
    /// Its applied index.
    pub index: u64,
    pub bytes: u64,
}

/// The right to receive a snapshot. Dropping it frees the slot.
pub(crate) struct SlotGuard {
    slot: Arc<ReceiveSlot>,
    number: u64,
    cancel: watch::Receiver<bool>,
}

/// What the previous attempt has left.
pub(crate) enum Previous {
    None,
    /// The first part of the same snapshot.
    Same(SnapshotReceiver),
    /// A part of another snapshot. It must be dropped first, which may block.
    Other(SnapshotReceiver),
    /// The result of the same snapshot.
    Complete(Received),
}

impl ReceiveSlot {
    /// Creates an empty slot. Interrupted snapshots are kept for `keep_for`.
    pub(crate) fn new(keep_for: Duration) -> Self {
        Self {
            keep_for,
            current: Mutex::default(),
            changed: Notify::new(),
        }
    }

    /// Acquires the slot for the snapshot that `from` announces. Cancels an active attempt that
    /// this one replaces.
    ///
    /// # Errors
    /// `Unavailable` while another snapshot is being received.
    pub(crate) async fn acquire(
        self: &Arc<Self>,
        from: u64,
        header: &wire::SnapshotHeader,
    ) -> Result<(SlotGuard, Previous), Status> {
        let acquiring = async {
            loop {
                let changed = self.changed.notified();
                tokio::pin!(changed);
                // Enabled before the check, so that no change in between is missed.
                changed.as_mut().enable();
                if let Some(acquired) = self.try_acquire(from, header)? {
                    return Ok(acquired);
                }
                changed.await;
            }
        };
        let late = |_| Status::unavailable("another attempt to send a snapshot has not ended yet");
        tokio::time::timeout(SNAPSHOT_CANCEL_TIMEOUT, acquiring)
            .await
            .map_err(late)?
    }

    /// Returns `None` if an active attempt was cancelled and must end first.
    fn try_acquire(
        self: &Arc<Self>,
        from: u64,
        header: &wire::SnapshotHeader,
    ) -> Result<Option<(SlotGuard, Previous)>, Status> {
        let term = header.message.as_ref().map_or(0, |message| message.term);
        let mut current = self.current.lock();
        if let Stage::Active {
            from: active_from,
            term: active_term,
            cancel,
        } = &current.stage
        {
            if *active_from != from && *active_term >= term {
                return Err(Status::unavailable(
                    "this member is receiving a snapshot from another member",
                ));
            }
            cancel.send_replace(true);
            return Ok(None);
        }
        let (cancel, cancelled) = watch::channel(false);
        let previous =
            match std::mem::replace(&mut current.stage, Stage::Active { from, term, cancel }) {
                Stage::Interrupted(receiving) if receiving.is_of(from, header) => {
                    Previous::Same(receiving)
                }
                Stage::Interrupted(receiving) => Previous::Other(receiving),
                Stage::Complete {
                    from: sender,
                    nonce,
                    received,
                } if (sender, nonce) == (from, header.nonce) => Previous::Complete(received),
                Stage::Empty | Stage::Active { .. } | Stage::Complete { .. } => Previous::None,
            };
        current.attempts += 1;
        Ok(Some((
            SlotGuard {
                slot: Arc::clone(self),
                number: current.attempts,
                cancel: cancelled,
            },
            previous,
        )))
    }

    /// Discards an interrupted snapshot, unless there was a newer attempt.
    fn expire(&self, attempt: u64) {
        let mut current = self.current.lock();
        if current.attempts != attempt || !matches!(current.stage, Stage::Interrupted(_)) {
            return;
        }
        let Stage::Interrupted(receiving) = std::mem::take(&mut current.stage) else {
            return;
        };
        drop(current);
        info!(
            rows = receiving.tally().rows(),
            "discarded a partial snapshot whose transfer was not resumed"
        );
        // Removing a large file takes long, so it happens on another thread. If no thread can be
        // started, the file is removed here.
        if let Err(error) = background::spawn_background("state-drop", move || drop(receiving)) {
            info!(%error, "cannot start a thread to remove a file");
        }
    }
}

impl SlotGuard {
    /// Completes when another attempt needs the slot.
    pub(crate) async fn cancelled(&mut self) {
        // The sender is part of the stage, which does not change while this guard exists.
        if self.cancel.wait_for(|cancel| *cancel).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Keeps the result for a further attempt at the snapshot that `from` sends with this `nonce`.
    pub(crate) fn keep_result(self, from: u64, nonce: u64, received: Received) {
        self.slot.current.lock().stage = Stage::Complete {
            from,
            nonce,
            received,
        };
    }

    /// Keeps the stored chunks for the next attempt. Must be called on a runtime with a timer.
    pub(crate) fn keep_partial(self, receiving: SnapshotReceiver) {
        self.slot.current.lock().stage = Stage::Interrupted(receiving);
        let slot = Arc::downgrade(&self.slot);
        let number = self.number;
        let keep_for = self.slot.keep_for;
        // Holds no strong reference. So when the member stops, the snapshot is dropped with the
        // service.
        background::spawn_task(async move {
            tokio::time::sleep(keep_for).await;
            if let Some(slot) = Weak::upgrade(&slot) {
                slot.expire(number);
            }
        });
    }
}

impl Drop for SlotGuard {
    fn drop(&mut self) {
        let mut current = self.slot.current.lock();
        // After [`Self::keep_partial`], a newer attempt may already hold the slot.
        if current.attempts == self.number && matches!(current.stage, Stage::Active { .. }) {
            current.stage = Stage::Empty;
        }
        drop(current);
        self.slot.changed.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header(term: u64) -> wire::SnapshotHeader {
        wire::SnapshotHeader {
            message: Some(wire::Message {
                term,
                ..wire::Message::default()
            }),
            nonce: 1,
        }
    }

    /// Regression test: a guard that had kept its chunks freed the slot of the next attempt when it
    /// was dropped.
    #[test]
    fn dropping_an_old_guard_does_not_free_the_slot_of_a_newer_one() {
        let slot = Arc::new(ReceiveSlot::new(Duration::from_secs(1)));
        let (first, _) = slot.try_acquire(1, &header(5)).unwrap().unwrap();
        // The state between keeping the chunks and dropping the guard.
        slot.current.lock().stage = Stage::Empty;
        let (second, _) = slot.try_acquire(1, &header(5)).unwrap().unwrap();
        drop(first);
        assert!(
            slot.try_acquire(2, &header(5)).is_err(),
            "the second one is under way"
        );
        drop(second);
        assert!(slot.try_acquire(2, &header(5)).unwrap().is_some());
    }
}
