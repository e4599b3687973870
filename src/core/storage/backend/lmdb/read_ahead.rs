//! Reads ahead of a scan whose pages follow each other in the file.
//!
//! The system's read-ahead is turned off, because it would slow down reads of single keys. Without
//! any, a scan of data that is not cached waits for the disk at each page.

use std::{ops::Range, ptr};

use rustix::mm::{Advice, madvise};

/// Bytes that are requested at a time. Linux may ignore the rest of a larger request. Pages within
/// this distance count as sequential.
pub(super) const STEP_BYTES: usize = 128 << 10;
const AHEAD_BYTES_MAX: usize = 2 << 20;
/// The size of the blocks of [`read_around`].
const AROUND_BYTES: usize = 512 << 10;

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

    /// Notes a read at address `at`, and returns the addresses to request now, which may be none.
    fn next_request(&mut self, at: usize, bytes: usize) -> Range<usize> {
        if at.abs_diff(self.end) > STEP_BYTES {
            self.sequential /= 2;
        }
        self.end = at + bytes;
        self.sequential = (self.sequential + bytes).min(AHEAD_BYTES_MAX);
        if self.sequential < STEP_BYTES {
            return 0..0;
        }
        if !self.requested.contains(&at) {
            let start = at - at % STEP_BYTES;
            self.requested = start..start;
        }
        let start = self.requested.end;
        let ahead = (4 * self.sequential).min(AHEAD_BYTES_MAX);
        self.requested.end = start.max((at + ahead).next_multiple_of(STEP_BYTES));
        start..self.requested.end
    }
}

/// Requests the block of the memory map in which `bytes` begin.
pub(super) fn read_around(bytes: &[u8]) {
    let at = bytes.as_ptr().addr();
    request(at - at % AROUND_BYTES, AROUND_BYTES);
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
    fn only_long_sequential_scans_read_ahead() {
        let requested = |pages: usize, distance: usize| -> usize {
            let mut scan = ReadAhead::default();
            (0..pages)
                .map(|page| scan.next_request(page * distance, 4096).len())
                .sum()
        };
        assert_eq!(requested(20, 4096), 0);
        assert_eq!(requested(1024, 1 << 20), 0);
        assert_eq!(requested(1024, 4096), 1024 * 4096 + AHEAD_BYTES_MAX);
    }
}
