//! Compares reads of a store whose index has several levels with a plain list of changes.
//!
//! `quorate-core` has a model test for all commands, but its index fits in one node.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use quorate_proto::storage::PrefixUsage;
use quorate_storage::backend::{
    Backend, Durable, KeyList, KeyTotals, RangeDelete, Table,
    index::{self, AllVersions, IndexTree},
    table::meta,
};
use quorate_testing::MemoryStore;
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};

use super::*;
use crate::{
    key_range::{Grouping, KeyRange, parent_path, prefix_end},
    membership::FORMAT,
};

/// Each key with the revisions of its changes, and the size of each value or `None` for a delete.
type Model = BTreeMap<Bytes, Vec<(Revision, Option<usize>)>>;

struct World {
    random: StdRng,
    keys: Vec<Bytes>,
    model: Model,
    disk: Arc<MemoryStore>,
    store: MvccStore,
    plan: Option<SweepPlan>,
    /// A flush that is committed, and whose generation is still in memory.
    committed: Option<Flush>,
}

/// Returns keys of one of several shapes.
fn keys(shape: u64) -> Vec<Bytes> {
    let scattered = |number: u32| crc32c::crc32c(&number.to_be_bytes());
    let key = |number: u32| match shape % 5 {
        0 => format!(
            "/pods/{}/{:08x}{:08x}",
            number % 7,
            scattered(number),
            scattered(number + 1)
        ),
        1 => format!(
            "{number:05}{}",
            if number.is_multiple_of(700) {
                "/a/b"
            } else {
                ""
            }
        ),
        2 => format!("/{}/\0{}{number}", number % 9, "long".repeat(190)),
        3 => format!(
            "/{:x}\0{}{}",
            scattered(number / 3),
            "/xy".repeat(number as usize / 3 % 11 * 150),
            number % 3
        ),
        _ => format!("/hot/{}", number % 12),
    };
    let mut keys: Vec<_> = (0..[6000, 6000, 1500, 600, 12][shape as usize % 5])
        .map(|number| Bytes::from(key(number)))
        .collect();
    keys.sort();
    keys
}

impl World {
    fn new(seed: u64) -> Self {
        let disk = Arc::new(MemoryStore::default());
        disk.commit(&mut |batch| batch.put(Table::Meta, meta::FORMAT, &FORMAT.to_le_bytes()))
            .unwrap();
        let store =
            MvccStore::open(Arc::new(Backend::open(Arc::clone(&disk) as _).unwrap())).unwrap();
        Self {
            random: StdRng::seed_from_u64(seed),
            keys: keys(seed),
            model: Model::new(),
            disk,
            store,
            plan: None,
            committed: None,
        }
    }

    fn key(&mut self) -> Bytes {
        let key = self.keys.choose(&mut self.random).unwrap();
        if self.random.random_bool(0.7) {
            key.clone()
        } else {
            key.slice(..self.random.random_range(1..=key.len()))
        }
    }

    fn range(&mut self) -> KeyRange {
        let a = self.key();
        let b = self.key();
        match self.random.random_range(0..8) {
            0 => KeyRange::One(a),
            1 => KeyRange::From(a),
            2 => KeyRange::Between(a.clone(), prefix_end(&a).unwrap()),
            3 => KeyRange::Between(a, b),
            _ => KeyRange::Between(a.clone().min(b.clone()), a.max(b)),
        }
    }

    fn visible(&self, range: &KeyRange, main: i64) -> Vec<(Bytes, i64)> {
        let newest = |changes: &[(Revision, Option<usize>)]| {
            changes.iter().rfind(|(at, _)| at.main <= main).copied()
        };
        let in_range = self.model.iter().filter(|(key, _)| range.contains(key));
        in_range
            .filter_map(|(key, changes)| {
                newest(changes).and_then(|(at, size)| size.map(|_| (key.clone(), at.main)))
            })
            .collect()
    }

