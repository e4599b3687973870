//! The file `directories`: a random id for the data directory of each member. The ids reveal a
//! member that has lost its directory; see `core/peer/directories.rs`.

use std::{collections::BTreeMap, path::Path};

use serde::{Deserialize, Serialize};

use super::{
    error::DataDirError,
    files::{read_file, remove_file, replace_file, sync_dir},
    locked::DataDir,
    paths::{DIRECTORIES, member_dir},
};

#[derive(Serialize, Deserialize)]
struct DirectoriesFile {
    /// Ids of data directories by member, including this one.
    directories: BTreeMap<u64, u64>,
    /// CRC-32C.
    checksum: u32,
}

fn checksum(directories: &BTreeMap<u64, u64>) -> u32 {
    directories.iter().fold(0, |sum, (member, id)| {
        crc32c::crc32c_append(
            crc32c::crc32c_append(sum, &member.to_le_bytes()),
            &id.to_le_bytes(),
        )
    })
}

fn parse(bytes: &[u8]) -> Result<BTreeMap<u64, u64>, String> {
    let file: DirectoriesFile = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    if file.checksum != checksum(&file.directories) {
        return Err("its checksum is wrong".into());
    }
    Ok(file.directories)
}

/// Returns the ids of data directories by member, including this one. `None` if they were never
/// written.
///
/// # Errors
/// [`DataDirError::Identity`] if the file is damaged, and [`DataDirError::Io`] if it cannot be
/// read.
pub fn read_directories(root: &Path) -> Result<Option<BTreeMap<u64, u64>>, DataDirError> {
    let path = member_dir(root).join(DIRECTORIES);
    let Some(bytes) = read_file(&path)? else {
        return Ok(None);
    };
    let damaged = |reason| DataDirError::Identity {
        path: path.display().to_string(),
        reason,
    };
    parse(&bytes).map(Some).map_err(damaged)
}

impl DataDir {
    /// Returns the saved ids of data directories by member; see [`read_directories`].
    ///
    /// # Errors
    /// Those of [`read_directories`].
    pub fn directories(&self) -> Result<Option<BTreeMap<u64, u64>>, DataDirError> {
        read_directories(&self.root)
    }

    /// Forgets the saved ids, so that the directory counts as a new one.
    ///
    /// # Errors
    /// [`DataDirError::Io`] if the file cannot be removed durably.
    pub fn forget_directories(&self) -> Result<(), DataDirError> {
        let folder = member_dir(&self.root);
        remove_file(&folder.join(DIRECTORIES))?;
        sync_dir(&folder)
    }

    /// Replaces the saved ids atomically.
    ///
    /// # Errors
    /// [`DataDirError::Io`] if the file cannot be written or synced.
    pub fn set_directories(&self, directories: &BTreeMap<u64, u64>) -> Result<(), DataDirError> {
        let file = DirectoriesFile {
            directories: directories.clone(),
            checksum: checksum(directories),
        };
        replace_file(
            &member_dir(&self.root),
            DIRECTORIES,
            &serde_json::to_vec_pretty(&file).expect("numbers are JSON"),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_ids_read_back_and_a_changed_file_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::open(root.path(), None).unwrap();
        assert_eq!(dir.directories().unwrap(), None);
        let written: BTreeMap<u64, u64> = [(1, 77), (u64::MAX, u64::MAX)].into();
        dir.set_directories(&written).unwrap();
        assert_eq!(dir.directories().unwrap(), Some(written));
        let path = member_dir(root.path()).join(DIRECTORIES);
        let changed = std::fs::read_to_string(&path).unwrap().replace("77", "78");
        std::fs::write(&path, changed).unwrap();
        assert!(matches!(
            dir.directories(),
            Err(DataDirError::Identity { .. })
        ));
    }

    #[test]
    fn mangled_directories_file_is_refused() {
        let written: BTreeMap<u64, u64> = [(1, 77), (5, u64::MAX)].into();
        let file = DirectoriesFile {
            directories: written.clone(),
            checksum: checksum(&written),
        };
        quorate_testing::mangle::never_panics(
            &[serde_json::to_vec_pretty(&file).unwrap()],
            |bytes| {
                if let Ok(read) = parse(bytes) {
                    assert_eq!(read, written);
                }
            },
        );
    }
}
