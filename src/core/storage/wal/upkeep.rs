//! The thread "wal-upkeep": syncs the mark in the data directory, and removes old segments. Both
//! wait for a disk, and no write of the log may wait for them.

use std::{
    fs, io, mem,
    path::PathBuf,
    sync::Arc,
    thread::{self, JoinHandle},
    time::Duration,
};

use parking_lot::{Condvar, Mutex, MutexGuard};
use quorate_raft::LogFault;

use super::{
    mark::{Mark, MarkFile},
    segment::io_fault,
};

/// The handle of the thread. Dropping it completes the work, and ends the thread.
pub(super) struct Upkeep {
    shared: Arc<(Mutex<Work>, Condvar)>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct Work {
    /// The newest mark, unless the thread has taken it.
    mark: Option<Mark>,
    old_segments: Vec<PathBuf>,
    is_closing: bool,
    /// Why the thread has ended, until a write reports it.
    fault: Option<LogFault>,
}

impl Upkeep {
    /// Starts the thread. It syncs a new mark after `delay`, and sleeps while there is none.
    pub(super) fn start(file: MarkFile, delay: Duration) -> io::Result<Self> {
        let shared = Arc::new((Mutex::new(Work::default()), Condvar::new()));
        let own = Arc::clone(&shared);
        let thread = thread::Builder::new()
            .name("wal-upkeep".into())
            .spawn(move || {
                let mut work = own.0.lock();
                work.fault = run(&file, delay, &mut work, &own.1).err();
            })?;
        Ok(Self {
            shared,
            thread: Some(thread),
        })
    }

    /// Reports a synced record, and the segments that it has made obsolete.
    ///
    /// # Errors
    /// If earlier work has failed.
    pub(super) fn synced(&self, mark: Mark, old_segments: Vec<PathBuf>) -> Result<(), LogFault> {
        let (work, changed) = &*self.shared;
        let mut work = work.lock();
        let was_idle = work.mark.replace(mark).is_none();
        if was_idle || !old_segments.is_empty() {
            work.old_segments.extend(old_segments);
            changed.notify_one();
        }
        work.fault.take().map_or(Ok(()), Err)
    }
}

impl Drop for Upkeep {
    fn drop(&mut self) {
        let (work, changed) = &*self.shared;
        work.lock().is_closing = true;
        changed.notify_one();
        if let Some(thread) = self.thread.take() {
            // A panic has printed its reason.
            let _ = thread.join();
        }
        if let Some(fault) = work.lock().fault.take() {
            tracing::warn!(%fault, "the raft log is complete, but was not closed in order");
        }
    }
}

fn run(
    file: &MarkFile,
    delay: Duration,
    work: &mut MutexGuard<'_, Work>,
    changed: &Condvar,
) -> Result<(), LogFault> {
    loop {
        changed.wait_while(work, |work| work.mark.is_none() && !work.is_closing);
        let may_wait = |work: &mut Work| work.old_segments.is_empty() && !work.is_closing;
        changed.wait_while_for(work, may_wait, delay);
        let Some(mark) = work.mark.take() else {
            return Ok(());
        };
        let old_segments = mem::take(&mut work.old_segments);
        MutexGuard::unlocked(work, || {
            file.write(mark)?;
            file.sync()?;
            old_segments
                .iter()
                .try_for_each(|path| fs::remove_file(path).map_err(io_fault(path)))
        })?;
    }
}
