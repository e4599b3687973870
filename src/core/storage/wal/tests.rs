//! Tests of the log on a real file system. `tests/disk` cuts the power below it.

use std::{
    fs,
    ops::RangeInclusive,
    os::unix::fs::PermissionsExt,
    path::PathBuf,
    time::{Duration, Instant},
};

use quorate_raft::{HardState, LogEntry, LogFault, LogKind, LogPoint, LogStore, LogWrite};
use quorate_testing::MemoryLog;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use tempfile::TempDir;

use super::{
    format::HEADER_BYTES,
    segment::{list_segments, segment_path},
    *,
};
use crate::data_dir::{LogOwner, paths::LogPaths};

const OWNER: LogOwner = LogOwner {
    cluster_id: 0xc1,
    member_id: 0xa1,
    log_id: 7,
};
/// A segment takes about five records of [`append`].
const SMALL: LogSettings = LogSettings {
    segment_bytes: 1000,
    mark_delay: Duration::from_millis(10),
};
const EMPTY_STATE: LogPoint = LogPoint { index: 0, term: 0 };

/// The folders of a log.
struct Files {
    _root: TempDir,
    paths: LogPaths,
}

impl Files {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let paths = LogPaths::new(root.path(), None);
        fs::create_dir_all(&paths.directory).unwrap();
        Self { _root: root, paths }
    }

    /// Returns a closed log with one record for each of the entries from 1 to `last`.
    fn with_entries(last: u64, settings: LogSettings) -> Self {
        let files = Self::new();
        append(&files.create(settings), 1..=last);
        files
    }

    fn create(&self, settings: LogSettings) -> SegmentLog {
        SegmentLog::create(&self.paths, OWNER, settings).unwrap()
    }

    fn scan(&self) -> LogScan {
        LogScan::read(&self.paths, Some(OWNER)).unwrap()
    }

    fn open(&self, applied: LogPoint) -> Result<SegmentLog, LogFault> {
        LogScan::read(&self.paths, Some(OWNER))?.open(applied)
    }

    fn reopen(&self) -> SegmentLog {
        let scan = self.scan();
        let start = scan.state().start;
        scan.open(start).unwrap().writable(SMALL).unwrap()
    }

    fn segments(&self) -> Vec<PathBuf> {
        let directory = &self.paths.directory;
        let numbers = list_segments(directory).unwrap().into_iter();
        numbers.map(|it| segment_path(directory, it)).collect()
    }

    /// Returns the segment and the offset with the data of an entry of [`append`].
    fn find(&self, index: u64) -> Option<(PathBuf, usize)> {
        let in_segment = |path: PathBuf| {
            let at = memchr::memmem::find(&fs::read(&path).ok()?, &entry(index, 1).data)?;
            Some((path, at))
        };
        self.segments().into_iter().find_map(in_segment)
    }

    fn damage(&self, index: u64) {
        let (path, at) = self.find(index).unwrap();
        let mut bytes = fs::read(&path).unwrap();
        bytes[at] ^= 1;
        fs::write(path, bytes).unwrap();
    }

    fn remove_marks(&self) {
        fs::remove_file(self.paths.mark()).unwrap();
        fs::remove_file(self.paths.synced_mark()).unwrap();
    }
}

fn entry(index: u64, term: u64) -> LogEntry {
    LogEntry {
        index,
        term,
        kind: LogKind::Proposal,
        data: format!("<{index}/{term}>").repeat(15).into(),
        context: "context".into(),
    }
}

fn point(index: u64) -> LogPoint {
    LogPoint { index, term: 1 }
}

fn append(log: &SegmentLog, indexes: RangeInclusive<u64>) {
    for index in indexes {
        let write = LogWrite {
            entries: vec![entry(index, 1)],
            ..LogWrite::default()
        };
        log.write(&[write]).unwrap();
    }
}

fn cut(log: &SegmentLog, index: u64) {
    let write = LogWrite {
        cut: Some(point(index)),
        ..LogWrite::default()
    };
    log.write(&[write]).unwrap();
}

fn all_entries(log: &dyn LogStore) -> Vec<LogEntry> {
    let state = log.state().unwrap();
    if state.start.index == state.last.index {
        return Vec::new();
    }
    let all = log.entries(state.start.index + 1, state.last.index + 1, u64::MAX);
    all.unwrap()
}

fn assert_has(log: &SegmentLog, indexes: RangeInclusive<u64>) {
    let expected: Vec<_> = indexes.map(|index| entry(index, 1)).collect();
    assert_eq!(all_entries(log), expected);
}

fn damage_of(opened: Result<SegmentLog, LogFault>) -> String {
    let fault = opened.err().expect("a damaged log was accepted");
    assert!(fault.is_damage(), "{fault}");
    fault.to_string()
}

