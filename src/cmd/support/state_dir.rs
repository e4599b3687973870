//! The folder in which commands keep what they remember between runs.

use std::{env, path::PathBuf};

/// Returns `$XDG_STATE_HOME/quorate`, or `None` if the user has no home.
pub(crate) fn state_dir() -> Option<PathBuf> {
    let given = env::var_os("XDG_STATE_HOME").map(PathBuf::from);
    let given = given.filter(|path| path.is_absolute());
    let state = given.or_else(|| Some(env::home_dir()?.join(".local/state")))?;
    Some(state.join("quorate"))
}
