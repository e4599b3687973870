//! Sorted keys in little memory.
//!
//! Neighbouring keys form a [`Chunk`], which has their common prefix only once. A list may be
//! *pending*: its size is known, and its keys are read later, by the first thread that needs them.

use std::{fmt, ops::Range, sync::Arc};

use bytes::Bytes;
use once_cell::sync::OnceCell;

use super::{KeyTotals, Result, index::common_prefix};

/// A chunk ends when it has this many keys, or when they have this many bytes.
const CHUNK_KEYS: usize = 256;
const CHUNK_BYTES: usize = 256 * 1024;

/// Keys in ascending order. Clones share them.
///
/// While the list is [pending](Self::pending), all functions that need a key panic.
#[derive(Clone, PartialEq, Eq)]
pub struct KeyList {
    totals: KeyTotals,
    chunks: Arc<OnceCell<Vec<Chunk>>>,
}

impl Default for KeyList {
    fn default() -> Self {
        KeyListBuilder::default().finish()
    }
}

/// Consecutive keys of a list. There is at least one.
#[derive(PartialEq, Eq)]
struct Chunk {
    /// The keys of all earlier chunks.
    before: KeyTotals,
    prefix: Box<[u8]>,
    suffixes: Box<[u8]>,
    /// Where each suffix ends in `suffixes`.
    ends: Box<[u32]>,
}

impl Chunk {
    /// Returns the length of the first `count` suffixes together.
    fn suffix_bytes(&self, count: usize) -> usize {
        count
            .checked_sub(1)
            .map_or(0, |last| self.ends[last] as usize)
    }

    fn suffix(&self, at: usize) -> &[u8] {
        &self.suffixes[self.suffix_bytes(at)..self.ends[at] as usize]
    }

    /// Returns the size of its first `count` keys and of all earlier chunks.
    fn totals_up_to(&self, count: usize) -> KeyTotals {
        let own = KeyTotals {
            count: count as i64,
            bytes: (count * self.prefix.len() + self.suffix_bytes(count)) as i64,
        };
        self.before + own
    }

