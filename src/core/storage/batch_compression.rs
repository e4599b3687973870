//! Fast compression for batches of log entries, on disk and between members.
//!
//! The objects of a batch resemble each other, so they need no dictionary. Compression is skipped
//! where it does not pay: for small batches, for large values, and for data that does not shrink.

use std::{cell::RefCell, io};

use bytes::Bytes;
use zstd::bulk::{Compressor, Decompressor};

/// Larger entries are not compressed. They are cheap only because they are hardly ever copied.
pub const ENTRY_BYTES_MAX: usize = 64 << 10;
/// A smaller batch takes a page on disk anyway.
const BATCH_BYTES_MIN: usize = 4096;
/// The same for a single entry, as on a quiet cluster. It has no neighbours to resemble, and zstd's
/// code and tables are cold.
const SINGLE_ENTRY_BYTES_MIN: usize = 12 << 10;
/// The largest batch, which also limits the memory that a damaged one can claim.
const BATCH_BYTES_MAX: usize = 2 << 20;
/// zstd's negative levels only replace repetitions, which takes the least time.
const LEVEL: i32 = -3;
/// Each failure in a row doubles the number of batches that are skipped, up to this one.
const SKIPPED_MAX: u32 = 64;

thread_local! {
    static COMPRESSOR: RefCell<Compressor<'static>> =
        RefCell::new(Compressor::new(LEVEL).expect("the level is valid"));
    static DECOMPRESSOR: RefCell<Decompressor<'static>> = RefCell::default();
}

/// Compresses one series of batches, and remembers whether that pays.
#[derive(Default)]
pub struct BatchCompressor {
    /// The batches that are still to be skipped.
    skipping: u32,
    /// The batches that will be skipped after the next failure.
    penalty: u32,
}

impl BatchCompressor {
    /// Compresses a batch of `entries` with about `bytes`, which `content` returns. Returns `None`
    /// unless that saves a third.
    pub fn compress<T: AsRef<[u8]>>(
        &mut self,
        entries: usize,
        bytes: usize,
        content: impl FnOnce() -> T,
    ) -> Option<Vec<u8>> {
        if bytes < BATCH_BYTES_MIN || (entries == 1 && bytes < SINGLE_ENTRY_BYTES_MIN) {
            return None;
        }
        if self.skipping > 0 {
            self.skipping -= 1;
            return None;
        }
        let content = content();
        let content = content.as_ref();
        let mut compressed = Vec::with_capacity(content.len() / 3 * 2);
        // zstd fails if the result exceeds the capacity.
        let pays = content.len() <= BATCH_BYTES_MAX
            && COMPRESSOR
                .with_borrow_mut(|zstd| zstd.compress_to_buffer(content, &mut compressed).is_ok());
        if pays {
            self.penalty = 0;
        } else {
            self.skipping = self.penalty;
            self.penalty = (2 * self.penalty).clamp(1, SKIPPED_MAX);
        }
        pays.then_some(compressed)
    }
}

/// Returns the content of a compressed batch.
///
/// # Errors
/// If the bytes are damaged, or the content is larger than any batch.
pub fn decompress(compressed: &[u8]) -> io::Result<Bytes> {
    let bytes = match zstd::zstd_safe::get_frame_content_size(compressed) {
        Ok(Some(bytes)) if bytes <= BATCH_BYTES_MAX as u64 => bytes as usize,
        _ => return Err(io::Error::other("a compressed batch has no valid size")),
    };
    DECOMPRESSOR
        .with_borrow_mut(|zstd| zstd.decompress(compressed, bytes))
        .map(Bytes::from)
}

#[cfg(test)]
mod tests {
    use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

    use super::*;

    #[test]
    fn random_data_is_seldom_tried_until_the_data_changes() {
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        let random: Vec<_> = (0..5000).map(|n| hasher.hash_one(n) as u8).collect();
        let mut compressor = BatchCompressor::default();
        let mut attempts = 0;
        for _ in 0..1000 {
            let content = || {
                attempts += 1;
                random.clone()
            };
            assert_eq!(compressor.compress(2, 5000, content), None);
        }
        assert!(attempts < 25, "{attempts}");
        let compressed =
            (0..=SKIPPED_MAX).find_map(|_| compressor.compress(2, 5000, || vec![7; 5000]));
        assert_eq!(decompress(&compressed.unwrap()).unwrap(), vec![7; 5000]);
    }

    #[test]
    fn single_entry_must_be_large() {
        let is_compressed = |entries, bytes| {
            let mut compressor = BatchCompressor::default();
            compressor
                .compress(entries, bytes, || vec![7; bytes])
                .is_some()
        };
        assert!(!is_compressed(1, 6000) && is_compressed(2, 6000) && is_compressed(1, 20_000));
    }

    #[test]
    fn malformed_and_oversized_batches_are_refused() {
        let compress = |bytes| zstd::bulk::compress(&vec![7; bytes], LEVEL).unwrap();
        assert!(decompress(&compress(BATCH_BYTES_MAX + 1)).is_err());
        quorate_testing::mangle::never_panics_with_cases(500, &[compress(5000)], |bytes| {
            drop(decompress(bytes));
        });
    }
}
