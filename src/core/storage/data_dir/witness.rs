//! The file `witness`: the term, the vote and the mark of a witness, which has no log and no state.

use std::path::Path;

use quorate_raft::{LogPoint, WitnessState};
use serde::{Deserialize, Serialize};

use super::{
    error::{DataDirError, Result},
    files::{read_file, replace_file},
    identity::{LogOwner, StoredIdentity, is_used},
    locked::DataDir,
    paths::{DIRECTORIES, WITNESS, member_dir},
    unchanged::ReadOnlyDir,
};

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
/// Those of [`ReadOnlyDir::open`] and [`DataDir::witness_state`].
pub fn read_witness(root: &Path) -> Result<(StoredIdentity, WitnessState)> {
    let dir = ReadOnlyDir::open(root)?;
    let identity = dir.identity().clone();
    let state = read_state(root, identity.log_owner())?;
    Ok((identity, state))
}

impl DataDir {
    /// Reads the state of the witness `owner`.
    ///
    /// # Errors
    /// [`DataDirError::WitnessLost`] if the file is missing or damaged, and [`DataDirError::Io`].
    pub fn witness_state(&self, owner: LogOwner) -> Result<WitnessState> {
        read_state(&self.root, owner)
    }

    /// Replaces the state of a witness, atomically and durably.
    ///
    /// # Errors
    /// [`DataDirError::Io`] if the file cannot be written or synced.
    pub fn set_witness_state(&self, owner: LogOwner, state: WitnessState) -> Result<()> {
        let file = WitnessFile {
            term: state.term,
            vote: state.vote,
            mark_term: state.mark.term,
            mark_index: state.mark.index,
            checksum: checksum(owner, state),
        };
        let bytes = serde_json::to_vec(&file).expect("numbers are JSON");
        replace_file(&member_dir(&self.root), WITNESS, &bytes)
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
        self.set_witness_state(owner, state)?;
        self.set_identity(owner, name)
    }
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
