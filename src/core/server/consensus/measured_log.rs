//! [`MeasuredLog`]: measures how long writes to the raft log take, including the sync.

use std::sync::Arc;

use quorate_raft::{LogEntry, LogFault, LogState, LogStore, LogWrite};
use quorate_runtime::clock::now;

use crate::metrics::Metrics;

/// Forwards all calls to the log. Each write is one sync, so its time is reported as the sync time.
pub struct MeasuredLog {
    log: Arc<dyn LogStore>,
    metrics: Arc<Metrics>,
}

impl MeasuredLog {
    pub fn new(log: Arc<dyn LogStore>, metrics: Arc<Metrics>) -> Self {
        Self { log, metrics }
    }
}

impl LogStore for MeasuredLog {
    fn place(&self) -> String {
        self.log.place()
    }

    fn state(&self) -> Result<LogState, LogFault> {
        self.log.state()
    }

    fn entries(&self, low: u64, high: u64, bytes_max: u64) -> Result<Vec<LogEntry>, LogFault> {
        self.log.entries(low, high, bytes_max)
    }

    fn write(&self, writes: &[LogWrite]) -> Result<(), LogFault> {
        let begun = now();
        let written = self.log.write(writes);
        let seconds = begun.elapsed().as_secs_f64();
        self.metrics.wal_fsync_duration.observe(seconds);
        self.metrics.wal_write_duration.observe(seconds);
        let entries = writes.iter().flat_map(|write| &write.entries);
        self.metrics
            .wal_write_bytes
            .add(entries.map(|entry| entry.data.len() as i64).sum());
        written
    }
}
