//! The data directory: its files, its lock, and the identity of the member.
//!
//! ```text
//! LOCK          locked by the process that uses the directory
//! identity      ids and name of this member, as JSON; written once
//! directories   random ids of the data directories of all members, as JSON
//! state/CURRENT name of the current state file; replaced atomically by renaming
//! state/*.mdb   state files; those that are not named in CURRENT are removed on start
//! log/          the Raft log, unless `--wal-dir` is set
//! last-run      peers and space quota of the last run, as JSON
//! damaged       exists from the detection of damage until the repair; contains the reason
//! unfinished    exists while a recovery or restore fills the directory; a server refuses it until there is an identity
//! ```

mod directories;
mod filling;
pub mod notes;
pub mod unchanged;

use std::{
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use rustix::fs::{FlockOperation, flock};
use serde::{Deserialize, Serialize};

use super::{
    backend::{BackendError, Lmdb},
    disk_space::DiskSpace,
};

/// Version of the directory layout that this program writes.
/// Since 2, records may be compressed. Since 3, they may be in a second tree. Since 4, the state
/// has a table for the v2 API and counts the size of its records.
const LAYOUT: u32 = 4;

/// What an operator can do about a lost or damaged file.
const FILE_REMEDY: &str = "restore it, or this member from another one, or save its data with `quorate recover salvage`";

/// Why a data directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    #[error("{path}: {source}")]
    Io { path: String, source: io::Error },
    #[error("data directory {path} is used by another process; stop it, or choose another --data-dir")]
    Locked { path: String },
    #[error("{path} is not an identity that this program wrote ({reason}); {FILE_REMEDY}")]
    Identity { path: String, reason: String },
    #[error("data directory {path} has layout {found}, this program reads up to {known}; use a newer quorate")]
    Newer { path: String, found: u32, known: u32 },
    #[error("data directory {path} belongs to member {stored:x} ({stored_name}), not to {given:x}; choose another --data-dir")]
    OtherMember { path: String, stored: u64, stored_name: String, given: u64 },
    #[error("data directory {path} holds the files of an etcd member; quorate cannot run on them, choose another --data-dir")]
    Etcd { path: String },
    #[error("{path} is missing or empty, though this directory was used; {FILE_REMEDY}")]
    StateLost { path: String },
    /// The log is empty although the state has applied entries, so the log was moved or lost.
    #[error(
        "the raft log in {log} is empty, but the state in {data_dir} is not; it was moved or lost. \
         Set --wal-dir to its directory, put it back, restore this member from another one, or save its data with \
         `quorate recover salvage`"
    )]
    LogLost { log: String, data_dir: String },
    #[error(
        "data directory {path} is incomplete: `quorate recover apply`, `snapshot restore` or `migrate import` was interrupted. Run it again \
         with the same --data-dir, or remove the directory"
    )]
    Unfinished { path: String },
    #[error(
        "data directory {path} is marked as damaged; if no other copy is left, save its data with `quorate recover salvage`. \
         The damage: {reason}"
    )]
    MarkedDamaged { path: String, reason: String },
    #[error("{path} is not empty; choose an empty or new directory")]
    NotEmpty { path: String },
    #[error(transparent)]
    Backend(#[from] BackendError),
}

fn io_error(path: &Path) -> impl Fn(io::Error) -> DataDirError {
    move |source| DataDirError::Io { path: path.display().to_string(), source }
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
        let Self { layout, cluster_id, member_id, name } = self;
        crc32c::crc32c(format!("{layout} {cluster_id} {member_id} {name}").as_bytes())
    }
}

/// Returns whether the directory has an identity, so that it belongs to a member.
pub fn is_used(root: &Path) -> bool {
    root.join("identity").exists()
}

/// Name of the file that exists while the directory is being filled.
const UNFINISHED: &str = "unfinished";

/// Exists in the root directory of many file systems.
const LOST_AND_FOUND: &str = "lost+found";

