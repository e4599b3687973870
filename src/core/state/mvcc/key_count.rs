//! The number of keys in the store, for metrics.
//!
//! It is not stored. The first call counts all keys, and write transactions update the result. If
//! the store changes in another way, such as by a received snapshot, the keys are counted again.

/// How the number of keys has changed between two revisions.
#[derive(Clone, Copy, Default)]
pub(super) struct KeyCount {
    pub from: i64,
    pub to: i64,
    /// The number of keys at `from`, once they are counted.
    pub counted: Option<i64>,
    pub added: i64,
}

impl KeyCount {
    /// Starts again at `revision` if changes before it were missed.
    pub(super) fn at(&mut self, revision: i64) -> Self {
        if self.to != revision {
            *self = Self { from: revision, to: revision, ..Self::default() };
        }
        *self
    }
}
