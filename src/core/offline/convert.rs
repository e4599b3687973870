//! Converts the data directory of an etcd member in place, so that it continues as the same member.
//!
//! The state gets exactly what etcd's database has, and the log gets the entries after it. The
//! running member applies those that are committed. So each member can convert its own directory,
//! however their logs differ. `data_dir/etcd_files.rs` in `quorate-storage` exchanges the files.

use std::{fs, path::PathBuf};

use quorate_raft::{HardState, LogStore, LogWrite};
use quorate_state::etcd::{import_member, is_unused};
use quorate_storage::{
    backend::Durable,
    data_dir::{
        DataDir, LogOwner,
        etcd_files::{bytes_to_copy, check_no_own_files, has_etcd_files, has_etcd_log_or_snapshot},
        paths::state_file,
    },
    wal::{LogSettings, SegmentLog},
};

use super::{
    error::{OfflineError, at, io_at},
    etcd_files::{etcd_member::EtcdMember, file::open},
    support::{data_paths::DataPaths, new_directory::NewState},
};

/// Entries in one write of the log.
const ENTRIES_PER_WRITE: usize = 256;

/// Returns whether a directory must be converted.
///
/// A database without data and without a log is removed. etcd leaves one if its first start fails.
///
/// # Errors
/// [`OfflineError::DataDir`] if the directory cannot be read, or has files of both etcd and
/// Quorate. It also fails if a database without a log cannot be read or removed.
pub fn needs_conversion(paths: &DataPaths) -> Result<bool, OfflineError> {
    let root = &paths.data_dir;
    let wal_dir = paths.wal_dir.as_deref();
    let database = state_file(&paths.data_dir);
    if !has_etcd_files(root, wal_dir)? {
        return Ok(false);
    }
    check_no_own_files(root, wal_dir)?;
    if has_etcd_log_or_snapshot(root, wal_dir)?
        || !is_unused(&open(&database, false)?).map_err(at(&database))?
    {
        return Ok(true);
    }
    fs::remove_file(&database).map_err(io_at(&database))?;
    Ok(false)
}

/// Converts the directory that `etcd` was opened from. `progress` is called with the bytes that are
/// converted, and the size of the database.
///
/// # Errors
/// If the data is damaged, the disk lacks space, or only etcd's file fits `quota_bytes`. The
/// directory is still etcd's then.
pub fn convert(
    etcd: EtcdMember,
    paths: &DataPaths,
    name: &str,
    quota_bytes: Option<u64>,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<(), OfflineError> {
    etcd.check_space(
        paths,
        bytes_to_copy(&paths.data_dir, paths.wal_dir.as_deref())?,
    )?;
    let dir = DataDir::begin_conversion(&paths.data_dir, paths.wal_dir.as_deref())?;
    let mut fill = || {
        let state = write_state(&etcd, &dir, quota_bytes, progress)?;
        let owner = LogOwner::new(etcd.log.cluster_id, etcd.log.member_id);
        write_log(&etcd, &dir, owner)?;
        dir.set_identity(owner, name)?;
        Ok::<_, OfflineError>(state)
    };
    // If the removal fails too, the next start repeats it.
    let state = fill().inspect_err(|_| drop(dir.cancel_conversion()))?;
    Ok(dir.finish_conversion(&state)?)
}

/// Writes a new state file, compares its hash with that of the database, and syncs it.
fn write_state(
    etcd: &EtcdMember,
    dir: &DataDir,
    quota_bytes: Option<u64>,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<PathBuf, OfflineError> {
    let data = NewState::create(&dir.new_state_path())?;
    let total = etcd.database.bytes();
    import_member(
        &etcd.database,
        (&etcd.members, etcd.log.start),
        &(data.state.clone() as _),
        &mut |bytes| progress(bytes, total),
    )
    .map_err(at(&etcd.path))?;
    // The quota counts pages of 4 KiB, and etcd may have had larger ones. An alarm would stop the
    // writes of all members.
    let charged = data.state.sizes()?.charged;
    let quota = quota_bytes.unwrap_or(u64::MAX);
    let fitted_in_etcd = total < quota;
    if fitted_in_etcd && charged >= quota {
        return Err(OfflineError::OverQuota { charged, quota });
    }
    data.close_and_sync()
}

/// Writes our log, with the entries, the term and the vote of etcd's.
fn write_log(etcd: &EtcdMember, dir: &DataDir, owner: LogOwner) -> Result<(), OfflineError> {
    let log = SegmentLog::create(&dir.log(), owner, LogSettings::default())?;
    let start = etcd.log.start;
    let old = etcd.log.hard_state;
    log.write(&[LogWrite {
        reset: Some(start),
        ..LogWrite::default()
    }])?;
    for entries in etcd.entries.chunks(ENTRIES_PER_WRITE) {
        log.write(&[LogWrite {
            entries: entries.to_vec(),
            ..LogWrite::default()
        }])?;
    }
    // etcd writes the commit index later than the database. A log without a term would count as
    // lost.
    let hard_state = Some(HardState {
        term: old.term.max(1),
        vote: old.vote,
        commit: old.commit.max(start.index),
    });
    Ok(log.write(&[LogWrite {
        hard_state,
        ..LogWrite::default()
    }])?)
}
