//! Reads ahead of a scan or a list whose pages follow each other in the file.
//!
//! The system's read-ahead is turned off, because it would slow down reads of single keys. Without
//! any, a scan of data that is not cached waits for the disk at each page. Scattered pages are
//! requested by [`super::leaf_requests`].

use std::{ops::Range, ptr};

use rustix::mm::{Advice, madvise};

/// Bytes that are requested at a time. Linux may ignore the rest of a larger request.
pub(super) const STEP_BYTES: usize = 128 << 10;
const AHEAD_BYTES_MAX: usize = 2 << 20;
/// The size of the blocks for [`read_around`] a record.
pub(super) const AROUND_RECORD_BYTES: usize = 1 << 20;
/// The same for a node of the index. One flush writes its nodes together, and the replay of the log
/// needs many of them. The blocks are smaller, because the start waits for them.
pub(super) const AROUND_NODE_BYTES: usize = 128 << 10;
/// Records and pages within this distance are neighbours. On a disk with 3,000 operations and 125 MB
/// a second, one operation costs as much as 40 KiB.
const GAP_BYTES_MAX: usize = 16 << 10;
/// A list reads ahead after this many neighbours in a row. So short lists make no system call.
const NEIGHBOURS_MIN: usize = 32;

/// The recent addresses of one scan.
#[derive(Default)]
pub(crate) struct ReadAhead {
    end: usize,
    /// Bytes that were read sequentially. Each jump halves them.
    sequential: usize,
    requested: Range<usize>,
}

impl ReadAhead {
    /// Records that the scan reads these bytes of the memory map, and requests the following ones.
    pub(crate) fn visit(&mut self, bytes: &[u8]) {
        for start in self
            .next_request(bytes.as_ptr().addr(), bytes.len())
            .step_by(STEP_BYTES)
        {
            request(start, STEP_BYTES);
        }
    }

    /// Whether the recent pages have followed each other closely, so that the next are requested.
    pub(super) fn is_dense(&self) -> bool {
        self.sequential >= STEP_BYTES
    }

    /// Notes a read at address `at`, and returns the addresses to request now, which may be none.
    fn next_request(&mut self, at: usize, bytes: usize) -> Range<usize> {
        if at.abs_diff(self.end) > GAP_BYTES_MAX {
            self.sequential /= 2;
        }
        self.end = at + bytes;
        self.sequential = (self.sequential + bytes).min(AHEAD_BYTES_MAX);
        if !self.is_dense() {
            return 0..0;
        }
        let ahead = (4 * self.sequential).min(AHEAD_BYTES_MAX);
        extend(&mut self.requested, at, at + ahead)
    }
}

/// The recent records that one transaction has looked up. A list does that in the order of
/// revisions, so records that were written together follow each other.
#[derive(Default)]
pub(super) struct ListReadAhead {
    end: usize,
    neighbours: usize,
    requested: Range<usize>,
}

impl ListReadAhead {
    /// Notes a record in the memory map, and requests the block in which the next one is expected.
    pub(super) fn visit(&mut self, record: &[u8]) {
        let wanted = self.next_request(record.as_ptr().addr(), record.len());
        for start in wanted.step_by(STEP_BYTES) {
            request(start, STEP_BYTES);
        }
    }

    /// Notes a read at address `at`, and returns the addresses to request now, which may be none.
    fn next_request(&mut self, at: usize, bytes: usize) -> Range<usize> {
        let is_neighbour = at.abs_diff(self.end) <= GAP_BYTES_MAX;
        self.neighbours = if is_neighbour { self.neighbours + 1 } else { 0 };
        // The length is not checked yet, and may be damaged.
        self.end = at + bytes.min(AHEAD_BYTES_MAX);
        if self.neighbours < NEIGHBOURS_MIN {
            return 0..0;
        }
        extend(&mut self.requested, at, self.end + GAP_BYTES_MAX)
    }
}

/// Makes `requested` cover the addresses from `at` to `end` in whole steps. Returns the new part.
fn extend(requested: &mut Range<usize>, at: usize, end: usize) -> Range<usize> {
    if !requested.contains(&at) {
        let start = at - at % STEP_BYTES;
        *requested = start..start;
    }
    let start = requested.end;
    requested.end = start.max(end.next_multiple_of(STEP_BYTES));
    start..requested.end
}

/// Requests the block of the memory map in which `bytes` begin.
pub(super) fn read_around(bytes: &[u8], block_bytes: usize) {
    let at = bytes.as_ptr().addr();
    request(at - at % block_bytes, block_bytes);
}

/// Requests these values of the memory map, with one request for neighbours.
pub(super) fn request_values(values: &[&[u8]]) {
    let places = values.iter().map(|it| (it.as_ptr().addr(), it.len()));
    for run in runs_of_pages(places.collect(), rustix::param::page_size()) {
        for start in run.clone().step_by(STEP_BYTES) {
            request(start, STEP_BYTES.min(run.end - start));
        }
    }
}

/// Returns the addresses that cover values, each of which has an address and a length.
fn runs_of_pages(mut values: Vec<(usize, usize)>, page_bytes: usize) -> Vec<Range<usize>> {
    values.sort_unstable();
    let mut runs = Vec::<Range<usize>>::new();
    for (at, bytes) in values {
        // The length is not checked yet, and may be damaged.
        let end = at + bytes.min(AHEAD_BYTES_MAX);
        match runs.last_mut() {
            Some(run) if at <= run.end + GAP_BYTES_MAX => run.end = run.end.max(end),
            _ => runs.push(at - at % page_bytes..end),
        }
    }
    runs
}

/// Asks the system to read mapped pages, without waiting for them.
fn request(address: usize, bytes: usize) {
    // SAFETY: this advice changes no memory. If it fails, reads are only slower.
    #[expect(unsafe_code, reason = "other kinds of advice are unsafe")]
    let _ = unsafe {
        madvise(
            ptr::without_provenance_mut(address),
            bytes,
            Advice::WillNeed,
        )
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbouring_values_share_a_request() {
        let values = [
            (409_616, 5000),
            (4112, 3000),
            (12_304, 3000),
            (1 << 30, 1 << 31),
        ];
        assert_eq!(
            runs_of_pages(values.into(), 4096),
            [
                4096..15_304,
                409_600..414_616,
                1 << 30..(1 << 30) + AHEAD_BYTES_MAX
            ]
        );
    }

    #[test]
    fn only_long_sequential_scans_read_ahead() {
        let requested = |pages: usize, distance: usize| -> usize {
            let mut scan = ReadAhead::default();
            (0..pages)
                .map(|page| scan.next_request(page * distance, 4096).len())
                .sum()
        };
        assert_eq!(requested(20, 4096), 0);
        assert_eq!(requested(1024, 64 << 10), 0);
        assert_eq!(requested(1024, 4096), 1024 * 4096 + AHEAD_BYTES_MAX);
    }

    #[test]
    fn only_long_lists_of_neighbours_read_ahead() {
        let requested = |records: usize, distance: usize| -> usize {
            let mut list = ListReadAhead::default();
            (0..records)
                .map(|record| list.next_request(record * distance, 600).len())
                .sum()
        };
        assert_eq!(requested(20, 1024), 0);
        assert_eq!(requested(1024, 64 << 10), 0);
        assert_eq!(requested(1024, 4096), 1024 * 4096 + STEP_BYTES);
    }
}
