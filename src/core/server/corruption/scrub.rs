//! The scrub thread: reads all rows and log entries again and again, which verifies their
//! checksums. It also counts the entries of the index again.
//!
//! So damage is found before a client needs the data, and while other members have a good copy.

use std::{
    cell::Cell,
    io,
    sync::{Arc, Weak},
    thread::JoinHandle,
    time::Duration,
};

use crossbeam_channel::{Receiver, TryRecvError};
use quorate_proto::etcdserverpb::alarm_request::AlarmAction;
use quorate_raft::{LogFault, LogStore};
use quorate_runtime::background::spawn_background;
use quorate_state::alarm::AlarmKind;
use quorate_storage::backend::{
    BackendError, DAMAGE_REMEDY, Table,
    index::{self, IndexTree},
};
use tokio::runtime::Handle;

use super::exclusion::exclusion;
use crate::{handle::ServerHandle, members::current::has_quorum_without};

/// Bytes that are read at a time.
const STEP_BYTES: usize = 1 << 20;
/// Nodes of the index that are checked at a time.
const STEP_NODES: usize = 64;
/// After each step the thread pauses this many times as long. So it takes 3 % of a core or a disk.
const PAUSE_FACTOR: u32 = 32;
const PAUSE_MAX: Duration = Duration::from_secs(1);
const PAUSE_AFTER_PAGES_MAX: Duration = Duration::from_secs(20);
/// After a pass, the thread rests for one interval for each of these many bytes that it has read.
/// By default, that is 4 MiB a minute.
const BYTES_PER_INTERVAL: usize = 1 << 20;
/// It rests for at most this many intervals, which is an hour by default.
const INTERVALS_MAX: usize = 240;

/// Starts the thread. It rests for at least `interval` before each pass, and ends when `stop` is
/// disconnected.
pub(super) fn spawn_scrubber(
    server: ServerHandle,
    log: &Arc<dyn LogStore>,
    interval: Duration,
    stop: Receiver<()>,
) -> io::Result<JoinHandle<()>> {
    let scrubber = Scrubber {
        server,
        log: Arc::downgrade(log),
        runtime: Handle::current(),
        stop,
        read_bytes: Cell::new(0),
    };
    spawn_background("scrub", move || {
        while !scrubber.is_stopped() {
            scrubber.pause(rest_after(scrubber.read_bytes.take(), interval));
            if let Err(fault) = scrubber.pass() {
                (scrubber.server.on_fault)(fault);
                return;
            }
        }
    })
}

/// Returns the rest after a pass that has read this many bytes.
fn rest_after(bytes: usize, interval: Duration) -> Duration {
    interval.saturating_mul((bytes / BYTES_PER_INTERVAL).clamp(1, INTERVALS_MAX) as u32)
}

struct Scrubber {
    server: ServerHandle,
    log: Weak<dyn LogStore>,
    runtime: Handle,
    stop: Receiver<()>,
    /// The bytes of rows and entries that this pass has read.
    read_bytes: Cell<usize>,
}

impl Scrubber {
    fn is_stopped(&self) -> bool {
        self.stop.try_recv() == Err(TryRecvError::Disconnected)
    }

    /// Sleeps for this time, or until the member stops.
    fn pause(&self, time: Duration) {
        // Both ends of the wait are reported as errors.
        let _ = self.stop.recv_timeout(time);
    }

    /// Checks the log and the state once. When the member stops, the rest is skipped.
    /// An error is the fault with which the member must stop.
    fn pass(&self) -> Result<(), String> {
        if let Err(fault) = self.check_log() {
            if self.exclude_this_member() {
                return Err(format!("{fault}; or {DAMAGE_REMEDY}"));
            }
            tracing::error!(
                %fault,
                "an applied log entry is damaged; this member continues because the quorum \
                 needs it or the cluster is in etcd mode; save a snapshot, and check the disk"
            );
        }
        match self.check_state() {
            Ok(()) if self.is_stopped() => {}
            Ok(()) => self.server.metrics.scrub_passes.inc(),
            Err(error) if error.is_damage() => return Err(error.to_string()),
            Err(error) => tracing::warn!(%error, "the checksums of the state were not verified"),
        }
        Ok(())
    }

    /// Raises this member's alarm if the others can continue without it. Returns whether it is
    /// raised.
    fn exclude_this_member(&self) -> bool {
        let own = self.server.identity.member_id;
        if self.runtime.block_on(has_quorum_without(&self.server, own)) {
            self.runtime.block_on(self.server.set_alarm(
                AlarmKind::Damaged,
                AlarmAction::Activate,
                own,
            ));
        }
        exclusion(&self.server).is_some()
    }

    fn check_state(&self) -> Result<(), BackendError> {
        if self.is_stopped() {
            return Ok(());
        }
        for table in Table::ALL {
            self.check_table(table)?;
        }
        self.check_summaries(IndexTree::Current)?;
        self.check_summaries(IndexTree::History)?;
        self.check_pages()
    }

