//! Reads the write-ahead log of a stopped etcd member. [`write`](mod@write) creates one, and
//! [`snapshot`] has the `.snap` files that belong to it.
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

pub mod snapshot;
pub mod write;

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use prost::{
    Message,
    encoding::{DecodeContext, decode_key},
};
use quorate_raft::{HardState, LogPoint};

/// Disks write at least this much at once. If a part of a record was never written, one of these
/// sectors has zeros only.
const SECTOR_BYTES: usize = 512;
const LENGTH_BYTES: usize = 8;
/// The bits of a frame's first word that are the length of its record.
const LENGTH_MASK: u64 = (1 << 56) - 1;

/// What an operator can do about a damaged log.
const REMEDY: &str = "replace this member, or import another one";

/// Why a log cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum EtcdLogError {
    #[error("{path}: {source}")]
    Io { path: String, source: io::Error },
    #[error("write-ahead log {path} has no files")]
    Empty { path: String },
    #[error("write-ahead log {path} lacks the file with number {number:x}; {REMEDY}")]
    MissingFile { path: String, number: u64 },
    #[error("write-ahead log {path} is damaged at byte {at}: {detail}; {REMEDY}")]
    Damaged {
        path: String,
        at: usize,
        detail: String,
    },
    #[error("write-ahead log {path} lacks the entries between {applied} and {found}; {REMEDY}")]
    Gap {
        path: String,
        found: u64,
        applied: u64,
    },
    #[error(
        "write-ahead log {path} is damaged: it ends with entry {last}, but the member has had entry {applied}; {REMEDY}"
    )]
    TooShort {
        path: String,
        last: u64,
        applied: u64,
    },
}

type Result<T> = std::result::Result<T, EtcdLogError>;

/// What a log adds to a database.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdLog {
    pub member_id: u64,
    pub cluster_id: u64,
    pub hard_state: HardState,
    /// The last snapshot that the member has taken or received.
    pub snapshot: LogPoint,
    /// The last entry of the database, or the snapshot if that is newer.
    pub start: LogPoint,
    /// The entries after `start`, in order and without gaps.
    pub entries: Vec<EtcdEntry>,
    /// The changes of members and the v2 requests after `snapshot`, up to `start`. etcd 3.4 and 3.5
    /// apply them again at each start.
    pub replayed: Vec<EtcdEntry>,
}

/// An entry of etcd's Raft log.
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

impl EtcdEntry {
    /// The kind of an entry with a request.
    pub const REQUEST: u64 = 0;
    /// The kind of an entry that changes the membership.
    pub const CONF_CHANGE: u64 = 1;

    fn may_change_v2_store(&self) -> bool {
        /// The request by which Quorate and etcd 3.6 publish their name. etcd 3.5 sends a v2
        /// request instead.
        #[derive(Message)]
        struct Attributes {
            #[prost(message, optional, tag = "1301")]
            set: Option<()>,
        }
        let sets_attributes =
            || Attributes::decode(&self.data[..]).is_ok_and(|request| request.set.is_some());
        let is_v2_request = self.data.first() == Some(&V2_REQUEST);
        self.kind != Self::REQUEST || is_v2_request || sets_attributes()
    }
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

#[derive(Clone, Copy, PartialEq, Eq, Message)]
struct HardStateRecord {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    vote: u64,
    #[prost(uint64, tag = "3")]
    commit: u64,
}

/// The ids of the member and its cluster.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
struct Metadata {
    #[prost(uint64, tag = "1")]
    member_id: u64,
    #[prost(uint64, tag = "2")]
    cluster_id: u64,
}

/// The first byte of a v2 request, which begins with its id. No other request does.
const V2_REQUEST: u8 = 0x08;

const METADATA: u64 = 1;
const ENTRY: u64 = 2;
const HARD_STATE: u64 = 3;
const CRC: u64 = 4;
const SNAPSHOT: u64 = 5;

/// Reads the whole log in `dir`, for a database that ends with entry `applied`. Fails if a file or
/// an entry is missing or damaged, but ignores an unfinished last record.
pub fn read_etcd_log(dir: &Path, applied: u64) -> Result<EtcdLog> {
    let files = files(dir)?;
    let mut reading = Reading {
        applied,
        ..Reading::default()
    };
    for (position, path) in files.iter().enumerate() {
        let bytes = fs::read(path).map_err(|source| EtcdLogError::Io {
            path: path.display().to_string(),
            source,
        })?;
        let damaged = |(at, detail)| EtcdLogError::Damaged {
            path: path.display().to_string(),
            at,
            detail,
        };
        reading
            .file(&bytes.into(), position + 1 == files.len())
            .map_err(damaged)?;
    }
    reading.finish(dir.display().to_string())
}

/// Returns the files of a log in order.
fn files(dir: &Path) -> Result<Vec<PathBuf>> {
    let io = |source| EtcdLogError::Io {
        path: dir.display().to_string(),
        source,
    };
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).map_err(io)? {
        let path = entry.map_err(io)?.path();
        let name = path
            .file_name()
            .and_then(|name| name.to_str())
            .unwrap_or_default();
        let number = name
            .strip_suffix(".wal")
            .and_then(|name| u64::from_str_radix(name.split('-').next()?, 16).ok());
        found.extend(number.map(|number| (number, path)));
    }
    found.sort();
    let path = || dir.display().to_string();
    let first = found
        .first()
        .ok_or_else(|| EtcdLogError::Empty { path: path() })?
        .0;
    for ((number, _), expected) in found.iter().zip(first..) {
        if *number != expected {
            return Err(EtcdLogError::MissingFile {
                path: path(),
                number: expected,
            });
        }
    }
    Ok(found.into_iter().map(|(_, path)| path).collect())
}

