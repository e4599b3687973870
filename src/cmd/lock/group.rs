//! Signals the processes of a command, and ends them.
//!
//! The command has its own process group. Programs such as `timeout` make further groups, which are
//! found on Linux: by their parent, or by the key of the lock in their environment. A process that has called `setsid` is left alone.

use std::{collections::BTreeSet, time::Duration};

use quorate_platform::{SessionProcess, processes_of_session};
use rustix::{
    io::Errno,
    process::{Pid, Signal, kill_process_group, test_kill_process_group},
};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use crate::cmd::support::error::note;

/// No call waits for the end of a group, so it is checked at this interval.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// The process groups of a command.
#[derive(Deserialize, Serialize)]
pub(super) struct Groups {
    ids: BTreeSet<i32>,
    /// `NAME=VALUE` of a variable that only the processes of this command inherit.
    variable: Vec<u8>,
}

impl Groups {
    pub(super) fn new(first: Pid, variable: Vec<u8>) -> Self {
        let ids = [first.as_raw_pid()].into();
        Self { ids, variable }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Pid> {
        // For the system, the group 1 means all processes.
        let ids = self.ids.iter().copied().filter(|id| *id > 1);
        ids.filter_map(Pid::from_raw)
    }

    /// Sends a signal to all processes. It warns if they belong to another user.
    pub(super) fn send(&mut self, signal: Signal) {
        // The signal may end a parent, after which its children cannot be found.
        self.add_descendants();
        for group in self.iter() {
            match kill_process_group(group, signal) {
                Ok(()) | Err(Errno::SRCH) => {}
                Err(error) => note(format_args!("Warning: cannot signal the command: {error}")),
            }
        }
    }

    /// Sends SIGTERM, and SIGKILL if a process still runs after `grace`.
    pub(super) async fn end(&mut self, grace: Duration, reap: impl FnMut(&Self)) {
        self.send(Signal::TERM);
        // A stopped process cannot handle SIGTERM.
        self.send(Signal::CONT);
        if !self.ends_within(grace, reap).await {
            self.send(Signal::KILL);
        }
    }

    /// Waits until no process is left. Returns whether that happened in time. A process counts until
    /// its parent has waited for it, which `reap` does for the children of this one.
    pub(super) async fn ends_within(&self, limit: Duration, mut reap: impl FnMut(&Self)) -> bool {
        let mut is_running = || {
            reap(self);
            self.iter().any(|it| test_kill_process_group(it).is_ok())
        };
        let waiting = async {
            while is_running() {
                sleep(CHECK_INTERVAL).await;
            }
        };
        timeout(limit, waiting).await.is_ok()
    }

    /// Adds the groups that the command has made since.
    pub(super) fn add_descendants(&mut self) {
        let processes = processes_of_session(&self.variable);
        let heirs = processes.iter().filter(|it| it.has_variable);
        self.ids.extend(heirs.map(|it| it.group));

        let is_known = |groups: &Self, it: &SessionProcess| groups.ids.contains(&it.group);
        while let Some(child) = processes.iter().find(|child| {
            let parent = processes.iter().find(|it| it.id == child.parent);
            !is_known(self, child) && parent.is_some_and(|it| is_known(self, it))
        }) {
            self.ids.insert(child.group);
        }
    }
}
