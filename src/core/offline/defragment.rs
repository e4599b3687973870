//! Defragments the data directory of a member that does not run.

use std::{path::Path, sync::Arc};

use quorate_server::{DEFRAGMENT_STEP_BYTES, Defragmentation};
use quorate_storage::{
    backend::Durable,
    data_dir::{DataDir, check_may_replace, is_used},
};

use super::error::OfflineError;

/// Rewrites the state file without its free pages. Returns its size in bytes before and after.
///
/// # Errors
/// [`OfflineError::NotOurs`] if no member has used the directory. [`OfflineError::DataDir`] if it
/// is in use, belongs to another user, or cannot be opened. [`OfflineError::Defragment`] if the
/// disk lacks space or the copy fails, and [`OfflineError::Backend`] if it cannot be installed.
pub fn defragment(data_dir: &Path) -> Result<(u64, u64), OfflineError> {
    if !is_used(data_dir) {
        return Err(OfflineError::NotOurs {
            path: data_dir.display().to_string(),
        });
    }
    check_may_replace(data_dir)?;
    let dir = Arc::new(DataDir::open(data_dir, None)?);
    // This refuses a directory whose identity is damaged.
    dir.identity()?;
    let state = dir.open_state()?;
    let before = state.sizes()?.allocated;
    let mut running = Defragmentation::begin(state, dir.clone())?;
    while !running.step(DEFRAGMENT_STEP_BYTES)? {}
    let (file, copy) = running.finish()?;
    file.install()?;
    Ok((before, copy.sizes()?.allocated))
}
