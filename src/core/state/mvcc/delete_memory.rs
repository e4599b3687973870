//! Estimates the memory of a large delete, which each member must apply and flush in one step.

use bytes::Bytes;
use quorate_storage::backend::Result;

use super::view::View;
use crate::key_range::KeyRange;

/// The number and the total length of some keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeyTotals {
    count: usize,
    bytes: usize,
}

impl KeyTotals {
    pub(crate) fn add(&mut self, key: &[u8]) {
        self.count += 1;
        self.bytes += key.len();
    }

    pub(crate) fn remove(&mut self, key: &[u8]) {
        self.count -= 1;
        self.bytes -= key.len();
    }

    /// Returns the memory that their delete needs: for tombstones, entries of the index and events.
    /// A key of 60 bytes was measured at 175 bytes without its event.
    pub fn delete_bytes(self) -> usize {
        256 * self.count + 4 * self.bytes
    }

    /// Returns the memory that they take while they have leases. A key of 60 bytes was measured at
    /// 130 bytes.
    pub fn attached_bytes(self) -> usize {
        72 * self.count + self.bytes
    }
}

impl View {
    /// Returns whether a delete of all `ranges` needs at most `bytes_max` of memory. They may
    /// overlap. `None` if it takes more than `steps_max` versions to find that out.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn fits_delete(
        &self,
        ranges: &[KeyRange],
        bytes_max: usize,
        steps_max: usize,
    ) -> Result<Option<bool>> {
        let mut keys = KeyTotals::default();
        let mut steps_left = steps_max;
        for range in without_overlaps(ranges) {
            let mut scan = self.scan_within(&range, steps_left)?;
            while let Some((key, _)) = scan.next_key()? {
                keys.add(key);
                if keys.delete_bytes() > bytes_max {
                    return Ok(Some(false));
                }
            }
            // An empty range takes a step too.
            steps_left = scan.steps_left().saturating_sub(1);
            if steps_left == 0 {
                return Ok(None);
            }
        }
        Ok(Some(true))
    }
}

/// Returns ranges with the same keys, in which each key occurs once.
fn without_overlaps(ranges: &[KeyRange]) -> Vec<KeyRange> {
    let mut sorted: Vec<_> = ranges.iter().collect();
    sorted.sort_unstable_by_key(|range| range.start());
    let mut disjoint = Vec::new();
    let mut covered_to = Bytes::new();
    for range in sorted {
        let rest = range.starting_at(range.start().max(&covered_to).clone());
        if rest.is_empty() {
            continue;
        }
        let end = rest.end();
        disjoint.push(rest);
        let Some(end) = end else { break };
        covered_to = covered_to.max(end);
    }
    disjoint
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_ranges_count_each_key_once() {
        let between =
            |start: &'static str, end: &'static str| KeyRange::Between(start.into(), end.into());
        let ranges = [
            between("x", "z"),
            between("a", "e"),
            between("b", "c"),
            between("d", "g"),
            between("q", "k"),
            KeyRange::From("m".into()),
        ];
        let expected = [
            between("a", "e"),
            between("e", "g"),
            KeyRange::From("m".into()),
        ];
        assert_eq!(without_overlaps(&ranges), expected);
    }
}
