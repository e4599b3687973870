//! Follows the cluster from one connection to the next.
//!
//! The client dials and chooses the endpoint. The watch is opened here, because each connection
//! must first pass the [check of the timeline](super::timeline_check).

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use aws_lc_rs::digest::{Context, SHA256};
use backon::{BackoffBuilder, ExponentialBuilder};
use futures_util::StreamExt;
use quorate_client::{
    BUSY_WAIT_MAX, Client, Connection,
    revision_watch::{RevisionWatch, SILENCE_MAX, STALLED},
};
use quorate_proto::{
    etcdserverpb::StatusRequest,
    metadata::{ORIGIN, QUORATE},
};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

use super::{
    changes::Changes,
    end::{End, in_time},
    metrics::Metrics,
    polls::{HashPause, Polled, polls},
    pruner::Pruner,
    recorder::{RECENT_REVISIONS, Recorder},
    retention::Keep,
    session::{Destination, Session, Source},
    snapshots::Schedule,
    timeline_check::check_timeline,
    uploads::Uploads,
};
use crate::{
    catalog::Catalog,
    contents::PublicKeys,
    error::Error,
    names::{Millis, Object, Timeline, now},
    store::Store,
};

/// The pause between connections doubles while they end early.
const RECONNECT_PAUSES: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(200))
    .with_max_delay(Duration::from_secs(2))
    .without_max_times();
/// After this many failed attempts in a row to continue a run, a new timeline begins. A process that
/// follows another cluster has always recorded more, although its run can never be continued.
const ATTEMPTS_MAX: u32 = 3;
/// The same if a compaction has prevented the last attempt. A later one may well succeed.
const ATTEMPTS_MAX_AFTER_COMPACTION: u32 = 20;
/// The longest wait for one event on a busy link.
const EVENT_WAIT_MAX: Duration = Duration::from_hours(1);

/// How a [`Follower`] writes its backup.
pub struct Settings {
    /// The keys to encrypt to.
    pub keys: PublicKeys,
    /// How the retention that is stored with the backup changes.
    pub keep: Keep,
    /// A new snapshot is taken when the last one has this age.
    pub snapshot_every: Duration,
    /// A new snapshot is taken after this many bytes of changes. By default it is the size of the
    /// last snapshot, and at least 256 MiB.
    pub snapshot_after_bytes: Option<u64>,
    /// Whether native snapshots are saved, if the server sends them.
    pub prefers_native: bool,
}

/// Saves a snapshot of a cluster, and then each change. Dropping it ends all uploads and prunes.
pub struct Follower {
    client: Client,
    store: Store,
    destination: Destination,
    /// The ids of the timelines in the store, and of those that this process has left.
    timelines: BTreeSet<u64>,
    /// The timelines that this process has found to be over, each with the revision that it tried to
    /// continue.
    ended_timelines: BTreeMap<u64, i64>,
    /// The runs that could not be continued since the last connection that succeeded.
    attempts: u32,
    /// Whether a compaction has ended the last run.
    was_overtaken: bool,
    /// `None` if a new timeline must begin.
    recorder: Option<Recorder>,
    /// Whether any connection has succeeded. Until then, a failure is final.
    has_followed: bool,
    _pruner: JoinSet<()>,
}

impl Follower {
    /// Lists the store, stores the retention, and prepares to continue its newest timeline.
    ///
    /// # Errors
    /// If the store fails, or plain objects would be added to an encrypted backup.
    pub async fn new(client: Client, store: Store, settings: Settings) -> Result<Self, Error> {
        let keys = settings.keys;
        let catalog = Catalog::read(&store).await?;
        let is_encrypted = catalog
            .timelines()
            .last()
            .is_some_and(|newest| newest.is_encrypted);
        if is_encrypted && keys.is_empty() {
            return Err(Error::NoRecipient(store.url().into()));
        }
        let recorder = Recorder::resume(keys.clone(), catalog.newest_segments(now()), now());
        if let Some(recorder) = &recorder {
            client.prefer_cluster(recorder.cluster()).await;
        }
        let metrics = Arc::new(Metrics::new(client.options().on_warning));
        let mut pruner = Pruner {
            store: store.clone(),
            mark: settings.keep.mark_for(&catalog),
            metrics: Arc::clone(&metrics),
        };
        pruner.agree_on_retention(&catalog).await?;
        metrics.log(&settings.keep.explain(pruner.mark.retention));
        let destination = Destination {
            keys,
            prefers_native: settings.prefers_native,
            uploads: Uploads::start(&store, metrics),
            schedule: Schedule::new(settings.snapshot_every, settings.snapshot_after_bytes),
            hash_pause: HashPause::new(),
            event_wait: BUSY_WAIT_MAX,
        };
        Ok(Self {
            client,
            store,
            destination,
            timelines: timeline_ids(&catalog),
            ended_timelines: BTreeMap::new(),
            attempts: 0,
            was_overtaken: false,
            recorder,
            has_followed: false,
            _pruner: JoinSet::from_iter([pruner.run()]),
        })
    }

