//! The data directory: its files, its lock, and the identity of the member.
//!
//! Everything is in the folder `member`, as in etcd, because scripts delete, copy and replace it.
//!
//! ```text
//! LOCK          locked by the process that uses the directory
//! identity      ids and name of this member, as JSON; written once
//! directories   random ids of the data directories of all members, as JSON
//! snap/db       the state; replaced atomically by renaming
//! snap/*.mdb    new state files that are being written; removed on start
//! wal/          the Raft log; empty if `--wal-dir` is set
//! last-run      peers and space quota of the last run, as JSON
//! damaged       exists from the detection of damage until the repair; contains the reason
//! unfinished    exists while a recovery or restore fills the directory; a server refuses it until there is an identity
//! etcd-backup/  the files of etcd that were converted, until `quorate migrate finish`
//! ```

mod directories;
pub mod etcd_files;
mod files;
mod filling;
mod moves;
pub mod notes;
pub mod paths;
pub mod unchanged;

use std::{
    fs::{
        File, {self},
    },
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use rustix::fs::{FlockOperation, flock};
use serde::{Deserialize, Serialize};

pub use self::moves::needs_new_layout;
use self::{
    etcd_files::{has_etcd_files, kept_etcd_files},
    files::{
        files_with_extension, io_error, make_dir, read_file, remove_file, replace_file, sync_dir,
    },
    moves::Mark,
    paths::{
        DIRECTORIES, IDENTITY, LOCK, UNFINISHED, has_old_layout, home, log_dir, log_files,
        member_dir, state_dir, state_file, stored_state_file,
    },
};
use super::{
    backend::{BackendError, Lmdb},
    disk_space::DiskSpace,
};

/// Version of the directory layout that this program writes.
/// Since 2, records may be compressed. Since 3, they may be in a second tree. Since 4, the state
/// has a table for the v2 API and counts the size of its records. Since 5, all files are in
/// `member`. Since 6, the index is a tree with counts.
const LAYOUT: u32 = 6;

type Result<T> = std::result::Result<T, DataDirError>;

/// What an operator can do about a lost or damaged file.
const FILE_REMEDY: &str = "if it was moved, put it back. Otherwise replace this member (`quorate member replace`), or if no \
                           other member has the data, restore a backup or save the data with `quorate recover salvage`";

/// Why a data directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    #[error("{path}: {source}")]
    Io { path: String, source: io::Error },
    #[error(
        "data directory {path} is used by another process; stop it, or choose another --data-dir"
    )]
    Locked { path: String },
    #[error("{path} is not an identity that this program wrote ({reason}); {FILE_REMEDY}")]
    Identity { path: String, reason: String },
    #[error(
        "data directory {path} has layout {found}, this program reads up to {known}; use a newer quorate"
    )]
    Newer {
        path: String,
        found: u32,
        known: u32,
    },
    #[error(
        "data directory {path} belongs to member {stored:x} ({stored_name}), not to {given:x}; choose another --data-dir"
    )]
    OtherMember {
        path: String,
        stored: u64,
        stored_name: String,
        given: u64,
    },
    #[error(
        "the state in {path} belongs to another member than its identity; replace the whole folder `member`"
    )]
    OtherState { path: String },
    #[error(
        "data directory {path} holds the files of an etcd member; `quorate serve` converts them"
    )]
    Etcd { path: String },
    #[error(
        "data directory {path} holds files of etcd, but {own} is a file of quorate; move the files of one of them away. To restore \
         a snapshot, use `quorate snapshot restore`"
    )]
    Mixed { path: String, own: String },
    #[error("{path} is a file of an earlier etcd member; move it and its like away")]
    StrayEtcdFile { path: String },
    #[error(
        "data directory {path} holds two members: one in `member`, and one of an earlier build in `identity`, `state` and `log`; \
         move one of them away"
    )]
    TwoMembers { path: String },
    #[error(
        "both {own} and {other} hold a raft log; move away the one that does not belong to this member's data"
    )]
    TwoLogs { own: String, other: String },
    #[error(
        "the raft log was being moved from {path} to --wal-dir; start the member with that flag again"
    )]
    LogMoving { path: String },
    #[error(
        "the files of data directory {path} were being moved; start the member once to complete that"
    )]
    Moving { path: String },
    #[error("the files belong to user {0}; run this command as that user: sudo -u '#{0}'")]
    OtherOwner(u32),
    #[error("{path} is missing or empty, though this directory was used; {FILE_REMEDY}")]
    StateLost { path: String },
    /// The log is empty although the state has applied entries, so the log was moved or lost.
    #[error(
        "the raft log in {log} is empty, but the state in {data_dir} is not; it was moved or lost. \
         Set --wal-dir to its directory (--from-wal-dir for `recover apply`); {FILE_REMEDY}"
    )]
    LogLost { log: String, data_dir: String },
    #[error(
        "data directory {path} is incomplete: `quorate recover apply`, `snapshot restore` or `migrate import` was interrupted. Run it again \
         with the same --data-dir, or remove the directory"
    )]
    Unfinished { path: String },
    #[error(
        "data directory {path} is marked as damaged; use another member. If no other copy is left, save its data with \
         `quorate recover salvage`. The damage: {reason}"
    )]
    MarkedDamaged { path: String, reason: String },
    #[error("{path} is not empty; choose an empty or new directory")]
    NotEmpty { path: String },
    #[error(transparent)]
    Backend(#[from] BackendError),
}

