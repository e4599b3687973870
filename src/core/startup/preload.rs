//! Reads the state file in the background after a start, so that the first lists are fast.

use std::error::Error;

use super::memory::memory_bytes;
use crate::{runtime::background::spawn_background, server::ServerHandle};

/// A file is read if it takes at most this part (1/2) of the memory. A larger one would displace
/// the pages that clients use.
const MEMORY_PART: u64 = 2;

/// Starts the thread "preload" if the state file fits the memory. A failure is only logged.
pub(super) fn preload_state(server: &ServerHandle) {
    if let Err(error) = start(server) {
        log_failure(&*error);
    }
}

fn start(server: &ServerHandle) -> Result<(), Box<dyn Error>> {
    let state = server.state.store.backend().state();
    if state.durable.sizes()?.allocated <= memory_bytes() / MEMORY_PART
        && let Some(preload) = state.durable.preload()?
    {
        spawn_background("preload", move || match preload.run() {
            Ok(bytes) => tracing::debug!(bytes, "read the state file into the cache"),
            Err(error) => log_failure(&error),
        })?;
    }
    Ok(())
}

fn log_failure(error: &dyn Error) {
    tracing::warn!(%error, "the state file was not read into the cache; the first reads may be slow");
}
