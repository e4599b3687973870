//! A running member with its guard.

use std::{cell::Cell, collections::BTreeSet, rc::Rc, sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorate_core::internals::{Duty, Findings, Guard, Meetings};
use quorate_proto::peer::ClusterAnswer;

use super::network::Port;
use crate::pool::Pool;

const ELECTION_TIMEOUT: Duration = Duration::from_secs(1);

/// What a member loses when it stops.
pub(super) struct Process {
    pub started: Duration,
    /// The machines to which it has opened a link.
    pub links: BTreeSet<usize>,
    /// The machine of its leader, which may be its own.
    pub leader: Option<usize>,
    pub meetings: Arc<Meetings>,
    history: Arc<Mutex<ClusterAnswer>>,
    guard: Rc<Guard>,
    tasks: Pool,
    has_caught_up: bool,
    is_clear: Rc<Cell<bool>>,
}

impl Process {
    pub(super) fn start(port: Port, history: ClusterAnswer, now: Duration) -> Self {
        let history = Arc::new(Mutex::new(history));
        let described = Arc::clone(&history);
        let meetings = Arc::new(Meetings::new(move || described.lock().clone()));
        let clock = port.clock.clone();
        let guard = Rc::new(Guard::new(
            Arc::clone(&meetings),
            Box::new(port),
            None,
            clock,
            ELECTION_TIMEOUT,
        ));
        let mut tasks = Pool::new();
        let running = Rc::clone(&guard);
        tasks.spawn(async move { running.run().await });
        Self {
            started: now,
            links: BTreeSet::new(),
            leader: None,
            meetings,
            history,
            guard,
            tasks,
            has_caught_up: false,
            is_clear: Rc::default(),
        }
    }

    /// Sets the history that the process reports from now on.
    pub(super) fn report(&self, history: ClusterAnswer) {
        *self.history.lock() = history;
    }

    /// Runs the guard until it waits.
    pub(super) fn run(&mut self) {
        if self.leader.is_some() && !self.has_caught_up {
            self.has_caught_up = true;
            let (guard, is_clear) = (Rc::clone(&self.guard), Rc::clone(&self.is_clear));
            self.tasks.spawn(async move {
                guard.wait_until_clear().await;
                is_clear.set(true);
            });
        }
        self.tasks.run();
    }

    pub(super) fn findings(&self) -> Findings {
        self.guard.findings().borrow().clone()
    }

    /// Whether it answers clients. Serializable reads need no leader.
    pub(super) fn serves(&self) -> bool {
        self.is_clear.get() && self.findings().duty == Duty::Serve
    }

    /// Whether it gives way after it has begun to serve. A restart closes its clients' connections.
    pub(super) fn must_restart(&self) -> bool {
        self.is_clear.get() && matches!(self.findings().duty, Duty::GiveWay { .. })
    }
}
