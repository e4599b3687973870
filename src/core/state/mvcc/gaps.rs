//! Gaps: ranges in which no key exists at the moment.
//!
//! A deleted key leaves versions behind until they are compacted, and every scan steps over them. A
//! client may delete a hundred thousand keys and then access the same range again and again, while
//! all other writes wait. So the writer remembers ranges without keys, and its scans skip them.

use std::collections::BTreeMap;

use bytes::Bytes;

/// Limit of gaps that are kept after a batch of transactions.
const GAPS_MAX: usize = 1_000;
/// Limit of the bytes of their bounds.
const BYTES_MAX: usize = 1024 * 1024;

/// Disjoint ranges without keys, by start. The end is `None` if a range has no upper bound.
#[derive(Debug, Default)]
pub(crate) struct Gaps {
    ranges: BTreeMap<Bytes, Option<Bytes>>,
    bytes: usize,
}

impl Gaps {
    /// Records that no key exists in `[start, end)`, or from `start` on.
    pub(crate) fn add(&mut self, mut start: Bytes, mut end: Option<Bytes>) {
        if end.as_ref().is_some_and(|end| *end <= start) {
            return;
        }
        if let Some((before, before_end)) = self.ranges.range::<Bytes, _>(..=&start).next_back()
            && before_end.as_ref().is_none_or(|end| *end >= start)
        {
            start = before.clone();
        }
        while let Some((next, _)) = self.ranges.range::<Bytes, _>(&start..).next()
            && end.as_ref().is_none_or(|end| next <= end)
        {
            let next_end = self.take(&next.clone());
            end = end.zip(next_end).map(|(end, next_end)| end.max(next_end));
        }
        self.insert(start, end);
    }

    /// Records that a key exists now.
    pub(crate) fn remove(&mut self, key: &Bytes) {
        let Some((start, _)) = self.ranges.range::<Bytes, _>(..=key).next_back() else { return };
        let start = start.clone();
        if !self.covers(&start, key) {
            return;
        }
        let end = self.take(&start);
        if start < *key {
            self.insert(start, Some(key.clone()));
        }
        let rest = successor(key);
        if end.as_ref().is_none_or(|end| rest < *end) {
            self.insert(rest, end);
        }
    }

    /// Returns the end of the gap that contains `key`, or empty bytes if it has no upper bound.
    pub(crate) fn end_of_gap(&self, key: &Bytes) -> Option<Bytes> {
        let (start, end) = self.ranges.range::<Bytes, _>(..=key).next_back()?;
        self.covers(start, key).then(|| end.clone().unwrap_or_default())
    }

    /// Removes all gaps if they exceed the limits. Scans find them again.
    pub(crate) fn trim(&mut self) {
        if self.ranges.len() > GAPS_MAX || self.bytes > BYTES_MAX {
            *self = Self::default();
        }
    }

    fn covers(&self, start: &Bytes, key: &Bytes) -> bool {
        self.ranges[start].as_ref().is_none_or(|end| key < end)
    }

    fn insert(&mut self, start: Bytes, end: Option<Bytes>) {
        self.bytes += size(&start, end.as_ref());
        self.ranges.insert(start, end);
    }

    fn take(&mut self, start: &Bytes) -> Option<Bytes> {
        let end = self.ranges.remove(start).expect("the gap was found just now");
        self.bytes -= size(start, end.as_ref());
        end
    }
}

fn size(start: &Bytes, end: Option<&Bytes>) -> usize {
    start.len() + end.map_or(0, Bytes::len)
}

