//! Reads the write-ahead log of a stopped etcd member. [`new_member`] writes the first files for a
//! new member.
//!
//! ```text
//! file      <sequence>-<first index>.wal, both in 16 hexadecimal digits
//! frame     length(8) record padding          bits 0 to 55: record length; top byte: 0x80 + bytes of padding
//! record    1 type, 2 crc, 3 data             the CRC-32C continues over the data of all records
//! ```
//!
//! A length of 0 ends a file. The last file may end with a record that was never completed.
//!
//! Source: etcd 3.7, `server/storage/wal/encoder.go`. Logs of etcd 3.4 and later can be read.

pub mod new_member;

use std::{
    fs,
    io::{self, Read},
    path::{Path, PathBuf},
};

use bytes::Bytes;
use prost::{
    Message,
    encoding::{DecodeContext, decode_key},
};

/// Disks write at least this much at once. If a part of a record was never written, one of these
/// sectors has zeros only.
const SECTOR_BYTES: usize = 512;
const LENGTH_BYTES: usize = 8;

/// Why a log cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum EtcdLogError {
    #[error("{path}: {source}")]
    Io { path: String, source: io::Error },
    #[error("write-ahead log {path} has no files")]
    Empty { path: String },
    #[error("write-ahead log {path} lacks the file with number {number:x}")]
    MissingFile { path: String, number: u64 },
    #[error("write-ahead log {path} is damaged at byte {at}: {detail}")]
    Damaged { path: String, at: usize, detail: String },
    #[error("write-ahead log {path} begins with entry {found}, and the database ends with entry {applied}")]
    Gap { path: String, found: u64, applied: u64 },
    #[error(
        "write-ahead log {path} is damaged: it ends with entry {last}, but the database has entry {applied}; use another member"
    )]
    TooShort { path: String, last: u64, applied: u64 },
}

type Result<T> = std::result::Result<T, EtcdLogError>;

