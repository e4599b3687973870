//! Tests of damaged state files: they give an error that names the damage, and never wrong data.

use std::{os::unix::fs::FileExt, path::Path, sync::Arc};

use bytes::Bytes;
use quorate_storage::backend::*;

use crate::{
    apply::SharedState,
    key_range::KeyRange,
    mvcc::{Flush, RangeOptions, Revision, WriteTxn, WriterDisk, hash_kv, run_range},
};

const KEYS: usize = 300;

fn make(path: &Path) {
    let backend = Arc::new(Backend::open(Arc::new(Lmdb::open(path).unwrap())).unwrap());
    let state = SharedState::load(Arc::clone(&backend)).unwrap();
    for number in 0..KEYS {
        let mut disk = WriterDisk::default();
        let mut txn = WriteTxn::begin(&state.store, &mut disk);
        txn.put(
            &format!("key {number:04}").into(),
            format!("a value {number:04}").as_bytes(),
            0,
            None,
        );
        txn.end();
    }
    let generation = backend.rotate().unwrap();
    let flush = Flush::new(backend.state(), generation, None).unwrap();
    flush.commit().unwrap();
    flush.finish(&backend);
}

fn read_all(path: &Path) -> Result<u32> {
    let backend = Arc::new(Backend::open(Arc::new(Lmdb::open(path)?))?);
    let state = SharedState::load(backend)?;
    let options = RangeOptions::all(KeyRange::From(Bytes::new()));
    let (all, _) = state
        .store
        .read_at(0, |view| run_range(view, &options))?
        .unwrap();
    assert_eq!(all.count, KEYS as i64);
    Ok(hash_kv(&state.store, 0)?.unwrap().hash)
}

fn places(bytes: &[u8], text: &[u8]) -> Vec<usize> {
    bytes
        .windows(text.len())
        .enumerate()
        .filter(|(_, window)| *window == text)
        .map(|(at, _)| at)
        .collect()
}

/// Changes two bytes of a file that may be open.
fn change(path: &Path, at: usize, new: impl FnOnce(u16) -> u16) {
    let file = std::fs::File::options()
        .read(true)
        .write(true)
        .open(path)
        .unwrap();
    let mut old = [0; 2];
    file.read_exact_at(&mut old, at as u64).unwrap();
    file.write_all_at(&new(u16::from_le_bytes(old)).to_le_bytes(), at as u64)
        .unwrap();
}

fn hide_last_node(path: &Path, page_start: usize) {
    change(path, page_start + 12, |end_of_nodes| end_of_nodes - 2);
}

#[test]
fn flipped_bit_in_a_row_is_an_error_that_names_the_row() {
    let dir = tempfile::tempdir().unwrap();
    let good = dir.path().join("good.mdb");
    make(&good);
    let hash = read_all(&good).unwrap();
    let bytes = std::fs::read(&good).unwrap();
    // The text occurs in records and in the index.
    let mut tables = std::collections::BTreeSet::new();
    for (text, into) in [
        ("a value 0123", 9),
        ("key 0000", 5),
        ("key 0200", 7),
        ("key 0200", 24),
        ("a value 0299", 0),
    ] {
        for place in places(&bytes, text.as_bytes()) {
            for bit in [0, 6] {
                let mut bad = bytes.clone();
                bad[place + into] ^= 1 << bit;
                let path = dir.path().join(format!("{place} {bit}.mdb"));
                std::fs::write(&path, &bad).unwrap();
                match read_all(&path) {
                    Err(BackendError::Damaged { table, .. }) => _ = tables.insert(table),
                    // The change has put a key out of order.
                    Err(BackendError::DamagedFile { .. }) => {}
                    // These bytes are not in a row. They are a copy of a key in a branch, or were
                    // left behind by a moved row.
                    Ok(same) if same == hash => {}
                    other => panic!("{text} at {place}: {other:?}"),
                }
            }
        }
    }
    assert_eq!(tables.into_iter().collect::<Vec<_>>(), ["node", "record"]);
}

