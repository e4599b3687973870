//! Reads the files of a log, and tells an unfinished end from damage.

use std::{
    fs,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use prost::{
    Message,
    encoding::{DecodeContext, decode_key},
};
use quorate_raft::{HardState, LogPoint};

use super::{
    error::{EtcdLogError, Result},
    records::{
        CRC, ENTRY, EtcdEntry, EtcdLog, HARD_STATE, HardStateRecord, METADATA, Metadata, Record,
        SNAPSHOT, SnapshotRecord,
    },
};

/// Disks write at least this much at once. If a part of a record was never written, one of these
/// sectors has zeros only.
pub(super) const SECTOR_BYTES: usize = 512;
const LENGTH_BYTES: usize = 8;
/// The bits of a frame's first word that are the length of its record.
const LENGTH_MASK: u64 = (1 << 56) - 1;

/// Reads the whole log in `dir`, for a database that ends with entry `applied`. An unfinished last
/// record is ignored.
///
/// # Errors
/// - [`EtcdLogError::Empty`] or [`EtcdLogError::MissingFile`] if all files or one are missing.
/// - [`EtcdLogError::Gap`] or [`EtcdLogError::TooShort`] if entries are missing.
/// - [`EtcdLogError::Damaged`] if a record is damaged.
/// - [`EtcdLogError::Io`] if the directory or a file cannot be read.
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
pub(super) struct Reading {
    pub applied: u64,
    /// The CRC over the data of all records so far. Earlier files may be deleted, so the first
    /// record gives its start.
    pub crc: Option<u32>,
    /// Index of the last entry.
    pub last: u64,
    pub snapshots: Vec<LogPoint>,
    /// Its entries begin with `applied`, and have gaps where the member has received a snapshot.
    pub log: EtcdLog,
}

impl Reading {
    /// Finds where the log continues the database, and checks that no entry is missing from there
    /// on.
    pub(super) fn finish(self, path: String) -> Result<EtcdLog> {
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
    pub(super) fn file(
        &mut self,
        bytes: &Bytes,
        is_last: bool,
    ) -> std::result::Result<(), (usize, String)> {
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
