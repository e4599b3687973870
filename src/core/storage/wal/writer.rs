//! The thread "wal": makes log writes durable in groups, while the thread "raft" exchanges
//! messages.
//!
//! All waiting writes are written together with one sync. The thread "raft" passes on at most one
//! write per iteration, and holds back everything that depends on it. So the number of waiting
//! writes is limited by how many unsynced entries the node may have.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        mpsc::{Receiver, Sender, channel},
    },
    thread::JoinHandle,
};

use quorate_raft::{LogFault, LogStore, LogWrite};

/// Maximum number of writes in one group. A slow disk keeps up only if its groups can be large.
const GROUP_WRITES_MAX: usize = 16_384;

/// The handle of the thread. Dropping it completes all writes that were passed on, then ends the
/// thread.
pub struct LogWriter {
    writes: Option<Sender<LogWrite>>,
    thread: Option<JoinHandle<()>>,
}

impl LogWriter {
    /// Starts the thread.
    ///
    /// The thread calls `done` with the number of the last durable write, or with a fault. Nothing
    /// is written after a fault.
    ///
    /// # Errors
    /// If the system cannot start the thread.
    pub fn start(
        log: Arc<dyn LogStore>,
        done: impl Fn(Result<u64, LogFault>) + Send + 'static,
    ) -> std::io::Result<Self> {
        let (writes, waiting) = channel();
        let thread = std::thread::Builder::new()
            .name("wal".into())
            .spawn(move || run(&*log, &waiting, &done))?;
        Ok(Self {
            writes: Some(writes),
            thread: Some(thread),
        })
    }

    /// Passes a write to the thread. After a fault it is dropped.
    pub fn write(&self, write: LogWrite) {
        let writes = self
            .writes
            .as_ref()
            .expect("only dropping takes the sender");
        // The thread ends early only after it has reported a fault. Then the node stops too.
        let _ = writes.send(write);
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        self.writes = None;
        if let Some(thread) = self.thread.take() {
            // A panic of the thread has been reported as a fault.
            let _ = thread.join();
        }
    }
}

/// Writes in groups until the channel closes or a write fails. After each group, `done` gets the
/// number of its last write, or the error.
fn run(log: &dyn LogStore, waiting: &Receiver<LogWrite>, done: &dyn Fn(Result<u64, LogFault>)) {
    let mut group = Vec::new();
    while let Ok(first) = waiting.recv() {
        group.push(first);
        group.extend(waiting.try_iter().take(GROUP_WRITES_MAX - 1));
        let last = group.last().expect("just pushed").number;
        let written = catch_unwind(AssertUnwindSafe(|| log.write(&group))).unwrap_or_else(|_| {
            Err(LogFault::Io {
                place: log.place(),
                detail: "writing panicked".into(),
            })
        });
        let failed = written.is_err();
        done(written.map(|()| last));
        if failed {
            return;
        }
        group.clear();
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::mpsc::RecvTimeoutError, time::Duration};

    use quorate_raft::HardState;
    use quorate_testing::MemoryLog;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(120);

    fn write(number: u64) -> LogWrite {
        LogWrite {
            number,
            hard_state: Some(HardState {
                term: number,
                vote: 0,
                commit: 0,
            }),
            ..LogWrite::default()
        }
    }

    #[test]
    fn reported_writes_are_durable_and_dropping_finishes_the_rest() {
        let log = Arc::new(MemoryLog::default());
        let (done, reports) = channel();
        let seen = Arc::clone(&log);
        let writer = LogWriter::start(Arc::clone(&log) as Arc<dyn LogStore>, move |result| {
            let number = result.unwrap();
            assert!(seen.state().unwrap().hard_state.term >= number);
            done.send(number).unwrap();
        })
        .unwrap();
        (1..=500).for_each(|number| writer.write(write(number)));
        drop(writer);
        let numbers: Vec<u64> = reports.iter().collect();
        assert!(numbers.is_sorted());
        assert_eq!(numbers.last(), Some(&500));
    }

    #[test]
    fn nothing_is_written_or_reported_after_a_failed_write() {
        let log = Arc::new(MemoryLog::default());
        log.fail_writes();
        let (done, reports) = channel();
        let writer =
            LogWriter::start(log, move |result| done.send(result.is_err()).unwrap()).unwrap();
        writer.write(write(1));
        assert_eq!(reports.recv_timeout(TIMEOUT), Ok(true));
        writer.write(write(2));
        assert_eq!(
            reports.recv_timeout(TIMEOUT),
            Err(RecvTimeoutError::Disconnected)
        );
    }
}