fn wait_until(what: &str, condition: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(120);
    while !condition() {
        assert!(Instant::now() < deadline, "{what}");
        std::thread::yield_now();
    }
}

/// Returns a write that appends, replaces, cuts or resets. Some entries are compressed or large.
fn random_write(model: &MemoryLog, random: &mut StdRng) -> LogWrite {
    let state = model.state().unwrap();
    let term = state.hard_state.term + u64::from(random.random_ratio(1, 4));
    let mut write = LogWrite {
        hard_state: Some(HardState {
            term,
            vote: random.random(),
            commit: state.start.index,
        }),
        ..LogWrite::default()
    };
    let some_index = random.random_range(state.start.index..=state.last.index);
    let mut first = state.last.index + 1;
    match random.random_range(0..12) {
        0 => {
            let index = some_index + random.random_range(0..3) * 20;
            write.reset = Some(LogPoint { index, term });
            first = index + 1;
        }
        1 | 2 => first = some_index + 1,
        3 | 4 => write.cut = Some(point(some_index)),
        _ => {}
    }
    for index in first..first + [0, 1, 3, 100][random.random_range(0..4)] {
        let mut entry = entry(index, term + (index - first) / 80);
        if random.random_ratio(1, 100) {
            entry.data = entry.data.repeat(1000).into();
        }
        write.entries.push(entry);
    }
    write
}

#[test]
fn log_equals_its_model_after_any_writes_and_restarts() {
    let random = &mut StdRng::seed_from_u64(1);
    let files = Files::new();
    let model = MemoryLog::default();
    let mut log = files.create(SMALL);
    for step in 0..400 {
        let mut group = Vec::new();
        for _ in 0..random.random_range(1..4) {
            group.push(random_write(&model, random));
            model.write(&group[group.len() - 1..]).unwrap();
        }
        log.write(&group).unwrap();
        if random.random_ratio(1, 5) {
            drop(log);
            log = files.reopen();
        }
        let state = model.state().unwrap();
        assert_eq!(log.state().unwrap(), state, "step {step}");
        assert!(all_entries(&log) == all_entries(&model), "step {step}");
        let [start, end] = [state.start.index, state.last.index + 1];
        assert!(log.entries(start, end, 0).is_err() && log.entries(end, end + 1, 0).is_err());
        if start + 1 < end {
            let low = random.random_range(start + 1..end);
            let bytes_max = random.random_range(0..5000);
            let read = |log: &dyn LogStore| log.entries(low, end, bytes_max).unwrap();
            assert!(read(&log) == read(&model), "step {step}");
        }
    }
}

#[test]
fn similar_entries_are_compressed() {
    let files = Files::new();
    let entries: Vec<_> = (1..=640).map(|index| entry(index, 1)).collect();
    let plain: usize = entries.iter().map(|entry| entry.data.len()).sum();
    let write = LogWrite {
        entries,
        ..LogWrite::default()
    };
    files.create(SMALL).write(&[write]).unwrap();
    assert!(files.segments()[0].metadata().unwrap().len() < plain as u64 / 3);
}

#[test]
fn second_process_is_refused() {
    let files = Files::new();
    let _log = files.create(SMALL);
    let fault = files.open(EMPTY_STATE).err().unwrap();
    assert!(fault.to_string().contains("another process"), "{fault}");
    assert!(SegmentLog::create(&files.paths, OWNER, SMALL).is_err());
}

#[test]
fn one_segment_of_another_member_directory_or_version_is_refused() {
    let other_member = LogOwner {
        member_id: 0xa2,
        ..OWNER
    };
    let same_flags = LogOwner { log_id: 8, ..OWNER };
    for (start, text) in [
        (
            format::Header::encode(other_member),
            "member a2 of cluster c1",
        ),
        (format::Header::encode(same_flags), "another data directory"),
        (b"RAFT-LOG-FILE-HEADER-".to_vec(), "another version"),
    ] {
        let files = Files::with_entries(20, SMALL);
        fs::write(&files.segments()[1], start).unwrap();
        let fault = files.open(point(20)).err().unwrap();
        assert!(
            !fault.is_damage() && fault.to_string().contains(text),
            "{fault}"
        );
    }
}

#[test]
fn any_changed_byte_is_refused_or_harmless() {
    let files = Files::with_entries(3, SMALL);
    let [path] = &files.segments()[..] else {
        panic!("there are several segments")
    };
    let good = fs::read(path).unwrap();
    for at in 0..good.len() {
        let mut bytes = good.clone();
        bytes[at] ^= 0x10;
        fs::write(path, bytes).unwrap();
        let opened = files.open(EMPTY_STATE);
        if at < HEADER_BYTES {
            assert_has(&opened.unwrap(), 1..=3);
        } else {
            let text = damage_of(opened);
            assert!(text.contains(".raftlog has a broken record"), "{text}");
        }
    }
}