/// The identity of this member. Written when the directory is first used, and never changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredIdentity {
    pub layout: u32,
    pub cluster_id: u64,
    pub member_id: u64,
    pub name: String,
}

/// The identity with a checksum, as it is stored.
#[derive(Serialize, Deserialize)]
struct IdentityFile {
    #[serde(flatten)]
    identity: StoredIdentity,
    /// CRC-32C. The first versions did not write it.
    checksum: Option<u32>,
}

impl StoredIdentity {
    fn checksum(&self) -> u32 {
        let Self {
            layout,
            cluster_id,
            member_id,
            name,
        } = self;
        crc32c::crc32c(format!("{layout} {cluster_id} {member_id} {name}").as_bytes())
    }
}

/// Returns whether the directory has an identity, so that it belongs to a member.
pub fn is_used(root: &Path) -> bool {
    root.join(IDENTITY).exists() || member_dir(root).join(IDENTITY).exists()
}

/// Returns whether the directory is being filled, or filling it was interrupted.
pub fn is_unfinished(root: &Path) -> bool {
    home(root).join(UNFINISHED).exists() && !is_used(root)
}

/// Fails with [`DataDirError::OtherOwner`] if the member could not open the files that this process
/// creates.
pub fn check_owner(root: &Path) -> Result<()> {
    match home(root).join(IDENTITY).metadata().map(|file| file.uid()) {
        Ok(owner) if owner != rustix::process::geteuid().as_raw() => {
            Err(DataDirError::OtherOwner(owner))
        }
        _ => Ok(()),
    }
}

fn read_identity(root: &Path) -> Result<Option<StoredIdentity>> {
    let path = home(root).join(IDENTITY);
    let Some(bytes) = read_file(&path)? else {
        return Ok(None);
    };
    parse_identity(&path, &bytes).map(Some)
}

fn parse_identity(path: &Path, bytes: &[u8]) -> Result<StoredIdentity> {
    let unknown = |reason: String| DataDirError::Identity {
        path: path.display().to_string(),
        reason,
    };
    let IdentityFile { identity, checksum } =
        serde_json::from_slice(bytes).map_err(|error| unknown(error.to_string()))?;
    if checksum.is_some_and(|checksum| checksum != identity.checksum()) {
        return Err(unknown("its checksum is wrong".into()));
    }
    if identity.layout > LAYOUT {
        return Err(DataDirError::Newer {
            path: path.display().to_string(),
            found: identity.layout,
            known: LAYOUT,
        });
    }
    Ok(identity)
}

/// Locks the lock file in `folder`, if it exists. The lock is released when the file is closed.
fn lock_if_present(folder: &Path, root: &Path) -> Result<Option<File>> {
    let path = folder.join(LOCK);
    let file = match File::options()
        .read(true)
        .write(true)
        .open(&path)
        .or_else(|_| File::open(&path))
    {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file.map_err(io_error(&path))?,
    };
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(Some(file)),
        Err(rustix::io::Errno::WOULDBLOCK) => Err(DataDirError::Locked {
            path: root.display().to_string(),
        }),
        Err(other) => Err(io_error(&path)(other.into())),
    }
}