    fn write(&mut self) {
        let range = self.range();
        let count = *[1, 5, 30, 2000].choose(&mut self.random).unwrap();
        let start = self.random.random_range(0..self.keys.len());
        let stride = *[1, 1, 37].choose(&mut self.random).unwrap();
        let kind = self.random.random_range(0..6);
        let mut disk = WriterDisk::default();
        let mut txn = WriteTxn::begin(&self.store, &mut disk);
        if kind == 0 {
            let expected = self.visible(&range, i64::MAX);
            let mut found = Vec::new();
            let each = |key: &[u8], last: &Found| {
                found.push((Bytes::copy_from_slice(key), last.revision.main));
            };
            if self.random.random()
                && let Some(deleted) = txn.delete_unread(&range, 0).unwrap()
            {
                assert_eq!(deleted, expected.len(), "{range:?}");
            } else {
                txn.delete_range(&range, each).unwrap();
                assert!(found == expected, "{range:?}");
            }
            for (sub, (key, _)) in (0..).zip(expected) {
                self.model
                    .get_mut(&key)
                    .unwrap()
                    .push((Revision::new(txn.main(), sub), None));
            }
        }
        for at in (0..count).filter(|_| kind > 0) {
            let key = &self.keys[(start + at * stride) % self.keys.len()];
            let change = match txn.get(key).unwrap() {
                Some(_) if kind == 1 => (txn.delete(key), None),
                previous => (
                    txn.put(key, &[7; 9][..at % 10], 0, previous.as_ref()),
                    Some(at % 10),
                ),
            };
            self.model.entry(key.clone()).or_default().push(change);
            if at % 5 == 4 {
                txn.end();
                txn = WriteTxn::begin(&self.store, &mut disk);
            }
        }
        txn.end();
    }

    fn flush(&mut self) {
        let backend = self.store.backend();
        if let Some(flush) = self.committed.take() {
            flush.finish(backend);
        }
        let disk = self.disk.read().unwrap();
        let to = self
            .store
            .compact_revision()
            .min(index::newest_revision(&*disk).unwrap().main);
        let plan = self
            .plan
            .get_or_insert_with(|| SweepPlan::new(&*disk, to, 1500).unwrap());
        let slice = plan
            .next_slice(&*disk, *[5, 5000].choose(&mut self.random).unwrap())
            .unwrap();
        self.plan.take_if(|_| slice.end.is_some());
        let generation = backend.rotate().unwrap();
        let flush = Flush::new(backend.state(), generation, Some(slice)).unwrap();
        flush.commit().unwrap();
        self.committed = Some(flush);
    }

    fn check_reads(&mut self) {
        let current = self.store.current_revision();
        let range = self.range();
        let oldest = self.store.compact_revision().max(1);
        let main = if self.random.random() {
            current
        } else {
            self.random.random_range(oldest..=current)
        };
        let view = self.store.view_at(main).unwrap().0;
        let mut expected = self.visible(&range, main);
        let limit = *[1, 7, 300, 100_000].choose(&mut self.random).unwrap();
        let order = self.random.random_range(0..4);
        let options = RangeOptions {
            limit: limit as i64,
            descend: order % 2 == 1,
            unordered: false,
            sort_by: if order < 2 { SortBy::Key } else { SortBy::Mod },
            keys_only: self.random.random(),
            ..RangeOptions::all(range.clone())
        };
        let found = run_range(&view, &options).unwrap();
        assert_eq!(
            (found.count, found.more),
            (expected.len() as i64, expected.len() > limit),
            "at {main}: {options:?}"
        );
        let totals = view.totals(&range, &mut { usize::MAX }).unwrap();
        let key_bytes: usize = expected.iter().map(|(key, _)| key.len()).sum();
        assert_eq!(
            (totals.count, totals.bytes),
            (found.count, key_bytes as i64)
        );
        match order {
            1 => expected.reverse(),
            2 | 3 => expected.sort_by_key(|(_, main)| if order == 2 { *main } else { -main }),
            _ => {}
        }
        expected.truncate(limit);
        let records = found
            .kvs
            .iter()
            .map(|record| decode_record(Bytes::copy_from_slice(record), view.upper()).unwrap());
        assert!(
            records.map(|kv| (kv.key, kv.mod_revision)).eq(expected),
            "at {main}: {options:?}"
        );

        let from = self.random.random_range(oldest..=current) + 1;
        let (changes, to) = self
            .store
            .view_at(0)
            .unwrap()
            .0
            .changes(&range, from, usize::MAX)
            .unwrap()
            .unwrap();
        // The first revisions with their records, unless that search gives up.
        let (read, read_to) = self
            .store
            .history_of(&range, from, current, 20_000)
            .unwrap()
            .unwrap_or_default();
        let read = read.iter().flat_map(|one| {
            one.changes
                .single()
                .iter()
                .map(|it| (one.revision, &it.key))
        });
        let found: Vec<_> = changes.into_iter().map(|(at, _)| at).collect();
        let changes = self.model.iter().filter(|(key, _)| range.contains(key));
        let mut expected: Vec<_> = changes
            .flat_map(|(key, changes)| changes.iter().map(move |(at, _)| (*at, key)))
            .collect();
        expected.retain(|(at, _)| (from..=to).contains(&at.main));
        expected.sort();
        assert!(
            to >= from.min(current) && expected.iter().map(|(at, _)| *at).eq(found),
            "{range:?} from {from}"
        );
        assert!(
            read.eq(expected
                .into_iter()
                .map(|(at, key)| (at.main, key))
                .filter(|(main, _)| *main <= read_to))
        );
    }