#[test]
fn last_record_is_unfinished_only_if_no_mark_counts_it() {
    let files = Files::with_entries(3, SMALL);
    files.damage(3);
    let marks = [files.paths.mark(), files.paths.synced_mark()];
    for missing in &marks {
        let mark = fs::read(missing).unwrap();
        fs::remove_file(missing).unwrap();
        damage_of(files.open(EMPTY_STATE));
        fs::write(missing, mark).unwrap();
    }
    files.remove_marks();
    append(&files.reopen(), 3..=4);
    assert_has(&files.reopen(), 1..=4);
}

#[test]
fn damage_before_a_later_head_or_segment_needs_no_mark() {
    let files = Files::with_entries(4, SMALL);
    files.remove_marks();
    files.damage(3);
    files.damage(4);
    damage_of(files.open(EMPTY_STATE));

    let files = Files::with_entries(4, SMALL);
    files.remove_marks();
    files.damage(4);
    segment::create_segment(&files.paths.directory, 2, OWNER).unwrap();
    damage_of(files.open(EMPTY_STATE));
}

#[test]
fn missing_shortened_or_exchanged_segment_is_refused() {
    let count = Files::with_entries(20, SMALL).segments().len();
    assert!(count > 2);
    for at in 0..count {
        let files = Files::with_entries(20, SMALL);
        let segments = files.segments();
        let good = fs::read(&segments[at]).unwrap();
        let other = fs::read(&segments[(at + 1) % count]).unwrap();
        for bytes in [&good[..HEADER_BYTES], &other] {
            fs::write(&segments[at], bytes).unwrap();
            damage_of(files.open(EMPTY_STATE));
        }
        fs::remove_file(&segments[at]).unwrap();
        damage_of(files.open(EMPTY_STATE));
    }
}

/// Regression: the mark was synced only when the log was closed.
#[test]
fn mark_in_the_data_directory_follows_while_the_log_is_open() {
    let files = Files::new();
    let log = files.create(SMALL);
    append(&log, 1..=3);
    let read = |path| fs::read(path).unwrap();
    wait_until("the marks are equal", || {
        read(files.paths.mark()) == read(files.paths.synced_mark())
    });
}

#[test]
fn damage_to_entries_that_the_state_has_costs_nothing() {
    let files = Files::with_entries(20, SMALL);
    files.damage(7);
    damage_of(files.open(point(6)));
    assert_has(&files.open(point(7)).unwrap(), 8..=20);
    let log = files.open(point(12)).unwrap().writable(SMALL).unwrap();
    append(&log, 21..=21);
    drop(log);
    assert_has(&files.reopen(), 13..=21);
}

#[test]
fn salvage_has_the_entries_up_to_the_next_damage() {
    let files = Files::with_entries(20, SMALL);
    [7, 15, 20]
        .into_iter()
        .for_each(|index| files.damage(index));
    assert_eq!(files.scan().known_index(), 20);
    assert_has(&files.scan().salvage(point(2)), 3..=6);
    assert_has(&files.scan().salvage(point(7)), 8..=14);
    assert!(all_entries(&files.scan().salvage(point(14))).is_empty());
}

#[test]
fn entries_before_a_cut_continue_an_older_state_unless_a_snapshot_replaced_them() {
    let files = Files::with_entries(20, LogSettings::default());
    cut(&files.reopen(), 18);
    assert_has(&files.open(point(3)).unwrap(), 4..=20);
    assert!(!files.scan().continues(LogPoint { index: 3, term: 2 }));

    let reset = LogWrite {
        reset: Some(point(19)),
        entries: vec![entry(20, 1)],
        ..LogWrite::default()
    };
    files.reopen().write(&[reset]).unwrap();
    assert!(files.scan().continues(point(19)) && !files.scan().continues(point(18)));
}

/// Regression: segments were removed only while the log was larger than two of them.
#[test]
fn segment_is_removed_as_soon_as_all_its_entries_are_cut() {
    let files = Files::with_entries(8, SMALL);
    assert_eq!(files.segments().len(), 2);
    let log = files.reopen();
    cut(&log, 6);
    wait_until("the segment is removed", || files.find(1).is_none());
    assert_has(&log, 7..=8);
}

#[test]
fn files_are_private_in_a_folder_that_all_may_read() {
    let files = Files::with_entries(8, SMALL);
    let marks = [files.paths.mark(), files.paths.synced_mark()];
    for path in files.segments().into_iter().chain(marks) {
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o077, 0);
    }
}

/// Regression: each block of small writes cost a commit of the file system's journal.
#[test]
fn space_ahead_of_small_records_is_written() {
    let files = Files::with_entries(20, LogSettings::default());
    assert!(files.segments()[0].metadata().unwrap().len() > 128 << 10);
}
