//! Tests of the log on a real file system: entries survive reopening, and damage is refused.

use std::{fs, path::PathBuf};

use bytes::Bytes;
use quorate_raft::LogKind;

use super::*;

const SMALL: FileSizes = FileSizes {
    file_bytes: 64 << 10,
    purge_above_bytes: 128 << 10,
};

fn entry(index: u64, term: u64) -> LogEntry {
    let data = Bytes::from(format!("{index}/{term}").repeat(20));
    LogEntry {
        index,
        term,
        kind: LogKind::Proposal,
        data,
        context: Bytes::new(),
    }
}

fn append(log: &EngineLog, indexes: std::ops::RangeInclusive<u64>, term: u64) {
    for index in indexes {
        let hard_state = Some(HardState {
            term,
            vote: 1,
            commit: index - 1,
        });
        log.write(&[LogWrite {
            entries: vec![entry(index, term)],
            hard_state,
            ..LogWrite::default()
        }])
        .unwrap();
    }
}

fn newest_file(directory: &Path) -> PathBuf {
    let mut files: Vec<_> = fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    files.retain(|path| {
        path.extension()
            .is_some_and(|extension| extension == "raftlog")
    });
    files.sort();
    files.pop().unwrap()
}

/// Copies the files as they are after a killed process, before the engine closes them.
fn killed(log: EngineLog, directory: &Path) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    for file in fs::read_dir(directory).unwrap() {
        let file = file.unwrap();
        fs::copy(file.path(), copy.path().join(file.file_name())).unwrap();
    }
    drop(log);
    copy
}

fn find(bytes: &[u8], text: &str) -> usize {
    bytes
        .windows(text.len())
        .position(|window| window == text.as_bytes())
        .unwrap()
}

#[test]
fn written_entries_are_there_after_reopening() {
    let directory = tempfile::tempdir().unwrap();
    let log = EngineLog::open(directory.path()).unwrap();
    assert!(log.state().unwrap().is_empty());
    append(&log, 1..=50, 1);
    let state = log.state().unwrap();
    drop(log);
    let log = EngineLog::open(directory.path()).unwrap();
    assert_eq!(log.state().unwrap(), state);
    assert_eq!(
        state.hard_state,
        HardState {
            term: 1,
            vote: 1,
            commit: 49
        }
    );
    assert_eq!(
        log.entries(1, 51, u64::MAX).unwrap(),
        (1..=50).map(|index| entry(index, 1)).collect::<Vec<_>>()
    );
    assert_eq!(log.entries(10, 51, 1).unwrap(), [entry(10, 1)]);
    assert!(matches!(
        log.entries(50, 52, u64::MAX),
        Err(LogFault::Missing { .. })
    ));
}

#[test]
fn killed_process_loses_no_written_entries() {
    let directory = tempfile::tempdir().unwrap();
    let log = EngineLog::open(directory.path()).unwrap();
    append(&log, 1..=50, 1);
    let state = log.state().unwrap();
    let copy = killed(log, directory.path());
    assert_eq!(
        EngineLog::open(copy.path()).unwrap().state().unwrap(),
        state
    );
}

#[test]
fn second_process_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let _log = EngineLog::open(directory.path()).unwrap();
    let Err(fault) = EngineLog::open(directory.path()) else {
        panic!("two have the log open")
    };
    assert!(fault.to_string().contains("lock"), "{fault}");
}

#[test]
fn conflicting_entries_replace_the_tail_also_after_reopening() {
    let directory = tempfile::tempdir().unwrap();
    let log = EngineLog::open(directory.path()).unwrap();
    append(&log, 1..=10, 1);
    append(&log, 6..=7, 2);
    let check = |log: &EngineLog| {
        assert_eq!(log.state().unwrap().last, LogPoint { index: 7, term: 2 });
        let terms: Vec<_> = log
            .entries(1, 8, u64::MAX)
            .unwrap()
            .iter()
            .map(|entry| entry.term)
            .collect();
        assert_eq!(terms, [1, 1, 1, 1, 1, 2, 2]);
    };
    check(&log);
    drop(log);
    check(&EngineLog::open(directory.path()).unwrap());
}