    /// Checks the counts and bounds in a tree of the index.
    fn check_summaries(&self, tree: IndexTree) -> Result<(), BackendError> {
        let read = || self.server.state.store.backend().state().durable.read();
        // A node has at least one entry. The limit ends the pass if keys are added faster than they
        // are checked.
        let mut next = Vec::new();
        let steps_max = 2 + index::Summary::of_tree(&*read()?, tree)?.entries / 8;
        for _ in 0..steps_max {
            if self.is_stopped() {
                break;
            }
            let Some(following) =
                self.paced(|| index::check_from(&*read()?, tree, &next, STEP_NODES))?
            else {
                break;
            };
            next = following;
        }
        Ok(())
    }

    /// Checks the structure of the file's pages. A damaged page can hide rows from a scan.
    fn check_pages(&self) -> Result<(), BackendError> {
        if self.is_stopped() {
            return Ok(());
        }
        let began = self.server.clock.now();
        let durable = Arc::clone(&self.server.state.store.backend().state().durable);
        durable.check_pages()?;
        drop(durable);
        self.pause(((self.server.clock.now() - began) * PAUSE_FACTOR).min(PAUSE_AFTER_PAGES_MAX));
        Ok(())
    }

    /// Runs one step, and then pauses in proportion to its time.
    fn paced<T>(&self, step: impl FnOnce() -> T) -> T {
        let began = self.server.clock.now();
        let result = step();
        self.pause(((self.server.clock.now() - began) * PAUSE_FACTOR).min(PAUSE_MAX));
        result
    }

    fn check_table(&self, table: Table) -> Result<(), BackendError> {
        // Later rows belong to the next pass. Otherwise this pass might never end while rows are
        // added.
        let last = self
            .server
            .state
            .store
            .backend()
            .state()
            .durable
            .read()?
            .last(table)?
            .map(|(key, _)| key.to_vec());
        let Some(last) = last else { return Ok(()) };
        let mut after = Vec::new();
        while after < last && !self.is_stopped() {
            let has_more = self.paced(|| self.check_rows(table, &mut after))?;
            if !has_more {
                break;
            }
        }
        Ok(())
    }

    /// Checks the next rows. Returns whether there may be more.
    fn check_rows(&self, table: Table, after: &mut Vec<u8>) -> Result<bool, BackendError> {
        let disk = self.server.state.store.backend().state().durable.read()?;
        let mut bytes = 0;
        for row in disk.scan(table, after)? {
            let (key, value) = row?;
            let row_bytes = key.len() + value.len();
            self.read_bytes.update(|read| read + row_bytes);
            bytes += row_bytes;
            if bytes >= STEP_BYTES && key > after.as_slice() {
                key.clone_into(after);
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Checks the applied entries. Later ones may be replaced while they are read.
    fn check_log(&self) -> Result<(), LogFault> {
        let mut next = 0;
        let end = self.server.progress.index() + 1;
        while next < end && !self.is_stopped() {
            match self.paced(|| self.check_entries(next, end)) {
                Ok(following) => next = following,
                Err((first, fault)) => {
                    // The log may have been cut during the read. Damage shows again at the same
                    // entry.
                    self.pause(PAUSE_MAX);
                    return match self.check_entries(next, end) {
                        Err((again, LogFault::Corrupt { .. })) if again == first => Err(fault),
                        Err((_, error @ LogFault::Io { .. })) => {
                            tracing::warn!(%error, "the checksums of the log were not verified");
                            Ok(())
                        }
                        // The entries were cut. The next pass reads the log from its new start.
                        Ok(_) | Err(_) => Ok(()),
                    };
                }
            }
        }
        Ok(())
    }

    /// Returns the index after the checked entries. An error has the index at which the read began.
    fn check_entries(&self, from: u64, end: u64) -> Result<u64, (u64, LogFault)> {
        let Some(log) = self.log.upgrade() else {
            return Ok(end);
        };
        let state = log.state().map_err(|fault| (from, fault))?;
        let low = from.max(state.start.index + 1);
        let high = end.min(state.last.index + 1);
        if low >= high {
            return Ok(end);
        }
        let entries = log
            .entries(low, high, STEP_BYTES as u64)
            .map_err(|fault| (low, fault))?;
        let bytes: usize = entries.iter().map(|entry| entry.data.len()).sum();
        self.read_bytes.update(|read| read + bytes);
        Ok(low + entries.len() as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rest_grows_with_the_data_up_to_an_hour() {
        let rest = |bytes| rest_after(bytes, Duration::from_secs(15)).as_secs();
        assert_eq!([0, 100 << 20, 32 << 30].map(rest), [15, 1500, 3600]);
    }
}