/// The part of a log that follows a given index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdLog {
    /// The entries after the requested index, in order and without gaps.
    pub entries: Vec<EtcdEntry>,
    /// Index of the last entry or snapshot.
    pub last: u64,
    /// Index of the last snapshot that the member has taken or received.
    pub snapshot: u64,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub struct EtcdEntry {
    /// 0 for a request, otherwise a change of membership.
    #[prost(uint64, tag = "1")]
    pub kind: u64,
    #[prost(uint64, tag = "2")]
    pub term: u64,
    #[prost(uint64, tag = "3")]
    pub index: u64,
    #[prost(bytes = "bytes", tag = "4")]
    pub data: Bytes,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Record {
    #[prost(uint64, tag = "1")]
    kind: u64,
    #[prost(uint32, tag = "2")]
    crc: u32,
    #[prost(bytes = "bytes", tag = "3")]
    data: Bytes,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct SnapshotRecord {
    #[prost(uint64, tag = "1")]
    index: u64,
    #[prost(uint64, tag = "2")]
    term: u64,
    /// The encoded list of voters.
    #[prost(bytes = "vec", tag = "3")]
    configuration: Vec<u8>,
}

const METADATA: u64 = 1;
const ENTRY: u64 = 2;
const HARD_STATE: u64 = 3;
const CRC: u64 = 4;
const SNAPSHOT: u64 = 5;

/// Reads the whole log in `dir`, and returns the entries after index `applied`. Fails if a file or
/// an entry is missing or damaged, but ignores an unfinished last record.
pub fn read_etcd_log(dir: &Path, applied: u64) -> Result<EtcdLog> {
    let files = files(dir)?;
    let mut reading = Reading { applied, crc: None, log: EtcdLog::default() };
    for (position, path) in files.iter().enumerate() {
        let mut bytes = Vec::new();
        let read = fs::File::open(path).and_then(|mut file| file.read_to_end(&mut bytes));
        read.map_err(|source| EtcdLogError::Io { path: path.display().to_string(), source })?;
        let damaged = |(at, detail)| EtcdLogError::Damaged { path: path.display().to_string(), at, detail };
        reading.file(&bytes.into(), position + 1 == files.len()).map_err(damaged)?;
    }
    let path = || dir.display().to_string();
    let applied = applied.max(reading.log.snapshot);
    match reading.log.entries.first() {
        Some(first) if first.index - 1 > applied => Err(EtcdLogError::Gap { path: path(), found: first.index, applied }),
        None if reading.log.last < applied => Err(EtcdLogError::TooShort { path: path(), last: reading.log.last, applied }),
        _ => Ok(reading.log),
    }
}

/// Returns the files of a log in order.
fn files(dir: &Path) -> Result<Vec<PathBuf>> {
    let io = |source| EtcdLogError::Io { path: dir.display().to_string(), source };
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).map_err(io)? {
        let path = entry.map_err(io)?.path();
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let number = name.strip_suffix(".wal").and_then(|name| u64::from_str_radix(name.split('-').next()?, 16).ok());
        found.extend(number.map(|number| (number, path)));
    }
    found.sort();
    let path = || dir.display().to_string();
    let first = found.first().ok_or_else(|| EtcdLogError::Empty { path: path() })?.0;
    for ((number, _), expected) in found.iter().zip(first..) {
        if *number != expected {
            return Err(EtcdLogError::MissingFile { path: path(), number: expected });
        }
    }
    Ok(found.into_iter().map(|(_, path)| path).collect())
}

/// Checks that the records of a file really end at `end`. If two consecutive records with matching
/// checksums follow, the apparent end is damage.
fn check_end(bytes: &Bytes, end: usize) -> std::result::Result<(), (usize, String)> {
    let record_at = |at: usize| {
        let length = u64::from_le_bytes(*bytes.get(at..)?.first_chunk()?) << 8 >> 8;
        let data = bytes[at + LENGTH_BYTES..].get(..usize::try_from(length).ok().filter(|length| *length > 0)?)?;
        let record = Record::decode(bytes.slice_ref(data)).ok().filter(|record| !record.data.is_empty())?;
        Some((record, (at + LENGTH_BYTES + data.len()).next_multiple_of(LENGTH_BYTES)))
    };
    let continues =
        (end.next_multiple_of(LENGTH_BYTES)..bytes.len()).step_by(LENGTH_BYTES).filter_map(record_at).any(|(first, next)| {
            record_at(next).is_some_and(|(second, _)| second.crc == crc32c::crc32c_append(first.crc, &second.data))
        });
    if continues { Err((end, "intact records follow a damaged one".to_owned())) } else { Ok(()) }
}

/// A log that is being read.
struct Reading {
    applied: u64,
    /// The CRC over the data of all records so far. Earlier files may be deleted, so the first
    /// record gives its start.
    crc: Option<u32>,
    log: EtcdLog,
}

impl Reading {
    /// Reads one file. An error has the position and the reason.
    fn file(&mut self, bytes: &Bytes, is_last: bool) -> std::result::Result<(), (usize, String)> {
        let mut at = 0;
        while let Some(length) = bytes.get(at..at + LENGTH_BYTES) {
            let length = u64::from_le_bytes(length.try_into().expect("eight bytes"));
            if length == 0 {
                return check_end(bytes, at);
            }
            let padding = if length >> 63 == 1 { (length >> 56 & 7) as usize } else { 0 };
            let begin = at + LENGTH_BYTES;
            let end = usize::try_from(length << 8 >> 8).ok().and_then(|length| begin.checked_add(length));
            let end = end.filter(|end| *end <= bytes.len());
            if let Err(detail) = end.ok_or_else(|| "a record is longer than the file".to_owned()).and_then(|end| {
                let record = Record::decode(bytes.slice(begin..end)).map_err(|_| "a record cannot be decoded".to_owned())?;
                self.record(&record)
            }) {
                if self.is_complete_record(&bytes[begin..]) {
                    return Err((at, "the length of a record is wrong".to_owned()));
                }
                return if is_last && is_unfinished(bytes, begin, end) { check_end(bytes, at) } else { Err((at, detail)) };
            }
            at = end.expect("checked above") + padding;
        }
        Ok(())
    }

    /// Whether the bytes begin with the next record, whatever length its frame has.
    fn is_complete_record(&self, mut bytes: &[u8]) -> bool {
        let mut record = Record::default();
        while record.data.is_empty() {
            let field = decode_key(&mut bytes)
                .and_then(|(tag, kind)| record.merge_field(tag, kind, &mut bytes, DecodeContext::default()));
            if field.is_err() {
                return false;
            }
        }
        record.crc == crc32c::crc32c_append(self.crc.unwrap_or(0), &record.data)
    }

    fn record(&mut self, record: &Record) -> std::result::Result<(), String> {
        let wrong_crc = || Err("a record has a wrong checksum".to_owned());
        if record.kind == CRC {
            if self.crc.is_some_and(|crc| crc != record.crc) {
                return wrong_crc();
            }
            self.crc = Some(record.crc);
            return Ok(());
        }
        let crc = crc32c::crc32c_append(self.crc.unwrap_or(0), &record.data);
        if crc != record.crc {
            return wrong_crc();
        }
        self.crc = Some(crc);
        let malformed = |_| format!("a record of type {} is malformed", record.kind);
        match record.kind {
            ENTRY => {
                let entry = EtcdEntry::decode(record.data.clone()).map_err(malformed)?;
                self.log.last = entry.index;
                // An entry replaces all earlier ones with its index or a higher one.
                self.log.entries.truncate(self.log.entries.partition_point(|kept| kept.index < entry.index));
                if entry.index > self.applied {
                    if self.log.entries.last().is_some_and(|last| last.index + 1 != entry.index) {
                        return Err(format!("entry {} is missing", entry.index - 1));
                    }
                    self.log.entries.push(entry);
                }
            }
            SNAPSHOT => {
                self.log.snapshot = SnapshotRecord::decode(record.data.clone()).map_err(malformed)?.index;
                self.log.last = self.log.last.max(self.log.snapshot);
                // The leader has sent a newer database. It replaces all entries so far.
                if self.log.snapshot > self.applied {
                    self.log.entries.clear();
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// Whether a record was never written completely. Source: etcd 3.7,
/// `server/storage/wal/decoder.go`.
fn is_unfinished(bytes: &[u8], begin: usize, end: Option<usize>) -> bool {
    let mut at = begin;
    let end = end.unwrap_or(bytes.len());
    while at < end {
        let next = ((at / SECTOR_BYTES + 1) * SECTOR_BYTES).min(end);
        if bytes[at..next].iter().all(|byte| *byte == 0) {
            return true;
        }
        at = next;
    }
    // The file ends inside the record's length.
    begin >= end
}

#[cfg(test)]
mod tests {
    use super::{
        new_member::{FIRST_FILE, first_etcd_log, push},
        *,
    };

    fn entry(index: u64, term: u64, size: usize) -> Vec<u8> {
        EtcdEntry { kind: 0, term, index, data: vec![7; size].into() }.encode_to_vec()
    }

    fn sample() -> Vec<u8> {
        let (mut file, mut crc) = (Vec::new(), 0);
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

    fn read(bytes: Vec<u8>, applied: u64, is_last: bool) -> std::result::Result<EtcdLog, (usize, String)> {
        let mut reading = Reading { applied, crc: None, log: EtcdLog::default() };
        reading.file(&bytes.into(), is_last)?;
        Ok(reading.log)
    }

    #[test]
    fn later_entries_replace_earlier_ones() {
        let log = read(sample(), 4, true).unwrap();
        assert_eq!(log.entries.iter().map(|entry| (entry.index, entry.term)).collect::<Vec<_>>(), [(5, 1), (6, 1), (7, 2)]);
        assert_eq!(log.last, 7);
    }

    #[test]
    fn received_database_replaces_earlier_entries() {
        let mut file = sample();
        let mut crc = read_crc(&file);
        push(&mut file, &mut crc, SNAPSHOT, SnapshotRecord { index: 20, ..Default::default() }.encode_to_vec());
        push(&mut file, &mut crc, ENTRY, entry(21, 3, 10));
        let log = read(file.clone(), 4, true).unwrap();
        assert_eq!((log.snapshot, log.entries.len(), log.entries[0].index), (20, 1, 21));
        // A database that has these entries already.
        assert_eq!(read(file, 21, true).unwrap().entries, []);
    }

    #[test]
    fn highest_snapshot_index_does_not_overflow() {
        let (mut file, mut crc) = (Vec::new(), 0);
        push(&mut file, &mut crc, SNAPSHOT, SnapshotRecord { index: u64::MAX, ..Default::default() }.encode_to_vec());
        push(&mut file, &mut crc, ENTRY, entry(1, 1, 10));
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(FIRST_FILE), file).unwrap();
        assert_eq!(read_etcd_log(dir.path(), 0).unwrap().snapshot, u64::MAX);
    }

    #[test]
    fn first_file_ends_with_a_snapshot() {
        let members = [(5, b"{}".to_vec()), (7, b"{}".to_vec())];
        let log = read(first_etcd_log(7, 9, &members), 0, false).unwrap();
        assert_eq!((log.last, log.snapshot), (2, 2));
    }

    #[test]
    fn damage_is_not_taken_for_the_end_of_the_log() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(FIRST_FILE), sample()).unwrap();
        assert!(matches!(read_etcd_log(dir.path(), 8), Err(EtcdLogError::TooShort { last: 7, .. })));
        // The first entry now seems to reach into the reserved space.
        let mut file = sample();
        file.resize(1 << 17, 0);
        file[34] ^= 1;
        assert_eq!(read(file, 0, true).unwrap_err(), (32, "the length of a record is wrong".to_owned()));
        let mut file = sample();
        file[SECTOR_BYTES..2 * SECTOR_BYTES].fill(0);
        assert_eq!(read(file, 0, true).unwrap_err().1, "intact records follow a damaged one");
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
        let mut reading = Reading { applied: 0, crc: None, log: EtcdLog::default() };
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
}
