//! Files that the writer made, also damaged ones.

use std::{collections::BTreeMap, io};

use super::{
    BboltError, BucketSize, Database, Result,
    digest::{DigestWriter, verify},
    large_leaves_bytes_max,
    layout::{BRANCH, ELEMENT_BYTES, Meta, PAGE_BYTES, PageHeader},
    measure,
    size::LARGE_LEAF_BYTES,
    write, write_with_large_leaves,
};

type Rows = BTreeMap<Vec<u8>, Vec<u8>>;
type Contents = BTreeMap<Vec<u8>, Rows>;

fn add(contents: &Contents, file: &mut dyn super::Buckets) -> io::Result<()> {
    for (name, rows) in contents {
        file.bucket(name)?;
        rows.iter()
            .try_for_each(|(key, value)| file.row(key, value))?;
    }
    Ok(())
}

/// Writes a file with these contents and its digest.
fn written(contents: &Contents) -> Vec<u8> {
    let fill = |file: &mut dyn super::Buckets| add(contents, file);
    let size = measure(fill).unwrap();
    let mut out = DigestWriter::new(Vec::new());
    write(&mut out, size, fill).unwrap();
    assert_eq!(out.get_mut().len() as u64, size);
    let digest = out.digest();
    out.get_mut().extend_from_slice(&digest);
    std::mem::take(out.get_mut())
}

fn read(file: &[u8]) -> Result<Contents> {
    let database = Database::open(file)?;
    let mut contents = Contents::new();
    for name in database.buckets()? {
        let mut rows = database.bucket(&name)?.unwrap();
        let bucket = contents.entry(name).or_default();
        while let Some((key, value)) = rows.next()? {
            bucket.insert(key.to_vec(), value.to_vec());
        }
    }
    Ok(contents)
}

/// Returns a bucket with `count` rows.
fn rows(count: u32, key_length: usize, value_length: usize) -> Rows {
    let key = |number: u32| [&number.to_be_bytes()[..], &vec![b'k'; key_length - 4]].concat();
    (0..count)
        .map(|number| (key(number), vec![number as u8; value_length]))
        .collect()
}

fn of(buckets: &[(&str, Rows)]) -> Contents {
    buckets
        .iter()
        .map(|(name, rows)| (name.as_bytes().to_vec(), rows.clone()))
        .collect()
}

#[test]
fn written_files_read_back() {
    for count in [0, 1, 2, 100, 300, 5000, 60_000] {
        let contents = of(&[
            ("alarm", rows(0, 4, 0)),
            ("key", rows(count, 17, 40)),
            ("meta", rows(3, 8, 8)),
        ]);
        let file = written(&contents);
        verify(&file.as_slice()).unwrap();
        assert!(read(&file).unwrap() == contents, "{count} rows");
    }
}

#[test]
fn large_leaves_fit_into_their_limit() {
    // A leaf with one such row wastes all but one byte of a page.
    let most_wasteful = LARGE_LEAF_BYTES + 1 - 2 * ELEMENT_BYTES - 17;
    let few = [0, 1, 2].map(|count| (count, 3200));
    let many = [(60_000, 0), (3000, 3200), (3, 1 << 20)];
    let wasteful = [1, 2, 99, 100, 150].map(|count| (count, most_wasteful));
    for (count, length) in few.into_iter().chain(many).chain(wasteful) {
        let mut contents = of(&[("alarm", rows(2, 4, 0)), ("meta", rows(300, 8, 8))]);
        let other_bytes = measure(|file| add(&contents, file)).unwrap();
        contents.insert(b"key".into(), rows(count, 17, length));
        let body_bytes = u64::from(count) * (ELEMENT_BYTES + 17 + length) as u64;
        let limit = large_leaves_bytes_max(body_bytes);
        assert!(limit <= body_bytes + body_bytes / 50 + 2 * PAGE_BYTES as u64);

        let mut file = Vec::new();
        let bytes = other_bytes + limit;
        write_with_large_leaves(&mut file, bytes, b"key", |file| add(&contents, file)).unwrap();
        assert_eq!(file.len() as u64, bytes);
        assert!(read(&file).unwrap() == contents, "{count} of {length}");
    }
}

#[test]
fn rows_beyond_the_size_of_the_file_are_refused() {
    let contents = of(&[("key", rows(100, 17, 3200))]);
    let fitting = |pages: &usize| {
        let mut file = Vec::new();
        let bytes = pages * PAGE_BYTES;
        let fill = |file: &mut dyn super::Buckets| add(&contents, file);
        let written = write_with_large_leaves(&mut file, bytes as u64, b"key", fill);
        assert!(file.len() <= bytes);
        written.is_ok() && read(&file).unwrap() == contents
    };
    // The meta pages, two leaves, their branch and the root.
    assert_eq!((3..100).find(fitting), Some(2 + 65 + 15 + 1 + 1));
}

/// Each leaf has two rows here, so that few rows give a tree of several levels.
#[test]
fn branch_pages_have_several_children() {
    for count in [
        1, 2, 49, 50, 51, 99, 100, 101, 149, 150, 151, 2500, 4999, 5000, 5001,
    ] {
        let contents = of(&[("key", rows(2 * count, 1200, 100))]);
        let file = written(&contents);
        assert!(read(&file).unwrap() == contents, "{count} leaves");
        let (pages, _rest) = file.as_chunks::<PAGE_BYTES>();
        for (id, page) in pages.iter().enumerate() {
            let header = PageHeader::decode(page);
            assert!(
                (header.id, header.flags) != (id as u64, BRANCH) || header.count > 1,
                "page {id} of {count} leaves"
            );
        }
    }
}