/// Returns whether the directory is being filled, or filling it was interrupted.
pub fn is_unfinished(root: &Path) -> bool {
    root.join(UNFINISHED).exists() && !is_used(root)
}

fn read_identity(root: &Path) -> Result<Option<StoredIdentity>, DataDirError> {
    let path = root.join("identity");
    let bytes = match fs::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(io_error(&path)(error)),
    };
    parse_identity(&path, &bytes).map(Some)
}

fn parse_identity(path: &Path, bytes: &[u8]) -> Result<StoredIdentity, DataDirError> {
    let unknown = |reason: String| DataDirError::Identity { path: path.display().to_string(), reason };
    let IdentityFile { identity, checksum } = serde_json::from_slice(bytes).map_err(|error| unknown(error.to_string()))?;
    if checksum.is_some_and(|checksum| checksum != identity.checksum()) {
        return Err(unknown("its checksum is wrong".into()));
    }
    if identity.layout > LAYOUT {
        return Err(DataDirError::Newer { path: path.display().to_string(), found: identity.layout, known: LAYOUT });
    }
    Ok(identity)
}

fn lock(file: &File, root: &Path) -> Result<(), DataDirError> {
    flock(file, FlockOperation::NonBlockingLockExclusive).map_err(|error| match error {
        rustix::io::Errno::WOULDBLOCK => DataDirError::Locked { path: root.display().to_string() },
        other => io_error(&root.join("LOCK"))(other.into()),
    })
}

/// A locked data directory. No other process can use it until this is dropped.
pub struct DataDir {
    root: PathBuf,
    log: PathBuf,
    /// The lock is released when this file is closed.
    _lock: File,
    /// Number in the name of the newest state file. Locked while a new name is chosen.
    newest: Mutex<u64>,
}

impl DataDir {
    /// Creates the directory if needed, accessible only for its owner, and locks it.
    ///
    /// # Errors
    /// [`DataDirError::Locked`] if another process uses it, [`DataDirError::Etcd`] if it is etcd's.
    pub fn open(root: &Path, log: Option<&Path>) -> Result<Self, DataDirError> {
        make_dir(root)?;
        if root.join("member").join("wal").is_dir() {
            return Err(DataDirError::Etcd { path: root.display().to_string() });
        }
        let lock_path = root.join("LOCK");
        let lock = File::options().create(true).truncate(false).write(true).open(&lock_path).map_err(io_error(&lock_path))?;
        self::lock(&lock, root)?;
        make_dir(&root.join("state"))?;
        let log = log.map_or_else(|| root.join("log"), Path::to_path_buf);
        make_dir(&log)?;
        sync_dir(root)?;
        let dir = Self { root: root.to_path_buf(), log, _lock: lock, newest: Mutex::new(0) };
        *dir.newest.lock() = dir.newest_number()?;
        Ok(dir)
    }

    /// The directory of the Raft log.
    pub fn log(&self) -> &Path {
        &self.log
    }

    fn state(&self) -> PathBuf {
        self.root.join("state")
    }

    /// Returns the identity of the member. `None` if the directory is new.
    ///
    /// # Errors
    /// [`DataDirError::Identity`] if it is damaged, [`DataDirError::Newer`] if a newer version
    /// wrote it, and [`DataDirError::Unfinished`] if filling the directory was interrupted.
    pub fn identity(&self) -> Result<Option<StoredIdentity>, DataDirError> {
        if is_unfinished(&self.root) {
            return Err(DataDirError::Unfinished { path: self.root.display().to_string() });
        }
        read_identity(&self.root)
    }

    /// Writes the identity. From then on the directory counts as used.
    pub fn set_identity(&self, cluster_id: u64, member_id: u64, name: &str) -> Result<(), DataDirError> {
        let identity = StoredIdentity { layout: LAYOUT, cluster_id, member_id, name: name.to_owned() };
        let checksum = Some(identity.checksum());
        let bytes = serde_json::to_vec_pretty(&IdentityFile { identity, checksum }).expect("numbers and a string are JSON");
        replace_file(&self.root, "identity", &bytes)
    }