/// Refuses a directory that has a member in each of the two layouts.
fn check_one_member(root: &Path) -> Result<()> {
    let has_member = state_file(root).exists() || member_dir(root).join(IDENTITY).exists();
    if has_member && has_old_layout(root) && !Mark::Layout.is_set(root) {
        return Err(DataDirError::TwoMembers {
            path: root.display().to_string(),
        });
    }
    Ok(())
}

/// A locked data directory. No other process can use it until this is dropped.
pub struct DataDir {
    root: PathBuf,
    log: PathBuf,
    /// The lock file, and that of an earlier build.
    _locks: [Option<File>; 2],
    /// Number in the name of the next new state file.
    next_state: AtomicU64,
}

impl DataDir {
    /// Creates the directory if needed, accessible only for its owner, and locks it. Then it moves
    /// files that are not in their place yet.
    ///
    /// # Errors
    /// [`DataDirError::Locked`] if another process uses it, [`DataDirError::Etcd`] if it is etcd's.
    pub fn open(root: &Path, wal_dir: Option<&Path>) -> Result<Self> {
        if has_etcd_files(root, wal_dir)? {
            return Err(DataDirError::Etcd {
                path: root.display().to_string(),
            });
        }
        let dir = Self::lock(root, wal_dir)?;
        dir.move_old_layout()?;
        // A newer build may use the files in another way.
        if let Err(error @ (DataDirError::Newer { .. } | DataDirError::Io { .. })) =
            read_identity(root)
        {
            return Err(error);
        }
        dir.put_etcd_files_away()?;
        if !is_unfinished(root) {
            dir.move_log()?;
        }
        dir.remove_unused_states()?;
        Ok(dir)
    }

    fn lock(root: &Path, wal_dir: Option<&Path>) -> Result<Self> {
        check_one_member(root)?;
        let old_lock = if has_old_layout(root) {
            lock_if_present(root, root)?
        } else {
            None
        };
        let member = member_dir(root);
        let log = log_dir(root, wal_dir);
        [root, &member].into_iter().try_for_each(make_dir)?;
        File::options()
            .create(true)
            .append(true)
            .open(member.join(LOCK))
            .map_err(io_error(&member.join(LOCK)))?;
        let locks = [lock_if_present(&member, root)?, old_lock];
        // `member/wal` exists in any case: installers look for it, and earlier builds refuse the
        // directory for it.
        [&state_dir(root), &log_dir(root, None), &log]
            .into_iter()
            .try_for_each(|dir| make_dir(dir))?;
        Ok(Self {
            root: root.to_path_buf(),
            log,
            _locks: locks,
            next_state: AtomicU64::new(0),
        })
    }

    /// The directory of the Raft log.
    pub fn log(&self) -> &Path {
        &self.log
    }

    /// Whether a log was created in its directory.
    pub fn has_log(&self) -> Result<bool> {
        Ok(!log_files(&self.log)?.is_empty())
    }

    fn states(&self) -> PathBuf {
        state_dir(&self.root)
    }

    /// Returns the identity of the member. `None` if the directory is new.
    ///
    /// # Errors
    /// [`DataDirError::Identity`] if it is damaged, [`DataDirError::Newer`] if a newer version
    /// wrote it, and [`DataDirError::Unfinished`] if filling the directory was interrupted.
    pub fn identity(&self) -> Result<Option<StoredIdentity>> {
        if is_unfinished(&self.root) {
            return Err(DataDirError::Unfinished {
                path: self.root.display().to_string(),
            });
        }
        read_identity(&self.root)
    }

    /// Writes the identity. From then on the directory counts as used.
    pub fn set_identity(&self, cluster_id: u64, member_id: u64, name: &str) -> Result<()> {
        let identity = StoredIdentity {
            layout: LAYOUT,
            cluster_id,
            member_id,
            name: name.to_owned(),
        };
        let checksum = Some(identity.checksum());
        let bytes = serde_json::to_vec_pretty(&IdentityFile { identity, checksum })
            .expect("numbers and a string are JSON");
        replace_file(&member_dir(&self.root), IDENTITY, &bytes)
    }