    /// Returns the number of its keys below `key`, and whether the next one is `key`.
    fn search(&self, key: &[u8]) -> (usize, bool) {
        let count = self.ends.len();
        let Some(suffix) = key.strip_prefix(&*self.prefix) else {
            return (if *self.prefix < *key { count } else { 0 }, false);
        };
        let (mut low, mut high) = (0, count);
        while low < high {
            let middle = low.midpoint(high);
            if self.suffix(middle) < suffix {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        (low, low < count && self.suffix(low) == suffix)
    }
}

impl KeyList {
    /// Returns a list of this size, which gets its keys from [`Self::fill`].
    pub fn pending(totals: KeyTotals) -> Self {
        Self {
            totals,
            chunks: Arc::default(),
        }
    }

    /// Returns whether the list lacks its keys.
    pub fn is_pending(&self) -> bool {
        self.chunks.get().is_none()
    }

    /// Takes the keys that `read` returns, if the list is pending. Further callers wait meanwhile.
    ///
    /// # Errors
    /// Those of `read`. The list then stays pending.
    ///
    /// # Panics
    /// If the keys do not have the size of the list.
    pub fn fill(&self, read: impl FnOnce() -> Result<KeyListBuilder>) -> Result<()> {
        let read_chunks = || {
            let mut keys = read()?;
            assert_eq!(keys.totals(), self.totals, "a list keeps its size");
            keys.end_chunk();
            Ok(keys.chunks)
        };
        self.chunks.get_or_try_init(read_chunks).map(drop)
    }

    pub fn len(&self) -> usize {
        self.totals.count as usize
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the number of keys, and their whole length.
    pub fn totals(&self) -> KeyTotals {
        self.totals
    }

    /// Returns copies of the keys, in order.
    pub fn iter(&self) -> impl Iterator<Item = Bytes> {
        (0..self.len()).map(|at| self.key(at))
    }

    /// Returns copies of the keys that begin with `prefix`, in order.
    pub fn with_prefix(&self, prefix: &[u8]) -> impl Iterator<Item = Bytes> {
        let first = self.totals_below(prefix).count as usize;
        let keys = (first..self.len()).map(|at| self.key(at));
        keys.take_while(move |key| key.starts_with(prefix))
    }

    /// Returns a copy of key number `at`.
    ///
    /// # Panics
    /// If there are not that many keys.
    pub fn key(&self, at: usize) -> Bytes {
        let first_of = |chunk: &Chunk| chunk.before.count as usize;
        let chunks = self.chunks();
        let chunk = &chunks[chunks.partition_point(|it| first_of(it) <= at) - 1];
        let suffix = chunk.suffix(at - first_of(chunk));
        [&chunk.prefix, suffix].concat().into()
    }

    /// Returns the numbers of the keys in `[start, end)`. `None` stands for no end.
    pub fn positions(&self, start: &[u8], end: Option<&[u8]>) -> Range<usize> {
        let below = |key| self.totals_below(key).count as usize;
        below(start)..end.map_or(self.len(), below)
    }

    /// Returns the size of the keys below `key`.
    pub(super) fn totals_below(&self, key: &[u8]) -> KeyTotals {
        match self.chunk_for(key) {
            Some(chunk) => chunk.totals_up_to(chunk.search(key).0),
            None => self.totals(),
        }
    }

    pub(super) fn contains(&self, key: &[u8]) -> bool {
        self.chunk_for(key).is_some_and(|chunk| chunk.search(key).1)
    }

    /// Returns the first chunk that is not wholly below `key`.
    fn chunk_for(&self, key: &[u8]) -> Option<&Chunk> {
        let is_below = |chunk: &Chunk| match key.strip_prefix(&*chunk.prefix) {
            Some(suffix) => chunk.suffix(chunk.ends.len() - 1) < suffix,
            None => *chunk.prefix < *key,
        };
        let chunks = self.chunks();
        chunks.get(chunks.partition_point(is_below))
    }

    fn chunks(&self) -> &[Chunk] {
        self.chunks.get().expect("the caller has filled the list")
    }
}

impl fmt::Debug for KeyList {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_pending() {
            return write!(out, "{} pending keys", self.len());
        }
        out.debug_list().entries(self.iter()).finish()
    }
}

/// Collects a [`KeyList`].
#[derive(Default)]
pub struct KeyListBuilder {
    chunks: Vec<Chunk>,
    /// The keys of these chunks.
    totals: KeyTotals,
    /// The whole keys of the next chunk, and where each ends.
    bytes: Vec<u8>,
    ends: Vec<usize>,
}

impl KeyListBuilder {
    /// Adds a key, which must be greater than the last one.
    #[inline]
    pub fn push(&mut self, key: &[u8]) {
        self.bytes.extend_from_slice(key);
        self.ends.push(self.bytes.len());
        if self.ends.len() == CHUNK_KEYS || self.bytes.len() >= CHUNK_BYTES {
            self.end_chunk();
        }
    }

    /// Returns the number of keys so far, and their whole length.
    pub fn totals(&self) -> KeyTotals {
        let of_next_chunk = KeyTotals {
            count: self.ends.len() as i64,
            bytes: self.bytes.len() as i64,
        };
        self.totals + of_next_chunk
    }

    fn end_chunk(&mut self) {
        let Some(&first_end) = self.ends.first() else {
            return;
        };
        // The keys are sorted, so all have what the first and the last have in common.
        let first = &self.bytes[..first_end];
        let last_start = self.ends.iter().rev().nth(1).map_or(0, |end| *end);
        let prefix = &first[..common_prefix(first, &self.bytes[last_start..])];

        let mut suffixes = Vec::with_capacity(self.bytes.len() - self.ends.len() * prefix.len());
        let mut ends = Vec::with_capacity(self.ends.len());
        let mut start = 0;
        for end in self.ends.drain(..) {
            suffixes.extend_from_slice(&self.bytes[start + prefix.len()..end]);
            ends.push(u32::try_from(suffixes.len()).expect("a key has at most 1 GiB"));
            start = end;
        }
        let chunk = Chunk {
            before: self.totals,
            prefix: prefix.into(),
            suffixes: suffixes.into(),
            ends: ends.into(),
        };
        self.totals = chunk.totals_up_to(chunk.ends.len());
        self.chunks.push(chunk);
        self.bytes.clear();
    }

    pub fn finish(mut self) -> KeyList {
        self.end_chunk();
        KeyList {
            totals: self.totals,
            chunks: Arc::new(self.chunks.into()),
        }
    }
}

impl<K: AsRef<[u8]>> FromIterator<K> for KeyList {
    fn from_iter<I: IntoIterator<Item = K>>(keys: I) -> Self {
        let mut list = KeyListBuilder::default();
        for key in keys {
            list.push(key.as_ref());
        }
        list.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns all keys of up to six letters from `a` to `c`, in order. Many are prefixes of others.
    fn all_keys(prefix: &str) -> Vec<String> {
        let mut keys = vec![prefix.to_owned()];
        if prefix.len() < 6 {
            keys.extend(
                ["a", "b", "c"]
                    .map(|letter| all_keys(&format!("{prefix}{letter}")))
                    .concat(),
            );
        }
        keys
    }

    #[test]
    fn list_answers_like_a_sorted_vector() {
        let all = all_keys("");
        // With the long suffix, chunks end because of their bytes.
        for (step, suffix) in [(1, ""), (2, ""), (700, ""), (2, &"!".repeat(5000))] {
            let long = |key: &String| format!("{key}{suffix}").into_bytes();
            let keys: Vec<_> = all.iter().step_by(step).map(long).collect();
            let list: KeyList = keys.iter().collect();
            assert_eq!(list.iter().collect::<Vec<_>>(), keys);
            for key in all.iter().map(long).chain([vec![], b"d".to_vec()]) {
                let below = keys.iter().filter(|other| **other < key);
                let totals = below.fold(KeyTotals::default(), |sum, it| sum + KeyTotals::of(it));
                assert_eq!(list.totals_below(&key), totals);
                assert_eq!(list.contains(&key), keys.contains(&key));
            }
        }
        assert_eq!(KeyList::default().totals_below(b"a").count, 0);
    }
}