    /// Compares the usage of prefixes with all entries of the index.
    fn check_usage(&mut self) {
        let disk = self.disk.read().unwrap();
        let key = self.key();
        let depth = self.random.random_range(0..4);
        let grouping = Grouping::Paths(depth);
        let prefix = key.slice(..self.random.random_range(0..key.len().min(9)));
        let mut expected = BTreeMap::<Bytes, PrefixUsage>::new();
        for (key, entry) in AllVersions::new(&*disk)
            .unwrap()
            .map(Result::unwrap)
            .filter(|(key, _)| key.starts_with(&prefix))
        {
            let prefix = Bytes::copy_from_slice(parent_path(&key, prefix.len(), depth));
            let path = expected.entry(prefix.clone()).or_insert(PrefixUsage {
                prefix,
                ..PrefixUsage::default()
            });
            let bytes = key.len() as u64 + u64::from(entry.version.value_bytes);
            let is_current = u64::from(entry.until.is_none());
            path.keys += is_current;
            path.bytes += is_current * bytes;
            path.versions += 1;
            path.version_bytes += bytes;
        }
        let mut found = usage_by_prefix(&*disk, &prefix, grouping).unwrap().paths;
        found.sort_by(|a, b| a.prefix.cmp(&b.prefix));
        assert!(
            found.into_iter().eq(expected.into_values()),
            "{prefix:?}, {depth}"
        );
    }

    fn check_disk(&self) {
        let disk = self.disk.read().unwrap();
        for tree in [IndexTree::Current, IndexTree::History] {
            assert_eq!(
                index::check_from(&*disk, tree, &[], usize::MAX).unwrap(),
                None
            );
        }
    }
}

#[test]
#[ignore = "a long search, which `.ci/run --full` runs"]
fn large_index_matches_a_model() {
    for seed in 0..5 {
        let mut world = World::new(seed);
        for _ in 0..45 {
            world.write();
            if world.random.random_bool(0.1) {
                let compact = world.store.compact_revision();
                let current = world.store.current_revision();
                _ = world
                    .store
                    .compact(world.random.random_range(compact..=current));
            }
            if world.random.random_bool(0.5) {
                let hash = hash_kv(&world.store, 0).unwrap();
                world.flush();
                world.check_disk();
                world.check_usage();
                assert_eq!(hash_kv(&world.store, 0).unwrap(), hash);
            }
            (0..4).for_each(|_| world.check_reads());
        }
    }
}

/// Returns a store with the keys `a/00000` to `a/49999`, each written three times, and the
/// revisions after each round.
fn filled() -> (World, [i64; 3]) {
    let mut world = World::new(4);
    let revisions = [0; 3].map(|_| {
        put_all(&mut world, "a", 0..50_000);
        world.store.current_revision()
    });
    (world, revisions)
}

fn put_all(world: &mut World, folder: &str, numbers: std::ops::Range<u32>) {
    let mut disk = WriterDisk::default();
    for key in numbers.map(|number| Bytes::from(format!("{folder}/{number:05}"))) {
        let mut txn = WriteTxn::begin(&world.store, &mut disk);
        txn.put(&key, b"v", 0, txn.get(&key).unwrap().as_ref());
        txn.end();
    }
    world.flush();
    world
        .committed
        .take()
        .unwrap()
        .finish(world.store.backend());
}

/// Returns the count of a range of the prefix `a/`. The range must take at most 500 steps.
fn count_cheaply(world: &World, main: i64, change: impl Fn(&mut RangeOptions)) -> i64 {
    let mut options = RangeOptions {
        limit: 1,
        ..RangeOptions::all(KeyRange::Between("a/".into(), "a0".into()))
    };
    change(&mut options);
    let mut budget = RangeBudget {
        keys_max: 500,
        ..RangeBudget::UNLIMITED
    };
    run_range_within(&world.store.view_at(main).unwrap().0, &options, &mut budget)
        .unwrap()
        .expect("it scans")
        .count
}