/// Returns the next possible key.
pub(crate) fn successor(key: &Bytes) -> Bytes {
    [&key[..], &[0]].concat().into()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::{
        super::{MvccStore, RangeBudget, RangeOptions, View, WriteTxn, WriterDisk, run_range, run_range_within},
        *,
    };
    use crate::key_range::KeyRange;
    use quorate_storage::backend::Backend;
    use quorate_testing::MemoryStore;

    fn key(text: &'static str) -> Bytes {
        Bytes::from_static(text.as_bytes())
    }

    fn ranges(gaps: &Gaps) -> Vec<(&str, &str)> {
        let text = |bytes| std::str::from_utf8(bytes).unwrap();
        gaps.ranges.iter().map(|(start, end)| (text(start), end.as_ref().map_or("", |end| text(end)))).collect()
    }

    #[test]
    fn adjacent_gaps_are_merged() {
        let mut gaps = Gaps::default();
        gaps.add(key("c"), Some(key("e")));
        gaps.add(key("g"), Some(key("i")));
        gaps.add(key("d"), Some(key("e")));
        assert_eq!(ranges(&gaps), [("c", "e"), ("g", "i")]);
        gaps.add(key("e"), Some(key("h")));
        assert_eq!(ranges(&gaps), [("c", "i")]);
        gaps.add(key("b"), None);
        assert_eq!(ranges(&gaps), [("b", "")]);
        gaps.add(key("x"), Some(key("y")));
        gaps.add(key("a"), Some(key("a")));
        assert_eq!(ranges(&gaps), [("b", "")]);
    }

    #[test]
    fn a_new_key_splits_its_gap() {
        let mut gaps = Gaps::default();
        gaps.add(key("b"), None);
        gaps.remove(&key("d"));
        assert_eq!(ranges(&gaps), [("b", "d"), ("d\0", "")]);
        gaps.remove(&key("b"));
        gaps.remove(&key("d"));
        assert_eq!(ranges(&gaps), [("b\0", "d"), ("d\0", "")]);
        let around = |text| gaps.end_of_gap(&key(text));
        assert_eq!(["a", "c", "d", "z"].map(around), [None, Some(key("d")), None, Some(key(""))]);
    }

    #[test]
    fn too_many_gaps_are_dropped() {
        let mut gaps = Gaps::default();
        for number in 0..=GAPS_MAX {
            gaps.add(format!("{number:04}a").into(), Some(format!("{number:04}b").into()));
        }
        assert!(gaps.end_of_gap(&key("0000a")).is_some());
        gaps.trim();
        assert!(gaps.ranges.is_empty() && gaps.bytes == 0);
        gaps.add(vec![b'a'; BYTES_MAX].into(), None);
        gaps.remove(&key("b"));
        gaps.trim();
        assert!(gaps.ranges.is_empty());
    }

    /// Compares the gaps with a set of existing keys, for all keys and ranges of a small alphabet.
    #[test]
    fn no_key_that_exists_lies_in_a_gap() {
        let mut random: u64 = 1;
        let mut below = |bound: u64| {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (random >> 33) % bound
        };
        for _ in 0..300 {
            let mut gaps = Gaps::default();
            let mut exists = [true; 13];
            for _ in 0..20 {
                let start = below(13);
                if below(3) == 0 {
                    gaps.remove(&vec![start as u8].into());
                    exists[start as usize] = true;
                } else {
                    let end = below(14);
                    gaps.add(vec![start as u8].into(), (end < 13).then(|| vec![end as u8].into()));
                    (start..end).for_each(|key| exists[key as usize] = false);
                }
                for key in 0..13 {
                    assert_eq!(gaps.end_of_gap(&vec![key].into()).is_none(), exists[usize::from(key)], "{key} in {gaps:?}");
                }
            }
        }
    }

    /// Compares the writer's view with that of a reader, while ranges of 2000 keys are deleted and
    /// put again.
    #[test]
    fn the_writer_and_readers_find_the_same_keys() {
        const KEYS: u64 = 2_000;
        let store = MvccStore::open(Arc::new(Backend::open(Arc::new(MemoryStore::default())).unwrap())).unwrap();
        let mut disk = WriterDisk::default();
        let mut random: u64 = 7;
        let mut below = |bound: u64| {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (random >> 33) % bound
        };
        let name = |number: u64| Bytes::from(format!("{number:04}"));
        let mut steps_saved = 0_i64;
        for round in 0..60 {
            let mut txn = WriteTxn::begin(&store, &mut disk);
            let from = below(KEYS);
            if round == 0 {
                (0..KEYS).for_each(|number| _ = txn.put(&name(number), b"", 0, None));
            } else if below(2) == 0 {
                let range = KeyRange::Between(name(from), name(from + below(KEYS)));
                let mut keys = Vec::new();
                let collected = txn.keys_to_delete(&range, |_, key, _| {
                    keys.push(key);
                    Ok(())
                });
                collected.unwrap();
                for key in keys {
                    txn.delete(&key);
                }
            } else {
                let before = txn.get(&name(from)).unwrap();
                txn.put(&name(from), b"", 0, before.as_ref());
            }
            let reader = View::new(store.backend().state(), txn.revision());
            for start in [0, below(KEYS)] {
                let options = RangeOptions::all(KeyRange::From(name(start)));
                let found = run_range(&reader, &options).unwrap();
                let budget = |view: &View| {
                    let mut budget = RangeBudget::UNLIMITED;
                    assert_eq!(run_range_within(view, &options, &mut budget).unwrap().as_ref(), Some(&found));
                    (usize::MAX - budget.keys_max) as i64
                };
                assert_eq!(run_range(&txn.view(), &options).unwrap(), found);
                steps_saved += budget(&reader) - budget(&txn.view());
            }
            txn.end();
            disk.close();
        }
        assert!(steps_saved > 60 * KEYS as i64 / 4, "{steps_saved}");
    }
}
