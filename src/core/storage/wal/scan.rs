//! Reads all records of a log, and decides what can be used. No file is changed.
//!
//! Each record is synced before the next one is written. So only the last one can be unfinished,
//! and it was never acknowledged. A record is known to have been synced if a later head or a later
//! segment follows it, or if a [mark](super::mark) counts it. Its loss is damage.
//!
//! Each record has the whole state of the log. So the scan continues behind damage with a new
//! [`Extent`]. The damage costs nothing if the last extent has all entries that the state file
//! lacks.

use std::{collections::BTreeMap, fs::File, io, path::Path, sync::Arc};

use quorate_raft::{LogFault, LogPoint, LogState};

use super::{
    appender::Tail,
    extent::Extent,
    format::{HEAD_BYTES, HEADER_BYTES, Header, Place},
    log::{LogFiles, SegmentLog},
    mark::Mark,
    segment::{SegmentReader, io_fault, list_segments, lock_directory, segment_path},
};
use crate::data_dir::{LogOwner, paths::LogPaths};

/// The records of a log. Its directory is locked until this, or the log that it opens, is dropped.
pub struct LogScan {
    files: LogFiles,
    records: Records,
    /// The higher of the two marks.
    mark: Mark,
}

/// What a scan has found so far.
#[derive(Default)]
struct Records {
    /// The extents before the last gap, oldest first.
    earlier: Vec<Extent>,
    last: Extent,
    /// Describes the gap before `last`.
    gap: String,
    /// Describes the first damage that an intact record follows.
    passed_damage: Option<String>,
    /// The first invalid bytes after the last intact record.
    broken: Option<Broken>,
    /// The newest valid head, even if its blocks are damaged.
    newest_head: Mark,
    /// The first failed read.
    read_failure: Option<LogFault>,
    tail: Tail,
}

struct Broken {
    text: String,
    /// Whether the position is one at which a crash can leave an unfinished record.
    may_be_unfinished: bool,
}

impl LogScan {
    /// Reads the log of `owner`. Without an owner, the first valid header decides whose log it is.
    ///
    /// # Errors
    /// [`LogFault::Foreign`] if any segment belongs to another log or version.
    /// [`LogFault::Corrupt`] if there is no segment, or the owner cannot be found. [`LogFault::Io`]
    /// if a file cannot be opened, or another process has the log open.
    pub fn read(paths: &LogPaths, owner: Option<LogOwner>) -> Result<Self, LogFault> {
        let directory = &paths.directory;
        let lock = lock_directory(directory)?;
        let mut segments = BTreeMap::new();
        for number in list_segments(directory)? {
            let path = segment_path(directory, number);
            let file = File::open(&path).map_err(io_fault(&path))?;
            segments.insert(number, Arc::new(file));
        }
        let owner = check_headers(directory, &segments, owner)?;
        let mark = Mark::read(&paths.mark(), owner.log_id)?;
        let synced_mark = Mark::read(&paths.synced_mark(), owner.log_id)?;

        let mut records = Records::default();
        for (&segment, file) in &segments {
            let path = segment_path(directory, segment);
            let start = Place {
                log_id: owner.log_id,
                segment,
                offset: 0,
            };
            if let Err(error) = records.read_segment(&path, file, start) {
                records.read_failure.get_or_insert(io_fault(&path)(error));
            }
        }
        let mark = mark.max(synced_mark);
        let mut tail = records.tail.clone();
        if mark.sequence >= records.last.sequence {
            tail.unconfirmed_from = None;
        }
        let files = LogFiles {
            paths: paths.clone(),
            owner,
            segments,
            tail,
            lock,
        };
        Ok(Self {
            files,
            records,
            mark,
        })
    }

    /// The owner that the segments name.
    pub fn owner(&self) -> LogOwner {
        self.files.owner
    }

    /// Checks that the mark in the data directory, if it has one, was written for this log.
    ///
    /// # Errors
    /// [`LogFault::Foreign`] if it was not, or is damaged. [`LogFault::Io`] if it cannot be read.
    pub fn check_owner_by_mark(&self) -> Result<(), LogFault> {
        let LogFiles { paths, owner, .. } = &self.files;
        let path = paths.synced_mark();
        let has_mark = path.metadata().is_ok_and(|found| found.len() > 0);
        if has_mark && Mark::read(&path, owner.log_id)? == Mark::default() {
            return Err(LogFault::Foreign {
                place: paths.directory.display().to_string(),
                detail: format!("{} was written for another log", path.display()),
            });
        }
        Ok(())
    }