    /// Records the current layout version in a used directory, so that earlier builds refuse it.
    pub fn upgrade_layout(&self, stored: &StoredIdentity) -> Result<()> {
        if stored.layout < LAYOUT {
            self.set_identity(stored.cluster_id, stored.member_id, &stored.name)
        } else {
            Ok(())
        }
    }

    /// Measures the disks of the state and of the log, and returns the one with less usable space.
    pub fn disk_space(&self) -> Option<DiskSpace> {
        // No file can be created in a directory that was removed.
        let measure = |path: &PathBuf| {
            if path.exists() {
                DiskSpace::of(path)
            } else {
                Some(DiskSpace { free: 0, total: 0 })
            }
        };
        [&self.states(), &self.log]
            .into_iter()
            .filter_map(measure)
            .min_by_key(|disk| disk.usable(0))
    }

    /// Measures the disk of the state.
    pub fn state_disk_space(&self) -> Option<DiskSpace> {
        DiskSpace::of(&self.states())
    }

    /// The error for a directory that was used but has no identity.
    pub fn identity_lost(&self) -> DataDirError {
        DataDirError::StateLost {
            path: member_dir(&self.root).join(IDENTITY).display().to_string(),
        }
    }

    /// Opens the state. Creates a new one if the directory was never used.
    ///
    /// # Errors
    /// [`DataDirError::StateLost`] if its file is missing or empty, or if only a part of a used
    /// directory is left, and those of [`Lmdb::open`].
    pub fn open_state(&self) -> Result<Arc<Lmdb>> {
        if !is_used(&self.root) {
            if member_dir(&self.root).join(DIRECTORIES).exists()
                || kept_etcd_files(&self.root).exists()
            {
                return Err(self.identity_lost());
            }
            if stored_state_file(&self.root).is_err() {
                self.create_state()?;
            }
        }
        Ok(Arc::new(Lmdb::open(&stored_state_file(&self.root)?)?))
    }

    /// Creates an empty state. It gets its name when it is on disk, so a crash leaves no incomplete
    /// state in use.
    fn create_state(&self) -> Result<()> {
        let path = self.new_state_path();
        drop(Lmdb::open(&path)?);
        self.install_state(&path)
    }

    /// Returns the path for a new state file.
    pub fn new_state_path(&self) -> PathBuf {
        self.states().join(format!(
            "{:06}.mdb",
            self.next_state.fetch_add(1, Ordering::Relaxed)
        ))
    }

    /// Replaces the state by a complete and synced file. Both files can still be used where they
    /// are open. Other new state files are kept, because they may still be written.
    ///
    /// # Errors
    /// When the directory cannot be changed. Then a restart may use either file. So the old one
    /// must not be written any more.
    pub fn install_state(&self, path: &Path) -> Result<()> {
        if !path.is_file() {
            return Err(DataDirError::StateLost {
                path: path.display().to_string(),
            });
        }
        fs::rename(path, state_file(&self.root)).map_err(io_error(path))?;
        sync_dir(&self.states())?;
        // Only LMDB's lock file is left under the old name.
        self.remove_state_file(path);
        Ok(())
    }

    /// Removes a new state file that is not needed any more.
    pub fn remove_state_file(&self, path: &Path) {
        if let Err(error) =
            remove_file(path).and_then(|()| remove_file(&path.with_extension("mdb-lock")))
        {
            tracing::warn!(%error, "a left-over file was not removed");
        }
    }

    /// Removes the files of interrupted copies.
    fn remove_unused_states(&self) -> Result<()> {
        unused_states(&self.root)?
            .iter()
            .try_for_each(|path| remove_file(path))
    }
}

