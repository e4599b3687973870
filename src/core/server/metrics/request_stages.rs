//! Records how long each stage of a request takes, for traces and the log of slow requests.
//!
//! The record belongs to the task of the request. So code at any depth can call [`Stage::begin`].
//! Outside of a request that call does nothing.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use crate::clock;

/// Stages that are recorded for one request. Later ones count towards the last of these.
const STAGES_MAX: usize = 32;

tokio::task_local! {
    static CURRENT: Stages;
}

/// A stage of a request. It lasts until the next one begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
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
    /// Begins this stage of the current request.
    pub(crate) fn begin(self) {
        self.began_at(clock::now());
    }

    /// Records that this stage of the current request began earlier, on another thread.
    pub(crate) fn began_at(self, time: Instant) {
        // Fails outside of a request.
        let _ = CURRENT.try_with(|stages| stages.push(self, time));
    }

    pub(crate) fn name(self) -> &'static str {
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

/// The stages of one request with their start times. Clones share them.
#[derive(Clone)]
pub(crate) struct Stages(Arc<Mutex<Vec<(Stage, Instant)>>>);

impl Stages {
    /// Creates the record of a request whose header arrived at `start`.
    pub(crate) fn new(start: Instant) -> Self {
        // A write has seven stages.
        let mut stages = Vec::with_capacity(8);
        stages.push((Stage::Receive, start));
        Self(Arc::new(Mutex::new(stages)))
    }

    /// The record of the current request, to continue it on another task.
    pub(crate) fn current() -> Self {
        CURRENT.try_with(Self::clone).unwrap_or_else(|_| Self::new(clock::now()))
    }

    /// Runs `work` and records its stages.
    pub(crate) fn record<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }

    /// Returns the stages in order, with their durations. The last one lasts until `end`.
    pub(crate) fn durations(&self, end: Instant) -> Vec<(Stage, Duration)> {
        let stages = self.0.lock();
        let ends = stages.iter().skip(1).map(|(_, start)| *start).chain([end]);
        stages.iter().zip(ends).map(|((stage, start), end)| (*stage, end.saturating_duration_since(*start))).collect()
    }

    fn push(&self, stage: Stage, time: Instant) {
        let mut stages = self.0.lock();
        if stages.len() < STAGES_MAX {
            stages.push((stage, time));
        }
    }
}
