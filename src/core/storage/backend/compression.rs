//! Compresses each record on disk with zstd and a dictionary that is trained on earlier records.
//!
//! ```text
//! plain record        an encoded KeyValue, which never begins with a zero byte
//! compressed record   0 | number of the dictionary (1) | plain length (4, little-endian) | zstd frame | padding
//! ```
//!
//! Each member compresses independently. Replies, hashes and backups have the plain bytes. A
//! dictionary is committed with its first record, and is never changed or removed.

use std::{borrow::Cow, cell::RefCell, io, sync::OnceLock};

use zstd::{
    bulk,
    zstd_safe::{CParameter, DCtx, DDict, find_frame_compressed_size},
};

use super::{BackendError, Batch, DurableRead, Result, Table};

const HEADER_BYTES: usize = 6;
const LEVEL: i32 = 1;
/// Shorter records stay plain.
const RECORD_BYTES_MIN: usize = 200;
/// A compressed record is padded to at least its plain length divided by this number. So the space
/// quota also limits the size of backups, and the work of reading everything.
const RATIO_MAX: usize = 16;
/// While records do not compress, fewer are tried, down to one in this many.
const SKIPPED_MAX: usize = 64;
const DICTIONARY_BYTES: usize = 48 * 1024;
/// At most this many bytes from the start of a record are taken as a sample.
const SAMPLE_BYTES: usize = 8 * 1024;
/// A dictionary is trained as soon as this many bytes of samples are collected.
const TRAINING_BYTES: usize = 1024 * 1024;
/// Each training makes sampling rarer, down to one in this many records.
const SAMPLE_INTERVAL_MAX: usize = 1021;

/// Returns the length of a stored record in its plain form.
pub fn unpacked_len(stored: &[u8]) -> usize {
    split_header(stored).map_or(stored.len(), |(_, length, _)| length)
}

/// Returns the plain form of the row of [`Table::Record`] with this key.
///
/// # Errors
/// [`BackendError::Damaged`] if the record or its dictionary is damaged.
pub fn unpack_record<'a>(disk: &dyn DurableRead, key: &[u8], stored: &'a [u8]) -> Result<Cow<'a, [u8]>> {
    thread_local!(static CONTEXT: RefCell<DCtx<'static>> = RefCell::new(DCtx::create()));
    let Some((number, length, padded)) = split_header(stored) else { return Ok(Cow::Borrowed(stored)) };
    let dictionary = dictionary(disk, number)?;
    let mut plain = Vec::with_capacity(length.min(stored.len() * RATIO_MAX));
    let unpacked = find_frame_compressed_size(padded).and_then(|end| {
        CONTEXT.with_borrow_mut(|context| context.decompress_using_ddict(&mut plain, &padded[..end], dictionary))
    });
    if unpacked != Ok(length) {
        return Err(BackendError::Damaged { table: Table::Record.name(), key: key.to_vec() });
    }
    Ok(Cow::Owned(plain))
}

fn split_header(stored: &[u8]) -> Option<(u8, usize, &[u8])> {
    let (&[0, number, ref length @ ..], rest) = stored.split_first_chunk::<HEADER_BYTES>()? else { return None };
    Some((number, u32::from_le_bytes(*length) as usize, rest))
}

fn dictionary(disk: &dyn DurableRead, number: u8) -> Result<&DDict<'static>> {
    let slots = disk.dictionaries().0.get_or_init(|| (0..=u8::MAX).map(|_| OnceLock::new()).collect());
    let slot = &slots[usize::from(number)];
    if let Some(prepared) = slot.get() {
        return Ok(prepared);
    }
    let prepared =
        disk.get(Table::Dictionary, &[number])?.and_then(DDict::try_create).ok_or_else(|| damaged_dictionary(&[number]))?;
    Ok(slot.get_or_init(|| prepared))
}

fn damaged_dictionary(key: &[u8]) -> BackendError {
    BackendError::Damaged { table: Table::Dictionary.name(), key: key.to_vec() }
}

