//! Tests of the compression and of the training of dictionaries.

use std::sync::Arc;

use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::{
    encoder::Encoder,
    limits::{BLANK_DICTIONARY, PROBED_BYTES_MIN, RATIO_MAX, SAMPLE_INTERVAL_MAX},
    training::Compressor,
    unpack::{append_record_crc, unpack_record, unpacked_len},
};
use crate::{
    backend::{Batch, Durable, Result, StoreCopy, Table},
    memory_store::MemoryStore,
};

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

#[test]
fn large_record_is_skipped_only_if_all_its_parts_are_random() {
    let mut encoder = Encoder::new(0, BLANK_DICTIONARY.to_vec()).unwrap();
    let mut record = vec![0; PROBED_BYTES_MIN];
    StdRng::seed_from_u64(1).fill(&mut record[..]);
    assert!(encoder.looks_random(&record));
    record[..PROBED_BYTES_MIN / 16].fill(0);
    assert!(encoder.looks_random(&record), "only its beginning shrinks");
    record[PROBED_BYTES_MIN / 2..].fill(0);
    assert!(encoder.pack(&record).is_some());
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

/// Regression: the segments of the dictionary repeated some shapes, and had no space for the others.
#[test]
fn dictionary_holds_many_shapes_whose_records_come_in_runs() {
    let mut random = StdRng::seed_from_u64(1);
    let mut shapes = [[10; 540]; 60];
    for shape in &mut shapes {
        random.fill(&mut shape[1..]);
    }
    let in_runs = (0..6000).map(|number| {
        let mut record = shapes[number / 10 % shapes.len()];
        random.fill(&mut record[520..]);
        record.to_vec()
    });
    let records: Vec<_> = in_runs.collect();
    let mut encoder = Compressor::default().train(&records[..2000]).unwrap();
    let bytes_each = encoder.stored_bytes(&records[2000..]) / 4000;
    assert!(bytes_each < 130, "{bytes_each}");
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
