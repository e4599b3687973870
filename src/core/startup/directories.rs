//! Ids of data directories. They reveal a member that restarts with another directory than before.

use std::sync::Arc;

use quorate_peer::{CLUSTER, Directories, DirectoryIds};
use quorate_storage::data_dir::DataDir;

use super::error::ServeError;

/// Loads the directory ids that member `own` knows. A new directory gets one now.
///
/// `origin` is that of a converted cluster. A founder that begins without its data then cannot
/// agree on another.
pub(crate) fn open_directories(
    dir: &Arc<DataDir>,
    own: u64,
    origin: Option<u64>,
) -> Result<Directories, ServeError> {
    let known = match dir.directories()? {
        Some(known) => known,
        None => {
            let mut first = DirectoryIds::from([(own, random())]);
            if let Some(origin) = origin {
                first.insert(CLUSTER, origin);
            }
            dir.set_directories(&first)?;
            first
        }
    };
    let dir = Arc::clone(dir);
    let save = move |known: &DirectoryIds| {
        dir.set_directories(known)
            .map_err(|error| error.to_string())
    };
    Ok(Directories::new(own, known, Box::new(save)))
}

#[expect(
    clippy::disallowed_methods,
    reason = "no two data directories may have the same id"
)]
fn random() -> u64 {
    rand::random()
}