/// Checks that the records of a file really end at `end`. If two consecutive records with matching
/// checksums follow, the apparent end is damage.
fn check_end(bytes: &Bytes, end: usize) -> std::result::Result<(), (usize, String)> {
    let record_at = |at: usize| {
        let length = u64::from_le_bytes(*bytes.get(at..)?.first_chunk()?) & LENGTH_MASK;
        let data = bytes[at + LENGTH_BYTES..]
            .get(..usize::try_from(length).ok().filter(|length| *length > 0)?)?;
        let record = Record::decode(bytes.slice_ref(data))
            .ok()
            .filter(|record| !record.data.is_empty())?;
        Some((
            record,
            (at + LENGTH_BYTES + data.len()).next_multiple_of(LENGTH_BYTES),
        ))
    };
    let continues = (end.next_multiple_of(LENGTH_BYTES)..bytes.len())
        .step_by(LENGTH_BYTES)
        .filter_map(record_at)
        .any(|(first, next)| {
            record_at(next).is_some_and(|(second, _)| {
                second.crc == crc32c::crc32c_append(first.crc, &second.data)
            })
        });
    if continues {
        Err((end, "intact records follow a damaged one".to_owned()))
    } else {
        Ok(())
    }
}

/// A log that is being read.
#[derive(Default)]
struct Reading {
    applied: u64,
    /// The CRC over the data of all records so far. Earlier files may be deleted, so the first
    /// record gives its start.
    crc: Option<u32>,
    /// Index of the last entry.
    last: u64,
    snapshots: Vec<LogPoint>,
    /// Its entries begin with `applied`, and have gaps where the member has received a snapshot.
    log: EtcdLog,
}

impl Reading {
    /// Finds where the log continues the database, and checks that no entry is missing from there
    /// on.
    fn finish(self, path: String) -> Result<EtcdLog> {
        let Self {
            applied,
            last,
            snapshots,
            mut log,
            ..
        } = self;
        // etcd ignores a snapshot whose hard state it has not written any more.
        log.snapshot = snapshots
            .into_iter()
            .rfind(|snapshot| snapshot.index <= log.hard_state.commit)
            .unwrap_or_default();
        log.start = match log.entries.first() {
            _ if log.snapshot.index >= applied => log.snapshot,
            Some(first) if first.index == applied => LogPoint {
                index: applied,
                term: first.term,
            },
            Some(first) => {
                return Err(EtcdLogError::Gap {
                    path,
                    found: first.index,
                    applied,
                });
            }
            None => {
                return Err(EtcdLogError::TooShort {
                    path,
                    last,
                    applied,
                });
            }
        };
        log.entries.retain(|entry| entry.index > log.start.index);
        log.replayed
            .retain(|entry| entry.index > log.snapshot.index);
        let mut before = log.start.index;
        for entry in &log.entries {
            if entry.index - 1 != before {
                return Err(EtcdLogError::Gap {
                    path,
                    found: entry.index,
                    applied: before,
                });
            }
            before = entry.index;
        }
        if log.hard_state.commit > before {
            return Err(EtcdLogError::TooShort {
                path,
                last: before,
                applied: log.hard_state.commit,
            });
        }
        Ok(log)
    }

