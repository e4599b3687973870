//! Replaces the dictionaries during a defragmentation.

use super::{
    dictionary,
    encoder::Encoder,
    limits::{BLANK_DICTIONARY, TRAINING_BYTES},
    training::sample_of,
    unpack::{damaged_dictionary, split_header, unpack_record},
};
use crate::backend::{Batch, DurableRead, Result, Table};

/// Trains each dictionary again for a copy, on those of its records that still exist.
///
/// The records of one dictionary follow each other, so only one set of samples is in memory.
#[derive(Default)]
pub(crate) struct Retraining {
    /// The key of the next record to read.
    next: Vec<u8>,
    samples: Option<SpreadSamples>,
    trained: Recompressor,
}

impl Retraining {
    /// Reads about `bytes_max` bytes of records. Returns the dictionaries after the last record.
    pub(crate) fn step(
        &mut self,
        source: &dyn DurableRead,
        bytes_max: usize,
    ) -> Result<Option<Recompressor>> {
        let mut bytes = 0;
        for row in source.scan(Table::Record, &self.next)? {
            let (key, stored) = row?;
            if bytes > bytes_max {
                key.clone_into(&mut self.next);
                return Ok(None);
            }
            bytes += stored.len();
            let Some((number, ..)) = split_header(stored) else {
                continue;
            };
            if let Some(complete) = self.samples.take_if(|samples| samples.number != number) {
                bytes += complete.bytes;
                self.trained.encoders.push(complete.train()?);
            }
            let samples = self.samples.get_or_insert_with(|| SpreadSamples {
                number,
                ..SpreadSamples::default()
            });
            let zero_bits = crc32c::crc32c(key).trailing_zeros();
            if zero_bits >= samples.zero_bits {
                samples.add(zero_bits, sample_of(&unpack_record(source, key, stored)?));
            }
        }
        if let Some(last) = self.samples.take() {
            self.trained.encoders.push(last.train()?);
        }
        Ok(Some(std::mem::take(&mut self.trained)))
    }
}

/// Samples from all records of one dictionary. A record is a sample if the checksum of its key ends
/// with `zero_bits` zeros. That number grows whenever there are too many samples.
#[derive(Default)]
struct SpreadSamples {
    number: u8,
    zero_bits: u32,
    /// The samples, each with the number of zeros at the end of its key's checksum.
    samples: Vec<(u32, Vec<u8>)>,
    bytes: usize,
}

impl SpreadSamples {
    fn add(&mut self, zero_bits: u32, sample: Vec<u8>) {
        self.bytes += sample.len();
        self.samples.push((zero_bits, sample));
        while self.bytes > 2 * TRAINING_BYTES {
            self.zero_bits += 1;
            self.samples
                .retain(|(zero_bits, _)| *zero_bits >= self.zero_bits);
            self.bytes = self.samples.iter().map(|(_, sample)| sample.len()).sum();
        }
    }

    fn train(self) -> Result<Encoder> {
        let samples: Vec<_> = self.samples.into_iter().map(|(_, sample)| sample).collect();
        let trained = dictionary::from_samples(&samples);
        // If nothing can be learned, large records must still be compressed, or the copy would be
        // many times as large as its source.
        Encoder::new(
            self.number,
            trained.unwrap_or_else(|| BLANK_DICTIONARY.to_vec()),
        )
        .map_err(|_| damaged_dictionary(&[self.number]))
    }
}

/// Compresses the records of a copy, which must come in their order, with the retrained
/// dictionaries.
#[derive(Default)]
pub(crate) struct Recompressor {
    encoders: Vec<Encoder>,
    /// Index of the encoder in use.
    current: usize,
}

impl Recompressor {
    pub(crate) fn write_dictionaries(&self, batch: &mut dyn Batch) -> Result<()> {
        // If a number occurs twice, its first dictionary is the one that `pack` finds.
        self.encoders
            .iter()
            .rev()
            .try_for_each(|encoder| encoder.write_dictionary(batch))
    }

    /// Compresses a plain `record` with the successor of the dictionary that its `stored` form
    /// uses. Without one, it takes the dictionary of the record before. `None` if it is to stay
    /// plain.
    pub(crate) fn pack(&mut self, stored: &[u8], record: &[u8]) -> Option<Vec<u8>> {
        if let Some((number, ..)) = split_header(stored) {
            self.current = self
                .encoders
                .iter()
                .position(|encoder| encoder.number == number)
                .unwrap_or(self.current);
        }
        self.encoders.get_mut(self.current)?.pack(record)
    }
}
