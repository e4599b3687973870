//! Measures requests: their number by client version, their durations by kind, and their stages.
//!
//! The stages appear in traces and in the log of slow requests. Their record is thread-local while
//! the request runs, so code at any depth can call [`Stage::begin`]. Outside of a request that call
//! does nothing.

use std::{
    cell::RefCell,
    future::poll_fn,
    pin::pin,
    sync::OnceLock,
    time::{Duration, Instant},
};

use prometheus::{Histogram, IntCounter};
use tokio::task::JoinError;

use super::table::Metrics;
use crate::runtime::{background::spawn_task, clock};

/// Stages that are recorded for one request. Later ones count towards the last of these.
const STAGES_MAX: usize = 32;

thread_local! {
    /// The stages of the request that this thread is running. Empty outside of a request.
    static CURRENT: RefCell<Stages> = const { RefCell::new(Stages(Vec::new())) };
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
    /// Begins this stage of the current request, and returns the time.
    pub(crate) fn begin(self) -> Instant {
        let now = clock::now();
        self.began_at(now);
        now
    }

    /// Records that this stage of the current request began earlier, on another thread.
    pub(crate) fn began_at(self, time: Instant) {
        CURRENT.with_borrow_mut(|Stages(stages)| {
            if (1..STAGES_MAX).contains(&stages.len()) {
                stages.push((self, time));
            }
        });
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

/// The stages of one request with their start times.
pub(crate) struct Stages(Vec<(Stage, Instant)>);

impl Stages {
    /// Creates the record of a request whose header arrived at `start`.
    pub(crate) fn new(start: Instant) -> Self {
        // A write has seven stages.
        let mut stages = Vec::with_capacity(8);
        stages.push((Stage::Receive, start));
        Self(stages)
    }

    /// Returns when the header of the request arrived.
    pub(crate) fn start(&self) -> Instant {
        self.0[0].1
    }

    /// Runs a step of the request, and records its stages.
    pub(crate) fn record<T>(&mut self, step: impl FnOnce() -> T) -> T {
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
    pub(crate) async fn spawn<T: Send + 'static>(
        work: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, JoinError> {
        let (result, Self(stages)) = spawn_task(async move {
            let mut work = pin!(work);
            let mut stages = Self::new(clock::now());
            (
                poll_fn(|cx| stages.record(|| work.as_mut().poll(cx))).await,
                stages,
            )
        })
        .await?;
        stages
            .into_iter()
            .skip(1)
            .for_each(|(stage, time)| stage.began_at(time));
        Ok(result)
    }

    /// Returns the stages in order, with their durations. The last one lasts until `end`.
    pub(crate) fn durations(&self, end: Instant) -> Vec<(Stage, Duration)> {
        let ends = self.0.iter().skip(1).map(|(_, start)| *start).chain([end]);
        self.0
            .iter()
            .zip(ends)
            .map(|((stage, start), end)| (*stage, end.saturating_duration_since(*start)))
            .collect()
    }
}

/// Measures a request, or the read of a range, until it is dropped. It counts as failed unless
/// [`Self::succeeded`] is called.
pub(crate) struct RequestTimer<'a> {
    metrics: &'a Metrics,
    /// `None` for the read of a range.
    kind: Option<&'static str>,
    start: Instant,
    success: Option<Instant>,
}

impl RequestTimer<'_> {
    /// Ends the measurement at this time. Callers pass a time that they have read anyway.
    pub(crate) fn succeeded(mut self, at: Instant) {
        self.success = Some(at);
    }
}

impl Drop for RequestTimer<'_> {
    fn drop(&mut self) {
        let Self {
            metrics,
            kind,
            start,
            success,
        } = *self;
        let find = || match kind {
            Some(kind) => metrics
                .request_duration
                .with_label_values(&[kind, label(success.is_some())]),
            None => metrics
                .range_duration
                .with_label_values(&[label(success.is_some())]),
        };
        let seconds = (success.unwrap_or_else(clock::now) - start).as_secs_f64();
        metrics
            .request_series
            .durations
            .update((success.is_some(), kind), find, |histogram| {
                histogram.observe(seconds)
            });
    }
}

impl Metrics {
    /// Starts to measure a request of this kind, such as `Put`.
    pub(crate) fn time_request(&self, kind: &'static str, start: Instant) -> RequestTimer<'_> {
        RequestTimer {
            metrics: self,
            kind: Some(kind),
            start,
            success: None,
        }
    }

    /// Counts the read of a range, and starts to measure it.
    pub(crate) fn time_range(&self, start: Instant) -> RequestTimer<'_> {
        self.range.inc();
        RequestTimer {
            metrics: self,
            kind: None,
            start,
            success: None,
        }
    }

    /// Records the time that an operation took to apply.
    pub fn applied(&self, operation: &'static str, succeeded: bool, took: Duration) {
        let find = || {
            self.apply_duration
                .with_label_values(&["v3", operation, label(succeeded)])
        };
        self.request_series
            .applies
            .update((succeeded, operation), find, |histogram| {
                histogram.observe(took.as_secs_f64())
            });
    }

    /// Counts a call by the API version that its client reports.
    pub(crate) fn client_request(&self, is_unary: bool, version: Option<&str>) {
        // Other texts are not used as labels, or a client could create any number of series.
        let is_version = |text: &&str| {
            matches!(
                text.as_bytes(),
                [b'3', b'.', b'0'..=b'9'] | [b'3', b'.', b'1', b'0'..=b'9']
            )
        };
        let version = version.filter(is_version).unwrap_or("unknown");
        let find = || {
            self.client_requests
                .with_label_values(&[if is_unary { "unary" } else { "stream" }, version])
        };
        // The length and the last character tell all these versions apart.
        self.request_series.clients.update(
            (is_unary, version.len(), version.bytes().last()),
            find,
            IntCounter::inc,
        );
    }
}

/// The series that each request updates.
#[derive(Default)]
pub(super) struct RequestSeries {
    durations: KnownSeries<(bool, Option<&'static str>), Histogram>,
    applies: KnownSeries<(bool, &'static str), Histogram>,
    clients: KnownSeries<(bool, usize, Option<u8>), IntCounter>,
    /// By whether the bytes were sent, and by the other member.
    pub peer_bytes: KnownSeries<(bool, u64), IntCounter>,
}

/// The first 32 series of a metric that were used, by a key that stands for their labels. A lookup
/// by labels would hash them and take a lock that all threads share.
pub(super) struct KnownSeries<K, M>([OnceLock<(K, M)>; 32]);

impl<K, M> Default for KnownSeries<K, M> {
    fn default() -> Self {
        Self([const { OnceLock::new() }; 32])
    }
}

impl<K: Copy + PartialEq, M> KnownSeries<K, M> {
    /// Passes the series of `key` to `update`. `find` looks it up by its labels if it is not known.
    pub(super) fn update(&self, key: K, find: impl Fn() -> M, update: impl FnOnce(&M)) {
        match self
            .0
            .iter()
            .map(|slot| slot.get_or_init(|| (key, find())))
            .find(|(known, _)| *known == key)
        {
            Some((_, series)) => update(series),
            None => update(&find()),
        }
    }
}

fn label(succeeded: bool) -> &'static str {
    if succeeded { "true" } else { "false" }
}
