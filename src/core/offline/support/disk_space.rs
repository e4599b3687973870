//! Checks that every file system has enough free space for the new directory.
//!
//! State and log may be on different file systems. If they share one, their sizes are added. Files
//! of an interrupted attempt are deleted before the next one writes, so their space counts as free.

use std::{
    collections::BTreeMap,
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use quorate_storage::{
    data_dir::{
        DataDirError, is_unfinished,
        paths::{log_dir, state_dir},
    },
    disk_space::Disk,
};

use super::data_paths::DataPaths;
use crate::error::OfflineError;

/// Space needed besides the copy of the state: for lock files, the identity, and pages that LMDB
/// rewrites.
const STATE_RESERVE_BYTES: u64 = 48 << 20;
/// Space needed for the first file of the log.
const LOG_BYTES: u64 = 16 << 20;
/// Unit of `st_blocks`, independent of the file system's block size.
const STAT_BLOCK_BYTES: u64 = 512;

/// Space needed on one file system, with the first path that is on it.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Demand {
    path: PathBuf,
    /// Device number of the file system.
    device: u64,
    /// Free space in bytes.
    free: u64,
    /// Bytes that are freed when the files of an interrupted attempt are deleted.
    reclaimable: u64,
    needed: u64,
}

/// Returns the space that a data directory may need, for a state of this size in bytes.
pub fn needed(state: u64) -> u64 {
    state + STATE_RESERVE_BYTES + LOG_BYTES
}

/// Checks that there is enough space at `to` for a state of this size in bytes.
pub(crate) fn check(to: &DataPaths, state: u64) -> Result<(), OfflineError> {
    let root = &to.data_dir;
    let log = log_dir(root, to.wal_dir.as_deref());
    let reclaimable = |folder: &Path| {
        if is_unfinished(root) {
            bytes_in(folder)
        } else {
            Ok(0)
        }
    };
    let demands = [
        demand(
            &state_dir(root),
            reclaimable(&state_dir(root))?,
            state + STATE_RESERVE_BYTES,
        )?,
        demand(&log, reclaimable(&log)?, LOG_BYTES)?,
    ];
    check_each_file_system(&demands)
}

/// Checks that there is enough space for a file of this size in bytes.
pub(crate) fn check_file(path: &Path, needed: u64) -> Result<(), OfflineError> {
    check_files(&[(path, needed)])
}

/// Like [`check_file`], for several files.
pub(crate) fn check_files(files: &[(&Path, u64)]) -> Result<(), OfflineError> {
    check_each_file_system(
        &files
            .iter()
            .map(|(path, needed)| demand(path, 0, *needed))
            .collect::<Result<Vec<_>, _>>()?,
    )
}

/// Measures the file system that `path` is on, or will be on.
fn demand(path: &Path, reclaimable: u64, needed: u64) -> Result<Demand, OfflineError> {
    let directory = nearest_existing(path)?;
    // If the file system does not report its space, only the attempt shows whether it suffices.
    let space = Disk::examine(&directory).space();
    let device = directory.metadata().map_err(at(path))?.dev();
    Ok(Demand {
        path: path.to_path_buf(),
        device,
        free: space.map_or(u64::MAX, |space| space.free),
        reclaimable,
        needed,
    })
}

/// Adds up the demands on each file system and compares them with its free space.
fn check_each_file_system(demands: &[Demand]) -> Result<(), OfflineError> {
    let mut by_device: BTreeMap<u64, Demand> = BTreeMap::new();
    for demand in demands {
        by_device
            .entry(demand.device)
            .and_modify(|all| {
                all.reclaimable = all.reclaimable.saturating_add(demand.reclaimable);
                all.needed = all.needed.saturating_add(demand.needed);
            })
            .or_insert_with(|| demand.clone());
    }
    for Demand {
        path,
        free,
        reclaimable,
        needed,
        ..
    } in by_device.into_values()
    {
        let available = free.saturating_add(reclaimable);
        if available < needed {
            return Err(OfflineError::NoSpace {
                path: path.display().to_string(),
                available,
                needed,
            });
        }
    }
    Ok(())
}

/// Returns the disk usage of the files in a folder; 0 if it does not exist.
fn bytes_in(folder: &Path) -> Result<u64, OfflineError> {
    let entries = match fs::read_dir(folder) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
        Err(error) => return Err(at(folder)(error)),
    };
    let mut bytes = 0;
    for entry in entries {
        let metadata = entry
            .and_then(|entry| entry.metadata())
            .map_err(at(folder))?;
        // Some file systems do not count blocks.
        bytes += match metadata.blocks() {
            0 => metadata.len(),
            blocks => blocks * STAT_BLOCK_BYTES,
        };
    }
    Ok(bytes)
}

