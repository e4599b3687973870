//! Tests of the trees themselves. `quorate-state` compares reads of a large index with a model.

use super::{
    super::{Batch, Durable, DurableRead, Result, Table},
    node::{Builder, NODE_BYTES, Reader},
    *,
};
use crate::{memory_store::MemoryStore, revision::Revision};

fn put(main: i64) -> Version {
    Version {
        create: main,
        version: 1,
        value_bytes: 50,
        ..Version::default()
    }
}

/// Adds the keys with these numbers in commits of `step` keys, or deletes them.
fn write(store: &MemoryStore, numbers: &[u32], step: usize, is_delete: bool) {
    let mut main = newest_revision(&*store.read().unwrap()).unwrap().main;
    for numbers in numbers.chunks(step) {
        let mut versions = Vec::new();
        for number in numbers {
            main += 1;
            let key = format!(
                "/keys/{number:08}/{:032x}",
                u128::from(*number).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835)
            );
            versions.push((
                key,
                Revision::new(main, 0),
                if is_delete {
                    Version::TOMBSTONE
                } else {
                    put(main)
                },
            ));
        }
        versions.sort_by(|a, b| a.0.cmp(&b.0));
        store
            .commit(&mut |batch| add_versions(batch, &versions))
            .unwrap();
    }
}

fn check(disk: &dyn DurableRead) -> Result<()> {
    [Tree::Current, Tree::History]
        .into_iter()
        .try_for_each(|tree| {
            let mut next = Some(Vec::new());
            while let Some(from) = next {
                next = check_from(disk, tree, &from, 3)?;
            }
            Ok(())
        })
}

fn nodes(store: &MemoryStore) -> Vec<(Vec<u8>, Vec<u8>)> {
    let disk = store.read().unwrap();
    disk.scan(Table::Node, &[])
        .unwrap()
        .skip(1)
        .map(Result::unwrap)
        .map(|(id, node)| (id.to_vec(), node.to_vec()))
        .collect()
}

fn versions(store: &MemoryStore) -> Vec<(Vec<u8>, Entry)> {
    FlatVersions::after(&*store.read().unwrap(), &[])
        .unwrap()
        .map(Result::unwrap)
        .collect()
}

/// Returns how full the leaves of the current tree are, in percent.
fn fill(store: &MemoryStore) -> usize {
    let leaves: Vec<_> = nodes(store)
        .into_iter()
        .filter(|(_, node)| node[..2] == [Tree::Current as u8, 0])
        .collect();
    assert!(leaves.iter().all(|(_, leaf)| leaf.len() <= NODE_BYTES));
    100 * leaves.iter().map(|(_, leaf)| leaf.len()).sum::<usize>() / (leaves.len() * NODE_BYTES)
}

#[test]
fn leaves_are_well_filled_in_any_order_of_keys() {
    let ascending: Vec<u32> = (0..6000).collect();
    let mut scattered = ascending.clone();
    scattered.sort_by_key(|number| crc32c::crc32c(&number.to_be_bytes()));
    for (order, step, percent_min) in [
        (&ascending, 2000, 90),
        (&ascending, 7, 68),
        (&scattered, 20, 80),
    ] {
        for numbers in [order.clone(), order.iter().rev().copied().collect()] {
            let store = MemoryStore::default();
            write(&store, &[99_999_999], 1, false);
            write(&store, &numbers, step, false);
            assert!(
                fill(&store) >= percent_min,
                "{} % in steps of {step}",
                fill(&store)
            );
            check(&*store.read().unwrap()).unwrap();
        }
    }
}

#[test]
fn lookups_agree_with_a_scan_in_more_nodes_than_the_cache_holds() {
    let store = MemoryStore::default();
    write(&store, &(0..120_000).collect::<Vec<_>>(), 120_000, false);
    assert!(nodes(&store).len() > 1200);
    let disk = store.read().unwrap();
    for (key, entry) in versions(&store) {
        let found = [&key[..key.len() - 1], &key, &[&key, &[0][..]].concat()]
            .map(|key| current_entry(&*disk, key).unwrap());
        assert_eq!(found, [None, Some(entry), None]);
    }
}

#[test]
fn lookups_and_sizes_are_right_for_keys_that_begin_with_each_other() {
    let mut keys = vec![b"/a/".to_vec()];
    for at in 0..3000 {
        keys.extend([0, b'/', 0xff].map(|byte| [&keys[at][..], &[byte]].concat()));
    }
    keys.extend([&b""[..], b"/", b"/b", &[0xff; 9]].map(<[u8]>::to_vec));
    keys.sort();
    let store = MemoryStore::default();
    let stored = || keys.iter().zip(0..).skip(2).step_by(3);
    for main in [1, 2] {
        let versions: Vec<_> = stored()
            .map(|(key, sub)| (key, Revision::new(main, sub), put(main)))
            .collect();
        store
            .commit(&mut |batch| add_versions(batch, &versions))
            .unwrap();
    }
    let disk = store.read().unwrap();
    assert!(disk.node_cache().is_some());
    for (key, sub) in keys.iter().zip(0..) {
        assert_eq!(
            current_entry(&*disk, key)
                .unwrap()
                .map(|entry| entry.revision.sub),
            (sub % 3 == 2).then_some(sub),
            "{key:?}"
        );
    }
    let history = Summary::of_tree(&*disk, Tree::History).unwrap();
    assert_eq!(
        history.key_bytes,
        stored().map(|(key, _)| key.len() as u64).sum::<u64>()
    );
    check(&*disk).unwrap();
}

