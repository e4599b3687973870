//! The current generations and disk file, and how they are replaced while readers use them.

use std::{sync::Arc, time::Duration};

use arc_swap::ArcSwap;
use parking_lot::{Condvar, Mutex};

use super::{Durable, Generation, Result, index};

/// The generations and the disk at one moment. A reader merges them, newest first.
#[derive(Clone)]
pub struct State {
    /// Receives the changes that are being applied.
    pub active: Arc<Generation>,
    /// Closed, and being written to disk.
    pub closed: Option<Arc<Generation>>,
    pub durable: Arc<dyn Durable>,
}

/// The tables and the changes on top of them. One thread writes and rotates, one flushes, and any
/// number of threads read.
pub struct Backend {
    state: ArcSwap<State>,
    /// Locked while `state` is being replaced.
    change: Mutex<()>,
    /// Notified when a new generation becomes active.
    emptied: Condvar,
}

impl Backend {
    /// Creates a backend on top of `durable`.
    ///
    /// # Errors
    /// If `durable` cannot be read. `BackendError::Damaged` if it has lost its index, or the header
    /// of the index is wrong.
    pub fn open(durable: Arc<dyn Durable>) -> Result<Self> {
        index::check_header(&*durable.read()?)?;
        let state = State {
            active: Arc::default(),
            closed: None,
            durable,
        };
        Ok(Self {
            state: ArcSwap::from_pointee(state),
            change: Mutex::new(()),
            emptied: Condvar::new(),
        })
    }

    /// Returns the current state for a reader.
    pub fn state(&self) -> Arc<State> {
        self.state.load_full()
    }

    /// Returns approximately how many bytes the changes in memory will take on disk.
    pub fn unflushed_bytes(&self) -> usize {
        let state = self.state.load();
        state.active.bytes() + state.closed.as_ref().map_or(0, |closed| closed.bytes())
    }

    /// Closes the active generation so that it can be flushed. Returns `None` if the previous one
    /// is not flushed yet.
    ///
    /// Only the thread that writes may call this, or one that blocks it.
    pub fn rotate(&self) -> Option<Arc<Generation>> {
        let _change = self.change.lock();
        let state = self.state.load_full();
        if state.closed.is_some() {
            return None;
        }
        let closed = Arc::clone(&state.active);
        self.state.store(Arc::new(State {
            active: Arc::default(),
            closed: Some(Arc::clone(&closed)),
            ..(*state).clone()
        }));
        self.emptied.notify_all();
        Some(closed)
    }

    /// Drops the closed generation after it was flushed. Does nothing if the state was replaced in
    /// the meantime.
    pub fn discard(&self, closed: &Arc<Generation>) {
        let _change = self.change.lock();
        let state = self.state.load_full();
        if state
            .closed
            .as_ref()
            .is_some_and(|now| Arc::ptr_eq(now, closed))
        {
            self.state.store(Arc::new(State {
                closed: None,
                ..(*state).clone()
            }));
            self.emptied.notify_all();
        }
    }

    /// Whether the active generation has at most `bytes_max` bytes, and both have at most twice as
    /// many. So only one large write at a time is beyond that.
    pub fn has_room(&self, bytes_max: usize) -> bool {
        self.state.load().active.bytes() <= bytes_max && self.unflushed_bytes() / 2 <= bytes_max
    }

    /// Waits for [`Self::has_room`]. Returns `false` if that did not happen within `limit`.
    pub fn wait_for_room(&self, bytes_max: usize, limit: Duration) -> bool {
        let is_full = |(): &mut ()| !self.has_room(bytes_max);
        let waited = self
            .emptied
            .wait_while_for(&mut self.change.lock(), is_full, limit);
        !waited.timed_out()
    }

    /// Replaces the whole content by that of another disk file, for example a received snapshot.
    /// Active readers keep the old one.
    ///
    /// `before` is called before a reader can see the new content.
    pub fn replace(&self, durable: Arc<dyn Durable>, before: impl FnOnce()) {
        let _change = self.change.lock();
        before();
        self.state.store(Arc::new(State {
            active: Arc::default(),
            closed: None,
            durable,
        }));
        self.emptied.notify_all();
    }

    /// Replaces the disk file by a copy with the same rows, after a defragmentation.
    pub fn exchange(&self, durable: Arc<dyn Durable>) {
        let _change = self.change.lock();
        let state = self.state.load_full();
        self.state.store(Arc::new(State {
            durable,
            ..(*state).clone()
        }));
    }
}
