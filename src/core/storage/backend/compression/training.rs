//! Compresses new records, and trains dictionaries on samples of them.

use zstd::bulk;

use super::{
    dictionary,
    encoder::Encoder,
    limits::{
        BLANK_DICTIONARY, LEVEL, RECORD_BYTES_MIN, SAMPLE_BYTES, SAMPLE_INTERVAL_MAX,
        TRAINING_BYTES,
    },
    unpack::damaged_dictionary,
};
use crate::backend::{Batch, DurableRead, Result, Table};

/// Compresses the records for one store, and trains a new dictionary when the data changes.
#[derive(Default)]
pub struct Compressor {
    newest: Option<Encoder>,
    samples: Vec<Vec<u8>>,
    sample_bytes: usize,
    /// One record in this many is a sample.
    pub(super) sample_interval: usize,
    /// Records since the last sample.
    passed: usize,
    /// The stored bytes for each plain byte that the last training has reached.
    pub(super) ratio: f64,
    /// Only an import has it.
    drift: Option<Drift>,
}

/// Notices that the records are compressed worse than before.
#[derive(Default)]
struct Drift {
    /// The bytes of the records since the last comparison.
    plain_bytes: usize,
    stored_bytes: usize,
    /// The lowest ratio of these two since the last change.
    best_ratio: Option<f64>,
}

impl Drift {
    /// Adds a record, and returns whether the last [`TRAINING_BYTES`] needed a quarter more space
    /// than earlier ones.
    fn add(&mut self, plain_bytes: usize, stored_bytes: usize) -> bool {
        self.plain_bytes += plain_bytes;
        self.stored_bytes += stored_bytes;
        if self.plain_bytes < TRAINING_BYTES {
            return false;
        }
        let ratio = self.stored_bytes as f64 / self.plain_bytes as f64;
        let best = self.best_ratio.unwrap_or(ratio);
        let has_worsened = ratio > best * 1.25;
        *self = Self {
            best_ratio: Some(if has_worsened { ratio } else { best.min(ratio) }),
            ..Self::default()
        };
        has_worsened
    }
}

impl Compressor {
    /// Returns a compressor that samples each record again as soon as the data changes.
    ///
    /// A server does so at each start. An import has the records of many starts, and must fit the
    /// same quota.
    pub fn for_import() -> Self {
        Self {
            drift: Some(Drift::default()),
            ..Self::default()
        }
    }

    /// Loads the newest dictionary of `disk`. Call it before a commit, unless this compressor has
    /// written all earlier commits.
    ///
    /// # Errors
    /// If the newest dictionary cannot be read, or is damaged.
    pub fn prepare(&mut self, disk: &dyn DurableRead) -> Result<()> {
        let Some((key, stored)) = disk.last(Table::Dictionary)? else {
            self.newest = None;
            return Ok(());
        };
        let is_loaded = self
            .newest
            .as_ref()
            .is_some_and(|newest| key == [newest.number] && newest.dictionary == stored);
        if !is_loaded {
            let encoder =
                Encoder::new(key[0], stored.to_vec()).map_err(|_| damaged_dictionary(key))?;
            self.newest = Some(encoder);
        }
        Ok(())
    }

    /// Returns a batch that compresses appended records.
    pub fn wrap<'a>(&'a mut self, batch: &'a mut dyn Batch) -> impl Batch + 'a {
        CompressingBatch {
            compressor: self,
            batch,
        }
    }

    /// Notes how well a record was compressed. Half of the numbers of dictionaries are left to the
    /// server.
    fn observe(&mut self, plain_bytes: usize, stored_bytes: usize) {
        let has_numbers = self
            .newest
            .as_ref()
            .is_none_or(|newest| newest.number < u8::MAX / 2);
        if !has_numbers {
            return;
        }
        let Some(drift) = &mut self.drift else {
            return;
        };
        let has_worsened = drift.add(plain_bytes, stored_bytes);
        if has_worsened {
            self.samples.clear();
            self.sample_bytes = 0;
            self.sample_interval = 0;
        }
    }