fn newest_cut_short(copy: &Path, text: &str) {
    let path = newest_file(copy);
    let torn = find(&fs::read(&path).unwrap(), text) + 40;
    fs::OpenOptions::new()
        .write(true)
        .open(&path)
        .unwrap()
        .set_len(torn as u64)
        .unwrap();
}

fn refusal(directory: &Path) -> String {
    let Err(fault) = EngineLog::open(directory) else {
        panic!("a damaged log was accepted")
    };
    assert!(matches!(fault, LogFault::Corrupt { .. }), "{fault}");
    fault.to_string()
}

#[test]
fn damaged_last_record_that_was_durable_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let log = EngineLog::open(directory.path()).unwrap();
    append(&log, 1..=20, 1);
    let copy = killed(log, directory.path());
    newest_cut_short(copy.path(), "20/120/1");
    assert!(refusal(copy.path()).contains("durable up to byte"));
    // The same after a normal stop.
    newest_cut_short(directory.path(), "20/120/1");
    assert!(refusal(directory.path()).contains("durable up to byte"));
}

/// Regression test: no checksum covers the compression byte of a record. When it was changed, the
/// engine dropped the record.
#[test]
fn record_marked_as_compressed_is_damaged() {
    let directory = tempfile::tempdir().unwrap();
    let log = EngineLog::open(directory.path()).unwrap();
    append(&log, 1..=3, 1);
    drop(log);
    fs::remove_file(directory.path().join("durable")).unwrap();
    let path = newest_file(directory.path());
    let mut bytes = fs::read(&path).unwrap();
    let first_record = b"RAFT-LOG-FILE-HEADER-9986AB3E47F320B394C8E84916EB0ED5".len() + 16;
    bytes[first_record + 7] ^= 1;
    fs::write(&path, &bytes).unwrap();
    assert!(refusal(directory.path()).contains("broken record"));
}

/// Regression test: the engine continues a file with an incomplete header in an older format.
/// Damage in such a file was taken for an incomplete last record.
#[test]
fn damage_is_refused_in_a_file_whose_header_was_torn() {
    let directory = tempfile::tempdir().unwrap();
    let log = EngineLog::open(directory.path()).unwrap();
    let copy = killed(log, directory.path());
    fs::write(newest_file(copy.path()), b"RAFT-LOG-FILE-HEADER").unwrap();
    let log = EngineLog::open(copy.path()).unwrap();
    append(&log, 1..=20, 1);
    let state = log.state().unwrap();
    drop(log);
    assert_eq!(
        EngineLog::open(copy.path()).unwrap().state().unwrap(),
        state
    );
    fs::remove_file(copy.path().join("durable")).unwrap();
    let path = newest_file(copy.path());
    let mut bytes = fs::read(&path).unwrap();
    let at = find(&bytes, "7/17/1");
    bytes[at] ^= 1;
    fs::write(&path, &bytes).unwrap();
    assert!(refusal(copy.path()).contains("followed by a valid record"));
}

#[test]
fn missing_newest_file_is_detected() {
    let directory = tempfile::tempdir().unwrap();
    let log = EngineLog::open_sized(
        directory.path(),
        FileSizes {
            file_bytes: 8 << 10,
            purge_above_bytes: 1 << 20,
        },
    )
    .unwrap();
    append(&log, 1..=200, 1);
    drop(log);
    fs::remove_file(newest_file(directory.path())).unwrap();
    let text = refusal(directory.path());
    assert!(
        text.contains("is missing") && text.contains("raftlog"),
        "{text}"
    );
}

