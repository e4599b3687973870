//! Starts and stops the threads "hash" and "scrub".
//!
//! Both read the state file. It can be opened again in this process only after they have ended.

use std::{io, sync::Arc, thread::JoinHandle, time::Duration};

use crossbeam_channel::Sender;
use quorate_raft::LogStore;

use super::{compact_hashes::HashJobs, scrub::spawn_scrubber};
use crate::server::handle::ServerHandle;

/// The threads that check a member's data.
pub(crate) struct CheckThreads {
    /// Nothing is ever sent. Dropping it stops the threads.
    stop: Sender<()>,
    threads: Vec<JoinHandle<()>>,
}

impl CheckThreads {
    /// Starts the hash thread, and the scrub thread if it has an interval.
    pub(crate) fn start(
        server: &ServerHandle,
        hash_jobs: HashJobs,
        log: &Arc<dyn LogStore>,
        scrub_interval: Option<Duration>,
    ) -> io::Result<Self> {
        let (stop, stopped) = crossbeam_channel::bounded(1);
        let mut threads = vec![hash_jobs.spawn(stopped.clone(), Arc::clone(&server.on_fault))?];
        if let Some(interval) = scrub_interval {
            threads.push(spawn_scrubber(server.clone(), log, interval, stopped)?);
        }
        Ok(Self { stop, threads })
    }

    /// Stops the threads and waits for them. They finish a hash or a check of pages that has begun.
    pub(crate) fn stop(self) {
        drop(self.stop);
        for thread in self.threads {
            // A panic was already printed, and has not changed any data.
            let _ = thread.join();
        }
    }
}
