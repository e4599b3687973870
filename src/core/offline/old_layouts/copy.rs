//! Writes a new data directory with the contents of an old one, which stays unchanged.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use quorate_raft::{AppliedState, LogEntry, LogStore, LogWrite, recovered_state};
use quorate_state::{apply::read_applied, membership::OLDEST_FORMAT};
use quorate_storage::{
    backend::{BackendError, Durable, Lmdb, Table, index::check_last_record, table::meta},
    data_dir::{
        DataDir, DataDirError, LogOwner, StoredIdentity, notes,
        paths::{log_dir, log_files, state_file},
    },
    wal::{LogSettings, SegmentLog},
};

use super::{ENGINE_LAYOUT, engine_log, rules};
use crate::{
    error::{OfflineError, io_at},
    support::{
        data_paths::DataPaths,
        disk_space,
        own_files::{check_origin, log_lost, scan_log},
    },
};

/// The oldest format whose rows are those of today.
const FORMAT_MIN: u32 = 5;
/// Entries in one write of the log.
const ENTRIES_PER_WRITE: usize = 256;
/// Bytes of the state file that are copied at a time.
const COPY_BYTES: usize = 1 << 20;
/// The files in `member` that show unfinished work, which only the old build can complete.
const MARKS_OF_WORK: [&str; 3] = ["moving-log", "converting", "exporting"];

/// Converts the directory of the member `old` into the new directory `to`, and syncs that.
pub(super) fn write(from: &DataPaths, old: &StoredIdentity, to: &Path) -> Result<(), OfflineError> {
    check_usable(&from.data_dir)?;
    let dir = DataDir::open(to, None)?;
    let new_state = dir.new_state_path();
    let state = Arc::new(copy_state(&state_file(&from.data_dir), &new_state)?);
    check_last_record(state.read()?.as_ref())?;
    check_origin(from, state.read()?.as_ref())?;
    let applied = read_applied(state.read()?.as_ref())?;

    let mut rest = read_log(from, old, &applied)?;
    rules::raise_formats(&mut rest.entries);
    if old.layout == ENGINE_LAYOUT {
        rules::check_same_effects(Arc::clone(&state) as _, &rest.entries)?;
    }
    drop(state);

    let owner = LogOwner::new(old.cluster_id, old.member_id);
    write_log(&dir, owner, &rest)?;
    dir.install_state(&new_state)?;
    Ok(dir.set_identity(owner, &old.name)?)
}

/// Copies a state file, and converts the copy.
pub(super) fn copy_state(from: &Path, to: &Path) -> Result<Lmdb, OfflineError> {
    let bytes = from.metadata().map_err(io_at(from))?.len();
    Lmdb::check_all_pages(from)?;
    disk_space::check_file(to.parent().unwrap_or(to), disk_space::needed(bytes))?;
    copy_file(from, to).map_err(io_at(to))?;
    // This adds the missing tree.
    let state = Lmdb::open(to)?;
    raise_format(&state)?;
    Ok(state)
}

/// Gives a state with an older format that of 0.1.0. A state without a format keeps none, as in etcd
/// mode.
pub(crate) fn raise_format(state: &dyn Durable) -> Result<(), BackendError> {
    let row = state.read()?.get(Table::Meta, meta::FORMAT)?.map(Vec::from);
    let format = row.and_then(|row| row.try_into().ok().map(u32::from_le_bytes));
    match format {
        Some(found @ ..FORMAT_MIN) => Err(BackendError::OlderFormat { found }),
        Some(..OLDEST_FORMAT) => state.commit(&mut |batch| {
            batch.put(Table::Meta, meta::FORMAT, &OLDEST_FORMAT.to_le_bytes())
        }),
        _ => Ok(()),
    }
}

/// Returns the folder of the log. A restore puts it inside the data directory, even for a member with
/// `--wal-dir`.
pub(super) fn folder_of_log(paths: &DataPaths) -> Result<PathBuf, OfflineError> {
    let inside = log_dir(&paths.data_dir, None);
    if log_files(&inside)?.is_empty() {
        Ok(log_dir(&paths.data_dir, paths.wal_dir.as_deref()))
    } else {
        Ok(inside)
    }
}

/// Refuses a directory that the old build would not have used as it is.
fn check_usable(root: &Path) -> Result<(), DataDirError> {
    let path = root.display().to_string();
    let has_mark = |name: &&str| root.join("member").join(name).exists();
    if MARKS_OF_WORK.iter().any(has_mark) {
        return Err(DataDirError::Moving { path });
    }
    if let Some(reason) = notes::damage(root)? {
        return Err(DataDirError::MarkedDamaged { path, reason });
    }
    // LMDB would take an empty file for a new state.
    let state = state_file(root);
    if state.metadata().is_ok_and(|file| file.len() > 0) {
        Ok(())
    } else {
        let path = state.display().to_string();
        Err(DataDirError::StateLost { path })
    }
}

/// Returns the part of the log after the applied index, as the write that makes a new log of it.
fn read_log(
    from: &DataPaths,
    old: &StoredIdentity,
    applied: &AppliedState,
) -> Result<LogWrite, OfflineError> {
    let folder = folder_of_log(from)?;
    let log: Box<dyn LogStore> = if log_files(&folder)?.is_empty() {
        return Err(log_lost(from).into());
    } else if old.layout == ENGINE_LAYOUT {
        Box::new(engine_log::read(&folder, applied.index)?)
    } else {
        let paths = DataPaths {
            data_dir: from.data_dir.clone(),
            wal_dir: Some(folder),
        };
        Box::new(scan_log(&paths, Some(old))?.open(applied.point())?)
    };
    let found = log.state()?;
    if found.last.index == 0 && found.hard_state.term == 0 && applied.index > 0 {
        return Err(log_lost(from).into());
    }

    let state = recovered_state(log.as_ref(), applied)?;
    let entries = if state.last.index > applied.index {
        log.entries(applied.index + 1, state.last.index + 1, u64::MAX)?
    } else {
        Vec::new()
    };
    Ok(LogWrite {
        reset: Some(applied.point()),
        entries,
        hard_state: Some(state.hard_state),
        ..LogWrite::default()
    })
}

fn write_log(dir: &DataDir, owner: LogOwner, whole: &LogWrite) -> Result<(), OfflineError> {
    let log = SegmentLog::create(&dir.log(), owner, LogSettings::default())?;
    log.write(&[LogWrite {
        reset: whole.reset,
        ..LogWrite::default()
    }])?;
    for entries in whole
        .entries
        .chunks(ENTRIES_PER_WRITE)
        .map(<[LogEntry]>::to_vec)
    {
        log.write(&[LogWrite {
            entries,
            ..LogWrite::default()
        }])?;
    }
    Ok(log.write(&[LogWrite {
        hard_state: whole.hard_state,
        ..LogWrite::default()
    }])?)
}

/// Writes a private, synced copy. The simulated disk of the tests would not see `fs::copy`.
fn copy_file(from: &Path, to: &Path) -> io::Result<()> {
    let mut reader = BufReader::with_capacity(COPY_BYTES, File::open(from)?);
    let mut options = File::options();
    let mut copy = options.write(true).create_new(true).mode(0o600).open(to)?;
    loop {
        let part = reader.fill_buf()?;
        let bytes = part.len();
        if bytes == 0 {
            return copy.sync_all();
        }
        copy.write_all(part)?;
        reader.consume(bytes);
    }
}