    /// Returns a handle that shows what is saved so far.
    pub fn metrics(&self) -> Arc<Metrics> {
        Arc::clone(&self.destination.uploads.metrics)
    }

    /// Follows until the caller sets `stop_at`, and returns whether it has read all changes up to
    /// that time. [`Follower::finish`] must follow, also if this future is dropped.
    ///
    /// # Errors
    /// If the first connection fails, or a temporary file does.
    pub async fn run(&mut self, stop_at: &Cell<Option<Millis>>) -> Result<bool, Error> {
        let mut pauses = RECONNECT_PAUSES.build();
        loop {
            let began = Instant::now();
            match self.follow_one_connection(stop_at).await {
                Ok(()) => return Ok(true),
                Err(end) => self.recover(end).await?,
            }
            if stop_at.get().is_some() {
                return Ok(false);
            }
            if began.elapsed() > SILENCE_MAX {
                pauses = RECONNECT_PAUSES.build();
            }
            sleep(pauses.next().expect("the pauses have no end")).await;
        }
    }

    /// Uploads what is left, without a time limit.
    ///
    /// # Errors
    /// [`Error::Scratch`] if the last segment cannot be written to its temporary file.
    pub async fn finish(&mut self) -> Result<(), Error> {
        self.seal().await?;
        self.destination.uploads.until_empty().await;
        Ok(())
    }

    async fn follow_one_connection(&mut self, stop_at: &Cell<Option<Millis>>) -> Result<(), End> {
        let client = self.client.clone();
        let mut polls = polls(&client, stop_at);
        let first = polls.select_next_some().await.map_err(End::Unreachable)?;
        let source = Box::pin(self.connect(&first)).await?;
        self.has_followed = true;
        self.attempts = 0;
        let recorder = self.recorder.as_mut().expect("a connection has a timeline");
        self.destination
            .uploads
            .metrics
            .set_timeline(recorder.place().run.timeline);
        let session = Session::begin(source, first, recorder, &mut self.destination, stop_at)?;
        Box::pin(session.run(polls)).await
    }

    /// Reports why a connection has ended, and prepares for the next one.
    async fn recover(&mut self, end: End) -> Result<(), Error> {
        let metrics = self.metrics();
        self.was_overtaken = matches!(end, End::Compacted(_));
        match end {
            End::Fatal(error) => return Err(error),
            End::Cluster(error) | End::Unreachable(error) if !self.has_followed => {
                return Err(error.into());
            }
            End::Unreachable(error) => {
                metrics.failed(&format!(
                    "nothing is saved, because the cluster does not answer: {error}"
                ));
                self.client.fail_over(&error.to_string());
                self.client.forget_cluster();
            }
            End::Cluster(error) => {
                if error.status().is_some_and(|it| it.message() == STALLED) {
                    let wait = &mut self.destination.event_wait;
                    *wait = EVENT_WAIT_MAX.min(*wait * 2);
                }
                metrics.failed(&format!("the connection has ended: {error}"));
                self.client.fail_over(&error.to_string());
                self.seal().await?;
            }
            End::Compacted(last) => {
                let reason = format!("a compaction has overtaken the backup after revision {last}");
                self.end_run(&reason, ATTEMPTS_MAX_AFTER_COMPACTION).await?;
            }
            End::Timeline(reason) => self.end_run(&reason, ATTEMPTS_MAX).await?,
        }
        Ok(())
    }

    /// Seals the present run, leaves it, and logs why.
    async fn end_run(&mut self, reason: &str, attempts_max: u32) -> Result<(), Error> {
        if let Some(recorder) = &mut self.recorder
            && self.destination.schedule.awaits_first_snapshot
        {
            recorder.end_without_snapshot()?;
        }
        self.seal().await?;
        self.attempts += 1;
        let outcome = if self.leave_timeline(self.attempts < attempts_max).await {
            "another process has recorded more, and the backup continues from there"
        } else {
            "a new timeline begins; if the old one has restore points, the last one is kept"
        };
        self.metrics().log(&format!("{reason}; {outcome}"));
        Ok(())
    }

