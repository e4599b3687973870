//! Signals a process group, and ends it.

use std::time::Duration;

use rustix::{
    io::Errno,
    process::{Pid, Signal, kill_process_group},
};
use tokio::time::{sleep, timeout};

use crate::cmd::support::error::note;

/// No call waits for the end of a group, so it is checked at this interval.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Sends a signal to all processes of a group. It warns if they belong to another user.
pub(super) fn send(group: Pid, signal: Signal) {
    match kill_process_group(group, signal) {
        Ok(()) | Err(Errno::SRCH) => {}
        Err(error) => note(format_args!("Warning: cannot signal the command: {error}")),
    }
}

/// Sends SIGTERM to a group, and SIGKILL if it still runs after `grace`.
pub(super) async fn end(group: Pid, grace: Duration, is_running: impl FnMut() -> bool) {
    send(group, Signal::TERM);
    // A stopped process cannot handle SIGTERM.
    send(group, Signal::CONT);
    if !ends_within(grace, is_running).await {
        send(group, Signal::KILL);
    }
}

/// Waits until `is_running` is false. Returns whether that happened in time.
pub(super) async fn ends_within(limit: Duration, mut is_running: impl FnMut() -> bool) -> bool {
    let waiting = async {
        while is_running() {
            sleep(CHECK_INTERVAL).await;
        }
    };
    timeout(limit, waiting).await.is_ok()
}