    /// The state of the log after its last intact record.
    pub fn state(&self) -> LogState {
        self.records.last.state
    }

    /// The index of the last entry that the log is known to have had, even if that is lost.
    pub fn known_index(&self) -> u64 {
        self.mark.max(self.records.newest_head).last_index
    }

    /// Whether the log has all entries after a state that ends at `applied`.
    pub fn continues(&self, applied: LogPoint) -> bool {
        self.check_end().is_ok() && self.records.last.continues(applied)
    }

    /// The index of the last entry that [`Self::salvage`] would return for an empty state.
    pub fn last_from_beginning(&self) -> u64 {
        let mut extents = self.records.earlier.iter().chain([&self.records.last]);
        let whole = extents.rfind(|extent| extent.continues(LogPoint::default()));
        whole.map_or(0, |extent| extent.state.last.index)
    }

    /// Opens the log for reading, beside a state that ends at `applied`. The start of the log moves
    /// there if it has damage before that entry, or if it was cut behind that entry and still has
    /// what follows.
    ///
    /// # Errors
    /// [`LogFault::Corrupt`] if it lacks anything else that was synced. [`LogFault::Io`] if a read
    /// has failed.
    pub fn open(mut self, applied: LogPoint) -> Result<SegmentLog, LogFault> {
        self.check(applied)?;
        let extent = &mut self.records.last;
        let start = extent.state.start.index;
        let must_move = applied.index < start || !extent.has_all_after(start);
        if must_move && extent.continues(applied) {
            extent.state.start = applied;
        }
        if let Some(detail) = self.records.passed_damage {
            tracing::warn!(
                detail,
                "the raft log has damage that affects no entry that is still needed; check the disk"
            );
        }
        if let Some(Broken { text, .. }) = self.records.broken {
            tracing::info!(
                detail = text,
                "the member was stopped while it wrote to the raft log; the unfinished record \
                 was never acknowledged and is dropped"
            );
        }
        Ok(SegmentLog::read_only(self.files, self.records.last))
    }

    /// Checks whether [`Self::open`] would succeed, beside a state that ends at `applied`.
    ///
    /// # Errors
    /// [`LogFault::Corrupt`] if the log lacks synced records that are still needed, or its end is
    /// damaged. [`LogFault::Io`] if a read has failed.
    pub fn check(&self, applied: LogPoint) -> Result<(), LogFault> {
        self.check_end()?;
        let extent = &self.records.last;
        if extent.has_all_after(extent.state.start.index) || extent.continues(applied) {
            Ok(())
        } else {
            Err(self.corrupt(self.records.gap.clone()))
        }
    }

    /// Opens a damaged log for reading. It has the entries after a state that ends at `applied`, up
    /// to the next damage.
    pub fn salvage(self, applied: LogPoint) -> SegmentLog {
        let mut extents = self.records.earlier;
        extents.push(self.records.last);
        let usable = extents.into_iter().rfind(|it| it.continues(applied));
        let mut extent = usable.unwrap_or_else(|| {
            let mut empty = Extent::default();
            empty.state.last = applied;
            empty
        });
        extent.state.start = applied;
        SegmentLog::read_only(self.files, extent)
    }

    /// Checks that the last intact record is the last one that was synced.
    fn check_end(&self) -> Result<(), LogFault> {
        let records = &self.records;
        if let Some(failure) = &records.read_failure {
            return Err(failure.clone());
        }
        let before_newest_head = records.newest_head.sequence.saturating_sub(1);
        let synced = self.mark.sequence.max(before_newest_head);
        let lost = synced.saturating_sub(records.last.sequence);
        match &records.broken {
            Some(broken) if lost > 0 || !broken.may_be_unfinished => {
                Err(self.corrupt(broken.text.clone()))
            }
            None if lost > 0 => {
                let end = records.tail.end;
                let path = segment_path(&self.files.paths.directory, end.segment);
                Err(self.corrupt(format!(
                    "it ends at byte {} of {}, and lacks the last {lost} records that were \
                     synced, as a copy from an earlier time would",
                    end.offset,
                    path.display()
                )))
            }
            _ => Ok(()),
        }
    }