/// Regression test: a file that ended before the last page that LMDB counts was refused. But pages
/// that a transaction allocated and freed are never written, so a member that was killed at the
/// wrong moment could not start again.
#[test]
fn truncated_file_gives_an_error_or_the_same_data() {
    let dir = tempfile::tempdir().unwrap();
    let good = dir.path().join("good.mdb");
    make(&good);
    let hash = read_all(&good).unwrap();
    let bytes = std::fs::read(&good).unwrap();
    let path = dir.path().join("state.mdb");
    let mut refused = 0;
    for pages in 2..bytes.len() / 4096 {
        std::fs::write(&path, &bytes[..pages * 4096]).unwrap();
        match read_all(&path) {
            Ok(same) => assert_eq!(same, hash, "{pages} pages left"),
            Err(error) => {
                assert!(error.is_damage(), "{pages} pages left: {error}");
                refused += 1;
            }
        }
    }
    assert!(refused > 0);
}

#[test]
fn file_that_is_not_lmdb_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state.mdb");
    std::fs::write(&path, [7; 8192]).unwrap();
    let error = read_all(&path).unwrap_err().to_string();
    assert!(
        error.contains("is not an LMDB meta page") && error.contains("restore"),
        "{error}"
    );
}

#[test]
fn missing_record_is_an_error_that_names_its_revision() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state.mdb");
    make(&path);
    let lmdb = Lmdb::open(&path).unwrap();
    lmdb.commit(&mut |batch| {
        batch.delete(
            Table::Record,
            Revision::new(7, 0).record_key(false).as_ref(),
        )
    })
    .unwrap();
    drop(lmdb);
    let error = read_all(&path).unwrap_err().to_string();
    assert!(
        error.contains("record of revision 7_0 is missing"),
        "{error}"
    );
}

/// Regression test: a smaller count of rows in the header of a leaf hid keys until the next scrub.
#[test]
fn damaged_leaf_of_an_open_file_hides_no_rows() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state.mdb");
    make(&path);
    let disk = Lmdb::open(&path).unwrap().read().unwrap();
    let bytes = std::fs::read(&path).unwrap();
    let page_bytes = rustix::param::page_size();
    hide_last_node(
        &path,
        places(&bytes, b"a value 0123")[0] / page_bytes * page_bytes,
    );
    assert!(
        disk.scan(Table::Record, &[])
            .and_then(Iterator::collect::<Result<Vec<_>>>)
            .unwrap_err()
            .is_damage()
    );
    for key in (0..KEYS).map(|number| Revision::new(number as i64 + 2, 0).record_key(false)) {
        match disk
            .scan(Table::Record, key.as_ref())
            .and_then(|mut rows| rows.next().transpose())
        {
            Ok(row) => assert_eq!(row.unwrap().0, key.as_ref()),
            Err(error) => assert!(error.is_damage()),
        }
    }
}

/// Regression test: the copy lacked the hidden rows, and passed all checks.
#[test]
fn damaged_branch_is_not_copied() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state.mdb");
    make(&path);
    let disk = Lmdb::open(&path).unwrap().read().unwrap();
    let bytes = std::fs::read(&path).unwrap();
    let page_bytes = rustix::param::page_size();
    for branch in (0..bytes.len())
        .step_by(page_bytes)
        .filter(|page| bytes[page + 10] == 1)
    {
        hide_last_node(&path, branch);
    }
    let mut copy = StoreCopy::new(Arc::new(Lmdb::open(&dir.path().join("copy.mdb")).unwrap()));
    let end =
        std::iter::repeat_with(|| copy.step(&*disk, 2000)).find(|step| !matches!(step, Ok(false)));
    assert!(end.unwrap().unwrap_err().is_damage());
}

