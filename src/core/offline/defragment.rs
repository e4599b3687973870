//! Defragments the data directory of a member that does not run.

use std::{path::Path, sync::Arc};

use quorate_storage::{
    backend::{BackendError, Durable},
    data_dir::{DataDir, DataDirError, check_owner, is_used},
};

use crate::server::{DEFRAGMENT_STEP_BYTES, DefragmentError, Defragmentation};

/// Why a directory was not defragmented. Its data is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0} is not a data directory of quorate")]
    NoMember(String),
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error(transparent)]
    Backend(#[from] BackendError),
    #[error(transparent)]
    Defragment(#[from] DefragmentError),
}

/// Rewrites the state file without its free pages. Returns its size in bytes before and after.
pub fn defragment(data_dir: &Path) -> Result<(u64, u64), Error> {
    if !is_used(data_dir) {
        return Err(Error::NoMember(data_dir.display().to_string()));
    }
    check_owner(data_dir)?;
    let dir = Arc::new(DataDir::open(data_dir, None)?);
    // Reading the identity fails if a newer version has written the directory.
    dir.identity()?
        .iter()
        .try_for_each(|stored| dir.upgrade_layout(stored))?;
    let state = dir.open_state()?;
    let before = state.sizes()?.allocated;
    let mut running = Defragmentation::begin(state, dir.clone())?;
    while !running.step(DEFRAGMENT_STEP_BYTES)? {}
    Ok((before, running.install()?.sizes()?.allocated))
}
