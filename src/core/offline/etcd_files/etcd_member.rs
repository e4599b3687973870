//! Reads etcd's data: a backup, or the data directory of a member that was stopped or killed.
//!
//! etcd's database is up to 100 ms behind its write-ahead log. The remaining entries have the same
//! encoding as ours, and are applied in etcd mode.

use std::{
    fs::{self, File},
    io::ErrorKind::{NotADirectory, NotFound},
    path::{Path, PathBuf},
};

use quorate_raft::LogEntry;
use quorate_state::{
    etcd::{EtcdFileError, applied_index, import, read_cluster, to_log_entry},
    membership::{MemberChange, Membership},
};
use quorate_storage::{
    backend::SizeEstimate,
    bbolt::Database,
    data_dir::{
        DataDirError,
        etcd_files::etcd_log_dir,
        is_of_witness,
        paths::{log_dir, state_dir, state_file},
    },
    etcd_log::{EtcdLog, read_etcd_log, snapshot},
};

use super::file::open;
use crate::{
    error::{OfflineError, at, io_at},
    support::{data_paths::DataPaths, disk_space},
};

/// Where etcd's data is.
#[derive(Clone, Debug)]
pub enum Source {
    /// A backup. With `skip_hash_check` it may also be a copy of `member/snap/db`, which has no
    /// SHA-256.
    Backup {
        path: PathBuf,
        skip_hash_check: bool,
    },
    /// The data directory of a member that does not run.
    Member(DataPaths),
}

impl Source {
    /// Returns the file of the backup, or the data directory.
    pub fn path(&self) -> &Path {
        match self {
            Self::Backup { path, .. } => path,
            Self::Member(paths) => &paths.data_dir,
        }
    }
}

/// A database, and the log entries that it does not contain yet. A backup has only the database.
pub struct EtcdMember {
    pub(crate) database: Database<File>,
    pub path: PathBuf,
    pub log: EtcdLog,
    /// The entries of `log` in our form.
    pub entries: Vec<LogEntry>,
    /// The cluster at the start of `log`.
    pub members: Membership,
    /// A database that a received one has replaced. It stays locked.
    _replaced: Option<Database<File>>,
}

impl EtcdMember {
    /// Opens the data without changing it. etcd cannot use the data until the result is dropped.
    ///
    /// # Errors
    /// If a server uses it, it is damaged or incomplete, or it has keys of the v2 API.
    pub fn open(source: &Source) -> Result<Self, OfflineError> {
        match source {
            Source::Backup {
                path,
                skip_hash_check,
            } => Ok(Self {
                database: open(path, !skip_hash_check)?,
                path: path.clone(),
                log: EtcdLog::default(),
                entries: Vec::new(),
                members: Membership::default(),
                _replaced: None,
            }),
            Source::Member(paths) => Self::open_dir(&paths.data_dir, paths.wal_dir.as_deref()),
        }
    }

    fn open_dir(root: &Path, wal_dir: Option<&Path>) -> Result<Self, OfflineError> {
        let mut path = state_file(root);
        if !is_present(&path)? {
            let path = root.display().to_string();
            return Err(if is_of_witness(root) {
                DataDirError::Witness { path }.into()
            } else {
                OfflineError::NoEtcdMember { path }
            });
        }
        let no_log = || OfflineError::NoEtcdLog {
            path: log_dir(root, wal_dir).display().to_string(),
        };
        let wal = etcd_log_dir(root, wal_dir)?.ok_or_else(no_log)?;
        let mut database = open(&path, false)?;
        let applied = applied_index(&database).map_err(at(&path))?;
        let log = read_etcd_log(&wal, applied)?;

        let mut replaced = None;
        if log.snapshot.index > applied {
            // The leader had sent a database, and the member was killed before it used it.
            path = state_dir(root).join(format!("{:016x}.snap.db", log.snapshot.index));
            if !path.exists() {
                return Err(OfflineError::OlderThanLog {
                    path: root.display().to_string(),
                    applied,
                    snapshot: log.snapshot.index,
                });
            }
            replaced = Some(std::mem::replace(&mut database, open(&path, false)?));
        }

        let v2_store = || {
            let file = fs::read(state_dir(root).join(snapshot::file_name(log.snapshot)));
            file.ok()
                .and_then(|file| snapshot::v2_store(&file))
                .ok_or(EtcdFileError::V2Store)
        };
        let members = read_cluster(&database, &log, v2_store).map_err(at(root))?;
        let entries = log
            .entries
            .iter()
            .map(|entry| {
                to_log_entry(entry).ok_or(OfflineError::UnknownEntry { index: entry.index })
            })
            .collect::<Result<_, _>>()?;
        Ok(Self {
            database,
            path,
            log,
            entries,
            members,
            _replaced: replaced,
        })
    }

    /// Returns the peer URLs of the other members, including those that the log adds.
    pub fn peer_urls(&self) -> Vec<String> {
        let changes = self
            .entries
            .iter()
            .filter_map(|entry| MemberChange::from_context(&entry.context));
        let members = self
            .members
            .iter()
            .cloned()
            .chain(changes.map(|change| change.member()));
        members
            .filter(|member| member.id != self.log.member_id)
            .flat_map(|member| member.peer_urls)
            .collect()
    }

    /// Checks that `to` has space for the converted data, and for this many further bytes.
    pub(crate) fn check_space(&self, to: &DataPaths, further: u64) -> Result<(), OfflineError> {
        let log_bytes: u64 = self.entries.iter().map(|entry| entry.weight() as u64).sum();
        let further = further + log_bytes;
        // Our records and their index need up to one and a half times the space.
        if disk_space::check(to, self.database.bytes() / 2 * 3 + further).is_err() {
            // They may still fit, because records are compressed. Only a trial shows that.
            let estimate = SizeEstimate::default();
            import(&self.database, &estimate, &mut |_| {}).map_err(at(&self.path))?;
            disk_space::check(to, estimate.bytes() + further)?;
        }
        Ok(())
    }
}

/// Returns whether a file or folder exists. It is an error if this user may not read it.
fn is_present(path: &Path) -> Result<bool, OfflineError> {
    match File::open(path) {
        Ok(_) => Ok(true),
        Err(error) if matches!(error.kind(), NotFound | NotADirectory) => Ok(false),
        Err(error) => Err(io_at(path)(error)),
    }
}