#[test]
fn reads_do_not_step_over_what_they_do_not_return() {
    let (mut world, revisions) = filled();
    put_all(&mut world, "b", 0..20_000);
    for main in revisions.into_iter().chain([0]) {
        assert_eq!(
            count_cheaply(&world, main, |options| options.count_only = true),
            50_000
        );
        assert_eq!(count_cheaply(&world, main, |_| {}), 50_000);
    }
    assert_eq!(
        count_cheaply(&world, 0, |options| (options.descend, options.unordered) =
            (true, false)),
        50_000
    );
    let view = world.store.view_at(0).unwrap().0;
    assert_eq!(
        view.changes(&KeyRange::One("a/25000".into()), 1, 10)
            .unwrap()
            .unwrap()
            .0
            .len(),
        3
    );

    let mut disk = WriterDisk::default();
    let mut txn = WriteTxn::begin(&world.store, &mut disk);
    txn.delete_range(&KeyRange::Between("a/".into(), "a/49999".into()), |_, _| ())
        .unwrap();
    txn.end();
    assert_eq!(
        count_cheaply(&world, 0, |options| options.limit = 0),
        1,
        "the delete is in memory"
    );
    put_all(&mut world, "c", 0..1);
    assert_eq!(
        count_cheaply(&world, 0, |options| options.limit = 0),
        1,
        "the delete is on disk"
    );
}

#[test]
fn large_revisions_are_read_only_in_parts() {
    // The first is large by its number of changes, and the second by its bytes.
    for (folder, count) in [("a".to_owned(), 30_000), ("a".repeat(1000), 3000)] {
        let mut world = World::new(4);
        put_all(&mut world, &folder, 0..count);
        let all = KeyRange::From("a".into());
        let mut disk = WriterDisk::default();
        let mut txn = WriteTxn::begin(&world.store, &mut disk);
        txn.delete_range(&all, |_, _| ()).unwrap();
        let deleted = txn.end().unwrap();
        check_large_delete(&world.store, &deleted, &all);
        put_all(&mut world, "b", 0..1);
        check_large_delete(&world.store, &deleted, &all);
    }
}

/// Checks each way to read the revision that has deleted `all` keys.
fn check_large_delete(store: &MvccStore, deleted: &RevisionChanges, all: &KeyRange) {
    let (main, current) = (deleted.revision, store.current_revision());
    let read = |from| store.history(from, current, usize::MAX).unwrap().len();
    assert_eq!([read(main - 2), read(main)], [2, 0]);
    let search = |range, from| {
        let found = store.history_of(range, from, main, usize::MAX).unwrap();
        found.map(|(revisions, covered)| (revisions.len(), covered))
    };
    assert_eq!(search(all, main), None);
    let one = KeyRange::One(deleted.changes.get(7).key.clone());
    assert_eq!(search(&one, main), Some((1, main)));

    let last_ones = KeyRange::From(deleted.changes.get(2500).key.clone());
    for (range, skipped) in [(all, 0), (&last_ones, 2500)] {
        let (mut records, mut next_sub) = (Vec::new(), Some(0));
        while let Some(sub) = next_sub {
            let part = store
                .revision_part(range, Revision::new(main, sub))
                .unwrap();
            assert!(part.changes.len() <= 1000);
            records.extend(part.changes.into_iter().map(|change| change.record));
            next_sub = part.next_sub;
        }
        let expected = deleted.changes.iter().skip(skipped);
        assert!(expected.map(|change| change.record.clone()).eq(records));
    }
}

