//! Reads a write-ahead log of etcd, once as it is and once with corrected checksums.
//!
//! The first byte of the input is the index that the database has applied. The rest is the file.

use std::fs;

use prost::Message;
use quorate_storage::etcd_log::{
    EtcdEntry, EtcdLog, read_etcd_log,
    write::{FIRST_FILE, write_etcd_log},
};

const ENTRY: u64 = 2;
const HARD_STATE: u64 = 3;
const CRC: u64 = 4;
const SNAPSHOT: u64 = 5;

#[derive(Message)]
struct Record {
    #[prost(uint64, tag = "1")]
    kind: u64,
    #[prost(uint32, tag = "2")]
    crc: u32,
    #[prost(bytes = "vec", tag = "3")]
    data: Vec<u8>,
}

/// Returns a log in which a new leader replaces an entry, and logs that end with high indexes.
pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let entry = |index, term| {
        (
            ENTRY,
            EtcdEntry {
                kind: 0,
                term,
                index,
                data: "request".into(),
            }
            .encode_to_vec(),
        )
    };
    // The index is the first field of a snapshot's record, as the kind is that of an entry.
    let snapshot = |index| {
        (
            SNAPSHOT,
            EtcdEntry {
                kind: index,
                ..EtcdEntry::default()
            }
            .encode_to_vec(),
        )
    };
    let high = u64::MAX - 2;
    // A snapshot counts only if it is committed. These fields are the term and the commit index.
    let hard_state = EtcdEntry {
        kind: 2,
        index: high,
        ..EtcdEntry::default()
    };
    let committed = (HARD_STATE, hard_state.encode_to_vec());
    let logs = [
        vec![entry(2, 1), entry(3, 1), entry(3, 2)],
        vec![snapshot(high)],
        vec![snapshot(high), committed, entry(high + 1, 2)],
    ];
    let seed = |records: Vec<(u64, Vec<u8>)>| {
        let mut file = Vec::new();
        let mut log = EtcdLog::default();
        log.start.index = 1;
        log.hard_state.commit = 1;
        write_etcd_log(&log, &Default::default(), &mut file).unwrap();
        records
            .into_iter()
            .for_each(|(kind, data)| push(&mut file, &Record { kind, crc: 0, data }));
        [&[1], &*file, &[0; 64]].concat()
    };
    logs.map(seed).into()
}

pub(crate) fn check(input: &[u8]) -> bool {
    let Some((&applied, file)) = input.split_first() else {
        return false;
    };
    read(file, applied.into()) | read(&repaired(file), applied.into())
}

fn read(file: &[u8], applied: u64) -> bool {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join(FIRST_FILE), file).unwrap();
    let Ok(log) = read_etcd_log(dir.path(), applied) else {
        return false;
    };
    assert!(
        log.entries
            .windows(2)
            .all(|pair| pair[0].index.checked_add(1) == Some(pair[1].index)),
        "entries have no gaps"
    );
    if let Some(first) = log.entries.first() {
        assert!(first.index > applied, "applied entries are left out");
        assert!(
            first.index - 1 <= applied.max(log.snapshot.index),
            "the entries continue the database"
        );
    }
    true
}

/// Corrects the checksums up to the first frame that cannot be decoded. The rest stays as it is.
fn repaired(mut rest: &[u8]) -> Vec<u8> {
    let mut file = Vec::new();
    let mut crc = 0;
    while let Some(mut record) = take_record(&mut rest) {
        if record.kind != CRC {
            crc = crc32c::crc32c_append(crc, &record.data);
        }
        record.crc = crc;
        push(&mut file, &record);
    }
    [&file, rest].concat()
}

fn take_record(file: &mut &[u8]) -> Option<Record> {
    let (header, rest) = file.split_first_chunk()?;
    let length = (u64::from_le_bytes(*header) << 8 >> 8) as usize;
    let (padded, rest) = rest
        .split_at_checked(length.next_multiple_of(8))
        .filter(|_| length > 0)?;
    let record = Record::decode(&padded[..length]).ok()?;
    *file = rest;
    Some(record)
}

fn push(file: &mut Vec<u8>, record: &Record) {
    let record = record.encode_to_vec();
    let padding = record.len().next_multiple_of(8) - record.len();
    let mut header = (record.len() as u64).to_le_bytes();
    header[7] = if padding == 0 {
        0
    } else {
        0x80 | padding as u8
    };
    file.extend([&header, &*record, &[0; 8][..padding]].concat());
}