#[test]
fn lookup_in_a_malformed_node_is_not_a_missing_key() {
    // A leaf whose first key shares bytes, and a branch whose child has no id.
    for root in [&[1, 0, 1, 1, 1, b'k', 0][..], &[1, 1, 0, 1, 0, b'a']] {
        let store = MemoryStore::default();
        store
            .commit(&mut |batch| {
                batch.put(Table::Node, &(Tree::Current as u64).to_be_bytes(), root)
            })
            .unwrap();
        assert!(
            current_entry(&*store.read().unwrap(), b"k")
                .unwrap_err()
                .is_damage()
        );
    }
}

#[test]
fn trees_shrink_when_keys_are_deleted_and_swept() {
    let store = MemoryStore::default();
    let all = (0..12_000).collect::<Vec<u32>>();
    write(&store, &all, 5000, false);
    let (kept, deleted): (Vec<_>, Vec<_>) = all.iter().partition(|number| *number % 10 == 0);
    write(&store, &deleted, 500, true);
    assert!(fill(&store) >= 50, "{} %", fill(&store));
    write(&store, &kept, 500, true);
    for history in versions(&store).chunks(5000) {
        let history: Vec<_> = history
            .iter()
            .map(|(key, entry)| (key, entry.revision))
            .collect();
        store
            .commit(&mut |batch| remove_history(batch, &history))
            .unwrap();
        check(&*store.read().unwrap()).unwrap();
    }
    assert_eq!(
        nodes(&store)
            .into_iter()
            .map(|(_, root)| root)
            .collect::<Vec<_>>(),
        [[1, 0], [2, 0]]
    );
}

#[test]
fn check_finds_a_wrong_count_in_each_node() {
    let store = MemoryStore::default();
    write(&store, &(0..1500).collect::<Vec<_>>(), 1500, false);
    write(&store, &(0..500).collect::<Vec<_>>(), 500, true);
    for (id, node) in nodes(&store) {
        let mut old = Reader::new(&node).unwrap();
        let mut new = Builder::new(old.tree, old.level);
        if old.level > 0 {
            let (child, summary) = Summary::decode_child(old.value.unwrap()).unwrap();
            new.push(
                &old.key,
                &Summary {
                    entries: summary.entries + 1,
                    ..summary
                }
                .encode_child(child),
            );
        }
        while let Some(value) = old.advance().and(old.value) {
            new.push(&old.key, value);
        }
        let damaged = store.clone();
        damaged
            .commit(&mut |batch| batch.put(Table::Node, &id, &new.bytes))
            .unwrap();
        assert!(
            check(&*damaged.read().unwrap()).unwrap_err().is_damage(),
            "{id:?}"
        );
    }
}

#[test]
fn lost_root_or_header_is_not_an_empty_index() {
    for id in 0..3_u64 {
        let store = MemoryStore::default();
        write(&store, &[1], 1, false);
        store
            .commit(&mut |batch| batch.delete(Table::Node, &id.to_be_bytes()))
            .unwrap();
        let disk = store.read().unwrap();
        assert!(
            newest_revision(&*disk)
                .and_then(|_| check(&*disk))
                .unwrap_err()
                .is_damage(),
            "{id}"
        );
    }
}

/// A store whose commits fail from some point on, as after a crash.
struct Failing(MemoryStore, std::sync::atomic::AtomicUsize);

impl Durable for Failing {
    fn read(&self) -> Result<Box<dyn DurableRead>> {
        self.0.read()
    }

    fn commit(&self, fill: &mut dyn FnMut(&mut dyn Batch) -> Result<()>) -> Result<()> {
        let is_crashed = self.1.fetch_sub(1, std::sync::atomic::Ordering::Relaxed) == 0;
        if is_crashed {
            Err(node::damaged(0))
        } else {
            self.0.commit(fill)
        }
    }

    fn sizes(&self) -> Result<super::super::Sizes> {
        self.0.sizes()
    }
}

