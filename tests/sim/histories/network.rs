//! Which process can call which. Each machine has one peer URL.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate_core::{
    internals::{Meetings, Network},
    runtime::clock::Clock,
};
use quorate_proto::peer::ClusterAnswer;

use super::Bug;

/// How long a call waits for a process that it cannot reach.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(1);
const URL_PREFIX: &str = "http://m";

pub(super) fn url_of(machine: usize) -> String {
    format!("{URL_PREFIX}{machine}")
}

/// The network between all machines.
#[derive(Default)]
pub(super) struct Wires {
    /// The process that answers on each machine.
    pub listeners: BTreeMap<usize, Arc<Meetings>>,
    /// The first machine of each pair cannot call the second.
    pub cuts: BTreeSet<(usize, usize)>,
}

impl Wires {
    pub(super) fn reaches(&self, from: usize, to: usize) -> bool {
        self.listeners.contains_key(&to) && !self.cuts.contains(&(from, to))
    }

    /// Gives the caller's history to the process on `to`, and returns the history of that.
    pub(super) fn call(&self, from: usize, to: usize) -> Option<ClusterAnswer> {
        self.reaches(from, to).then(|| {
            let called = &self.listeners[&to];
            called.meet(self.listeners[&from].own());
            called.own()
        })
    }
}

/// The network as the guard on one machine sees it.
pub(super) struct Port {
    pub machine: usize,
    pub wires: Arc<Mutex<Wires>>,
    pub clock: Clock,
    pub bug: Option<Bug>,
}

impl Network for Port {
    fn ask<'a>(&'a self, url: &'a str, _: Option<u64>) -> BoxFuture<'a, Option<ClusterAnswer>> {
        Box::pin(async move {
            let to = url.strip_prefix(URL_PREFIX).unwrap().parse().unwrap();
            let mut answer = self.wires.lock().call(self.machine, to);
            match &mut answer {
                Some(answer) if self.bug == Some(Bug::HidesLeader) => answer.leader = 0,
                Some(_) => {}
                None => self.clock.sleep(CALL_TIMEOUT).await,
            }
            answer
        })
    }

    fn lookup_error<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Option<String>> {
        Box::pin(std::future::ready(None))
    }
}
