//! Compresses each record on disk with zstd and a dictionary that is trained on earlier records.
//!
//! ```text
//! plain record        an encoded KeyValue, which never begins with a zero byte
//! compressed record   0 | number of the dictionary (1) | plain length (4, little-endian) | zstd frame | padding | trailer
//! trailer             CRC-32C of the plain record (4, little-endian)
//! ```
//!
//! The trailer lets a hash include the record without decompressing it.
//!
//! Each member compresses independently. Replies, hashes and backups have the plain bytes. A
//! dictionary is committed with its first record, and is never changed or removed. It contains
//! pieces of its samples, so a defragmentation replaces all dictionaries: see [`Retraining`].

use std::{
    borrow::Cow,
    cell::RefCell,
    io,
    sync::{LazyLock, OnceLock},
};

use zstd::{
    bulk,
    zstd_safe::{CParameter, DCtx, DDict, find_frame_compressed_size},
};

use super::{BackendError, Batch, DurableRead, Result, Table};

const HEADER_BYTES: usize = 6;
const TRAILER_BYTES: usize = 4;
/// This level leaves literal bytes as they are. Decoding them would take a third of the time of a
/// read.
const LEVEL: i32 = -1;
/// Shorter records stay plain. Compressing them would take a tenth of the CPU time of a put, and
/// save few bytes.
const RECORD_BYTES_MIN: usize = 512;
/// A compressed record is padded to at least its plain length divided by this number. So the space
/// quota also limits the size of backups, and the work of reading everything.
const RATIO_MAX: usize = 16;
const DICTIONARY_BYTES: usize = 48 * 1024;
/// At most this many bytes from the start of a record are taken as a sample.
const SAMPLE_BYTES: usize = 8 * 1024;
/// A dictionary is trained as soon as this many bytes of samples are collected.
const TRAINING_BYTES: usize = 1024 * 1024;
/// Each training makes sampling rarer, down to one in this many records.
const SAMPLE_INTERVAL_MAX: usize = 1021;
/// A dictionary without content. zstd accepts any eight bytes.
const BLANK_DICTIONARY: [u8; 8] = [0; 8];
/// With fewer samples, nothing can be learned.
const SAMPLES_MIN: usize = 8;

/// Returns the length of a stored record in its plain form.
pub fn unpacked_len(stored: &[u8]) -> usize {
    split_header(stored).map_or(stored.len(), |(_, length, _)| length)
}

/// Returns the plain form of the row of [`Table::Record`] with this key.
///
/// # Errors
/// [`BackendError::Damaged`] if the record or its dictionary is damaged.
pub fn unpack_record<'a>(
    disk: &dyn DurableRead,
    key: &[u8],
    stored: &'a [u8],
) -> Result<Cow<'a, [u8]>> {
    if split_header(stored).is_none() {
        return Ok(Cow::Borrowed(stored));
    }
    let mut plain = Vec::new();
    unpack_record_to(disk, key, stored, &mut plain).map(|()| Cow::Owned(plain))
}

