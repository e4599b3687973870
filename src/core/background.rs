//! Background work: tasks, and low-priority threads for long-running work.

use std::{io, thread};

use futures_util::FutureExt;
use tokio::task::JoinHandle;
use tracing::debug;

/// Niceness of background threads. Such a thread gets about a fifth of the CPU time of a busy
/// normal thread.
///
/// Beside four busy threads, the two threads that read and send a snapshot get less than a tenth of
/// the CPU time. With an even smaller share, a snapshot would take so long that the log entries
/// after it are discarded meanwhile.
const NICENESS: i32 = 7;

/// Runs `work` as a task. The box lets all tasks share tokio's code, which would otherwise be
/// compiled again for each of them.
pub(crate) fn spawn_task<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    tokio::spawn(work.boxed())
}

/// Runs `work` on a new low-priority thread.
pub(crate) fn spawn_background(name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    let body = move || {
        lower_priority();
        work();
    };
    thread::Builder::new().name(name.into()).spawn(body).map(drop)
}

/// Linux has a niceness for each thread. Other systems have one for the process, which must not
/// change.
#[cfg(target_os = "linux")]
fn lower_priority() {
    if let Err(error) = rustix::process::nice(NICENESS) {
        debug!(%error, "a background thread keeps its full priority");
    }
}

#[cfg(not(target_os = "linux"))]
fn lower_priority() {
    debug!(NICENESS, "background threads have full priority on this system");
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn niceness_changes_only_for_the_background_thread() {
        let niceness = || rustix::process::getpriority_process(None).unwrap();
        let before = niceness();
        let (sender, receiver) = mpsc::channel();
        spawn_background("test", move || sender.send(niceness()).unwrap()).unwrap();
        assert_eq!(receiver.recv().unwrap(), (before + NICENESS).min(19));
        assert_eq!(niceness(), before);
    }
}
