//! State that all clients of a run share.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicI64, Ordering},
    },
    time::{Duration, Instant},
};

use rand::{SeedableRng, rngs::StdRng};

use super::recorder::Recorder;
use crate::common::ServerCommand;

/// The cluster's addresses and the progress of the run.
pub struct RunContext {
    pub recorder: Recorder,
    /// The members' client addresses, through the proxies.
    pub endpoints: Vec<String>,
    /// The members' client addresses without proxies, for the observer and the run itself.
    pub direct: Vec<String>,
    /// The members' ids, in the same order.
    pub ids: Vec<u64>,
    pub seed: u64,
    /// Whether a member may run etcd, which promises less about watches and the order of keys.
    pub has_etcd: bool,
    /// When the load was stopped.
    stopped: OnceLock<Instant>,
    /// The last revision of the run. It is set when the cluster is idle.
    last_revision: AtomicI64,
    /// The newest revision in the ledger. Newer ones are not compacted.
    observed: AtomicI64,
    /// The newest acknowledged compaction.
    compacted: AtomicI64,
    /// The newest revision in any response.
    newest: AtomicI64,
}

impl RunContext {
    pub fn new(endpoints: Vec<String>, direct: Vec<String>, ids: Vec<u64>, seed: u64) -> Arc<Self> {
        Self::with_etcd(
            ServerCommand::is_reference_server(),
            endpoints,
            direct,
            ids,
            seed,
        )
    }

    pub fn with_etcd(
        has_etcd: bool,
        endpoints: Vec<String>,
        direct: Vec<String>,
        ids: Vec<u64>,
        seed: u64,
    ) -> Arc<Self> {
        Arc::new(Self {
            has_etcd,
            recorder: Recorder::new(),
            endpoints,
            direct,
            ids,
            seed,
            stopped: OnceLock::new(),
            last_revision: AtomicI64::new(0),
            observed: AtomicI64::new(1),
            compacted: AtomicI64::new(0),
            newest: AtomicI64::new(1),
        })
    }

    /// Creates a random generator for one part of the run.
    pub fn random(&self, part: u32) -> StdRng {
        StdRng::seed_from_u64(self.seed ^ (u64::from(part) << 32))
    }

    pub fn stop(&self) {
        self.stopped.get_or_init(Instant::now);
    }

    pub fn is_stopped(&self) -> bool {
        self.stopped.get().is_some()
    }

    /// Returns how long a client waits before it tries the next member.
    ///
    /// During faults this is `usual`. Afterwards it grows, so that a slow machine finishes too.
    pub fn patience(&self, usual: Duration) -> Duration {
        usual
            + self
                .stopped
                .get()
                .map_or(Duration::ZERO, |stopped| stopped.elapsed() / 4)
    }

    pub fn end_at(&self, revision: i64) {
        self.last_revision.store(revision, Ordering::SeqCst);
    }

    /// The last revision of the run, once it is known.
    pub fn last_revision(&self) -> Option<i64> {
        Some(self.last_revision.load(Ordering::SeqCst)).filter(|&revision| revision > 0)
    }

    pub fn observe(&self, revision: i64) {
        self.observed.fetch_max(revision, Ordering::SeqCst);
    }

    pub fn observed(&self) -> i64 {
        self.observed.load(Ordering::SeqCst)
    }

    pub fn compact(&self, revision: i64) {
        self.compacted.fetch_max(revision, Ordering::SeqCst);
    }

    pub fn compacted(&self) -> i64 {
        self.compacted.load(Ordering::SeqCst)
    }

    pub fn reach(&self, revision: i64) {
        self.newest.fetch_max(revision, Ordering::SeqCst);
    }

    pub fn newest(&self) -> i64 {
        self.newest.load(Ordering::SeqCst)
    }
}
