//! Watches: every watcher gets each revision whole, in order, once and without gaps.
//!
//! [`WatchHub`] is a plain state machine without clock or thread; `server/watch` drives it. It gets
//! each new revision once, and reads from [`History`] what a watcher missed. A watcher is in one of
//! these states:
//!
//! ```text
//!   created, starts now or later ──► synced ──── outlet full ────► blocked
//!                                     ▲  │                         ▲   │
//!                          up to date │  │ revisions were lost     │   │ outlet has capacity
//!                                     │  ▼             outlet full │   │
//!   created, starts in the past ────► behind ──────────────────────┘   │
//!                                     │  ▲─────────────────────────────┘
//!                                     ▼
//!                                   compacted
//! ```
//!
//! - *synced*: has every revision up to the hub's; gets each new one as it comes.
//! - *behind*: reads history in slices ([`WatchHub::catch_up`]). Many watchers share each slice.
//! - *blocked*: the [`Outlet`] of its stream is full. When that has capacity again, the watcher is
//!   *behind*. So a slow client uses a limited amount of memory and delays no other client.
//! - *compacted*: the history that it needs is gone, and its client was notified. It stays
//!   registered until the client cancels it.
//!
//! A new revision is matched to *groups* (all watchers of the same keys), not to single watchers.
//! Its events are encoded once, however many watchers get them.
//!
//! **No gap at registration.** The store makes a revision readable, then checks [`Interest`]. The
//! hub sets its interest, then reads the current revision. All four steps are sequentially
//! consistent, so every revision above the one that the hub read is passed to it. If revisions are
//! lost on the way ([`WatchHub::fall_behind`]), all watchers read them from history.
//!
//! `api/watch` checks permissions before it creates a watcher, and assembles the responses.

mod catch_up;
mod delivery;
mod encode;
mod group;
mod hub;
mod ranges;
mod watcher;

#[cfg(test)]
mod hub_tests;
#[cfg(test)]
mod many_watchers_tests;
#[cfg(test)]
pub(crate) mod memory;
#[cfg(test)]
mod model_tests;

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use bytes::Bytes;

pub(crate) use self::delivery::{Events, Full};
pub(crate) use self::{
    delivery::{Delivery, Notice, Outlet, Rejection, fragments},
    hub::{HubStats, StreamId, WatchHub, WatchLimits},
    watcher::{Filters, WatchSpec},
};

pub(crate) use quorate_state::mvcc::{Change, ChangeKind, RevisionChanges};

/// Why history could not be read.
#[derive(Debug)]
pub enum HistoryError {
    /// History below this revision is gone.
    Compacted { compact_revision: i64 },
    /// The backend failed; the member is about to stop.
    Fault(String),
}

/// The part of the store that the hub uses: history, and values before a change.
pub trait History: Send + Sync + 'static {
    /// The newest readable revision.
    fn current_revision(&self) -> i64;
    /// The lowest readable revision, or -1 if nothing was ever compacted.
    fn compact_revision(&self) -> i64;
    /// Returns whole revisions of `[from, to]` in order. Stops after about `bytes_max` of records,
    /// but returns at least one revision if there is one. An empty result means that the range has
    /// none.
    fn read(&self, from: i64, to: i64, bytes_max: usize) -> Result<Vec<Arc<RevisionChanges>>, HistoryError>;
    /// Returns the record that `key` had before main revision `before`. `None` if it had none, or
    /// it is compacted.
    fn previous(&self, key: &[u8], before: i64) -> Result<Option<Bytes>, HistoryError>;
}

/// The backend failed. The member is about to stop, and no watcher may be sent anything further.
#[derive(Debug, thiserror::Error)]
#[error("watch history is unreadable: {0}")]
pub struct WatchFault(pub String);

/// Whether there are any watchers. A member without watchers need not pass revisions to the hub.
#[derive(Debug, Default)]
pub(crate) struct Interest(AtomicBool);

impl Interest {
    /// Must be called *after* a revision was made readable.
    pub(crate) fn any(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }

    fn set(&self, any: bool) {
        self.0.store(any, Ordering::SeqCst);
    }
}