/// Returns the nearest existing directory at or above `path`.
pub(crate) fn nearest_existing(path: &Path) -> Result<PathBuf, OfflineError> {
    let mut nearest = path;
    loop {
        let directory = if nearest.as_os_str().is_empty() {
            Path::new(".")
        } else {
            nearest
        };
        match fs::canonicalize(directory) {
            Ok(real) => return Ok(real),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                nearest = nearest.parent().ok_or_else(|| at(path)(error))?;
            }
            Err(error) => return Err(at(path)(error)),
        }
    }
}

fn at(path: &Path) -> impl Fn(io::Error) -> OfflineError {
    move |source| {
        DataDirError::Io {
            path: path.display().to_string(),
            source,
        }
        .into()
    }
}

#[cfg(test)]
mod tests {
    use quorate_storage::data_dir::DataDir;

    use super::*;

    fn demand(path: &str, device: u64, free: u64, needed: u64) -> Demand {
        Demand {
            path: path.into(),
            device,
            free,
            reclaimable: 0,
            needed,
        }
    }

    /// Returns path, available and needed bytes, if there is not enough space.
    fn refused(demands: &[Demand]) -> Option<(String, u64, u64)> {
        match check_each_file_system(demands) {
            Ok(()) => None,
            Err(OfflineError::NoSpace {
                path,
                available,
                needed,
            }) => Some((path, available, needed)),
            Err(other) => panic!("{other}"),
        }
    }

    #[test]
    fn each_file_system_needs_enough_space() {
        let [state, log] = [demand("data", 1, 100, 90), demand("log", 2, 20, 15)];
        assert_eq!(refused(&[state.clone(), log.clone()]), None);
        let full = Demand {
            free: 14,
            ..log.clone()
        };
        assert_eq!(
            refused(&[state.clone(), full]),
            Some(("log".into(), 14, 15))
        );
        let full = Demand {
            free: 89,
            ..state.clone()
        };
        assert_eq!(refused(&[full, log]), Some(("data".into(), 89, 90)));
    }

    #[test]
    fn demands_on_one_file_system_are_added() {
        let both = [demand("data", 1, 100, 90), demand("log", 1, 100, 15)];
        assert_eq!(refused(&both), Some(("data".into(), 100, 105)));
        assert_eq!(
            refused(&[demand("data", 1, 105, 90), demand("log", 1, 105, 15)]),
            None
        );
        let reclaimable = both.clone().map(|demand| Demand {
            reclaimable: 3,
            ..demand
        });
        assert_eq!(
            refused(&reclaimable),
            None,
            "what an interrupted attempt left is removed first"
        );
        let error = check_each_file_system(&both).unwrap_err().to_string();
        assert!(
            error.contains("data has 100 bytes of free space, 105 are needed"),
            "{error}"
        );
    }

    #[test]
    fn files_of_an_interrupted_attempt_are_counted() {
        let root = tempfile::tempdir().unwrap();
        let _dir = DataDir::open(root.path(), None).unwrap();
        assert_eq!(bytes_in(&root.path().join("member/snap")).unwrap(), 0);
        fs::write(root.path().join("member/snap/000001.mdb"), vec![1; 1 << 20]).unwrap();
        fs::File::open(root.path().join("member/snap/000001.mdb"))
            .unwrap()
            .sync_all()
            .unwrap();
        assert!(bytes_in(&root.path().join("member/snap")).unwrap() >= 1 << 20);
        assert_eq!(bytes_in(&root.path().join("absent")).unwrap(), 0);
    }

    #[test]
    fn missing_directories_use_the_file_system_of_their_parent() {
        let root = tempfile::tempdir().unwrap();
        let to = DataPaths {
            data_dir: root.path().join("deep/data"),
            wal_dir: Some(root.path().join("deep/log")),
        };
        assert!(check(&to, 0).is_ok());
        let full = check(&to, u64::MAX / 2).unwrap_err();
        assert!(
            matches!(&full, OfflineError::NoSpace { path, .. } if path.ends_with("deep/data/member/snap")),
            "{full}"
        );
        assert_eq!(
            nearest_existing(&to.data_dir).unwrap(),
            root.path().canonicalize().unwrap()
        );
    }
}