    /// Collects samples. Returns the new encoder if they lead to a better dictionary.
    fn learn(&mut self, record: &[u8]) -> Option<&Encoder> {
        if self.newest.is_none() && record.len() > SAMPLE_BYTES {
            // A large record needs no training, and must not wait for the samples of its
            // neighbours.
            let mut blank = Encoder::new(0, BLANK_DICTIONARY.to_vec()).ok()?;
            if blank.pack(record).is_some() {
                return Some(self.newest.insert(blank));
            }
        }
        self.passed += 1;
        if self.passed >= self.sample_interval {
            let sample = sample_of(record);
            self.passed = 0;
            self.sample_bytes += sample.len();
            self.samples.push(sample);
        }
        if self.sample_bytes < TRAINING_BYTES {
            return None;
        }
        self.sample_bytes = 0;
        let samples = std::mem::take(&mut self.samples);
        let better = self.train(&samples)?;
        Some(self.newest.insert(better))
    }

    /// Trains a dictionary. Returns it if it beats the newest one by a tenth, on unseen samples.
    pub(super) fn train(&mut self, samples: &[Vec<u8>]) -> Option<Encoder> {
        let number = self
            .newest
            .as_ref()
            .map_or(Some(0), |newest| newest.number.checked_add(1))?;
        let (training, test) = samples.split_at(samples.len() / 8 * 7);
        // This quick test avoids an expensive training on random or encrypted values. They do not
        // make sampling rarer, so the records after them get a dictionary as soon as without them.
        let joined = test.concat();
        let packed = bulk::compress(&joined, LEVEL).ok()?;
        if packed.len() >= joined.len() / 10 * 9 {
            return None;
        }
        self.sample_interval = (4 * self.sample_interval + 1).min(SAMPLE_INTERVAL_MAX);
        let ratio_of =
            |encoder: &mut Encoder| encoder.stored_bytes(test) as f64 / joined.len() as f64;
        let before = self.newest.as_mut().map_or(1.0, ratio_of);
        // A training takes 20 ms. While samples are frequent, it is skipped if the dictionary
        // still helps as much.
        let without = ratio_of(&mut Encoder::new(0, BLANK_DICTIONARY.to_vec()).ok()?);
        let still_helps = before < without * 0.75;
        let is_steady = (before - self.ratio).abs() < self.ratio / 5.0;
        let is_as_good = still_helps && is_steady;
        if is_as_good && self.sample_interval < SAMPLE_INTERVAL_MAX {
            return None;
        }
        let mut trained = Encoder::new(number, dictionary::from_samples(training)?).ok()?;
        self.ratio = ratio_of(&mut trained);
        (self.ratio < before * 0.9).then_some(trained)
    }
}

pub(super) fn sample_of(record: &[u8]) -> Vec<u8> {
    record[..record.len().min(SAMPLE_BYTES)].to_vec()
}

struct CompressingBatch<'a> {
    compressor: &'a mut Compressor,
    batch: &'a mut dyn Batch,
}

impl Batch for CompressingBatch<'_> {
    fn get(&mut self, table: Table, key: &[u8]) -> Result<Option<&[u8]>> {
        self.batch.get(table, key)
    }

    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        self.batch.put(table, key, value)
    }

    fn append(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        if table != Table::Record || value.len() < RECORD_BYTES_MIN {
            return self.batch.append(table, key, value);
        }
        if let Some(new) = self.compressor.learn(value) {
            new.write_dictionary(self.batch)?;
        }
        let packed = self
            .compressor
            .newest
            .as_mut()
            .and_then(|encoder| encoder.pack(value));
        let stored = packed.as_deref().unwrap_or(value);
        self.compressor.observe(value.len(), stored.len());
        self.batch.append(table, key, stored)
    }

    fn delete(&mut self, table: Table, key: &[u8]) -> Result<()> {
        self.batch.delete(table, key)
    }
}