/// Regression test: a scan of a part of a table skipped or repeated rows without an error. So a
/// watcher missed events, and `HashKV` returned another hash.
#[test]
fn scan_returns_no_wrong_row_before_it_reports_a_damaged_branch() {
    const ROWS: u32 = 3000;
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state.mdb");
    let page_bytes = rustix::param::page_size();
    let lmdb = Lmdb::open(&path).unwrap();
    // With these long keys, the tree has several levels of branches.
    let key = |number: u32| [&[0; 300][..], &number.to_be_bytes()].concat();
    lmdb.commit(&mut |batch| {
        (0..ROWS).try_for_each(|number| batch.put(Table::Record, &key(number), &[0; 100]))
    })
    .unwrap();
    let disk = lmdb.read().unwrap();
    // Returns whether the scan has found damage.
    let scan_from = |first: u32| {
        let mut expected = first..ROWS;
        let scanned = disk.scan(Table::Record, &key(first)).and_then(|mut rows| {
            rows.try_for_each(|row| {
                assert!(Some(row?.0) == expected.next().map(key).as_deref());
                Ok(())
            })
        });
        match &scanned {
            Ok(()) => assert!(expected.is_empty()),
            Err(error) => assert!(error.is_damage(), "{error}"),
        }
        scanned.is_err()
    };
    assert!(!scan_from(0));

    let bytes = std::fs::read(&path).unwrap();
    let short = |at: usize| u16::from_le_bytes([bytes[at], bytes[at + 1]]);
    let nodes = |page: usize| usize::from(short(page + 12) - 16) / 2;
    let pages = (0..bytes.len()).step_by(page_bytes);
    let branches: Vec<_> = pages
        .filter(|page| bytes[page + 10] == 1 && nodes(*page) > 2)
        .collect();
    assert!(branches.len() > 2);
    for branch in branches {
        let link = |node: usize| branch + usize::from(short(branch + 16 + 2 * node));
        let last = nodes(branch) - 1;
        for (at, new) in [
            (branch + 12, short(branch + 12) - 2),
            (link(0), short(link(1))),
            (link(1), short(link(0))),
            (link(1), short(link(last))),
            (link(last), short(link(0))),
        ] {
            change(&path, at, |_| new);
            assert!(scan_from(0), "byte {at}");
            for first in (0..=ROWS).step_by(125) {
                scan_from(first);
            }
            change(&path, at, |_| short(at));
        }
    }
}

/// Regression test: a defragmentation and a snapshot asked for terabytes of free space.
#[test]
fn damaged_count_of_pages_does_not_exceed_the_file() {
    /// The third and fourth byte of the number of leaves in LMDB's record of a tree.
    const LEAVES_AT: usize = 18;
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state.mdb");
    make(&path);
    for name in places(&std::fs::read(&path).unwrap(), b"lease") {
        change(&path, name + b"lease".len() + LEAVES_AT, |count| count ^ 1);
    }
    let sizes = Lmdb::open(&path).unwrap().sizes().unwrap();
    assert_eq!(sizes.in_use, sizes.allocated);
}

/// Regression test: the table was created again, and all its rows were gone.
#[test]
fn damaged_name_of_a_table_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state.mdb");
    make(&path);
    places(&std::fs::read(&path).unwrap(), b"lease")
        .into_iter()
        .for_each(|name| change(&path, name + 3, |bytes| bytes ^ 1));
    assert!(
        read_all(&path)
            .unwrap_err()
            .to_string()
            .contains("unknown table")
    );
}

/// Regression test: the checksum was computed beyond the end of the file, and SIGBUS killed the
/// member.
#[test]
fn damaged_length_of_a_large_value_is_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state.mdb");
    let lmdb = Lmdb::open(&path).unwrap();
    lmdb.commit(&mut |batch| batch.put(Table::Record, b"large", &[0; 40_000]))
        .unwrap();
    change(
        &path,
        places(&std::fs::read(&path).unwrap(), b"large")[0] - 6,
        |high| high ^ 0x4000,
    );
    let disk = lmdb.read().unwrap();
    assert!(disk.get(Table::Record, b"large").unwrap_err().is_damage());
    assert!(
        disk.scan(Table::Record, b"a")
            .and_then(|mut rows| rows.next().transpose())
            .unwrap_err()
            .is_damage()
    );
}