/// Like [`unpack_record`], but appends the plain form to `out`.
pub fn unpack_record_to(
    disk: &dyn DurableRead,
    key: &[u8],
    stored: &[u8],
    out: &mut Vec<u8>,
) -> Result<()> {
    thread_local!(static CONTEXT: RefCell<DCtx<'static>> = RefCell::new(DCtx::create()));
    let Some((number, length, padded)) = split_header(stored) else {
        out.extend_from_slice(stored);
        return Ok(());
    };
    let dictionary = dictionary(disk, number)?;
    out.reserve(length.min(stored.len() * RATIO_MAX));
    let position = out.len() as u64;
    let mut end = io::Cursor::new(out);
    end.set_position(position);
    let unpacked = find_frame_compressed_size(padded).and_then(|frame| {
        CONTEXT.with_borrow_mut(|context| {
            context.decompress_using_ddict(&mut end, &padded[..frame], dictionary)
        })
    });
    if unpacked == Ok(length) {
        Ok(())
    } else {
        Err(BackendError::damaged(Table::Record, key))
    }
}

/// Continues a CRC-32C with the plain form of a stored record. Fails like [`unpack_record`].
pub fn append_record_crc(
    crc: u32,
    disk: &dyn DurableRead,
    key: &[u8],
    stored: &[u8],
) -> Result<u32> {
    if let Some((_, length, padded)) = split_header(stored)
        && let Some(own) = padded.last_chunk::<TRAILER_BYTES>()
    {
        return Ok(shift_crc(crc, length as u32) ^ u32::from_le_bytes(*own));
    }
    Ok(crc32c::crc32c_append(
        crc,
        &unpack_record(disk, key, stored)?,
    ))
}

/// Returns what the CRC of some data contributes to the CRC of that data with `bytes` more bytes.
///
/// That is its product with x^(8 * bytes). `crc32c::crc32c_combine` would compute that power anew
/// for each call.
fn shift_crc(crc: u32, bytes: u32) -> u32 {
    const POLYNOMIAL: u32 = 0x82f6_3b78;
    /// Multiplies two polynomials. Their highest bit stands for x^0.
    fn multiply(a: u32, b: u32) -> u32 {
        let mut product = 0;
        for bit in 0..32 {
            // Horner's rule: multiply by x modulo the polynomial, then add `b` if `a` has this term.
            product = (product >> 1) ^ ((product & 1) * POLYNOMIAL);
            product ^= (a >> bit & 1) * b;
        }
        product
    }
    /// The powers for each value of each byte of `bytes`.
    static POWERS: LazyLock<Vec<Vec<u32>>> = LazyLock::new(|| {
        const X_TO_THE_0: u32 = 1 << 31;
        const X_TO_THE_8: u32 = 1 << 23;
        let mut step = X_TO_THE_8;
        let mut tables = vec![Vec::new(); size_of::<u32>()];
        for table in &mut tables {
            let mut power = X_TO_THE_0;
            for _ in 0..=u8::MAX {
                table.push(power);
                power = multiply(power, step);
            }
            step = power;
        }
        tables
    });
    let digits = bytes
        .to_le_bytes()
        .into_iter()
        .zip(&*POWERS)
        .filter(|(digit, _)| *digit > 0);
    digits.fold(crc, |crc, (digit, powers)| {
        multiply(crc, powers[usize::from(digit)])
    })
}

/// Returns the number of the dictionary, the plain length, and the rest. `None` for a plain record.
fn split_header(stored: &[u8]) -> Option<(u8, usize, &[u8])> {
    let (&[0, number, ref length @ ..], rest) = stored.split_first_chunk::<HEADER_BYTES>()? else {
        return None;
    };
    Some((number, u32::from_le_bytes(*length) as usize, rest))
}

/// Returns a dictionary for decompression, and caches it at its first use.
fn dictionary(disk: &dyn DurableRead, number: u8) -> Result<&DDict<'static>> {
    let slots = disk
        .dictionaries()
        .0
        .get_or_init(|| (0..=u8::MAX).map(|_| OnceLock::new()).collect());
    let slot = &slots[usize::from(number)];
    if let Some(prepared) = slot.get() {
        return Ok(prepared);
    }
    let prepared = disk
        .get(Table::Dictionary, &[number])?
        .and_then(DDict::try_create)
        .ok_or_else(|| damaged_dictionary(&[number]))?;
    Ok(slot.get_or_init(|| prepared))
}

fn damaged_dictionary(key: &[u8]) -> BackendError {
    BackendError::damaged(Table::Dictionary, key)
}

