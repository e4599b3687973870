//! Starts and stops the threads "hash" and "scrub".
//!
//! Both read the state file. It can be opened again in this process only after they have ended.

use std::{io, sync::Arc, time::Duration};

use crossbeam_channel::Sender;
use quorate_raft::LogStore;

use super::{compact_hashes::HashJobs, scrub::spawn_scrubber};
use crate::handle::ServerHandle;

/// The threads that check a member's data.
pub struct CheckThreads {
    /// Nothing is ever sent. Dropping it stops the threads.
    stop: Sender<()>,
}

impl CheckThreads {
    /// Starts the hash thread, and the scrub thread if it has an interval.
    ///
    /// # Errors
    /// If the operating system cannot create a thread.
    pub fn start(
        server: &ServerHandle,
        hash_jobs: HashJobs,
        log: &Arc<dyn LogStore>,
        scrub_interval: Option<Duration>,
    ) -> io::Result<Self> {
        let (stop, stopped) = crossbeam_channel::bounded(1);
        hash_jobs.spawn(stopped.clone(), Arc::clone(&server.on_fault))?;
        if let Some(interval) = scrub_interval {
            spawn_scrubber(server.clone(), log, interval, stopped)?;
        }
        Ok(Self { stop })
    }

    /// Tells the threads to end. It does not wait, because a hash that has begun can take long.
    pub fn stop(self) {
        drop(self.stop);
    }
}
