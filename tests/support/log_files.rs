//! Opens a Raft log on disk without a member.

use quorate_storage::{
    data_dir::{LogOwner, paths::LogPaths},
    wal::{LogScan, LogSettings, SegmentLog},
};

/// Creates an empty log.
pub fn create_log(paths: &LogPaths, owner: LogOwner) -> SegmentLog {
    SegmentLog::create(paths, owner, LogSettings::default()).expect("the log can be created")
}

/// Opens an existing log for writing, whatever its owner and its state file are.
pub fn reopen_log(paths: &LogPaths) -> SegmentLog {
    let scan = LogScan::read(paths, None).expect("there is a log");
    let start = scan.state().start;
    let log = scan.open(start).expect("the log is intact");
    log.writable(LogSettings::default())
        .expect("the log can be written")
}