/// Compresses the records for one store, and trains a new dictionary when the data changes.
#[derive(Default)]
pub struct Compressor {
    newest: Option<Encoder>,
    samples: Vec<Vec<u8>>,
    sample_bytes: usize,
    /// One record in this many is a sample.
    sample_interval: usize,
    /// Records since the last sample.
    passed: usize,
    /// The stored bytes for each plain byte that the last training has reached.
    ratio: f64,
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
    fn train(&mut self, samples: &[Vec<u8>]) -> Option<Encoder> {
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
        // A training takes 100 ms. While samples are frequent, it is skipped if the dictionary
        // still helps as much.
        let without = ratio_of(&mut Encoder::new(0, BLANK_DICTIONARY.to_vec()).ok()?);
        let still_helps = before < without * 0.75;
        let is_steady = (before - self.ratio).abs() < self.ratio / 5.0;
        let is_as_good = still_helps && is_steady;
        if is_as_good && self.sample_interval < SAMPLE_INTERVAL_MAX {
            return None;
        }
        // Training fails on samples from which nothing can be learned.
        let mut trained = Encoder::new(
            number,
            zstd::dict::from_samples(training, DICTIONARY_BYTES).ok()?,
        )
        .ok()?;
        self.ratio = ratio_of(&mut trained);
        (self.ratio < before * 0.9).then_some(trained)
    }
}

/// Compression must save a third. Less does not justify slower reads.
fn is_worth_it(packed: usize, plain: usize) -> bool {
    packed <= plain / 3 * 2
}

fn sample_of(record: &[u8]) -> Vec<u8> {
    record[..record.len().min(SAMPLE_BYTES)].to_vec()
}

/// Trains each dictionary again for a copy, on those of its records that still exist.
///
/// The records of one dictionary follow each other, so only one set of samples is in memory.
#[derive(Default)]
pub(super) struct Retraining {
    /// The key of the next record to read.
    next: Vec<u8>,
    samples: Option<SpreadSamples>,
    trained: Recompressor,
}

