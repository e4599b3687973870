//! Tests that read whole, cut and damaged logs.

use std::fs;

use bytes::Bytes;
use prost::Message;
use quorate_raft::{HardState, LogPoint};

use super::{
    error::EtcdLogError,
    read::{Reading, SECTOR_BYTES, read_etcd_log},
    records::{
        CRC, ENTRY, EtcdEntry, EtcdLog, HARD_STATE, HardStateRecord, SNAPSHOT, SnapshotRecord,
    },
    write::{FIRST_FILE, push, write_etcd_log},
};

fn entry(index: u64, term: u64, size: usize) -> Vec<u8> {
    EtcdEntry {
        kind: 0,
        term,
        index,
        data: vec![7; size].into(),
    }
    .encode_to_vec()
}

fn sample() -> Vec<u8> {
    let mut file = Vec::new();
    let mut crc = 0;
    push(&mut file, &mut crc, CRC, Vec::new());
    push(&mut file, &mut crc, SNAPSHOT, Vec::new());
    for index in 1..=9 {
        push(&mut file, &mut crc, ENTRY, entry(index, 1, 300));
    }
    // A new leader replaces the last three.
    push(&mut file, &mut crc, ENTRY, entry(7, 2, 2000));
    push(&mut file, &mut crc, HARD_STATE, vec![8, 2]);
    file
}

fn read(bytes: Vec<u8>, applied: u64, is_last: bool) -> Result<EtcdLog, (usize, String)> {
    let mut reading = Reading {
        applied,
        ..Reading::default()
    };
    reading.file(&bytes.into(), is_last)?;
    reading
        .finish(String::new())
        .map_err(|error| (0, error.to_string()))
}

fn points(log: &EtcdLog) -> Vec<(u64, u64)> {
    [(log.start.index, log.start.term)]
        .into_iter()
        .chain(log.entries.iter().map(|entry| (entry.index, entry.term)))
        .collect()
}

/// The sample with a snapshot of term 3, and with a hard state that commits it.
fn with_snapshot(index: u64, is_committed: bool) -> Vec<u8> {
    let mut file = sample();
    let mut crc = read_crc(&file);
    push(
        &mut file,
        &mut crc,
        SNAPSHOT,
        SnapshotRecord {
            index,
            term: 3,
            ..Default::default()
        }
        .encode_to_vec(),
    );
    if is_committed {
        push(
            &mut file,
            &mut crc,
            HARD_STATE,
            HardStateRecord {
                term: 3,
                vote: 0,
                commit: index,
            }
            .encode_to_vec(),
        );
    }
    file
}

#[test]
fn later_entries_replace_earlier_ones() {
    assert_eq!(
        points(&read(sample(), 4, true).unwrap()),
        [(4, 1), (5, 1), (6, 1), (7, 2)]
    );
}

#[test]
fn received_database_replaces_earlier_entries() {
    let mut file = with_snapshot(20, true);
    let mut crc = read_crc(&file);
    push(&mut file, &mut crc, ENTRY, entry(21, 3, 10));
    assert_eq!(
        points(&read(file.clone(), 4, true).unwrap()),
        [(20, 3), (21, 3)]
    );
    assert_eq!(points(&read(file, 21, true).unwrap()), [(21, 3)]);
    for applied in [4, 6] {
        assert_eq!(
            points(&read(with_snapshot(6, true), applied, true).unwrap()),
            [(6, 3)],
            "entry 7 is of a lost leader"
        );
    }
}

#[test]
fn snapshot_without_its_hard_state_is_ignored() {
    assert_eq!(
        points(&read(with_snapshot(20, false), 6, true).unwrap()),
        [(6, 1), (7, 2)]
    );
}

#[test]
fn highest_snapshot_index_does_not_overflow() {
    assert_eq!(
        read(with_snapshot(u64::MAX, true), 0, true)
            .unwrap()
            .start
            .index,
        u64::MAX
    );
}

#[test]
fn written_log_reads_back() {
    let start = LogPoint { index: 4, term: 1 };
    let hard_state = HardState {
        term: 2,
        vote: 7,
        commit: 5,
    };
    let log = EtcdLog {
        member_id: 7,
        cluster_id: 9,
        hard_state,
        snapshot: start,
        ..read(sample(), 4, true).unwrap()
    };
    let mut file = Vec::new();
    write_etcd_log(&log, &Default::default(), &mut file).unwrap();
    assert_eq!(read(file, 4, false).unwrap(), log);
}

#[test]
fn damage_is_not_taken_for_the_end_of_the_log() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join(FIRST_FILE), sample()).unwrap();
    assert!(matches!(
        read_etcd_log(dir.path(), 8),
        Err(EtcdLogError::TooShort { last: 7, .. })
    ));
    // The first entry now seems to reach into the reserved space.
    let mut file = sample();
    file.resize(1 << 17, 0);
    file[34] ^= 1;
    assert_eq!(
        read(file, 0, true).unwrap_err(),
        (32, "the length of a record is wrong".to_owned())
    );
    let mut file = sample();
    file[SECTOR_BYTES..2 * SECTOR_BYTES].fill(0);
    assert_eq!(
        read(file, 0, true).unwrap_err().1,
        "intact records follow a damaged one"
    );
}

#[test]
fn unfinished_record_ends_the_last_file_only() {
    let mut file = sample();
    let whole = file.len();
    let mut crc = read_crc(&file);
    push(&mut file, &mut crc, ENTRY, entry(8, 2, 2000));
    // Reserved space follows. The disk has not written one sector.
    file.resize(file.len() + 4096, 0);
    let lost = (whole + 600) / SECTOR_BYTES * SECTOR_BYTES;
    file[lost..lost + SECTOR_BYTES].fill(0);
    assert_eq!(read(file.clone(), 0, true).unwrap().entries.len(), 7);
    assert_eq!(read(file.clone(), 0, false).unwrap_err().0, whole);
    file[lost..lost + SECTOR_BYTES].fill(9);
    assert!(read(file, 0, true).unwrap_err().1.contains("checksum"));
}

fn read_crc(file: &[u8]) -> u32 {
    let mut reading = Reading::default();
    reading.file(&Bytes::copy_from_slice(file), true).unwrap();
    reading.crc.unwrap()
}

#[test]
fn mangled_logs_never_panic() {
    quorate_testing::mangle::never_panics(&[sample()], |bytes| {
        let _ = read(bytes.to_vec(), 0, true);
        let _ = read(bytes.to_vec(), 3, false);
    });
}