/// The engine moves old entries to a file of another kind, and checks the end of that file itself.
#[test]
fn damage_in_rewritten_entries_is_detected() {
    let directory = tempfile::tempdir().unwrap();
    let sizes = FileSizes {
        file_bytes: 8 << 10,
        purge_above_bytes: 16 << 10,
    };
    let log = EngineLog::open_sized(directory.path(), sizes).unwrap();
    append(&log, 1..=400, 1);
    let moved = directory.path().join("0000000000000001.rewrite");
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(120);
    let mut next = 401;
    while fs::metadata(&moved).unwrap().len() < 4 << 10 {
        assert!(std::time::Instant::now() < deadline, "nothing was moved");
        let cut = Some(LogPoint {
            index: next - 398,
            term: 1,
        });
        append(&log, next..=next, 1);
        log.write(&[LogWrite {
            cut,
            ..LogWrite::default()
        }])
        .unwrap();
        next += 1;
        std::thread::yield_now();
    }
    let state = log.state().unwrap();
    drop(log);
    let good = fs::read(&moved).unwrap();
    let mut refused = 0;
    let mut whole = 0;
    for at in (60..good.len()).step_by(good.len() / 60) {
        let copy = tempfile::tempdir().unwrap();
        for file in fs::read_dir(directory.path()).unwrap() {
            let file = file.unwrap();
            fs::copy(file.path(), copy.path().join(file.file_name())).unwrap();
        }
        let mut bad = good.clone();
        bad[at] ^= 0x10;
        fs::write(copy.path().join(moved.file_name().unwrap()), &bad).unwrap();
        let read = EngineLog::open_sized(copy.path(), sizes).and_then(|log| {
            assert_eq!(log.state().unwrap(), state, "byte {at}");
            log.entries(state.start.index + 1, state.last.index + 1, u64::MAX)
        });
        match read {
            Ok(entries) => {
                assert!(
                    entries.into_iter().eq((state.start.index + 1..=state.last.index).map(|index| entry(index, 1))),
                    "byte {at}"
                );
                whole += 1;
            }
            Err(fault) => {
                assert!(
                    matches!(fault, LogFault::Corrupt { .. } | LogFault::Missing { .. }),
                    "byte {at}: {fault}"
                );
                refused += 1;
            }
        }
    }
    assert!(
        refused > 0,
        "{whole} of {} made no difference",
        whole + refused
    );
}

#[test]
fn torn_last_record_is_cut_off() {
    let directory = tempfile::tempdir().unwrap();
    let log = EngineLog::open(directory.path()).unwrap();
    append(&log, 1..=20, 1);
    let copy = killed(log, directory.path());
    newest_cut_short(copy.path(), "20/120/1");
    // The mark is not synced, so a power failure removes it too.
    fs::remove_file(copy.path().join("durable")).unwrap();
    let log = EngineLog::open(copy.path()).unwrap();
    assert_eq!(log.state().unwrap().last.index, 19);
    append(&log, 20..=21, 2);
    drop(log);
    assert_eq!(
        EngineLog::open(copy.path())
            .unwrap()
            .entries(19, 22, u64::MAX)
            .unwrap(),
        [entry(19, 1), entry(20, 2), entry(21, 2)]
    );
}

