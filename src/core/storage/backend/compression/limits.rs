//! The sizes and thresholds of the compression.

pub(super) const HEADER_BYTES: usize = 6;
pub(super) const TRAILER_BYTES: usize = 4;
/// This level leaves literal bytes as they are. Decoding them would take a third of the time of a
/// read.
pub(super) const LEVEL: i32 = -1;
/// Shorter records stay plain. Compressing them would take a tenth of the CPU time of a put, and
/// save few bytes.
pub(super) const RECORD_BYTES_MIN: usize = 512;
/// A compressed record is padded to at least its plain length divided by this number. So the space
/// quota also limits the size of backups, and the work of reading everything.
pub(super) const RATIO_MAX: usize = 16;
pub(super) const DICTIONARY_BYTES: usize = 48 * 1024;
/// At most this many bytes from the start of a record are taken as a sample.
pub(super) const SAMPLE_BYTES: usize = 8 * 1024;
/// From this size on, [`PROBES`] samples of a record are compressed first.
pub(super) const PROBED_BYTES_MIN: usize = 4 * PROBES * PROBE_BYTES;
pub(super) const PROBE_BYTES: usize = 2 * 1024;
pub(super) const PROBES: usize = 8;
/// A dictionary is trained as soon as this many bytes of samples are collected.
pub(super) const TRAINING_BYTES: usize = 1024 * 1024;
/// Each training makes sampling rarer, down to one in this many records.
pub(super) const SAMPLE_INTERVAL_MAX: usize = 1021;
/// A dictionary without content. zstd accepts any eight bytes.
pub(super) const BLANK_DICTIONARY: [u8; 8] = [0; 8];
/// With fewer samples, nothing can be learned.
pub(super) const SAMPLES_MIN: usize = 8;