    /// Reads one file. An error has the position and the reason.
    fn file(&mut self, bytes: &Bytes, is_last: bool) -> std::result::Result<(), (usize, String)> {
        let mut at = 0;
        while let Some(length) = bytes.get(at..at + LENGTH_BYTES) {
            let length = u64::from_le_bytes(length.try_into().expect("eight bytes"));
            if length == 0 {
                return check_end(bytes, at);
            }
            let [top_byte, ..] = length.to_be_bytes();
            let is_padded = top_byte & 0x80 != 0;
            let padding = if is_padded {
                usize::from(top_byte & 7)
            } else {
                0
            };
            let begin = at + LENGTH_BYTES;
            let end = usize::try_from(length & LENGTH_MASK)
                .ok()
                .and_then(|length| begin.checked_add(length));
            let end = end.filter(|end| *end <= bytes.len());
            let added = match end.map(|end| Record::decode(bytes.slice(begin..end))) {
                None => Err("a record is longer than the file".to_owned()),
                Some(Err(_)) => Err("a record cannot be decoded".to_owned()),
                Some(Ok(record)) => self.record(&record),
            };
            if let Err(detail) = added {
                if self.is_complete_record(&bytes[begin..]) {
                    return Err((at, "the length of a record is wrong".to_owned()));
                }
                return if is_last && is_unfinished(bytes, begin, end) {
                    check_end(bytes, at)
                } else {
                    Err((at, detail))
                };
            }
            at = end.expect("checked above") + padding;
        }
        Ok(())
    }

    /// Whether the bytes begin with the next record, whatever length its frame has.
    fn is_complete_record(&self, mut bytes: &[u8]) -> bool {
        let mut record = Record::default();
        while record.data.is_empty() {
            let field = decode_key(&mut bytes).and_then(|(tag, kind)| {
                record.merge_field(tag, kind, &mut bytes, DecodeContext::default())
            });
            if field.is_err() {
                return false;
            }
        }
        record.crc == crc32c::crc32c_append(self.crc.unwrap_or(0), &record.data)
    }

    /// Verifies the checksum of the next record, and adds its content to the log.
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
            METADATA => {
                let ids = Metadata::decode(record.data.clone()).map_err(malformed)?;
                self.log.member_id = ids.member_id;
                self.log.cluster_id = ids.cluster_id;
            }
            HARD_STATE => {
                let HardStateRecord { term, vote, commit } =
                    Message::decode(record.data.clone()).map_err(malformed)?;
                self.log.hard_state = HardState { term, vote, commit };
            }
            ENTRY => {
                let entry = EtcdEntry::decode(record.data.clone()).map_err(malformed)?;
                self.add_entry(&entry);
            }
            SNAPSHOT => {
                let SnapshotRecord { index, term, .. } =
                    Message::decode(record.data.clone()).map_err(malformed)?;
                self.snapshots.push(LogPoint { index, term });
                // A received snapshot replaces the entries of a lost leader, also those after it.
                if self
                    .log
                    .entries
                    .iter()
                    .any(|entry| entry.index == index && entry.term != term)
                {
                    self.log.entries.retain(|entry| entry.index < index);
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Keeps an entry if the database lacks it, or if etcd would apply it again.
    fn add_entry(&mut self, entry: &EtcdEntry) {
        self.last = entry.index;
        // An entry replaces all earlier ones with its index or a higher one.
        for kept in [&mut self.log.entries, &mut self.log.replayed] {
            kept.truncate(kept.partition_point(|kept| kept.index < entry.index));
        }
        // The data is copied, because a slice would keep the whole file in memory.
        let copy = || EtcdEntry {
            data: Bytes::copy_from_slice(&entry.data),
            ..*entry
        };
        if entry.index >= self.applied {
            self.log.entries.push(copy());
        }
        if entry.index <= self.applied && entry.may_change_v2_store() {
            self.log.replayed.push(copy());
        }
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
        write::{FIRST_FILE, push, write_etcd_log},
        *,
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

    fn read(
        bytes: Vec<u8>,
        applied: u64,
        is_last: bool,
    ) -> std::result::Result<EtcdLog, (usize, String)> {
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
}