impl Retraining {
    /// Reads about `bytes_max` bytes of records. Returns the dictionaries after the last record.
    pub(super) fn step(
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
        let trained = if samples.len() >= SAMPLES_MIN {
            zstd::dict::from_samples(&samples, DICTIONARY_BYTES).ok()
        } else {
            None
        };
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
pub(super) struct Recompressor {
    encoders: Vec<Encoder>,
    /// Index of the encoder in use.
    current: usize,
}

impl Recompressor {
    pub(super) fn write_dictionaries(&self, batch: &mut dyn Batch) -> Result<()> {
        // If a number occurs twice, its first dictionary is the one that `pack` finds.
        self.encoders
            .iter()
            .rev()
            .try_for_each(|encoder| encoder.write_dictionary(batch))
    }

    /// Compresses a plain `record` with the successor of the dictionary that its `stored` form
    /// uses. Without one, it takes the dictionary of the record before. `None` if it is to stay
    /// plain.
    pub(super) fn pack(&mut self, stored: &[u8], record: &[u8]) -> Option<Vec<u8>> {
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

/// Compresses records with one dictionary.
struct Encoder {
    number: u8,
    dictionary: Vec<u8>,
    context: bulk::Compressor<'static>,
}

impl Encoder {
    fn new(number: u8, dictionary: Vec<u8>) -> io::Result<Self> {
        let mut context = bulk::Compressor::with_dictionary(LEVEL, &dictionary)?;
        context.set_parameter(CParameter::DictIdFlag(false))?;
        Ok(Self {
            number,
            dictionary,
            context,
        })
    }

    /// Writes the dictionary, which must be committed with its first record or before it.
    fn write_dictionary(&self, batch: &mut dyn Batch) -> Result<()> {
        batch.put(Table::Dictionary, &[self.number], &self.dictionary)
    }

    /// Returns the compressed record, or `None` if it is to stay plain.
    fn pack(&mut self, record: &[u8]) -> Option<Vec<u8>> {
        if record.len() < RECORD_BYTES_MIN {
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

    fn stored_bytes(&mut self, records: &[Vec<u8>]) -> usize {
        records
            .iter()
            .map(|record| {
                self.pack(record)
                    .map_or(record.len(), |packed| packed.len())
            })
            .sum()
    }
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

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rand::{Rng, SeedableRng, rngs::StdRng};

    use super::{
        super::{Durable, StoreCopy},
        *,
    };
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

    #[test]
    fn large_record_is_compressed_among_many_random_ones() {
        let mut records = records(1, 1);
        records.push(vec![10; 100_000]);
        assert!(
            write(
                &mut Compressor::default(),
                &MemoryStore::default(),
                0,
                &records
            ) < 10_000
        );
    }

    /// Appends the records, checks that they read back, and returns the stored size of the last
    /// one.
    fn write(
        compressor: &mut Compressor,
        store: &MemoryStore,
        first: u32,
        records: &[Vec<u8>],
    ) -> usize {
        compressor.prepare(&*store.read().unwrap()).unwrap();
        let rows = || (first..).map(u32::to_be_bytes).zip(records);
        store
            .commit(&mut |batch| {
                rows().try_for_each(|(key, record)| {
                    compressor.wrap(batch).append(Table::Record, &key, record)
                })
            })
            .unwrap();
        let disk = store.read().unwrap();
        for (key, record) in rows() {
            let stored = disk.get(Table::Record, &key).unwrap().unwrap();
            assert_eq!(
                append_record_crc(7, &*disk, &key, stored).unwrap(),
                crc32c::crc32c_append(7, record)
            );
            assert_eq!(
                (
                    unpacked_len(stored),
                    &*unpack_record(&*disk, &key, stored).unwrap()
                ),
                (record.len(), &record[..])
            );
        }
        disk.last(Table::Record).unwrap().unwrap().1.len()
    }

    #[test]
    fn dictionary_follows_the_data_and_the_store() {
        let store = MemoryStore::default();
        let mut compressor = Compressor::default();
        assert!(write(&mut compressor, &store, 0, &records(1, 900)) < 150);
        let earlier = store.clone();
        assert!(write(&mut compressor, &store, 2000, &records(2, 900)) < 150);
        assert_eq!(
            write(&mut compressor, &store, 4000, &[vec![10; 16_000]]),
            16_000 / RATIO_MAX
        );
        // As after a received snapshot, which lacks the second dictionary.
        assert_eq!(
            write(&mut compressor, &earlier, 2000, &records(2, 900)[..1]),
            1000
        );
    }

    #[test]
    fn import_learns_each_new_kind_of_records_early() {
        let store = MemoryStore::default();
        let mut compressor = Compressor::for_import();
        for kind in 0..4 {
            let of_kind = [records(kind, 900), records(kind, 900), records(kind, 900)].concat();
            assert!(
                write(&mut compressor, &store, 5000 * kind as u32, &of_kind) < 150,
                "kind {kind}"
            );
        }
    }

    #[test]
    fn unchanged_data_is_trained_on_only_at_the_longest_interval() {
        let store = MemoryStore::default();
        let mut compressor = Compressor::default();
        let samples = records(1, 900);
        write(&mut compressor, &store, 0, &samples);
        for (interval, is_trained) in [(1, false), (SAMPLE_INTERVAL_MAX, true)] {
            // Only a training would replace this value.
            let marked = compressor.ratio * 1.05;
            compressor.ratio = marked;
            compressor.sample_interval = interval;
            assert!(compressor.train(&samples).is_none());
            assert_eq!(compressor.ratio.to_bits() != marked.to_bits(), is_trained);
        }
    }

    #[test]
    fn useless_dictionary_is_replaced_although_the_ratio_is_the_same() {
        let mut compressor = Compressor::default();
        let mut padded = records(2, 900);
        write(
            &mut compressor,
            &MemoryStore::default(),
            0,
            &records(1, 750),
        );
        padded
            .iter_mut()
            .for_each(|record| record[250..].fill(b' '));
        assert!(compressor.train(&padded).is_some());
    }

    /// Returns the bytes of all records and dictionaries.
    fn stored(store: &dyn Durable) -> Vec<u8> {
        let disk = store.read().unwrap();
        let rows = [Table::Record, Table::Dictionary]
            .into_iter()
            .flat_map(|table| disk.scan(table, &[]).unwrap());
        rows.flat_map(|row| row.unwrap().1).copied().collect()
    }

    /// Returns records that share nothing.
    fn random_records(count: usize) -> Vec<Vec<u8>> {
        (100..)
            .flat_map(|seed| records(seed, 1))
            .take(count)
            .collect()
    }

    #[test]
    fn random_records_do_not_keep_others_from_being_compressed() {
        let alike: Vec<_> = records(1, 900).into_iter().cycle().take(3000).collect();
        let random = random_records(6000);
        let mixed = |alike_run, random_run| -> Vec<_> {
            let runs = alike.chunks(alike_run).zip(random.chunks(random_run));
            runs.flat_map(|(alike, random)| [alike, random].concat())
                .collect()
        };
        let sizes = [
            [&alike[..], &random].concat(),
            [&random[..], &alike].concat(),
            mixed(3, 6),
            mixed(1, 2),
        ]
        .map(|records| {
            let store = MemoryStore::default();
            write(&mut Compressor::default(), &store, 0, &records);
            stored(&store).len()
        });
        // Without compression they take 9 MB.
        assert!(sizes.iter().all(|size| *size < 7_620_000), "{sizes:?}");
    }

    /// Deletes the first records, and returns a copy whose other records were checked.
    fn copy_without(store: &MemoryStore, deleted: u32, kept: &[Vec<u8>]) -> Arc<dyn Durable> {
        store
            .commit(&mut |batch| {
                (0..deleted).try_for_each(|key| batch.delete(Table::Record, &key.to_be_bytes()))
            })
            .unwrap();
        let mut copy = StoreCopy::new(Arc::new(MemoryStore::default()));
        while !copy.step(&*store.read().unwrap(), 100_000).unwrap() {}
        let target = copy.into_target();
        let disk = target.read().unwrap();
        let rows = disk.scan(Table::Record, &[]).unwrap().map(Result::unwrap);
        assert!(
            rows.map(|(key, stored)| unpack_record(&*disk, key, stored).unwrap())
                .eq(kept.iter().map(Vec::as_slice))
        );
        target
    }

    #[test]
    fn copy_has_nothing_of_deleted_records_and_is_as_small_as_its_source() {
        let store = MemoryStore::default();
        let mut compressor = Compressor::default();
        let deleted = records(1, 900);
        let kept = [records(2, 900), records(3, 900), records(3, 900)].concat();
        write(&mut compressor, &store, 0, &deleted);
        write(&mut compressor, &store, 1500, &kept);
        let copy = copy_without(&store, 1500, &kept);
        let has_secret = |bytes: &[u8]| {
            bytes
                .windows(16)
                .any(|window| window == &deleted[0][400..416])
        };
        let before = stored(&store);
        let after = stored(&*copy);
        assert!(has_secret(&before) && !has_secret(&after));
        assert!(
            after.len() <= before.len(),
            "{} after {}",
            after.len(),
            before.len()
        );
    }

    /// Regression test: one dictionary for all kinds of records made the copy four times as large.
    #[test]
    fn copy_keeps_a_dictionary_for_each_kind_of_records() {
        let store = MemoryStore::default();
        let mut all = Vec::new();
        for kind in 0..3 {
            // Each kind has about as many common bytes as a dictionary holds.
            let shapes: Vec<_> = (0..30)
                .map(|shape| records(100 * kind + shape, 950))
                .collect();
            let of_kind: Vec<_> = (0..100)
                .flat_map(|at| shapes.iter().map(move |shape| shape[at].clone()))
                .collect();
            write(
                &mut Compressor::default(),
                &store,
                all.len() as u32,
                &of_kind,
            );
            all.extend(of_kind);
        }
        let after = stored(&*copy_without(&store, 1500, &all[1500..])).len();
        assert!(
            after <= stored(&store).len() / 10 * 11,
            "{after} after {}",
            stored(&store).len()
        );
    }

    #[test]
    fn copy_compresses_records_that_are_too_few_for_a_training() {
        for kept in [vec![], vec![vec![10; 160_000]; 2]] {
            let store = MemoryStore::default();
            write(
                &mut Compressor::default(),
                &store,
                0,
                &[records(1, 900), kept.clone()].concat(),
            );
            assert!(stored(&*copy_without(&store, 1500, &kept)).len() < 21_000);
        }
    }

    #[test]
    fn random_records_stay_plain() {
        let store = MemoryStore::default();
        assert_eq!(
            write(&mut Compressor::default(), &store, 0, &records(1, 20)),
            1000
        );
        assert_eq!(store.read().unwrap().last(Table::Dictionary).unwrap(), None);
    }
}
