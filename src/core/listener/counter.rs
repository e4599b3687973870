//! Counts things in progress, such as the connections of a thread or the calls of a connection.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

/// A count that its clones share.
#[derive(Clone, Default)]
pub struct Counter(Arc<AtomicUsize>);

/// Counts as one in a [`Counter`] until it is dropped.
pub struct Counted(Arc<AtomicUsize>);

impl Counter {
    pub fn add(&self) -> Counted {
        self.0.fetch_add(1, Relaxed);
        Counted(Arc::clone(&self.0))
    }

    pub fn get(&self) -> usize {
        self.0.load(Relaxed)
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}