/// Returns a store in which a transaction has deleted 3,000 keys with the prefix `a/`, and then put one
/// of them again. Those keys are on disk, in a closed generation and in the active one. A later
/// revision puts another of them.
fn with_large_delete(reads_keys: bool) -> (World, RevisionChanges) {
    let mut world = World::new(4);
    put_all(&mut world, "a", 0..2000);
    put_all(&mut world, "b", 0..10);
    let put = |txn: &mut WriteTxn<'_>, number: u32| {
        let key = Bytes::from(format!("a/{number:05}"));
        txn.put(&key, b"new", 0, txn.get(&key).unwrap().as_ref());
    };
    let write = |world: &World, work: &dyn Fn(&mut WriteTxn<'_>)| {
        let mut disk = WriterDisk::default();
        let mut txn = WriteTxn::begin(&world.store, &mut disk);
        work(&mut txn);
        txn.end().unwrap()
    };
    write(&world, &|txn| (1500..2500).for_each(|at| put(txn, at)));
    world.flush();
    write(&world, &|txn| (2400..3000).for_each(|at| put(txn, at)));
    let deleted = write(&world, &|txn| {
        let range = KeyRange::Between("a/".into(), "a0".into());
        txn.delete(b"b/00003");
        let count = if reads_keys {
            txn.delete_range(&range, |_, _| ()).unwrap()
        } else {
            txn.delete_unread(&range, 0).unwrap().unwrap()
        };
        assert_eq!(count, 3000);
        put(txn, 7);
    });
    write(&world, &|txn| put(txn, 5000));
    (world, deleted)
}

/// Regression: on a store that exceeds the cache, all writes waited seconds for the keys of a delete.
#[test]
fn keys_of_a_large_delete_are_read_only_by_those_that_need_them() {
    type Read = fn(&mut World, &RevisionChanges) -> String;
    fn count(world: &World, start: &'static str, end: &'static str) -> String {
        let view = world.store.view_at(0).unwrap().0;
        let range = KeyRange::Between(start.into(), end.into());
        format!("{:?}", view.totals(&range, &mut { usize::MAX }).unwrap())
    }
    fn search(world: &World, key: &'static str) -> String {
        let (key, to) = (KeyRange::One(key.into()), world.store.current_revision());
        let found = world.store.history_of(&key, 2, to, usize::MAX).unwrap();
        format!("{:?}", found.unwrap())
    }
    let without_keys: [Read; 9] = [
        |world, _| count(world, "a", "c"),
        |world, _| count(world, "a/", "a0"),
        |world, _| count(world, "a0", "c"),
        |world, _| count(world, "a/01", "c"),
        |world, _| count(world, "a", "a/01"),
        |world, _| count(world, "a/00005", "a/06"),
        |world, _| search(world, "b/00003"),
        |world, deleted| {
            let first = world
                .store
                .history(deleted.revision - 2, deleted.revision, 0);
            format!("{:?}", first.unwrap())
        },
        |world, deleted| format!("{:?}", hash_kv(&world.store, deleted.revision - 1).unwrap()),
    ];
    let with_keys: [Read; 5] = [
        |world, _| search(world, "a/02450"),
        |world, _| format!("{:?}", hash_kv(&world.store, 0).unwrap()),
        |world, deleted| {
            let (all, from) = (KeyRange::From("a".into()), deleted.revision);
            let part = world.store.revision_part(&all, Revision::new(from, 2900));
            format!("{:?}", part.unwrap())
        },
        |world, deleted| {
            world.store.read_keys_of_deletes(deleted).unwrap();
            format!("{:?}", deleted.changes.iter().collect::<Vec<_>>())
        },
        |world, _| {
            let current = world.store.current_revision();
            world.store.compact(current).unwrap();
            world.flush();
            world.check_disk();
            format!("{:?}", hash_kv(&world.store, 0).unwrap())
        },
    ];
    for (reads, stays_pending) in [(&without_keys[..], true), (&with_keys[..], false)] {
        for (number, read) in reads.iter().enumerate() {
            let [(expected, _), found] = [true, false].map(|reads_keys| {
                let (mut world, deleted) = with_large_delete(reads_keys);
                (read(&mut world, &deleted), deleted.changes.is_pending())
            });
            assert!(found == (expected, stays_pending), "read {number}");
        }
    }
}

