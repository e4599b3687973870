//! Records the stages of a request, such as waiting for capacity and being applied.
//!
//! The stages appear in traces and in the log of slow requests. Their record is thread-local while
//! the request runs, so code at any depth can call [`Stage::begin`]. Outside of a request that call
//! does nothing.

use std::{
    cell::RefCell,
    future::poll_fn,
    pin::pin,
    time::{Duration, Instant},
};

use quorate_runtime::{background::spawn_task, clock};
use tokio::task::JoinError;

/// Stages that are recorded for one request. Later ones count towards the last of these.
const STAGES_MAX: usize = 32;

thread_local! {
    /// The stages of the request that this thread is running. Empty outside of a request.
    static CURRENT: RefCell<Stages> = const { RefCell::new(Stages(Vec::new())) };
}

/// A stage of a request. It lasts until the next one begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    Receive,
    Check,
    Admission,
    Replicate,
    ReadIndex,
    ApplyQueue,
    Apply,
    Read,
    Respond,
}

impl Stage {
    /// Begins this stage of the current request, and returns the time.
    pub fn begin(self) -> Instant {
        let now = clock::now();
        self.began_at(now);
        now
    }

    /// Records that this stage of the current request began earlier, on another thread.
    pub fn began_at(self, time: Instant) {
        CURRENT.with_borrow_mut(|Stages(stages)| {
            let is_in_request = !stages.is_empty();
            if is_in_request && stages.len() < STAGES_MAX {
                stages.push((self, time));
            }
        });
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Receive => "receive request",
            Self::Check => "handle request",
            Self::Admission => "wait for capacity",
            Self::Replicate => "replicate and sync",
            Self::ReadIndex => "confirm read with quorum",
            Self::ApplyQueue => "wait for earlier writes",
            Self::Apply => "apply",
            Self::Read => "read keys",
            Self::Respond => "respond",
        }
    }
}

/// The stages of one request with their start times.
pub struct Stages(Vec<(Stage, Instant)>);

impl Stages {
    /// Creates the record of a request whose header arrived at `start`.
    pub fn new(start: Instant) -> Self {
        // A write has seven stages.
        let mut stages = Vec::with_capacity(8);
        stages.push((Stage::Receive, start));
        Self(stages)
    }

    /// Returns when the header of the request arrived.
    pub fn start(&self) -> Instant {
        let (_, received) = self.0[0];
        received
    }

    /// Runs a step of the request, and records its stages.
    pub fn record<T>(&mut self, step: impl FnOnce() -> T) -> T {
        // This record is the thread's current one during the step, and returns even after a panic.
        let mut swap = || CURRENT.with_borrow_mut(|current| std::mem::swap(current, self));
        swap();
        scopeguard::defer!(swap());
        step()
    }

    /// Continues the current request on a task, which also ends its work if the request is
    /// cancelled.
    ///
    /// # Errors
    /// `work` has panicked, or the member stops.
    pub async fn spawn<T: Send + 'static>(
        work: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, JoinError> {
        let (result, Self(stages)) = spawn_task(async move {
            let mut work = pin!(work);
            let mut stages = Self::new(clock::now());
            let result = poll_fn(|cx| stages.record(|| work.as_mut().poll(cx))).await;
            (result, stages)
        })
        .await?;
        // The first stage only marks the start of the task.
        for (stage, time) in stages.into_iter().skip(1) {
            stage.began_at(time);
        }
        Ok(result)
    }

    /// Returns the stages in order, with their durations. The last one lasts until `end`.
    pub fn durations(&self, end: Instant) -> Vec<(Stage, Duration)> {
        let ends = self.0.iter().skip(1).map(|(_, start)| *start).chain([end]);
        self.0
            .iter()
            .zip(ends)
            .map(|((stage, start), end)| (*stage, end.saturating_duration_since(*start)))
            .collect()
    }
}