#[test]
fn conversion_continues_after_a_crash_at_any_commit() {
    let store = MemoryStore::default();
    // The versions of one key do not fit in one commit.
    let hot: Vec<_> = (1..12_000)
        .map(|main| {
            (
                b"a\0",
                Revision::new(main, 0),
                Version {
                    version: main,
                    ..put(1)
                },
            )
        })
        .collect();
    store
        .commit(&mut |batch| add_versions(batch, &hot))
        .unwrap();
    write(&store, &[1, 2, 3], 3, false);
    write(&store, &[2], 1, true);
    let expected = versions(&store);
    store
        .commit(&mut |batch| flatten_leaves(&*store.read()?, batch))
        .unwrap();
    for commits in 0.. {
        let failing = Failing(store.clone(), commits.into());
        let has_crashed = convert(&failing).is_err();
        convert(&failing.0).unwrap();
        assert!(!is_flat(&*failing.read().unwrap()).unwrap());
        assert!(versions(&failing.0) == expected, "after {commits} commits");
        assert_eq!(
            newest_revision(&*failing.read().unwrap()).unwrap(),
            Revision::new(12_003, 0)
        );
        if !has_crashed {
            return assert!(commits > 5);
        }
    }
}

#[test]
fn conversion_completes_the_rows_of_earlier_builds() {
    use prost::Message;
    let store = MemoryStore::default();
    let sizes = [0, 1, 127, 128, 129, 16_383, 16_384];
    let filled = store.commit(&mut |batch| {
        // Its row in the index was swept already.
        batch.put(
            Table::Record,
            Revision::new(1, 0).record_key(true).as_ref(),
            b"\x0a\x01z",
        )?;
        batch.put(
            Table::Meta,
            super::super::table::meta::COMPACT_REVISION,
            &2_i64.to_le_bytes(),
        )?;
        (2..).zip(sizes).try_for_each(|(main, size)| {
            let key = vec![main as u8; if size == 1 { 600 } else { 1 }];
            let revision = Revision::new(main, 0);
            let (table, at, row) = flat_row(&key, revision, &put(main));
            let record = quorate_proto::mvccpb::KeyValue {
                key: key.into(),
                value: vec![7; size].into(),
                create_revision: main,
                mod_revision: main,
                version: 1,
                lease: 0,
            };
            batch.put(
                Table::Record,
                revision.record_key(false).as_ref(),
                &record.encode_to_vec(),
            )?;
            // The first builds stored no size.
            batch.put(table, &at, &row[..row.len() - 1])
        })
    });
    filled.unwrap();
    convert(&store).unwrap();
    let mut found = versions(&store);
    assert_eq!(
        found.pop().map(|(key, entry)| (key, entry.until)),
        Some((b"z".to_vec(), Some(2)))
    );
    assert_eq!(
        found
            .iter()
            .map(|(_, entry)| entry.version.value_bytes as usize)
            .collect::<Vec<_>>(),
        sizes
    );
}

/// Regression test: a salvage lost the delete of a long key, although its leaf had the key.
#[test]
fn leaves_restore_the_records_of_tombstones() {
    let store = MemoryStore::default();
    let key = [b'k'; 600];
    let revision = Revision::new(3, 0);
    store
        .commit(&mut |batch| add_versions(batch, &[(key, revision, Version::TOMBSTONE)]))
        .unwrap();
    let expected = versions(&store);
    store
        .commit(&mut |batch| flatten_leaves(&*store.read()?, batch))
        .unwrap();
    convert(&store).unwrap();
    assert_eq!(versions(&store), expected);
}

/// Regression test: the trees were built beside all flat rows, which filled a disk with little
/// space.
#[test]
fn conversion_reuses_the_pages_of_flat_rows() {
    let directory = tempfile::tempdir().unwrap();
    let lmdb = super::super::Lmdb::open_unsynced(&directory.path().join("state")).unwrap();
    let row = |main: i64| {
        flat_row(
            format!("{main:06}{:054x}", main.wrapping_mul(0x1234_5677_9abc_def1)).as_bytes(),
            Revision::new(main, 0),
            &put(main),
        )
    };
    lmdb.commit(&mut |batch| {
        (1..100_000)
            .map(row)
            .try_for_each(|(table, key, value)| batch.append(table, &key, &value))
    })
    .unwrap();
    let before = lmdb.sizes().unwrap();
    convert(&lmdb).unwrap();
    let after = lmdb.sizes().unwrap();
    assert!(
        after.allocated - before.allocated < after.in_use / 2,
        "{before:?}, then {after:?}"
    );
}

#[test]
fn mangled_rows_are_refused_without_a_panic() {
    let store = MemoryStore::default();
    write(&store, &[1, 2, 3], 3, false);
    let (_, key, row) = flat_row(b"k\0", Revision::new(3, 1), &Version { lease: 7, ..put(2) });
    quorate_testing::mangle::never_panics(
        &[nodes(&store).remove(0).1, [key, row].concat()],
        |bytes| {
            if let Some(mut reader) =
                Reader::new(bytes).filter(|reader| reader.is_before(b"/keys/00000002"))
            {
                _ = reader
                    .seek(b"/keys/00000002")
                    .and_then(|_| reader.summarize());
            }
            let rows = [bytes.split_at(bytes.len().min(17))];
            _ = MemoryStore::default()
                .commit(&mut |batch| FlatImport::default().add_rows(batch, rows.into_iter()));
        },
    );
}
