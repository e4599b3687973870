//! Defragments the data directory of a member that does not run.

use std::{
    fs::{self, File},
    os::unix::fs::MetadataExt,
    panic::resume_unwind,
    path::Path,
    sync::Arc,
    thread,
};

use quorate_platform::switch_thread_user;
use quorate_server::{DEFRAGMENT_STEP_BYTES, Defragmentation};
use quorate_storage::{
    backend::Durable,
    data_dir::{DataDir, DataDirError, check_owner, is_used, paths::state_file},
};

use super::error::{OfflineError, io_at};

/// Rewrites the state file without its free pages. Returns its size in bytes before and after.
///
/// The member must be able to open the new file. So root does the work as the owner of the
/// directory, and any other user is refused unless a group shares the volume.
///
/// # Errors
/// [`OfflineError::NotOurs`] if no member has used the directory. [`OfflineError::DataDir`] if it
/// is in use, belongs to another user, or cannot be opened. [`OfflineError::Defragment`] if the
/// disk lacks space or the copy fails, and [`OfflineError::Backend`] if it cannot be installed.
/// [`OfflineError::OwnerHasNoAccess`] if root runs it, and the owner cannot open the state file.
pub fn defragment(data_dir: &Path) -> Result<(u64, u64), OfflineError> {
    if !is_used(data_dir) {
        // A directory that this user may not enter would look unused.
        let path = state_file(data_dir);
        path.try_exists().map_err(io_at(&path))?;
        return Err(OfflineError::NotOurs {
            path: data_dir.display().to_string(),
        });
    }
    match check_owner(data_dir) {
        Ok(()) => rewrite(data_dir),
        // The work has its own thread, because the change of the user cannot be undone.
        Err(DataDirError::OtherOwner(owner)) => thread::scope(|scope| {
            let work = scope.spawn(|| rewrite_for(owner, data_dir));
            work.join().unwrap_or_else(|panic| resume_unwind(panic))
        }),
        Err(error) => Err(error.into()),
    }
}

/// Rewrites the state file of another user. It may change the user of this thread.
fn rewrite_for(owner: u32, data_dir: &Path) -> Result<(u64, u64), OfflineError> {
    const INHERITS_GROUP: u32 = 0o2000;
    const GROUP_WRITES: u32 = 0o060;
    let path = state_file(data_dir);
    let file = path.symlink_metadata().map_err(io_at(&path))?;
    let folder = path.with_file_name("").metadata().map_err(io_at(&path))?;
    // Kubernetes prepares a volume in this way for a pod with `fsGroup`.
    let is_shared =
        folder.mode() & INHERITS_GROUP != 0 && file.mode() & GROUP_WRITES == GROUP_WRITES;
    let is_root = rustix::process::geteuid().is_root();
    let may_write = if is_root {
        switch_thread_user(owner, file.gid()).is_ok()
    } else {
        is_shared
    };
    if !may_write {
        return Err(DataDirError::OtherOwner(owner).into());
    }
    // The owner may have no access from here, as to the volume of a container on its host.
    if is_root && let Err(source) = File::options().write(true).open(&path) {
        return Err(OfflineError::OwnerHasNoAccess {
            owner,
            path: path.display().to_string(),
            source,
        });
    }
    rewrite(data_dir)
}

/// Replaces the state file by a compact copy with the same mode.
fn rewrite(data_dir: &Path) -> Result<(u64, u64), OfflineError> {
    let dir = Arc::new(DataDir::open(data_dir, None)?);
    // This refuses a directory whose identity is damaged.
    dir.identity()?;
    let state = dir.open_state()?;
    let path = state_file(data_dir);
    let mode = path.metadata().map_err(io_at(&path))?.permissions();
    let before = state.sizes()?.allocated;
    let mut running = Defragmentation::begin(state, dir.clone())?;
    while !running.step(DEFRAGMENT_STEP_BYTES)? {}
    let (file, copy) = running.finish()?;
    file.install()?;
    if path.metadata().map_err(io_at(&path))?.permissions() != mode {
        fs::set_permissions(&path, mode).map_err(io_at(&path))?;
    }
    Ok((before, copy.sizes()?.allocated))
}