    /// Records the current layout version in a used directory, so that earlier builds refuse it.
    pub fn upgrade_layout(&self, stored: &StoredIdentity) -> Result<(), DataDirError> {
        if stored.layout < LAYOUT { self.set_identity(stored.cluster_id, stored.member_id, &stored.name) } else { Ok(()) }
    }

    /// Measures the disks of the state and of the log, and returns the one with less usable space.
    pub fn disk_space(&self) -> Option<DiskSpace> {
        // No file can be created in a directory that was removed.
        let measure = |path: &PathBuf| if path.exists() { DiskSpace::of(path) } else { Some(DiskSpace { free: 0, total: 0 }) };
        [&self.state(), &self.log].into_iter().filter_map(measure).min_by_key(|disk| disk.usable(0))
    }

    /// Measures the disk of the state.
    pub fn state_disk_space(&self) -> Option<DiskSpace> {
        DiskSpace::of(&self.state())
    }

    /// The error for a directory that was used but has no identity.
    pub fn identity_lost(&self) -> DataDirError {
        DataDirError::StateLost { path: self.root.join("identity").display().to_string() }
    }

    /// Opens the state. Creates a new one if the directory was never used.
    ///
    /// # Errors
    /// [`DataDirError::StateLost`] if its file is missing or empty, and those of [`Lmdb::open`].
    pub fn open_state(&self) -> Result<Arc<Lmdb>, DataDirError> {
        let current = self.state().join("CURRENT");
        let lost = |path: &Path| DataDirError::StateLost { path: path.display().to_string() };
        let name = match fs::read_to_string(&current) {
            Ok(name) => name.trim().to_owned(),
            Err(error) if error.kind() == io::ErrorKind::NotFound && !is_used(&self.root) => return self.create_state(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(lost(&current)),
            Err(error) => return Err(io_error(&current)(error)),
        };
        let path = self.state().join(&name);
        // CURRENT names only complete and synced files. LMDB would create a new state in an empty
        // file.
        if !path.metadata().is_ok_and(|file| file.is_file() && file.len() > 0) {
            return Err(lost(&path));
        }
        self.remove_unused_files(&name)?;
        Ok(Arc::new(Lmdb::open(&path)?))
    }

    /// Creates the first state. CURRENT names it only after it is on disk, so a crash leaves no
    /// incomplete state in use.
    fn create_state(&self) -> Result<Arc<Lmdb>, DataDirError> {
        self.remove_unused_files("")?;
        let state = self.state();
        let name = file_name(*self.newest.lock());
        let opened = Lmdb::open(&state.join(&name))?;
        sync_dir(&state)?;
        replace_file(&state, "CURRENT", name.as_bytes())?;
        Ok(Arc::new(opened))
    }

    /// Returns the path for a new state file. CURRENT does not name it yet.
    pub fn new_state_path(&self) -> PathBuf {
        let mut newest = self.newest.lock();
        *newest += 1;
        self.state().join(file_name(*newest))
    }

    /// Makes a complete and synced state file the current one, and removes the old one. Readers
    /// that have the old file open can continue to use it. Other state files are kept, because they
    /// may still be written.
    ///
    /// # Errors
    /// When the directory cannot be changed. Then both files exist, and either may be the current
    /// one. So the old one must not be written any more.
    pub fn install_state(&self, path: &Path) -> Result<(), DataDirError> {
        let name = path.file_name().and_then(|name| name.to_str()).expect("a path that new_state_path made");
        let state = self.state();
        let current = state.join("CURRENT");
        if !path.is_file() {
            return Err(DataDirError::StateLost { path: path.display().to_string() });
        }
        let old = fs::read_to_string(&current).map_err(io_error(&current))?;
        sync_dir(&state)?;
        replace_file(&state, "CURRENT", name.as_bytes())?;
        if old.trim() != name {
            self.remove_state_file(&state.join(old.trim()));
        }
        Ok(())
    }

    /// Removes a state file that is not needed any more.
    pub fn remove_state_file(&self, path: &Path) {
        for path in [path.to_path_buf(), lock_path(path)] {
            if let Err(error) = fs::remove_file(&path)
                && error.kind() != io::ErrorKind::NotFound
            {
                tracing::warn!(path = %path.display(), %error, "a left-over file was not removed");
            }
        }
    }

    /// Removes the files of interrupted copies, without opening the state.
    pub fn remove_unused_states(&self) -> Result<(), DataDirError> {
        let current = self.state().join("CURRENT");
        self.remove_unused_files(fs::read_to_string(&current).map_err(io_error(&current))?.trim())
    }

    fn remove_unused_files(&self, current: &str) -> Result<(), DataDirError> {
        let state = self.state();
        let keep = [current.to_owned(), format!("{current}-lock"), "CURRENT".to_owned()];
        for entry in fs::read_dir(&state).map_err(io_error(&state))? {
            let entry = entry.map_err(io_error(&state))?;
            if !keep.iter().any(|name| entry.file_name() == name.as_str()) {
                fs::remove_file(entry.path()).map_err(io_error(&entry.path()))?;
            }
        }
        Ok(())
    }

    fn newest_number(&self) -> Result<u64, DataDirError> {
        let state = self.state();
        let mut newest = 0;
        for entry in fs::read_dir(&state).map_err(io_error(&state))? {
            let name = entry.map_err(io_error(&state))?.file_name();
            let number = name.to_str().and_then(|name| name.get(..6)).and_then(|digits| digits.parse().ok());
            newest = newest.max(number.unwrap_or(0));
        }
        Ok(newest)
    }
}

/// Returns the files in a directory, except `lost+found`.
fn files_in(folder: &Path) -> Result<Vec<PathBuf>, DataDirError> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).map_err(io_error(folder))? {
        let entry = entry.map_err(io_error(folder))?;
        if entry.file_name() != LOST_AND_FOUND {
            files.push(entry.path());
        }
    }
    Ok(files)
}