#[test]
fn parts_of_overlapping_deletes_are_counted_without_their_keys() {
    let mut world = World::new(4);
    put_all(&mut world, "a", 0..9000);
    let key = |number: usize| Bytes::from(format!("a/{number:05}"));
    let mut revisions = Vec::new();
    for deleted in [1000..5000, 3000..7000, 2000..4500, 0..8000] {
        let mut disk = WriterDisk::default();
        let mut txn = WriteTxn::begin(&world.store, &mut disk);
        let range = KeyRange::Between(key(deleted.start), key(deleted.end));
        txn.delete_unread(&range, 0).unwrap().unwrap();
        for number in deleted.step_by(2) {
            txn.put(&key(number), b"v", 0, None);
        }
        revisions.push(txn.end().unwrap());
    }
    for written in &revisions {
        let view = world.store.view_at(written.revision).unwrap().0;
        for (start, end) in [(0, 2500), (1000, 4000), (3500, 3600), (4500, 9000), (1, 9)] {
            let range = KeyRange::Between(key(start), key(end));
            let (mut scan, mut scanned) = (view.scan(&range).unwrap(), 0);
            while scan.next_key().unwrap().is_some() {
                scanned += 1;
            }
            assert_eq!(view.count(&range, &mut { usize::MAX }).unwrap(), scanned);
        }
    }
    assert!(revisions.iter().all(|written| written.changes.is_pending()));
}

#[test]
fn keys_of_a_delete_are_read_at_once_if_its_transaction_has_changed_them() {
    let mut world = World::new(4);
    put_all(&mut world, "a", 0..6000);
    let between =
        |start: &'static str, end: &'static str| KeyRange::Between(start.into(), end.into());
    let mut disk = WriterDisk::default();
    let mut txn = WriteTxn::begin(&world.store, &mut disk);
    txn.put(&"a/05000x".into(), b"v", 0, None);
    let mut delete = |start, end| txn.delete_unread(&between(start, end), 0).unwrap();
    assert_eq!(delete("a/04", "a/06"), None);
    assert_eq!(delete("a/00", "a/02"), Some(2000));
    assert_eq!(delete("a/01", "a/04"), None);
    assert_eq!(delete("a/02", "a/04"), Some(2000));
}

/// Regression: each delete searched all earlier puts, so one transaction stopped all writes for 22 s.
#[test]
fn delete_does_not_search_the_changes_of_a_wide_transaction() {
    let mut world = World::new(4);
    put_all(&mut world, "a", 0..2000);
    let mut disk = WriterDisk::default();
    let mut txn = WriteTxn::begin(&world.store, &mut disk);
    for number in 0..200 {
        txn.put(&format!("b/{number}").into(), b"v", 0, None);
    }
    let range = KeyRange::Between("a/".into(), "a0".into());
    assert_eq!(txn.delete_unread(&range, 0).unwrap(), None);
}

#[test]
fn repeated_delete_does_not_step_over_keys_that_are_gone() {
    let world = World::new(4);
    let range = KeyRange::From("a/".into());
    let mut disk = WriterDisk::default();
    let mut txn = WriteTxn::begin(&world.store, &mut disk);
    for number in 0..2000 {
        txn.put(&format!("a/{number}").into(), b"v", 0, None);
    }
    txn.delete_range(&range, |_, _| ()).unwrap();
    txn.end();

    let mut txn = WriteTxn::begin(&world.store, &mut disk);
    let steps = txn.generation().read_steps();
    assert_eq!(txn.delete_unread(&range, 0).unwrap(), None);
    assert_eq!(txn.generation().read_steps(), steps);
}

#[test]
fn delete_whose_keys_differ_from_their_count_is_not_flushed() {
    let mut world = World::new(4);
    put_all(&mut world, "a", 0..10);
    let main = world.store.current_revision() + 1;
    let backend = world.store.backend();
    backend.state().active.delete_range(RangeDelete {
        start: "a/".into(),
        end: None,
        is_complete: true,
        main,
        keys: KeyList::pending(KeyTotals::of(b"a/00000")),
        first: Revision::new(main, 0),
    });
    let generation = backend.rotate().unwrap();
    let flush = Flush::new(backend.state(), generation, None);
    assert!(flush.is_err_and(|error| error.is_damage()));
}

/// Regression: the count was divided at each delete, and used up the steps of a valid transaction.
#[test]
fn count_over_many_deletes_is_divided_only_where_it_cuts_them() {
    let mut world = World::new(4);
    put_all(&mut world, "a", 0..33_000);
    let key = |number: usize| Bytes::from(format!("a/{number:05}"));
    let mut disk = WriterDisk::default();
    let mut txn = WriteTxn::begin(&world.store, &mut disk);
    for first in (0..33_000).step_by(1100) {
        let range = KeyRange::Between(key(first), key(first + 1090));
        txn.delete_unread(&range, 0).unwrap().unwrap();
    }
    let mut steps_left = 500;
    let count = txn.view().count(&KeyRange::From(key(5)), &mut steps_left);
    assert!(count.unwrap() == 300 && steps_left > 0);
}