#[test]
fn size_of_a_bucket_is_known_for_rows_of_any_length() {
    let value = vec![0; 13_000];
    for length in (0..value.len()).step_by(7) {
        for count in [1, 3, 250_u32] {
            let mut size = BucketSize::default();
            let fill = |file: &mut dyn super::Buckets| {
                file.bucket(b"key")?;
                (0..count).try_for_each(|number| {
                    // Every fifth row is short.
                    let value = &value[..if number % 5 == 4 { length / 9 } else { length }];
                    size.add(size_of::<u32>() + value.len());
                    file.row(&number.to_be_bytes(), value)
                })
            };
            // The file also has two meta pages and the root.
            let written = measure::<io::Error>(fill).unwrap() - 3 * PAGE_BYTES as u64;
            assert!(
                (written..=written + 2 * PAGE_BYTES as u64).contains(&size.bytes()),
                "{count} rows of {length} bytes"
            );
        }
    }
}

#[test]
fn large_values_continue_on_further_pages() {
    let mut contents = of(&[("key", rows(5, 17, 3_000_000))]);
    contents
        .get_mut(&b"key"[..])
        .unwrap()
        .insert(b"small".to_vec(), b"value".to_vec());
    assert!(read(&written(&contents)).unwrap() == contents);
}

#[test]
fn rows_out_of_order_are_refused() {
    let refused = |keys: [&[u8]; 2]| {
        let fill = |file: &mut dyn super::Buckets| {
            file.bucket(b"key")?;
            keys.iter().try_for_each(|key| file.row(key, b""))
        };
        measure::<io::Error>(fill).is_err()
    };
    assert!(refused([b"b", b"a"]) && refused([b"a", b"a"]) && refused([b"", b"a"]));
    assert!(!refused([b"a", b"b"]));
}

#[test]
fn damage_is_reported_with_its_place() {
    let good = written(&of(&[("key", rows(5000, 17, 40)), ("meta", rows(3, 8, 8))]));
    let error = |change: &dyn Fn(&mut Vec<u8>)| {
        let mut file = good.clone();
        change(&mut file);
        read(&file).unwrap_err().to_string()
    };
    let page = 5 * PAGE_BYTES;
    begins(
        &error(&|file| file.truncate(100_000)),
        "it is cut off: it has 100000 bytes, and its header says",
    );
    begins(
        &error(&|file| file.truncate(50)),
        "it is not an etcd database",
    );
    begins(&error(&|file| file.fill(7)), "it is not an etcd database");
    begins(
        &error(&|file| file[page] ^= 1),
        "it is damaged at page 5 (byte 20480): its header has page number 4",
    );
    begins(
        &error(&|file| file[page + 8] = 16),
        "it is damaged at page 5 (byte 20480): it has type 16",
    );
    begins(
        &error(&|file| file[page + 12] = 200),
        "it is damaged at page 5 (byte 20480): its header counts 200 overflow",
    );
    begins(
        &error(&|file| file[page + 11] = 200),
        "it is damaged at page 5 (byte 20480): its header counts",
    );
    begins(
        &error(&|file| file[page + 23] = 1),
        "it is damaged at page 5 (byte 20480): a key or value lies outside",
    );
}

fn begins(found: &str, expected: &str) {
    assert!(found.starts_with(expected), "{found}");
}

#[test]
fn one_damaged_meta_page_does_no_harm() {
    let contents = of(&[("key", rows(50, 17, 40))]);
    for page in [0, 1] {
        let mut file = written(&contents);
        file[page * PAGE_BYTES + 40] ^= 1;
        assert!(read(&file).unwrap() == contents);
    }
}

#[test]
fn header_without_pages_is_damage() {
    let file = Meta {
        page_bytes: PAGE_BYTES as u32,
        root: 2,
        pages: 0,
        txid: 0,
    }
    .encode_page();
    assert!(matches!(
        read(&file),
        Err(BboltError::Damaged { page: 2, .. })
    ));
}

#[test]
fn newer_format_is_refused() {
    let mut file = written(&of(&[]));
    for page in [0, PAGE_BYTES] {
        file[page + 20] = 3;
    }
    assert!(matches!(
        read(&file),
        Err(BboltError::Version { found: 3, known: 2 })
    ));
}

#[test]
fn changed_backup_has_a_wrong_digest() {
    let mut file = written(&of(&[("key", rows(50, 17, 40))]));
    let middle = file.len() / 2;
    file[middle] ^= 1;
    assert!(matches!(verify(&file.as_slice()), Err(BboltError::Digest)));
    file.truncate(middle / 512 * 512);
    assert!(matches!(
        verify(&file.as_slice()),
        Err(BboltError::NoDigest)
    ));
}

#[test]
fn mangled_files_never_panic() {
    let small = written(&of(&[
        ("alarm", rows(0, 4, 0)),
        ("key", rows(300, 17, 40)),
        ("meta", rows(3, 8, 8)),
    ]));
    quorate_testing::mangle::never_panics(&[small], |bytes| {
        // Contents may differ, since only backups have a checksum.
        _ = read(bytes);
        _ = verify(&bytes);
    });
}
