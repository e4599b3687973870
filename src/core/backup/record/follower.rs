//! Follows the cluster from one connection to the next.
//!
//! The client dials and chooses the endpoint. The watch is opened here, because each connection
//! must first pass the [check of the history](super::history_check).

use std::{cell::Cell, sync::Arc, time::Duration};

use futures_util::StreamExt;
use quorate_client::{
    Client, Connection,
    revision_watch::{RevisionWatch, SILENCE_MAX},
};
use quorate_proto::{etcdserverpb::StatusRequest, metadata::QUORATE};
use tokio::time::{Instant, sleep};

use super::{
    changes::Changes,
    end::{End, in_time},
    history_check::check_history,
    metrics::Metrics,
    polls::{Polled, polls},
    recorder::Recorder,
    session::{Destination, Session, Source},
    snapshots::Schedule,
    uploads::Uploads,
};
use crate::{
    catalog::Catalog,
    contents::PublicKeys,
    error::Error,
    names::{Millis, now},
    store::Store,
};

/// A new history begins this many revisions early, so that the next connection has some to compare.
const OVERLAP_REVISIONS: i64 = 16;
/// The pause between connections doubles while they end early.
const RECONNECT_PAUSE: Duration = Duration::from_millis(200);
const RECONNECT_PAUSE_MAX: Duration = Duration::from_secs(2);

/// How a [`Follower`] writes its backup.
pub struct Settings {
    /// The keys to encrypt to.
    pub keys: PublicKeys,
    /// Older moments are deleted, except for the last one of each history.
    pub keep: Duration,
    /// A new snapshot is taken when the last one has this age.
    pub snapshot_every: Duration,
    /// A new snapshot is taken after this many bytes of changes. By default it is the size of the
    /// last snapshot, and at least 256 MiB.
    pub snapshot_after_bytes: Option<u64>,
}

/// Saves a snapshot of a cluster, and then each change. Dropping it ends all uploads and prunes.
pub struct Follower {
    client: Client,
    destination: Destination,
    /// `None` if a new history must begin.
    recorder: Option<Recorder>,
    /// Whether any connection has succeeded. Until then, a failure is final.
    has_followed: bool,
}

impl Follower {
    /// Lists the store, and prepares to continue its newest history.
    ///
    /// # Errors
    /// If the store fails, or plain objects would be added to an encrypted backup.
    pub async fn new(client: Client, store: Store, settings: Settings) -> Result<Self, Error> {
        let keys = settings.keys;
        let catalog = Catalog::read(&store).await?;
        let is_encrypted = catalog
            .histories()
            .last()
            .is_some_and(|newest| newest.is_encrypted);
        if is_encrypted && keys.is_empty() {
            return Err(Error::NoRecipient(store.url().into()));
        }
        let recorder = Recorder::resume(keys.clone(), catalog.newest_segments(now()), now());
        if let Some(recorder) = &recorder {
            client.prefer_cluster(recorder.cluster()).await;
        }
        let metrics = Metrics::new(client.options().on_warning);
        let destination = Destination {
            keys,
            uploads: Uploads::start(store, settings.keep, metrics),
            schedule: Schedule::new(settings.snapshot_every, settings.snapshot_after_bytes),
        };
        Ok(Self {
            client,
            destination,
            recorder,
            has_followed: false,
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
        let mut pause = RECONNECT_PAUSE;
        loop {
            let began = Instant::now();
            match self.follow_one_connection(stop_at).await {
                Ok(()) => return Ok(true),
                Err(end) => self.recover(end).await?,
            }
            if stop_at.get().is_some() {
                return Ok(false);
            }
            pause = if began.elapsed() > SILENCE_MAX {
                RECONNECT_PAUSE
            } else {
                RECONNECT_PAUSE_MAX.min(pause * 2)
            };
            sleep(pause).await;
        }
    }

    /// Uploads what is left, without a time limit.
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
        let recorder = self.recorder.as_mut().expect("a connection has a history");
        self.destination
            .uploads
            .metrics
            .set_history(recorder.place().run.history);
        let session = Session::begin(source, first, recorder, &mut self.destination, stop_at)?;
        Box::pin(session.run(polls)).await
    }

    /// Reports why a connection has ended, and prepares for the next one.
    async fn recover(&mut self, end: End) -> Result<(), Error> {
        let metrics = self.metrics();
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
                metrics.failed(&format!("the connection has ended: {error}"));
                self.client.fail_over(&error.to_string());
                self.seal().await?;
            }
            End::History(reason) => {
                metrics.log(&format!(
                    "{reason}; a new history begins, and the last moment of the old one is kept"
                ));
                self.seal().await?;
                self.recorder = None;
            }
        }
        Ok(())
    }

    /// Opens the watch at the first revision that is not recorded.
    async fn connect(&mut self, first: &Polled) -> Result<Source, End> {
        let connection = self.client.connection(self.client.deadline()).await?;
        let status = in_time(connection.clone().maintenance().status(StatusRequest {})).await?;
        let is_quorate = status.metadata().contains_key(QUORATE);
        // Only Quorate makes revisions that change no key.
        let mut may_skip_to = if is_quorate { i64::MAX } else { 0 };

        let changes = if let Some(recorder) = &mut self.recorder {
            let watch = check_history(&connection, recorder, first, &self.destination.keys).await?;
            recorder.reconnect(first.time);
            let last = recorder.place().last;
            self.metrics()
                .log(&format!("the backup continues after revision {last}"));
            Changes::new(&self.client, watch, last, is_quorate)
        } else {
            let watch = self.begin_history(&connection, first).await?;
            // The first snapshot has the keys, directories and TTLs up to the first poll.
            may_skip_to = may_skip_to.max(first.poll.revision);
            Changes::new(&self.client, watch, first.poll.revision, is_quorate)
        };
        Ok(Source {
            connection,
            changes,
            may_skip_to,
        })
    }

    async fn begin_history(
        &mut self,
        connection: &Connection,
        first: &Polled,
    ) -> Result<RevisionWatch, End> {
        let after = (first.poll.revision - OVERLAP_REVISIONS)
            .max(first.poll.compact_revision - 1)
            .max(1);
        let watch = in_time(RevisionWatch::open(connection, after + 1)).await?;
        let keys = self.destination.keys.clone();
        self.recorder = Some(Recorder::begin(keys, first.cluster, after, first.time));
        self.destination.schedule.begin_history();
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