/// Compresses the records for one store, and trains a new dictionary when the data changes.
#[derive(Default)]
pub struct Compressor {
    newest: Option<Encoder>,
    samples: Vec<Vec<u8>>,
    sample_bytes: usize,
    sampling: Backoff,
    attempts: Backoff,
}

impl Compressor {
    /// Loads the newest dictionary of `disk`. Call it before a commit, unless this compressor has
    /// written all earlier commits.
    pub fn prepare(&mut self, disk: &dyn DurableRead) -> Result<()> {
        match disk.last(Table::Dictionary)? {
            None => self.newest = None,
            Some((key, stored))
                if self.newest.as_ref().is_some_and(|newest| key == [newest.number] && newest.dictionary == stored) => {}
            Some((key, stored)) => {
                self.newest = Some(Encoder::new(key[0], stored.to_vec()).map_err(|_| damaged_dictionary(key))?);
            }
        }
        Ok(())
    }

    /// Returns a batch that compresses appended records.
    pub fn wrap<'a>(&'a mut self, batch: &'a mut dyn Batch) -> impl Batch + 'a {
        CompressingBatch { compressor: self, batch }
    }

    fn pack(&mut self, record: &[u8]) -> Option<Vec<u8>> {
        let packed = self.newest.as_mut().filter(|_| self.attempts.is_due())?.pack(record);
        match packed {
            Some(_) => self.attempts = Backoff::default(),
            None => self.attempts.slow_down(SKIPPED_MAX),
        }
        packed
    }

    /// Collects samples. Returns the new encoder if they lead to a better dictionary.
    fn learn(&mut self, record: &[u8]) -> Option<&Encoder> {
        if self.sampling.is_due() {
            let sample = &record[..record.len().min(SAMPLE_BYTES)];
            self.sample_bytes += sample.len();
            self.samples.push(sample.to_vec());
        }
        if self.sample_bytes < TRAINING_BYTES {
            return None;
        }
        self.sample_bytes = 0;
        self.sampling.slow_down(SAMPLE_INTERVAL_MAX);
        let samples = std::mem::take(&mut self.samples);
        let better = self.train(&samples)?;
        Some(self.newest.insert(better))
    }

    /// Trains a dictionary. Returns it if it beats the newest one by a tenth, on unseen samples.
    fn train(&mut self, samples: &[Vec<u8>]) -> Option<Encoder> {
        let number = self.newest.as_ref().map_or(Some(0), |newest| newest.number.checked_add(1))?;
        let (training, test) = samples.split_at(samples.len() / 8 * 7);
        // This quick test avoids an expensive training on random or encrypted values.
        let joined = test.concat();
        bulk::compress(&joined, LEVEL).ok().filter(|packed| is_worth_it(packed.len(), joined.len()))?;
        // Training fails on samples from which nothing can be learned.
        let mut trained = Encoder::new(number, zstd::dict::from_samples(training, DICTIONARY_BYTES).ok()?).ok()?;
        let before = self.newest.as_mut().map_or(joined.len(), |newest| newest.stored_bytes(test));
        (trained.stored_bytes(test) < before / 10 * 9).then_some(trained)
    }
}

/// Compression must save a third. Less does not justify slower reads.
fn is_worth_it(packed: usize, plain: usize) -> bool {
    packed <= plain / 3 * 2
}

/// Selects one record in each `interval`, which grows while the work does not pay off.
#[derive(Default)]
struct Backoff {
    interval: usize,
    passed: usize,
}

impl Backoff {
    fn is_due(&mut self) -> bool {
        self.passed = if self.passed + 1 >= self.interval { 0 } else { self.passed + 1 };
        self.passed == 0
    }

    fn slow_down(&mut self, interval_max: usize) {
        self.interval = (4 * self.interval + 1).min(interval_max);
    }
}

struct Encoder {
    number: u8,
    dictionary: Vec<u8>,
    context: bulk::Compressor<'static>,
}

impl Encoder {
    fn new(number: u8, dictionary: Vec<u8>) -> io::Result<Self> {
        let mut context = bulk::Compressor::with_dictionary(LEVEL, &dictionary)?;
        context.set_parameter(CParameter::DictIdFlag(false))?;
        Ok(Self { number, dictionary, context })
    }

