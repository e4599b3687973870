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
//!   A revision that is too large for a slice is encoded in steps.
//! - *blocked*: the [`Outlet`] of its stream is full. When that has capacity again, the watcher is
//!   *behind*. So a slow client uses a limited amount of memory and delays no other client.
//! - *compacted*: the history that it needs is gone or too large, and its client was notified. It
//!   stays registered until the client cancels it.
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

mod delivery;
mod encode;
mod group;
mod held;
mod history;
mod hub;
pub mod ranges;
mod read_order;
mod watcher;

#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;

// The tests named `interleavings` decide when a thread passes these atomics and locks.
#[cfg(not(all(test, feature = "shuttle")))]
use std::sync;

#[cfg(all(test, feature = "shuttle"))]
use shuttle::sync;

pub use quorate_state::mvcc::RevisionChanges;

pub use self::{
    delivery::{Delivery, Events, Full, Notice, Outlet, Rejection, Reservation, fragments},
    history::{History, HistoryError, Interest, WatchFault},
    hub::{HubStats, WatchHub, WatcherFacts},
    watcher::{Filters, StreamId, WatchSpec},
};