fn unused_states(root: &Path) -> Result<Vec<PathBuf>> {
    files_with_extension(&state_dir(root), &["mdb", "mdb-lock"])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_directory_is_locked_while_open() {
        let root = tempfile::tempdir().unwrap();
        let held = DataDir::open(root.path(), None).unwrap();
        assert!(matches!(
            DataDir::open(root.path(), None),
            Err(DataDirError::Locked { .. })
        ));
        drop(held);
        DataDir::open(root.path(), None).unwrap();
    }

    #[test]
    fn identity_reads_back_and_a_newer_layout_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::open(root.path(), None).unwrap();
        assert_eq!(dir.identity().unwrap(), None);
        dir.set_identity(1, u64::MAX, "a name").unwrap();
        assert_eq!(dir.identity().unwrap().unwrap().member_id, u64::MAX);
        let newer = StoredIdentity {
            layout: LAYOUT + 1,
            cluster_id: 1,
            member_id: 2,
            name: String::new(),
        };
        fs::write(
            root.path().join("member/identity"),
            serde_json::to_vec(&newer).unwrap(),
        )
        .unwrap();
        assert!(
            matches!(dir.identity(), Err(DataDirError::Newer { found, .. }) if found == LAYOUT + 1)
        );
    }

    #[test]
    fn changed_identity_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::open(root.path(), None).unwrap();
        dir.set_identity(1, 77, "a name").unwrap();
        let path = root.path().join("member/identity");
        let changed = fs::read_to_string(&path).unwrap().replace("77", "78");
        fs::write(&path, changed).unwrap();
        assert!(matches!(dir.identity(), Err(DataDirError::Identity { .. })));
    }

    #[test]
    fn installed_state_replaces_the_old_one_and_unused_files_are_removed() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::open(root.path(), None).unwrap();
        drop(dir.open_state().unwrap());
        let next = dir.new_state_path();
        let unused = dir.new_state_path();
        drop((Lmdb::open(&next).unwrap(), Lmdb::open(&unused).unwrap()));
        let inode = next.metadata().unwrap().ino();
        dir.install_state(&next).unwrap();
        drop(dir);
        DataDir::open(root.path(), None)
            .unwrap()
            .open_state()
            .unwrap();
        assert_eq!(state_file(root.path()).metadata().unwrap().ino(), inode);
        assert!(!next.exists() && !unused.exists());
    }

    /// Regression test: a defragmentation removed the file of a snapshot that was being received.
    /// The snapshot was then installed as a new, empty file.
    #[test]
    fn installing_a_state_keeps_a_snapshot_that_is_being_received() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::open(root.path(), None).unwrap();
        drop(dir.open_state().unwrap());
        let arriving = dir.new_state_path();
        let copy = dir.new_state_path();
        drop((Lmdb::open(&arriving).unwrap(), Lmdb::open(&copy).unwrap()));
        dir.install_state(&copy).unwrap();
        assert!(arriving.exists());
        dir.install_state(&arriving).unwrap();
        assert!(matches!(
            dir.install_state(&arriving),
            Err(DataDirError::StateLost { .. })
        ));
    }

    #[test]
    fn lost_and_found_does_not_make_a_log_directory_non_empty() {
        let root = tempfile::tempdir().unwrap();
        let log = tempfile::tempdir().unwrap();
        fs::create_dir(log.path().join("lost+found")).unwrap();
        drop(DataDir::begin_filling(root.path(), Some(log.path())).unwrap());
        fs::write(log.path().join("1.raftlog"), "").unwrap();
        assert!(
            !DataDir::begin_filling(root.path(), Some(log.path()))
                .unwrap()
                .has_log()
                .unwrap()
        );
        assert!(log.path().join("lost+found").exists());
    }

    #[test]
    fn used_directory_without_its_state_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::open(root.path(), None).unwrap();
        drop(dir.open_state().unwrap());
        dir.set_identity(1, 2, "m").unwrap();
        drop(dir.open_state().unwrap());
        fs::remove_file(state_file(root.path())).unwrap();
        assert!(matches!(
            dir.open_state(),
            Err(DataDirError::StateLost { .. })
        ));
        assert!(
            !state_file(root.path()).exists(),
            "nothing is made in its place"
        );
    }

    #[test]
    fn mangled_identity_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::open(root.path(), None).unwrap();
        dir.set_identity(1, u64::MAX, "a name").unwrap();
        let path = root.path().join("member/identity");
        let written = dir.identity().unwrap().unwrap();
        let bytes = fs::read(&path).unwrap();
        quorate_testing::mangle::never_panics(&[bytes], |bytes| {
            if let Ok(identity) = parse_identity(&path, bytes) {
                // An identity without a checksum comes from an old version and is accepted.
                assert!(
                    identity == written
                        || !bytes.windows(10).any(|window| window == b"\"checksum\""),
                    "{identity:?}"
                );
            }
        });
    }
}