    /// Returns the compressed record, or `None` if it is to stay plain.
    fn pack(&mut self, record: &[u8]) -> Option<Vec<u8>> {
        let frame = self.context.compress(record).ok().filter(|frame| is_worth_it(HEADER_BYTES + frame.len(), record.len()))?;
        let mut packed = [&[0, self.number][..], &u32::try_from(record.len()).ok()?.to_le_bytes(), &frame].concat();
        packed.resize(packed.len().max(record.len().div_ceil(RATIO_MAX)), 0);
        Some(packed)
    }

    fn stored_bytes(&mut self, records: &[Vec<u8>]) -> usize {
        records.iter().map(|record| self.pack(record).map_or(record.len(), |packed| packed.len())).sum()
    }
}

struct CompressingBatch<'a> {
    compressor: &'a mut Compressor,
    batch: &'a mut dyn Batch,
}

impl Batch for CompressingBatch<'_> {
    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        self.batch.put(table, key, value)
    }

    fn append(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        if table != Table::Record || value.len() < RECORD_BYTES_MIN {
            return self.batch.append(table, key, value);
        }
        if let Some(new) = self.compressor.learn(value) {
            self.batch.put(Table::Dictionary, &[new.number], &new.dictionary)?;
        }
        self.batch.append(table, key, self.compressor.pack(value).as_deref().unwrap_or(value))
    }

    fn delete(&mut self, table: Table, key: &[u8]) -> Result<()> {
        self.batch.delete(table, key)
    }
}

#[cfg(test)]
mod tests {
    use rand::{Rng, SeedableRng, rngs::StdRng};

    use super::{super::Durable, *};
    use crate::memory_store::MemoryStore;

    /// Returns records with the same random start of `shared` bytes, and a random rest.
    fn records(seed: u64, shared: usize) -> Vec<Vec<u8>> {
        let mut random = StdRng::seed_from_u64(seed);
        let mut record = vec![10; 1000];
        random.fill(&mut record[1..]);
        (0..1500)
            .map(|_| {
                random.fill(&mut record[shared..]);
                record.clone()
            })
            .collect()
    }

    /// Appends the records, checks that they read back, and returns the stored size of the last one.
    fn write(compressor: &mut Compressor, store: &MemoryStore, first: u32, records: &[Vec<u8>]) -> usize {
        compressor.prepare(&*store.read().unwrap()).unwrap();
        let rows = || (first..).map(u32::to_be_bytes).zip(records);
        store
            .commit(&mut |batch| rows().try_for_each(|(key, record)| compressor.wrap(batch).append(Table::Record, &key, record)))
            .unwrap();
        let disk = store.read().unwrap();
        for (key, record) in rows() {
            let stored = disk.get(Table::Record, &key).unwrap().unwrap();
            assert_eq!((unpacked_len(stored), &*unpack_record(&*disk, &key, stored).unwrap()), (record.len(), &record[..]));
        }
        disk.last(Table::Record).unwrap().unwrap().1.len()
    }

    #[test]
    fn dictionary_follows_the_data_and_the_store() {
        let (store, mut compressor) = (MemoryStore::default(), Compressor::default());
        assert!(write(&mut compressor, &store, 0, &records(1, 900)) < 150);
        let earlier = store.clone();
        assert!(write(&mut compressor, &store, 2000, &records(2, 900)) < 150);
        assert_eq!(write(&mut compressor, &store, 4000, &[vec![10; 16_000]]), 16_000 / RATIO_MAX);
        // As after a received snapshot, which lacks the second dictionary.
        assert_eq!(write(&mut compressor, &earlier, 2000, &records(2, 900)[..1]), 1000);
    }

    #[test]
    fn random_records_stay_plain() {
        let store = MemoryStore::default();
        assert_eq!(write(&mut Compressor::default(), &store, 0, &records(1, 20)), 1000);
        assert_eq!(store.read().unwrap().last(Table::Dictionary).unwrap(), None);
    }
}
