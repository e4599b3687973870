//! Writes compressed records.

use std::io;

use zstd::{bulk, zstd_safe::CParameter};

use super::limits::{
    HEADER_BYTES, LEVEL, PROBE_BYTES, PROBED_BYTES_MIN, PROBES, RATIO_MAX, RECORD_BYTES_MIN,
    TRAILER_BYTES,
};
use crate::backend::{Batch, Result, Table};

/// Compresses records with one dictionary.
pub(super) struct Encoder {
    pub number: u8,
    pub dictionary: Vec<u8>,
    pub context: bulk::Compressor<'static>,
}

impl Encoder {
    pub(super) fn new(number: u8, dictionary: Vec<u8>) -> io::Result<Self> {
        let mut context = bulk::Compressor::with_dictionary(LEVEL, &dictionary)?;
        context.set_parameter(CParameter::DictIdFlag(false))?;
        Ok(Self {
            number,
            dictionary,
            context,
        })
    }

    /// Writes the dictionary, which must be committed with its first record or before it.
    pub(super) fn write_dictionary(&self, batch: &mut dyn Batch) -> Result<()> {
        batch.put(Table::Dictionary, &[self.number], &self.dictionary)
    }

    /// Returns the compressed record, or `None` if it is to stay plain.
    pub(super) fn pack(&mut self, record: &[u8]) -> Option<Vec<u8>> {
        if record.len() < RECORD_BYTES_MIN || self.looks_random(record) {
            return None;
        }
        let frame = self
            .context
            .compress(record)
            .ok()
            .filter(|frame| is_worth_it(HEADER_BYTES + frame.len(), record.len()))?;
        let mut packed = [
            &[0, self.number][..],
            &u32::try_from(record.len()).ok()?.to_le_bytes(),
            &frame,
        ]
        .concat();
        let padded_bytes = record.len().div_ceil(RATIO_MAX) - TRAILER_BYTES;
        if packed.len() < padded_bytes {
            packed.resize(padded_bytes, 0);
        }
        packed.extend(crc32c::crc32c(record).to_le_bytes());
        Some(packed)
    }

    /// Whether a record is large, and samples from all its parts shrink by less than a fifth. The
    /// first sample alone may vanish, because dictionaries are trained on the beginnings of records.
    pub(super) fn looks_random(&mut self, record: &[u8]) -> bool {
        if record.len() < PROBED_BYTES_MIN {
            return false;
        }
        let parts = record.chunks_exact(record.len() / PROBES);
        let samples = parts
            .map(|part| &part[..PROBE_BYTES])
            .collect::<Vec<_>>()
            .concat();
        let frame = self.context.compress(&samples);
        frame.is_ok_and(|frame| frame.len() > samples.len() / 5 * 4)
    }

    pub(super) fn stored_bytes(&mut self, records: &[Vec<u8>]) -> usize {
        records
            .iter()
            .map(|record| {
                self.pack(record)
                    .map_or(record.len(), |packed| packed.len())
            })
            .sum()
    }
}

/// Compression must save a third. Less does not justify slower reads.
fn is_worth_it(packed: usize, plain: usize) -> bool {
    packed <= plain / 3 * 2
}
