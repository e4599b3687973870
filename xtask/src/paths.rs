//! The folders that the tasks use.

use std::{
    env,
    path::{self, Path, PathBuf},
};

use anyhow::{Context, Result};

/// Returns the root of the repository.
pub(crate) fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("this package is in the workspace")
}

/// Returns cargo's target directory.
pub(crate) fn target_dir() -> Result<PathBuf> {
    match env::var_os("CARGO_TARGET_DIR") {
        Some(folder) => Ok(path::absolute(folder)?),
        None => Ok(workspace().join("target")),
    }
}

/// Returns the folder for installed tools, which all clones of a user share.
pub(crate) fn tools_dir() -> Result<PathBuf> {
    let cache = match env::var_os("XDG_CACHE_HOME") {
        Some(folder) => path::absolute(folder)?,
        None => env::home_dir().context("HOME is not set")?.join(".cache"),
    };
    Ok(cache.join("quorate-release"))
}
