//! The file `witness`: the term, the vote and the mark of a witness, which has no log and no state.
//!
//! The file is overwritten in place, so that a vote waits for one sync, as that of a full member does.
//! It has a fixed length within one sector, which a disk writes completely or not at all. If a disk
//! tears the sector anyway, the checksum fails, and the witness refuses to start.

use std::{fs::File, os::unix::fs::FileExt, path::Path};

use quorate_raft::{LogPoint, WitnessState};
use serde::{Deserialize, Serialize};

use super::{
    error::{DataDirError, Result},
    files::{io_error, read_file, replace_file},
    identity::{LogOwner, StoredIdentity, is_used},
    locked::DataDir,
    paths::{DIRECTORIES, WITNESS, member_dir},
    unchanged::ReadOnlyDir,
};

/// The length of the file. Spaces follow the JSON, which has at most 146 bytes.
const FILE_BYTES: usize = 256;

/// The content of the file, as JSON.
#[derive(Serialize, Deserialize)]
struct WitnessFile {
    term: u64,
    vote: u64,
    mark_term: u64,
    mark_index: u64,
    /// CRC-32C of the other fields and of the owner, so that the file of another witness fails too.
    checksum: u32,
}

/// Returns whether the directory has the files of a witness.
pub fn is_of_witness(root: &Path) -> bool {
    member_dir(root).join(WITNESS).exists()
}

/// Reads the identity and the state of a witness that does not run, without a change.
///
/// # Errors
/// Those of [`ReadOnlyDir::open`] and [`DataDir::resume_witness`].
pub fn read_witness(root: &Path) -> Result<(StoredIdentity, WitnessState)> {
    let dir = ReadOnlyDir::open(root)?;
    let identity = dir.identity().clone();
    let state = read_state(root, identity.log_owner())?;
    Ok((identity, state))
}

impl DataDir {
    /// Reads the state of the witness `owner`, and writes it again. The last run may have ended
    /// before its sync had succeeded, and the witness will act on what it has read.
    ///
    /// # Errors
    /// [`DataDirError::WitnessLost`] if the file is missing or damaged, and [`DataDirError::Io`].
    pub fn resume_witness(&self, owner: LogOwner) -> Result<WitnessState> {
        let state = read_state(&self.root, owner)?;
        self.set_witness_state(owner, state)?;
        Ok(state)
    }

    /// Replaces the state of a witness, atomically and durably, with one sync.
    ///
    /// # Errors
    /// [`DataDirError::Io`] if the file is missing, or cannot be written or synced.
    pub fn set_witness_state(&self, owner: LogOwner, state: WitnessState) -> Result<()> {
        let path = member_dir(&self.root).join(WITNESS);
        let opened = File::options().write(true).open(&path);
        let written = opened.and_then(|file| {
            file.write_all_at(&encode(owner, state), 0)?;
            file.sync_data()
        });
        written.map_err(io_error(&path))
    }

    /// Writes the first state of a witness, and then its identity.
    ///
    /// # Errors
    /// [`DataDirError::WitnessLost`] if a member has run in the directory, and
    /// [`DataDirError::Io`].
    pub fn create_witness(&self, owner: LogOwner, name: &str, state: WitnessState) -> Result<()> {
        let member = member_dir(&self.root);
        if is_used(&self.root) || member.join(DIRECTORIES).exists() {
            return Err(DataDirError::WitnessLost {
                path: member.display().to_string(),
            });
        }
        replace_file(&member, WITNESS, &encode(owner, state))?;
        self.set_identity(owner, name)
    }
}

fn encode(owner: LogOwner, state: WitnessState) -> Vec<u8> {
    let file = WitnessFile {
        term: state.term,
        vote: state.vote,
        mark_term: state.mark.term,
        mark_index: state.mark.index,
        checksum: checksum(owner, state),
    };
    let mut bytes = serde_json::to_vec(&file).expect("numbers are JSON");
    assert!(bytes.len() <= FILE_BYTES, "five numbers fit into the file");
    bytes.resize(FILE_BYTES, b' ');
    bytes
}

fn read_state(root: &Path, owner: LogOwner) -> Result<WitnessState> {
    let path = member_dir(root).join(WITNESS);
    let lost = || DataDirError::WitnessLost {
        path: path.display().to_string(),
    };
    let bytes = read_file(&path)?.ok_or_else(lost)?;
    let file: WitnessFile = serde_json::from_slice(&bytes).map_err(|_| lost())?;
    let state = WitnessState {
        term: file.term,
        vote: file.vote,
        mark: LogPoint {
            index: file.mark_index,
            term: file.mark_term,
        },
    };
    if file.checksum == checksum(owner, state) {
        Ok(state)
    } else {
        Err(lost())
    }
}

fn checksum(owner: LogOwner, WitnessState { term, vote, mark }: WitnessState) -> u32 {
    let numbers = [owner.log_id, term, vote, mark.term, mark.index];
    crc32c::crc32c(numbers.map(u64::to_le_bytes).as_flattened())
}