#[test]
fn damage_before_the_last_record_is_refused_with_file_and_remedy() {
    for (victim, what) in [
        ("7/17/1", "entries"),
        ("19/119/1", "entries of the last but one"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let log = EngineLog::open(directory.path()).unwrap();
        append(&log, 1..=20, 1);
        let copy = killed(log, directory.path());
        let path = newest_file(copy.path());
        let mut bytes = fs::read(&path).unwrap();
        let at = find(&bytes, victim);
        bytes[at + 3] ^= 0x40;
        fs::write(&path, &bytes).unwrap();
        let Err(fault) = EngineLog::open(copy.path()) else {
            panic!("damaged {what} were accepted")
        };
        let text = fault.to_string();
        assert!(
            text.contains("raftlog") && text.contains("backup"),
            "{text}"
        );
    }
}

/// Regression test: a full disk left a file without a header. The engine continues it in another
/// format.
#[test]
fn damage_is_found_in_a_file_that_was_created_without_its_header() {
    let directory = tempfile::tempdir().unwrap();
    let log = EngineLog::open(directory.path()).unwrap();
    append(&log, 1..=5, 1);
    drop(log);
    let headless = directory.path().join("0000000000000002.raftlog");
    assert_ne!(newest_file(directory.path()), headless);
    fs::write(&headless, []).unwrap();
    let log = EngineLog::open(directory.path()).unwrap();
    append(&log, 6..=20, 1);
    assert_eq!(newest_file(directory.path()), headless);
    let again = killed(log, directory.path());
    let log = EngineLog::open(again.path()).unwrap();
    assert_eq!(log.state().unwrap().last.index, 20);
    let damaged = killed(log, again.path());
    let path = newest_file(damaged.path());
    let mut bytes = fs::read(&path).unwrap();
    let at = find(&bytes, "7/17/1");
    bytes[at + 3] ^= 0x40;
    fs::write(&path, &bytes).unwrap();
    let Err(fault) = EngineLog::open(damaged.path()) else {
        panic!("damage was accepted")
    };
    assert!(fault.to_string().contains("broken record"), "{fault}");
}

#[test]
fn damaged_entries_in_an_older_file_are_never_returned() {
    let directory = tempfile::tempdir().unwrap();
    let log = EngineLog::open_sized(
        directory.path(),
        FileSizes {
            file_bytes: 8 << 10,
            purge_above_bytes: 1 << 20,
        },
    )
    .unwrap();
    append(&log, 1..=200, 1);
    drop(log);
    let oldest = directory.path().join("0000000000000001.raftlog");
    let mut bytes = fs::read(&oldest).unwrap();
    let at = find(&bytes, "7/17/1");
    bytes[at] ^= 1;
    fs::write(&oldest, &bytes).unwrap();
    match EngineLog::open(directory.path()) {
        Ok(log) => assert!(matches!(
            log.entries(1, 50, u64::MAX),
            Err(LogFault::Corrupt { .. })
        )),
        Err(fault) => assert!(matches!(fault, LogFault::Corrupt { .. }), "{fault}"),
    }
}

#[test]
fn truncated_log_starts_after_the_cut_and_removes_old_files() {
    let directory = tempfile::tempdir().unwrap();
    let log = EngineLog::open_sized(directory.path(), SMALL).unwrap();
    append(&log, 1..=4000, 1);
    let files = || fs::read_dir(directory.path()).unwrap().count();
    let before = files();
    let cut = Some(LogPoint {
        index: 3990,
        term: 1,
    });
    log.write(&[LogWrite {
        entries: vec![entry(4001, 1)],
        hard_state: Some(HardState::default()),
        cut,
        ..LogWrite::default()
    }])
    .unwrap();
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(120);
    while files() + 5 > before {
        assert!(
            std::time::Instant::now() < deadline,
            "files were not removed"
        );
        std::thread::yield_now();
    }
    assert!(matches!(
        log.entries(3990, 3992, u64::MAX),
        Err(LogFault::Missing { .. })
    ));
    drop(log);
    let log = EngineLog::open_sized(directory.path(), SMALL).unwrap();
    let state = log.state().unwrap();
    assert_eq!(
        (state.start, state.last.index),
        (
            LogPoint {
                index: 3990,
                term: 1
            },
            4001
        )
    );
    assert_eq!(log.entries(3991, 4002, u64::MAX).unwrap().len(), 11);
}

#[test]
fn reset_log_starts_after_the_given_point() {
    for point in [
        LogPoint { index: 5, term: 3 },
        LogPoint {
            index: 100,
            term: 3,
        },
    ] {
        let directory = tempfile::tempdir().unwrap();
        let log = EngineLog::open(directory.path()).unwrap();
        append(&log, 1..=20, 1);
        let next = entry(point.index + 1, 4);
        log.write(&[LogWrite {
            reset: Some(point),
            entries: vec![next.clone()],
            ..LogWrite::default()
        }])
        .unwrap();
        drop(log);
        let log = EngineLog::open(directory.path()).unwrap();
        let state = log.state().unwrap();
        assert_eq!(
            (state.start, state.last),
            (
                point,
                LogPoint {
                    index: next.index,
                    term: 4
                }
            )
        );
        assert_eq!(
            state.hard_state.commit, 19,
            "the hard state outlives a reset"
        );
        assert_eq!(
            log.entries(next.index, next.index + 1, u64::MAX).unwrap(),
            [next]
        );
        log.write(&[LogWrite {
            reset: Some(LogPoint {
                index: 200,
                term: 5,
            }),
            ..LogWrite::default()
        }])
        .unwrap();
        drop(log);
        let state = EngineLog::open(directory.path()).unwrap().state().unwrap();
        assert_eq!(
            (state.start, state.last.index),
            (
                LogPoint {
                    index: 200,
                    term: 5
                },
                200
            )
        );
    }
}

#[test]
fn grouped_writes_are_applied_in_order() {
    let directory = tempfile::tempdir().unwrap();
    let log = EngineLog::open(directory.path()).unwrap();
    let write = |indexes: std::ops::RangeInclusive<u64>, term| LogWrite {
        entries: indexes.map(|index| entry(index, term)).collect(),
        ..LogWrite::default()
    };
    log.write(&[write(1..=5, 1), write(4..=4, 2), write(5..=6, 2)])
        .unwrap();
    drop(log);
    let log = EngineLog::open(directory.path()).unwrap();
    let terms: Vec<_> = log
        .entries(1, 7, u64::MAX)
        .unwrap()
        .iter()
        .map(|entry| entry.term)
        .collect();
    assert_eq!(terms, [1, 1, 1, 2, 2, 2]);
}

/// Writes the entries at once, so that they form blocks, and returns them.
fn append_batch(
    log: &EngineLog,
    indexes: std::ops::RangeInclusive<u64>,
    term: u64,
) -> Vec<LogEntry> {
    let longer = |index| LogEntry {
        data: entry(index, term).data.repeat(index as usize % 20).into(),
        ..entry(index, term)
    };
    let entries: Vec<_> = indexes.map(longer).collect();
    log.write(&[LogWrite {
        entries: entries.clone(),
        ..LogWrite::default()
    }])
    .unwrap();
    entries
}

#[test]
fn similar_entries_are_compressed_and_read_within_the_limit() {
    let dir = tempfile::tempdir().unwrap();
    let log = EngineLog::open(dir.path()).unwrap();
    let entries = append_batch(&log, 1..=200, 1);
    let bytes = |entries: &[LogEntry]| {
        entries
            .iter()
            .map(|entry| entry.data.len() as u64)
            .sum::<u64>()
    };
    let part = &entries[50..70];
    assert_eq!(
        log.entries(
            51,
            201,
            part.iter().map(LogEntry::weight).sum::<usize>() as u64
        )
        .unwrap(),
        part
    );
    assert_eq!(log.entries(51, 201, 0).unwrap(), part[..1]);
    drop(log);
    assert!(newest_file(dir.path()).metadata().unwrap().len() < bytes(&entries) / 5);
}

#[test]
fn blocks_survive_cuts_replacements_and_restarts() {
    let dir = tempfile::tempdir().unwrap();
    let sizes = FileSizes {
        file_bytes: 8 << 10,
        purge_above_bytes: 8 << 10,
    };
    let mut log = EngineLog::open_sized(dir.path(), sizes).unwrap();
    let mut expected = append_batch(&log, 1..=100, 1);
    for term in 2..40 {
        let from = expected.split_off(expected.len() - 30)[0].index;
        expected.extend(append_batch(&log, from..=from + 99, term));
        for step in 0..2 {
            let last = expected.drain(..term as usize + 5).next_back().unwrap();
            let cut = Some(LogPoint {
                index: last.index,
                term: last.term,
            });
            log.write(&[LogWrite {
                cut,
                ..LogWrite::default()
            }])
            .unwrap();
            if term > 20 && term % 3 == step {
                drop(log);
                log = EngineLog::open_sized(dir.path(), sizes).unwrap();
            }
            assert!(log.entries(last.index + 1, from + 100, u64::MAX).unwrap() == expected);
            assert!(log.entries(last.index, from, 0).is_err());
        }
    }
}

/// Regression: each block of small writes cost a commit of the file system's journal.
#[cfg(target_os = "linux")]
#[test]
fn space_ahead_of_small_writes_is_written() {
    let directory = tempfile::tempdir().unwrap();
    let log = EngineLog::open(directory.path()).unwrap();
    append(&log, 1..=20, 1);
    let file = fs::File::open(newest_file(directory.path())).unwrap();
    // Space that is only preallocated counts as a hole.
    let written = rustix::fs::seek(&file, rustix::fs::SeekFrom::Hole(0)).unwrap();
    assert!(written > 128 << 10, "{written}");
}