    /// Gives up the present run. If it `may_resume` and another process has got further, the next
    /// connection tries to continue its run. Returns whether that is one of the same timeline.
    async fn leave_timeline(&mut self, may_resume: bool) -> bool {
        let Some(left) = self.recorder.take().map(|it| *it.place()) else {
            return false;
        };
        self.ended_timelines.insert(left.run.timeline, left.last);
        // Nothing is recorded meanwhile, so this does not wait for a store that is away.
        match Catalog::read(&self.store.clone().impatient()).await {
            Ok(catalog) => {
                self.timelines = timeline_ids(&catalog);
                let keys = self.destination.keys.clone();
                let is_worth_trying = |recorder: &Recorder| {
                    let Object { run, last, .. } = recorder.place();
                    run.keys == self.destination.keys.fingerprint()
                        && self.ended_timelines.get(&run.timeline) < Some(last)
                };
                let newest = catalog.newest_segments(now());
                if may_resume {
                    self.recorder = Recorder::resume(keys, newest, now()).filter(is_worth_trying);
                }
            }
            Err(error) => self
                .metrics()
                .failed(&format!("cannot list the store: {error}")),
        }
        // Its last segments may not be uploaded yet.
        self.timelines.insert(left.run.timeline);
        self.destination.schedule.reset();
        let timeline = self.recorder.as_ref().map(|it| it.place().run.timeline);
        timeline == Some(left.run.timeline)
    }

    /// Returns the id of a new timeline. All processes that begin at once choose the same, unless
    /// the cluster has no origin, which tells it from another with the same flags.
    fn next_timeline_id(&self, origin: u64) -> u64 {
        let distinction = if origin == 0 { rand::random() } else { origin };
        let mut hash = Context::new(&SHA256);
        hash.update(self.destination.keys.text().as_bytes());
        for number in self.timelines.iter().chain([&distinction]) {
            hash.update(&number.to_le_bytes());
        }
        let digest = *hash
            .finish()
            .as_ref()
            .first_chunk()
            .expect("it has 32 bytes");
        Timeline::id_after(
            self.timelines.last().copied(),
            origin,
            u32::from_be_bytes(digest),
        )
    }

    /// Opens the watch at the first revision that is not recorded.
    async fn connect(&mut self, first: &Polled) -> Result<Source, End> {
        let connection = self.client.connection(self.client.deadline()).await?;
        let status = in_time(connection.clone().maintenance().status(StatusRequest {})).await?;
        let is_quorate = status.metadata().contains_key(QUORATE);
        let origin = status.metadata().get(ORIGIN);
        let origin = origin.and_then(|id| u64::from_str_radix(id.to_str().ok()?, 16).ok());
        let origin = origin.unwrap_or(0);
        // Only Quorate makes revisions that change no key.
        let mut may_skip_to = if is_quorate { i64::MAX } else { 0 };

        let changes = if let Some(recorder) = &mut self.recorder {
            let keys = &self.destination.keys;
            let wait = self.destination.event_wait;
            let checked = check_timeline(&connection, recorder, first, origin, keys, wait).await?;
            if checked.is_in_doubt {
                // Later restore points are then restored without the earlier objects.
                self.destination.schedule.forget_snapshot();
            }
            recorder.origin = origin;
            recorder.reconnect(first.time);
            let last = recorder.place().last;
            self.metrics()
                .log(&format!("the backup continues after revision {last}"));
            Changes::new(&self.client, checked.watch, last, is_quorate)
        } else {
            // It begins early, so that the next connection has revisions to compare. But regular
            // compactions would overtake that each time, because the poll is several calls old.
            let start = match status.get_ref().header {
                Some(header) if self.was_overtaken => header.revision,
                _ => (first.poll.revision - RECENT_REVISIONS + 1).max(first.poll.compact_revision),
            };
            let after = (start - 1).max(1);
            let watch = self
                .begin_timeline(&connection, first, origin, after)
                .await?;
            // The first snapshot has the keys, directories and TTLs up to this revision.
            let covered = first.poll.revision.max(start);
            may_skip_to = may_skip_to.max(covered);
            Changes::new(&self.client, watch, covered, is_quorate)
        };
        Ok(Source {
            connection,
            changes,
            may_skip_to,
        })
    }

    /// Begins a timeline whose events follow the revision `after`.
    async fn begin_timeline(
        &mut self,
        connection: &Connection,
        first: &Polled,
        origin: u64,
        after: i64,
    ) -> Result<RevisionWatch, End> {
        let watch = in_time(RevisionWatch::open(connection, after + 1)).await?;
        let keys = self.destination.keys.clone();
        let id = self.next_timeline_id(origin);
        let recorder = Recorder::begin(keys, first.cluster, id, after, first.time);
        self.recorder.insert(recorder).origin = origin;
        self.destination.schedule.awaits_first_snapshot = true;
        self.metrics().log(&format!(
            "following cluster {:x} from revision {}",
            first.cluster, first.poll.revision
        ));
        Ok(watch)
    }

    async fn seal(&mut self) -> Result<(), Error> {
        match &mut self.recorder {
            Some(recorder) => self.destination.seal(recorder).await,
            None => Ok(()),
        }
    }
}

fn timeline_ids(catalog: &Catalog) -> BTreeSet<u64> {
    catalog
        .outline()
        .map(|object| object.run.timeline)
        .collect()
}
