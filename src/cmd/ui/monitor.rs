//! Follows the members, the rate and the latency of the cluster, whichever page is open.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use futures_util::{Stream, future::join, stream};
use quorate_client::{Client, Code, Error, keys::requests};
use quorate_proto::storage::ActivityRequest;
use quorate_tools::{
    activity::traffic::{Busiest, observe},
    cluster::{members::Members, status::StatusCollector},
};
use ratatui::style::Color;
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::text::{Text, colour_of};
use crate::cmd::support::{output::Decode, rows::members};

/// The time of one sample.
pub(super) const SECOND: Duration = Duration::from_secs(1);
/// Samples that are kept: one for each column of a wide terminal.
const SAMPLES_MAX: usize = 600;

/// What is known about the cluster.
#[derive(Clone, Default)]
pub(super) struct State {
    /// The last members that were found. `None` until the first answer.
    pub members: Option<Arc<Members>>,
    /// Why the last attempt to find them has failed.
    pub problem: Option<String>,
    pub history: History,
}

#[derive(Clone, Default)]
pub(super) struct History {
    /// Whether the members count their calls. Otherwise, as with etcd, the rate is that of new
    /// revisions, and the latency is that of a read of the console.
    pub is_counted: bool,
    /// The newest is last.
    pub samples: VecDeque<Sample>,
}

#[derive(Clone, Copy, Default)]
pub(super) struct Sample {
    pub per_second: u64,
    pub mean_micros: u64,
    pub slowest_micros: u64,
}

impl State {
    /// Rates the cluster for the title of each page.
    pub(super) fn health(&self) -> Text {
        match (&self.problem, &self.members) {
            (Some(_), _) => Text::coloured(Color::Red, "No status"),
            (None, None) => Text::new("Connecting"),
            (None, Some(found)) => {
                let (verdict, colour) = members::verdict(&found.view);
                Text::coloured(colour_of(colour), verdict)
            }
        }
    }
}

/// Where pages get their data. It is cheap to clone.
#[derive(Clone)]
pub(super) struct Source {
    /// The client of the endpoints on the command line.
    given: Client,
    state: watch::Receiver<State>,
    pub decode: Decode,
}

impl Source {
    /// Returns the source, and the work that keeps it up to date. That ends only if no endpoint
    /// answers at the start.
    pub(super) fn start(client: Client, decode: Decode) -> (Self, impl Future<Output = Error>) {
        let (sender, state) = watch::channel(State::default());
        let collector = StatusCollector::new(client.clone()).keeping_connections();
        let source = Self {
            given: client,
            state,
            decode,
        };
        (source, follow(collector, sender))
    }

    /// Returns the client of a healthy member, if one is known.
    pub(super) fn client(&self) -> Client {
        let state = self.state.borrow();
        state
            .members
            .as_ref()
            .map_or(&self.given, |members| &members.any)
            .clone()
    }

    /// Waits until [`Self::client`] leads to other endpoints than `client`.
    pub(super) async fn until_replaced(&self, client: &Client) {
        let mut state = self.state.clone();
        let is_same = || self.client().options().endpoints == client.options().endpoints;
        while is_same() && state.changed().await.is_ok() {}
    }

    /// Waits for the first attempt to find the members. Returns the last ones that were found.
    pub(super) async fn members(&self) -> Result<Arc<Members>, Error> {
        let mut state = self.state.clone();
        let state = state.wait_for(|state| state.members.is_some() || state.problem.is_some());
        match state.await.as_deref() {
            Ok(State {
                members: Some(members),
                ..
            }) => Ok(Arc::clone(members)),
            Ok(State {
                problem: Some(problem),
                ..
            }) => Err(Error::Other(problem.clone())),
            _ => Err(Error::Other("the console ends".into())),
        }
    }

    /// Returns the state now, and after each change.
    pub(super) fn states(&self) -> impl Stream<Item = State> + use<> {
        let mut state = self.state.clone();
        state.mark_changed();
        stream::unfold(state, async |mut state| {
            state.changed().await.ok()?;
            let current = state.borrow_and_update().clone();
            Some((current, state))
        })
    }
}

async fn follow(mut collector: StatusCollector, state: watch::Sender<State>) -> Error {
    let publish = |found: Result<Members, Error>| {
        state.send_modify(|state| {
            state.problem = found.as_ref().err().map(Error::to_string);
            state.members = found.ok().map(Arc::new).or(state.members.take());
        });
    };
    match Members::find(&mut collector).await {
        // A user without the role root can still browse keys.
        Err(error) if !matches!(error, Error::NeedsRoot(_)) => return error,
        first => publish(first),
    }
    let finding = async {
        loop {
            sleep(SECOND).await;
            publish(Members::find(&mut collector).await);
        }
    };
    let (never, _): (Error, Error) = join(finding, keep_sampling(&state)).await;
    never
}

async fn keep_sampling(state: &watch::Sender<State>) -> Error {
    let mut last_revision = None;
    loop {
        let members = state.borrow().members.clone();
        let sampling = async {
            let members = members?;
            Some(sample(&members, &mut last_revision).await)
        };
        let (Some((is_counted, sample)), ()) = join(sampling, sleep(SECOND)).await else {
            continue;
        };
        state.send_modify(|State { history, .. }| {
            if history.is_counted != is_counted {
                history.samples.clear();
            } else if history.samples.len() == SAMPLES_MAX {
                history.samples.pop_front();
            }
            history.is_counted = is_counted;
            history.samples.push_back(sample);
        });
    }
}

/// Measures one second. Also returns whether the members have counted it.
async fn sample(members: &Members, last_revision: &mut Option<(i64, Instant)>) -> (bool, Sample) {
    let mut statuses = members.view.members.iter().filter_map(|it| it.status());
    if statuses.all(|status| status.is_quorate) {
        let request = ActivityRequest {
            millis: SECOND.as_millis() as u32,
            ..ActivityRequest::default()
        };
        // The page shows why a member does not answer. Its graph has a gap.
        let counted = observe(members, &request).await;
        let clients = counted.into_iter().flat_map(|counted| counted.items);
        return (true, sample_of(&Busiest::of(clients)));
    }

    let start = Instant::now();
    let read = requests::range(&members.any, requests::with_key(&"health".into())).await;
    let micros = start.elapsed().as_micros() as u64;
    let revision = match read {
        Ok(reply) => reply.header.map(|header| header.revision),
        Err(error) if error.code() == Code::PermissionDenied => members::revision(&members.view),
        Err(_) => None,
    };
    let before = std::mem::replace(last_revision, revision.map(|revision| (revision, start)));
    let per_second = before.zip(revision).map_or(0.0, |((old, at), new)| {
        (new - old).max(0) as f64 / (start - at).as_secs_f64()
    });
    let sample = Sample {
        per_second: per_second.round() as u64,
        mean_micros: micros,
        slowest_micros: micros,
    };
    (false, sample)
}

fn sample_of(busiest: &Busiest) -> Sample {
    let all = busiest.methods.iter();
    let timed = all.clone().filter(|calls| calls.micros > 0);
    let micros: u64 = timed.clone().map(|calls| calls.micros).sum();
    let timed_calls: u64 = timed.clone().map(|calls| calls.calls).sum();
    Sample {
        per_second: all.map(|calls| calls.calls).sum(),
        mean_micros: micros.checked_div(timed_calls).unwrap_or(0),
        slowest_micros: timed.map(|calls| calls.micros_max).max().unwrap_or(0),
    }
}