fn file_name(number: u64) -> String {
    format!("{number:06}.mdb")
}

fn lock_path(path: &Path) -> PathBuf {
    let mut lock = path.as_os_str().to_owned();
    lock.push("-lock");
    lock.into()
}

/// Writes a small file atomically: after a crash, either the old or the new content is there.
fn replace_file(dir: &Path, name: &str, bytes: &[u8]) -> Result<(), DataDirError> {
    let temporary = dir.join(format!("{name}.tmp"));
    let written = File::create(&temporary).and_then(|mut file| {
        file.write_all(bytes)?;
        file.sync_all()
    });
    written.map_err(io_error(&temporary))?;
    fs::rename(&temporary, dir.join(name)).map_err(io_error(&temporary))?;
    sync_dir(dir)
}

/// Creates a directory and its parents, accessible only for the owner, and makes them durable.
///
/// A directory survives a power failure only if its parent is synced. An existing one is synced
/// too, because it may have been created just before a crash.
fn make_dir(dir: &Path) -> Result<(), DataDirError> {
    let above = dir.parent().filter(|above| !above.as_os_str().is_empty());
    if let Some(above) = above
        && !above.is_dir()
    {
        make_dir(above)?;
    }
    match fs::DirBuilder::new().mode(0o700).create(dir) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && dir.is_dir() => {}
        Err(error) => return Err(io_error(dir)(error)),
    }
    // The user may lack permission to read the parent directory. Then another user has created it.
    match sync_dir(above.unwrap_or(Path::new("."))) {
        Err(DataDirError::Io { source, .. }) if source.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        synced => synced,
    }
}

