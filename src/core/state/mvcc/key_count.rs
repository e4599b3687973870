//! The number of keys in the store, for metrics.
//!
//! It is not stored. The first call counts all keys, and write transactions update the result. If
//! the store changes in another way, such as by a received snapshot, the keys are counted again.

use bytes::Bytes;

use super::MvccStore;
use crate::key_range::KeyRange;
use quorate_storage::backend::Result;

/// How the number of keys has changed between two revisions.
#[derive(Clone, Copy, Default)]
pub(super) struct KeyCount {
    from: i64,
    to: i64,
    /// The number of keys at `from`, once they are counted.
    counted: Option<i64>,
    added: i64,
}

impl KeyCount {
    /// Starts again at `revision` if changes before it were missed.
    fn at(&mut self, revision: i64) -> Self {
        if self.to != revision {
            *self = Self { from: revision, to: revision, ..Self::default() };
        }
        *self
    }
}

impl MvccStore {
    /// Returns the number of keys. It may read the whole index; `None` if a compaction interrupts.
    pub fn count_keys(&self) -> Result<Option<i64>> {
        let before = self.key_count.lock().at(self.current_revision());
        if let Some(counted) = before.counted {
            return Ok(Some(counted + before.added));
        }
        let zero = Bytes::from_static(&[0]);
        let read = self.read_at(before.to, |view| {
            let (mut scan, mut keys) = (view.scan(&KeyRange::new(&zero, &zero))?, 0);
            while scan.next_key(view.upper())?.is_some() {
                keys += 1;
            }
            Ok(keys)
        })?;
        let Ok((keys, _)) = read else { return Ok(None) };
        let mut count = self.key_count.lock();
        if count.from == before.from {
            count.counted = Some(keys - before.added);
        }
        Ok(Some(keys))
    }

    /// Makes revision `main` readable, and records that it changed the number of keys by `added`.
    pub(super) fn publish_write(&self, main: i64, added: i64) {
        let mut count = self.key_count.lock();
        let before = count.at(main - 1);
        *count = KeyCount { to: main, added: before.added + added, ..before };
        self.publish(main);
    }
}
