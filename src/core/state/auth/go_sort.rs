//! The order in which Go's `sort.Sort` leaves equal elements.
//!
//! etcd appends a grant to its role, and sorts the grants by their start keys. That sort is not
//! stable, and the next grant depends on which of several equal ones comes first. So in etcd mode,
//! a member must arrive at the same order.
//!
//! Go sorts by pattern-defeating quicksort (Peters, 2021), whose "random" swaps depend only on the
//! length. For a sorted list with one more element, the result is:
//!
//! | length | order of equal elements |
//! |---|---|
//! | up to 12 | unchanged: insertion sort |
//! | 13 to 49 | that of the quicksort below |
//! | from 50 | unchanged: Go notices that one element is out of place, and moves only that |
//!
//! Source: etcd 3.5 to 3.7, `server/auth/store.go`, and package `sort` of Go 1.26.

use std::ops::Range;

/// Up to this length, a part is sorted by insertion.
const INSERTION_LEN_MAX: usize = 12;
/// From this length on, a nearly sorted list is repaired by insertion.
const REPAIR_LEN_MIN: usize = 50;

/// Appends an element to a sorted list, and sorts that as Go does.
pub(super) fn push_and_sort<T>(list: &mut Vec<T>, new: T, is_less: impl Fn(&T, &T) -> bool) {
    list.push(new);
    let len = list.len();
    let mut sort = Sort { list, is_less };
    if len >= REPAIR_LEN_MIN {
        sort.by_insertion(0..len);
    } else {
        sort.quickly(0..len, len.ilog2() + 1);
    }
}

struct Sort<'l, T, F> {
    list: &'l mut [T],
    is_less: F,
}

impl<T, F: Fn(&T, &T) -> bool> Sort<'_, T, F> {
    fn is_less(&self, a: usize, b: usize) -> bool {
        (self.is_less)(&self.list[a], &self.list[b])
    }

    /// Sorts a part. After `bad_splits_left` lopsided splits, the rest is sorted by a heap.
    fn quickly(&mut self, mut part: Range<usize>, mut bad_splits_left: u32) {
        let mut was_lopsided = false;
        let mut has_swapped = false;
        while part.len() > INSERTION_LEN_MAX {
            if bad_splits_left == 0 {
                return self.by_heap(part);
            }
            if was_lopsided {
                self.shuffle_middle(&part);
                bad_splits_left -= 1;
            }
            let (pivot, are_samples_sorted) = self.median_of_quartiles(&part);
            let may_be_sorted = are_samples_sorted && !was_lopsided && !has_swapped;
            if may_be_sorted && (part.start + 1..part.end).all(|at| !self.is_less(at, at - 1)) {
                return;
            }

            let first = part.start;
            let is_smallest = first > 0 && !self.is_less(first - 1, pivot);
            self.list.swap(first, pivot);
            if is_smallest {
                // The elements that equal the pivot are in their final places after this.
                (part.start, _) = self.split(&part, |sort, at| !sort.is_less(first, at));
                continue;
            }
            let boundary;
            (boundary, has_swapped) = self.split(&part, |sort, at| sort.is_less(at, first));
            let middle = boundary - 1;
            self.list.swap(first, middle);

            let lower = first..middle;
            let upper = boundary..part.end;
            // The pivot counts for the upper part.
            let shorter_len = lower.len().min(upper.len() + 1);
            was_lopsided = shorter_len < part.len() / 8;
            let (shorter, longer) = if lower.len() <= upper.len() {
                (lower, upper)
            } else {
                (upper, lower)
            };
            self.quickly(shorter, bad_splits_left);
            part = longer;
        }
        self.by_insertion(part);
    }

    /// Returns the position of the median of three samples, and whether they were in order.
    fn median_of_quartiles(&self, part: &Range<usize>) -> (usize, bool) {
        let mut samples = [1, 2, 3].map(|quartile| part.start + part.len() / 4 * quartile);
        let mut were_sorted = true;
        for at in [0, 1, 0] {
            if self.is_less(samples[at + 1], samples[at]) {
                samples.swap(at, at + 1);
                were_sorted = false;
            }
        }
        (samples[1], were_sorted)
    }

    /// Splits a part, except for the pivot at its start, by Hoare's scheme. Returns the position of
    /// the first element that is not `is_lower`, and whether any elements were swapped.
    fn split(
        &mut self,
        part: &Range<usize>,
        is_lower: impl Fn(&Self, usize) -> bool,
    ) -> (usize, bool) {
        let mut unseen = part.start + 1..part.end;
        let mut has_swapped = false;
        loop {
            while !unseen.is_empty() && is_lower(self, unseen.start) {
                unseen.start += 1;
            }
            while !unseen.is_empty() && !is_lower(self, unseen.end - 1) {
                unseen.end -= 1;
            }
            if unseen.is_empty() {
                return (unseen.start, has_swapped);
            }
            self.list.swap(unseen.start, unseen.end - 1);
            has_swapped = true;
            unseen = unseen.start + 1..unseen.end - 1;
        }
    }

    /// Swaps three elements in the middle with others, which a xorshift generator chooses.
    fn shuffle_middle(&mut self, part: &Range<usize>) {
        let len = part.len();
        let mask = (2 << len.ilog2()) - 1;
        let middle = part.start + len / 4 * 2;
        let mut random = len as u64;
        for at in middle - 1..=middle + 1 {
            random ^= random << 13;
            random ^= random >> 7;
            random ^= random << 17;
            self.list
                .swap(at, part.start + (random & mask) as usize % len);
        }
    }

    fn by_insertion(&mut self, part: Range<usize>) {
        for mut at in part.start + 1..part.end {
            while at > part.start && self.is_less(at, at - 1) {
                self.list.swap(at, at - 1);
                at -= 1;
            }
        }
    }

    fn by_heap(&mut self, part: Range<usize>) {
        for root in (0..part.len().div_ceil(2)).rev() {
            self.sift_down(part.clone(), root);
        }
        for last in part.clone().rev() {
            self.list.swap(part.start, last);
            self.sift_down(part.start..last, 0);
        }
    }

    /// Restores the order of a heap below `node`, which counts from the start of the heap.
    fn sift_down(&mut self, heap: Range<usize>, mut node: usize) {
        loop {
            let mut child = heap.start + 2 * node + 1;
            if child + 1 < heap.end && self.is_less(child, child + 1) {
                child += 1;
            }
            if child >= heap.end || !self.is_less(heap.start + node, child) {
                return;
            }
            self.list.swap(heap.start + node, child);
            node = child - heap.start;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `testdata/go_sort.go` does the same with Go's sort, and prints the checksum.
    #[test]
    fn equal_elements_have_the_order_that_go_gives_them() {
        let mut random: u32 = 1;
        let mut checksum = 0;
        for round in 0..3000 {
            let keys = 2 + round % 40;
            let mut list = Vec::new();
            for id in 0..60_u8 {
                random = random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                push_and_sort(&mut list, ((random >> 16) % keys, id), |a, b| a.0 < b.0);
                let ids: Vec<u8> = list.iter().map(|(_, id)| *id).collect();
                checksum = crc32c::crc32c_append(checksum, &ids);
            }
        }
        assert_eq!(checksum, 72_474_567);
    }
}
