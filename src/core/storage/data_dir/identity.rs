//! The file `identity`: whose directory this is, and which layout it has.

use std::{os::unix::fs::MetadataExt, path::Path};

use serde::{Deserialize, Serialize};

use super::{
    error::{DataDirError, Result},
    files::{read_file, replace_file},
    paths::{IDENTITY, UNFINISHED, log_files, member_dir},
};

/// Version of the files in a data directory. Raise it whenever their meaning changes, and keep
/// reading those of all releases (`docs/compatibility.md`).
pub const LAYOUT: u32 = 11;
/// The layout of 0.1.0. A directory keeps it until its state gets a table that 0.1.0 lacks.
pub const PREVIOUS_LAYOUT: u32 = 10;
/// The last layout whose files were outside the folder `member`.
const LAYOUT_WITHOUT_FOLDER: u32 = 4;

/// The identity of this member. Written when the directory is first used.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredIdentity {
    pub layout: u32,
    pub cluster_id: u64,
    pub member_id: u64,
    pub name: String,
    /// See [`LogOwner::log_id`]. The layouts up to 8 lack it.
    #[serde(default)]
    pub log_id: u64,
}

/// Whose Raft log a segment is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogOwner {
    pub cluster_id: u64,
    pub member_id: u64,
    /// A random number. The other two follow from flags, so they repeat in each cluster that is
    /// founded with the same ones.
    pub log_id: u64,
}

impl LogOwner {
    /// Returns the owner of a new log, with a random id.
    pub fn new(cluster_id: u64, member_id: u64) -> Self {
        let mut random = [0; 8];
        aws_lc_rs::rand::fill(&mut random).expect("the system has random numbers");
        Self {
            cluster_id,
            member_id,
            log_id: u64::from_le_bytes(random),
        }
    }
}

/// The identity with a checksum, as it is stored.
#[derive(Serialize, Deserialize)]
struct IdentityFile {
    #[serde(flatten)]
    identity: StoredIdentity,
    /// CRC-32C. It is optional only so that an unknown layout is reported as such.
    checksum: Option<u32>,
}

impl StoredIdentity {
    /// The owner that each segment of this member's log must name.
    pub fn log_owner(&self) -> LogOwner {
        LogOwner {
            cluster_id: self.cluster_id,
            member_id: self.member_id,
            log_id: self.log_id,
        }
    }

    fn checksum(&self) -> u32 {
        let Self {
            layout,
            cluster_id,
            member_id,
            name,
            log_id,
        } = self;
        let mut text = format!("{layout} {cluster_id} {member_id} {name}");
        // An older identity must pass, so that its layout is reported.
        if *log_id != 0 {
            text = format!("{text} {log_id}");
        }
        crc32c::crc32c(text.as_bytes())
    }
}

/// Returns whether the directory has an identity, so that it belongs to a member.
pub fn is_used(root: &Path) -> bool {
    member_dir(root).join(IDENTITY).exists() || has_misplaced_files(root)
}