    fn corrupt(&self, detail: String) -> LogFault {
        LogFault::Corrupt {
            place: self.files.paths.directory.display().to_string(),
            detail,
        }
    }
}

impl Records {
    /// Adds the records of the next segment. `start` is the position of its first byte.
    fn read_segment(&mut self, path: &Path, file: &File, start: Place) -> io::Result<()> {
        let mut reader = SegmentReader::new(file)?;
        if let Some(broken) = &mut self.broken {
            broken.may_be_unfinished = false;
        }
        if let Header::Damaged = Header::decode(reader.bytes(0, HEADER_BYTES)?) {
            self.broken.get_or_insert_with(|| Broken {
                text: format!("{} has a damaged header", path.display()),
                may_be_unfinished: false,
            });
        }
        let mut next = start.after(HEADER_BYTES);
        self.tail = Tail {
            end: next,
            unconfirmed_from: None,
        };

        while let Some((at, head)) = reader.next_head(next)? {
            self.newest_head = self.newest_head.max(Mark::of(&head));
            let blocks = reader.blocks(at, &head)?;
            if at != next || blocks.is_none() {
                self.note_broken_record(path, next);
            }
            next = at.after(HEAD_BYTES + head.block_bytes as usize);
            let Some(blocks) = blocks else { continue };
            self.prepare_for(head.sequence, path, at);
            self.last.add(&head, blocks);
            self.tail = Tail {
                end: next,
                unconfirmed_from: Some(at.offset),
            };
        }
        let rest = reader.bytes(next.offset, HEAD_BYTES)?;
        if rest.iter().any(|byte| *byte != 0) {
            self.note_broken_record(path, next);
        }
        Ok(())
    }

    fn note_broken_record(&mut self, path: &Path, at: Place) {
        self.broken.get_or_insert_with(|| Broken {
            text: format!(
                "{} has a broken record at byte {}",
                path.display(),
                at.offset
            ),
            may_be_unfinished: true,
        });
    }

    /// Begins a new extent, unless the intact record at `at` follows the last one.
    fn prepare_for(&mut self, sequence: u64, path: &Path, at: Place) {
        let damage = self.broken.take().map(|broken| broken.text);
        if sequence != self.last.sequence + 1 {
            self.earlier.push(std::mem::take(&mut self.last));
            self.gap = damage.clone().unwrap_or_else(|| {
                let path = path.display();
                format!("records are missing before byte {} of {path}", at.offset)
            });
        }
        self.passed_damage = self.passed_damage.take().or(damage);
    }
}

/// Checks that no segment names another owner than the given one, or than the first that names
/// any. Returns that owner.
fn check_headers(
    directory: &Path,
    segments: &BTreeMap<u64, Arc<File>>,
    mut owner: Option<LogOwner>,
) -> Result<LogOwner, LogFault> {
    for (number, file) in segments {
        let path = segment_path(directory, *number);
        let read =
            |mut reader: SegmentReader<'_>| reader.bytes(0, HEADER_BYTES).map(Header::decode);
        let header = SegmentReader::new(file).and_then(read);
        let detail = match header.map_err(io_fault(&path))? {
            Header::Damaged => continue,
            Header::OtherVersion => "another version of quorate has written it".into(),
            Header::Of(found) => match *owner.get_or_insert(found) {
                own if own == found => continue,
                own => describe_other(found, own),
            },
        };
        return Err(LogFault::Foreign {
            place: path.display().to_string(),
            detail,
        });
    }
    let corrupt = || LogFault::Corrupt {
        place: directory.display().to_string(),
        detail: "it has no segment with a valid header".into(),
    };
    owner.filter(|_| !segments.is_empty()).ok_or_else(corrupt)
}

fn describe_other(found: LogOwner, own: LogOwner) -> String {
    let member = |owner: LogOwner| {
        format!(
            "member {:x} of cluster {:x}",
            owner.member_id, owner.cluster_id
        )
    };
    if member(found) == member(own) {
        format!(
            "it belongs to another data directory that also had {}",
            member(own)
        )
    } else {
        format!("it belongs to {}, not to {}", member(found), member(own))
    }
}
