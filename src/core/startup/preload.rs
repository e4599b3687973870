//! Reads the state file in the background after a start, so that the first lists are fast.

use std::{error::Error, io, time::Duration};

use quorate_platform::memory_bytes;
use quorate_runtime::{background::spawn_background, clock};
use quorate_server::ServerHandle;
use quorate_storage::backend::Preload;

/// A file is read if it takes at most this part (1/2) of the memory. A larger one would displace
/// the pages that clients use.
const MEMORY_PART: u64 = 2;
/// The longest pause between two reads.
const PAUSE_MAX: Duration = Duration::from_secs(1);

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
        spawn_background("preload", move || match run_paced(preload) {
            Ok(bytes) => tracing::debug!(bytes, "read the state file into the cache"),
            Err(error) => log_failure(&error),
        })?;
    }
    Ok(())
}

/// Pauses after each read for as long as it took. On a throttled disk, that leaves half of the time
/// to the syncs of the log.
fn run_paced(preload: Preload) -> io::Result<u64> {
    let mut began = clock::now();
    preload.run(|| {
        let took = clock::now() - began;
        #[expect(clippy::disallowed_methods, reason = "the pause limits a rate")]
        std::thread::sleep(took.min(PAUSE_MAX));
        began = clock::now();
    })
}

fn log_failure(error: &dyn Error) {
    tracing::warn!(%error, "the state file was not read into the cache; the first reads may be slow");
}