/// Refuses a directory whose layout this program does not read. It changes nothing, and accepts a
/// directory that is new or has a damaged identity.
///
/// # Errors
/// [`DataDirError::Older`], [`DataDirError::Newer`], [`DataDirError::Io`], and
/// [`DataDirError::NoMemberFolder`] if `root` is itself the folder `member`.
pub fn check_layout(root: &Path) -> Result<()> {
    if root.join(IDENTITY).exists() && root.join("snap/db").exists() {
        return Err(DataDirError::NoMemberFolder {
            path: root.display().to_string(),
        });
    }
    if has_misplaced_files(root) {
        let path = root.join(IDENTITY);
        let identity = read_file(&path)?.and_then(|bytes| parse_identity(&path, &bytes).ok());
        let found = identity.map_or(LAYOUT_WITHOUT_FOLDER, |identity| identity.layout);
        return Err(DataDirError::Older {
            path: root.display().to_string(),
            found: found.min(LAYOUT_WITHOUT_FOLDER),
        });
    }
    if !is_used(root) {
        return Ok(());
    }
    match read_identity(root) {
        Ok(_) | Err(DataDirError::Identity { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Whether a member's files are outside `member/`, as up to [`LAYOUT_WITHOUT_FOLDER`]. Such a
/// directory would otherwise look new, and the member would start empty beside its data.
fn has_misplaced_files(root: &Path) -> bool {
    let has_small_file = [IDENTITY, UNFINISHED, "state/CURRENT"]
        .iter()
        .any(|name| root.join(name).exists());
    // Beside `member/`, this folder may be the `--wal-dir`.
    let has_only_log = !member_dir(root).exists()
        && log_files(&root.join("log")).is_ok_and(|files| !files.is_empty());
    has_small_file || has_only_log
}

/// Returns whether the directory is being filled, or filling it was interrupted.
pub fn is_unfinished(root: &Path) -> bool {
    member_dir(root).join(UNFINISHED).exists() && !is_used(root)
}

/// Checks that the member will be able to open the files that this process creates.
///
/// # Errors
/// [`DataDirError::OtherOwner`] if new files would have another owner than the identity file.
pub fn check_owner(root: &Path) -> Result<()> {
    let member = member_dir(root);
    let Ok(owner) = member
        .join(IDENTITY)
        .symlink_metadata()
        .map(|file| file.uid())
    else {
        return Ok(());
    };
    // Some file systems show the same owner for all files, whichever user has created them.
    let gives_same_owner = || {
        let new = tempfile::NamedTempFile::new_in(&member).and_then(|it| it.as_file().metadata());
        new.is_ok_and(|new| new.uid() == owner)
    };
    if owner == rustix::process::geteuid().as_raw() || gives_same_owner() {
        Ok(())
    } else {
        Err(DataDirError::OtherOwner(owner))
    }
}

/// Returns the identity in a data directory, if it has one. It takes no lock.
///
/// # Errors
/// If the file cannot be read, is damaged, or has an unknown layout.
pub fn read_identity(root: &Path) -> Result<Option<StoredIdentity>> {
    let path = root.display().to_string();
    match read_any_identity(root)? {
        Some(StoredIdentity { layout: found, .. }) if found > LAYOUT => Err(DataDirError::Newer {
            path,
            found,
            known: LAYOUT,
        }),
        Some(StoredIdentity { layout: found, .. }) if found < PREVIOUS_LAYOUT => {
            Err(DataDirError::Older { path, found })
        }
        identity => Ok(identity),
    }
}

/// Like [`read_identity`], whatever the layout is.
///
/// # Errors
/// If the file cannot be read or is damaged.
pub fn read_any_identity(root: &Path) -> Result<Option<StoredIdentity>> {
    let path = member_dir(root).join(IDENTITY);
    let bytes = read_file(&path)?;
    bytes.map(|bytes| parse_identity(&path, &bytes)).transpose()
}

/// Replaces the identity atomically.
///
/// # Errors
/// [`DataDirError::Io`] if the file cannot be written or synced.
pub fn write_identity(root: &Path, identity: &StoredIdentity) -> Result<()> {
    let file = IdentityFile {
        identity: identity.clone(),
        checksum: Some(identity.checksum()),
    };
    let bytes = serde_json::to_vec_pretty(&file).expect("numbers and a string are JSON");
    replace_file(&member_dir(root), IDENTITY, &bytes)
}

/// Gives the directory the layout [`LAYOUT`], if it has an identity.
pub(super) fn raise_layout(root: &Path) -> Result<()> {
    match read_identity(root)? {
        Some(mut identity) if identity.layout < LAYOUT => {
            identity.layout = LAYOUT;
            write_identity(root, &identity)
        }
        _ => Ok(()),
    }
}

/// Parses the identity file at `path`, and verifies its checksum.
pub(super) fn parse_identity(path: &Path, bytes: &[u8]) -> Result<StoredIdentity> {
    let unknown = |reason: String| DataDirError::Identity {
        path: path.display().to_string(),
        reason,
    };
    let IdentityFile { identity, checksum } =
        serde_json::from_slice(bytes).map_err(|error| unknown(error.to_string()))?;
    match checksum {
        Some(checksum) if checksum != identity.checksum() => {
            Err(unknown("its checksum is wrong".into()))
        }
        None if (PREVIOUS_LAYOUT..=LAYOUT).contains(&identity.layout) => {
            Err(unknown("it has no checksum".into()))
        }
        _ => Ok(identity),
    }
}
