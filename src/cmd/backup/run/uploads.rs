//! Uploads and prunes in the background, and reports on that.

use std::{
    convert::Infallible,
    fmt,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, Ordering::Relaxed},
    },
    time::Duration,
};

use http::{Response, StatusCode};
use hyper::{server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use parking_lot::Mutex;
use quorate_backup::{Catalog, Object, Store, Upload, now};
use quorate_net::tls::Socket;
use tokio::{sync::mpsc, task::JoinSet, time::sleep};

use crate::cmd::support::{error::note, gotext::human_bytes, proxy::listener::Serving};

/// Sealed segments that may wait, each in a temporary file if it is large. Then the follower waits.
const QUEUED_SEGMENTS_MAX: usize = 16;
const RETRY_PAUSE: Duration = Duration::from_millis(100);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(5);
const PRUNE_INTERVAL_MAX: Duration = Duration::from_mins(15);
/// `/health` fails if the newest uploaded moment is older. The alert `QuorateBackupIsOld` has the
/// same limit.
const HEALTHY_AGE_MILLIS_MAX: i64 = 120_000;

/// The queues of uploads. Dropping them ends all work in the background.
pub(super) struct Uploads {
    segments: mpsc::Sender<Upload>,
    snapshots: mpsc::Sender<Upload>,
    pub metrics: Arc<Metrics>,
    _tasks: JoinSet<()>,
}

/// Times are in milliseconds since 1970, and 0 before the first upload.
#[derive(Default)]
pub(super) struct Metrics {
    segments: Progress,
    snapshots: Progress,
    failures: AtomicI64,
    /// The histories that have ended, and whose last moment is kept.
    ended_histories: AtomicI64,
    last_segment: Mutex<Option<Object>>,
    needs_snapshot: AtomicBool,
}

#[derive(Default)]
struct Progress {
    /// Objects that wait or are being uploaded.
    waiting: AtomicI64,
    uploaded_at: AtomicI64,
    /// The newest contents that are uploaded.
    time: AtomicI64,
    revision: AtomicI64,
    bytes: AtomicI64,
}

impl Uploads {
    pub(super) fn start(store: Store, keep: Duration) -> Self {
        let metrics = Arc::<Metrics>::default();
        let mut tasks = JoinSet::new();
        // Segments have their own queue, so that they do not wait for a snapshot.
        let [segments, snapshots] = [QUEUED_SEGMENTS_MAX, 1].map(|capacity| {
            let (sender, queue) = mpsc::channel(capacity);
            tasks.spawn(upload_all(store.clone(), queue, Arc::clone(&metrics)));
            sender
        });
        tasks.spawn(prune_regularly(store, keep, Arc::clone(&metrics)));
        Self {
            segments,
            snapshots,
            metrics,
            _tasks: tasks,
        }
    }

    /// Whether all sealed segments are uploaded.
    pub(super) fn is_idle(&self) -> bool {
        self.metrics.segments.waiting.load(Relaxed) == 0
    }

    /// Waits for a place in the queue, and returns the function that takes a segment.
    pub(super) async fn reserve(&self) -> impl FnOnce(Upload) {
        let slot = self
            .segments
            .reserve()
            .await
            .expect("the task ends only with its sender");
        |segment| {
            self.metrics.segments.waiting.fetch_add(1, Relaxed);
            slot.send(segment);
        }
    }

    pub(super) fn can_take_snapshot(&self) -> bool {
        self.metrics.snapshots.waiting.load(Relaxed) == 0
    }

    /// Returns `true` once after objects were found missing.
    pub(super) fn has_lost_objects(&self) -> bool {
        self.metrics.needs_snapshot.swap(false, Relaxed)
    }

    pub(super) fn add_snapshot(&self, snapshot: Upload) {
        self.metrics.snapshots.waiting.fetch_add(1, Relaxed);
        assert!(
            self.snapshots.try_send(snapshot).is_ok(),
            "a snapshot is taken only after the last one is uploaded"
        );
    }
}

/// Uploads in order, and repeats each upload until it succeeds.
async fn upload_all(store: Store, mut queue: mpsc::Receiver<Upload>, metrics: Arc<Metrics>) {
    while let Some(mut upload) = queue.recv().await {
        let mut pause = RETRY_PAUSE;
        while let Err(error) = store.upload(&mut upload).await {
            metrics.failed(format_args!(
                "an upload has failed, and is repeated: {error}"
            ));
            sleep(pause).await;
            pause = RETRY_PAUSE_MAX.min(pause * 2);
        }
        let object = upload.object;
        if object.is_snapshot {
            note(format_args!(
                "saved a snapshot of revision {} with {}",
                object.last,
                human_bytes(object.bytes)
            ));
        } else {
            *metrics.last_segment.lock() = Some(object);
            if pause > RETRY_PAUSE {
                note(format_args!(
                    "saved the changes up to revision {}",
                    object.last
                ));
            }
        }
        let progress = if object.is_snapshot {
            &metrics.snapshots
        } else {
            &metrics.segments
        };
        progress.uploaded_at.store(now(), Relaxed);
        progress.time.store(object.ended, Relaxed);
        progress.revision.store(object.last, Relaxed);
        progress.bytes.fetch_add(object.bytes as i64, Relaxed);
        progress.waiting.fetch_sub(1, Relaxed);
    }
}

async fn prune_regularly(store: Store, keep: Duration, metrics: Arc<Metrics>) {
    loop {
        // The first prune is early, so that a process that restarts often prunes too.
        sleep(Duration::from_mins(1).min(keep / 2)).await;
        match check_and_prune(&store, keep, &metrics).await {
            Ok(0) => {}
            Ok(count) => note(format_args!("deleted {count} old objects")),
            Err(error) => metrics.failed(format_args!("cannot delete old objects: {error}")),
        }
        sleep(PRUNE_INTERVAL_MAX.min(keep / 2)).await;
    }
}

/// Also notices that something else has deleted what the newest segment needs.
async fn check_and_prune(
    store: &Store,
    keep: Duration,
    metrics: &Metrics,
) -> Result<usize, quorate_backup::Error> {
    let snapshot_time = metrics.snapshots.time.load(Relaxed);
    let segment = metrics
        .last_segment
        .lock()
        .filter(|segment| snapshot_time > 0 && segment.ended > snapshot_time);
    let catalog = Catalog::read(store).await?;
    if segment.is_some_and(|segment| !catalog.can_restore(&segment)) {
        metrics.failed(format_args!(
            "objects of the backup are missing; a new snapshot is taken"
        ));
        metrics.forget_snapshot();
        metrics.needs_snapshot.store(true, Relaxed);
    }
    let ended = catalog.distinct_histories().len().saturating_sub(1) as i64;
    if metrics.ended_histories.swap(ended, Relaxed) < ended {
        note(format_args!(
            "ended histories that are kept: {ended}; `quorate backup list` shows them, and `backup remove` deletes one"
        ));
    }
    store.prune(&catalog, now() - keep.as_millis() as i64).await
}

impl Metrics {
    /// Counts and logs a failure that is repeated later.
    pub(super) fn failed(&self, text: fmt::Arguments<'_>) {
        self.failures.fetch_add(1, Relaxed);
        note(text);
    }

    /// Notes that the uploaded snapshots are of no use for new moments.
    pub(super) fn forget_snapshot(&self) {
        self.snapshots.time.store(0, Relaxed);
    }

    pub(super) fn serve(self: Arc<Self>, socket: Socket) -> Serving {
        let answer = service_fn(move |request| {
            let mut response = Response::new(String::new());
            if request.uri().path() == "/metrics" {
                response.headers_mut().insert(
                    "content-type",
                    http::HeaderValue::from_static("text/plain; version=0.0.4"),
                );
                *response.body_mut() = self.page();
            } else if request.uri().path() == "/health" {
                if let Some(problem) = self.problem() {
                    *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
                    *response.body_mut() = format!("{problem}\n");
                }
            } else {
                *response.status_mut() = StatusCode::NOT_FOUND;
            }
            std::future::ready(Ok::<_, Infallible>(response))
        });
        // With a timer, a connection ends after 30 s without a request.
        Box::pin(async {
            Ok(http1::Builder::new()
                .timer(TokioTimer::new())
                .serve_connection(TokioIo::new(socket), answer)
                .await?)
        })
    }

    /// Returns why the present data could not be restored, if that is so.
    fn problem(&self) -> Option<&'static str> {
        if self.snapshots.time.load(Relaxed) == 0 {
            return Some("no snapshot of this history is saved yet");
        }
        let is_old = now() - self.segments.time.load(Relaxed) > HEALTHY_AGE_MILLIS_MAX;
        is_old.then_some("no moment of the last 2 minutes is saved")
    }

    fn page(&self) -> String {
        let Self {
            segments,
            snapshots,
            failures,
            ended_histories,
            ..
        } = self;
        let seconds = |time: &AtomicI64| time.load(Relaxed) as f64 / 1000.0;
        let count = |number: &AtomicI64| number.load(Relaxed) as f64;
        let rows = [
            (
                "last_upload_timestamp_seconds",
                "When the last segment was uploaded",
                seconds(&segments.uploaded_at),
            ),
            (
                "last_moment_timestamp_seconds",
                "The newest time in an uploaded segment",
                seconds(&segments.time),
            ),
            (
                "last_snapshot_timestamp_seconds",
                "When the last uploaded snapshot was taken",
                seconds(&snapshots.time),
            ),
            (
                "revision",
                "The newest revision in an uploaded segment",
                count(&segments.revision),
            ),
            (
                "ended_histories",
                "Histories whose last moment is kept until an operator removes it",
                count(ended_histories),
            ),
            (
                "uploaded_bytes_total",
                "Bytes of uploaded objects",
                count(&segments.bytes) + count(&snapshots.bytes),
            ),
            (
                "failures_total",
                "Failed connections, downloads, uploads and prunes",
                count(failures),
            ),
        ];
        let lines = rows.map(|(name, help, value)| {
            let kind = if name.ends_with("_total") {
                "counter"
            } else {
                "gauge"
            };
            let name = format!("quorate_backup_{name}");
            format!("# HELP {name} {help}\n# TYPE {name} {kind}\n{name} {value}\n")
        });
        lines.concat()
    }
}