fn sync_dir(dir: &Path) -> Result<(), DataDirError> {
    File::open(dir).and_then(|dir| dir.sync_all()).map_err(io_error(dir))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_directory_is_locked_while_open() {
        let root = tempfile::tempdir().unwrap();
        let held = DataDir::open(root.path(), None).unwrap();
        assert!(matches!(DataDir::open(root.path(), None), Err(DataDirError::Locked { .. })));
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
        let newer = StoredIdentity { layout: LAYOUT + 1, cluster_id: 1, member_id: 2, name: String::new() };
        fs::write(root.path().join("identity"), serde_json::to_vec(&newer).unwrap()).unwrap();
        assert!(matches!(dir.identity(), Err(DataDirError::Newer { found, .. }) if found == LAYOUT + 1));
    }

    #[test]
    fn changed_identity_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::open(root.path(), None).unwrap();
        dir.set_identity(1, 77, "a name").unwrap();
        let path = root.path().join("identity");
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
        drop(Lmdb::open(&next).unwrap());
        let unused = dir.new_state_path();
        drop(Lmdb::open(&unused).unwrap());
        dir.install_state(&next).unwrap();
        assert!(next.exists() && !root.path().join("state/000000.mdb").exists());
        drop(dir);
        let dir = DataDir::open(root.path(), None).unwrap();
        dir.open_state().unwrap();
        assert!(next.exists() && !unused.exists());
    }

    /// Regression test: a defragmentation removed the file of a snapshot that was being received.
    /// The snapshot was then installed as a new, empty file.
    #[test]
    fn installing_a_state_keeps_a_snapshot_that_is_being_received() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::open(root.path(), None).unwrap();
        drop(dir.open_state().unwrap());
        let (arriving, copy) = (dir.new_state_path(), dir.new_state_path());
        drop((Lmdb::open(&arriving).unwrap(), Lmdb::open(&copy).unwrap()));
        dir.install_state(&copy).unwrap();
        assert!(arriving.exists());
        dir.install_state(&arriving).unwrap();
        assert!(arriving.exists() && !copy.exists());
        dir.remove_state_file(&arriving);
        assert!(matches!(dir.install_state(&arriving), Err(DataDirError::StateLost { .. })));
    }

    #[test]
    fn lost_and_found_does_not_make_a_log_directory_non_empty() {
        let (root, log) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        fs::create_dir(log.path().join("lost+found")).unwrap();
        let dir = DataDir::open(root.path(), Some(log.path())).unwrap();
        dir.begin_filling().unwrap();
        fs::write(log.path().join("of an attempt"), "").unwrap();
        dir.begin_filling().unwrap();
        assert_eq!(files_in(log.path()).unwrap(), Vec::<PathBuf>::new());
        assert!(log.path().join("lost+found").exists());
    }

    #[test]
    fn used_directory_without_its_state_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::open(root.path(), None).unwrap();
        drop(dir.open_state().unwrap());
        dir.set_identity(1, 2, "m").unwrap();
        drop(dir.open_state().unwrap());
        let current = root.path().join("state/CURRENT");
        let name = fs::read_to_string(&current).unwrap();
        fs::remove_file(&current).unwrap();
        assert!(matches!(dir.open_state(), Err(DataDirError::StateLost { .. })));
        fs::write(&current, &name).unwrap();
        fs::remove_file(root.path().join("state").join(&name)).unwrap();
        assert!(matches!(dir.open_state(), Err(DataDirError::StateLost { .. })));
        assert!(!root.path().join("state").join(&name).exists(), "nothing is made in its place");
    }

    #[test]
    fn mangled_identity_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::open(root.path(), None).unwrap();
        dir.set_identity(1, u64::MAX, "a name").unwrap();
        let (path, written) = (root.path().join("identity"), dir.identity().unwrap().unwrap());
        let bytes = fs::read(&path).unwrap();
        quorate_testing::mangle::never_panics(&[bytes], |bytes| {
            if let Ok(identity) = parse_identity(&path, bytes) {
                // An identity without a checksum comes from an old version and is accepted.
                assert!(identity == written || !bytes.windows(10).any(|window| window == b"\"checksum\""), "{identity:?}");
            }
        });
    }
}
