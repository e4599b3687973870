//! Follows the cluster from one connection to the next.
//!
//! A restored cluster can have the ids of the old one, and repeats its revisions. So each
//! connection begins by reading the recent revisions again. If they differ or are compacted, a new
//! history begins.

use std::{cell::Cell, pin::pin, time::Duration};

use futures_util::{
    FutureExt, StreamExt,
    future::{Fuse, FusedFuture},
};
use quorate_backup::{
    CLOCK_SKEW_MILLIS_MAX, EventDigest, Millis, Object, PublicKeys, Recorder,
    UNRECORDED_MILLIS_MAX, now,
};
use quorate_proto::{etcdserverpb::StatusRequest, metadata::QUORATE};
use tokio::time::{Instant, interval, sleep, timeout};
use tonic::Status;

use super::{
    changes::{Change, Changes, SILENCE_MAX},
    polls::{Polled, hashes, polls},
    snapshots::{Schedule, download},
    tree::TreeFeed,
    uploads::Uploads,
};
use crate::cmd::support::{
    client::{Client, Connection, RpcError},
    error::{CliError, Kind, note},
    rpc_error,
};

/// A new history begins this many revisions early, so that the next connection has some to compare.
const OVERLAP_REVISIONS: i64 = 16;
const TICK: Duration = Duration::from_millis(100);
/// A segment is sealed after each poll, or at this age if the poll is late.
const SEGMENT_AGE_MAX: Duration = Duration::from_millis(1300);
/// A segment of this size is sealed even while the store is busy.
const SEGMENT_BYTES_MAX: u64 = 64 << 20;
/// Without changes, the pause between segments doubles up to this limit.
const IDLE_PAUSE_MAX: Duration = Duration::from_secs(30);
/// A watch that was up to date may owe events for this long. A new one may have to search the
/// history.
const STALL_MAX: Duration = Duration::from_secs(3);
/// No further poll is made while this many wait for their events.
const WAITING_POLLS_MAX: usize = 3600;
const RECONNECT_PAUSE: Duration = Duration::from_millis(200);
const RECONNECT_PAUSE_MAX: Duration = Duration::from_secs(2);

pub(super) struct Follower<'a> {
    pub client: &'a Client,
    pub keys: PublicKeys,
    pub uploads: &'a Uploads,
    pub schedule: Schedule,
    /// `None` if a new history must begin.
    pub recorder: Option<Recorder>,
    /// The time of a signal. The changes up to it are still read.
    pub stop_at: &'a Cell<Option<Millis>>,
}

/// Why a connection ends.
enum End {
    /// The next connection may continue.
    Cluster(CliError),
    /// No endpoint serves the cluster. Another cluster may have replaced it.
    Unreachable(CliError),
    /// The next revision is not available.
    History(String),
    /// A temporary file has failed.
    Fatal(quorate_backup::Error),
}

/// The state of one connection.
struct Session {
    connection: Connection,
    changes: Changes,
    /// Revisions up to this one may lack events. Only Quorate makes revisions that change no key.
    may_skip_to: i64,
    /// Whether the member is Quorate. etcd applies no write while it answers `HashKV`, so it is
    /// never asked.
    is_quorate: bool,
}

impl Follower<'_> {
    /// Follows until `stop_at`, and returns whether it has read all changes up to that time.
    ///
    /// # Errors
    /// If the first connection fails, or a temporary file does.
    pub(super) async fn run(&mut self) -> Result<bool, CliError> {
        let mut has_followed = false;
        let mut pause = RECONNECT_PAUSE;
        loop {
            let began = Instant::now();
            let Err(end) = self.follow(&mut has_followed).await else {
                return Ok(true);
            };
            match end {
                End::Fatal(error) => return Err(error.into()),
                End::Cluster(error) | End::Unreachable(error) if !has_followed => {
                    return Err(error);
                }
                End::Unreachable(error) => {
                    self.uploads.metrics.failed(format_args!(
                        "nothing is saved, because the cluster does not answer: {error}"
                    ));
                    self.client.fail_over(&error.to_string());
                    self.client.forget_cluster();
                }
                End::Cluster(error) => {
                    self.uploads
                        .metrics
                        .failed(format_args!("the connection has ended: {error}"));
                    self.client.fail_over(&error.to_string());
                    self.seal().await?;
                }
                End::History(reason) => {
                    note(format_args!(
                        "{reason}; a new history begins, and the last moment of the old one is kept"
                    ));
                    self.seal().await?;
                    self.recorder = None;
                }
            }
            if self.stop_at.get().is_some() {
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

    /// Uploads what is left. A snapshot is awaited too, because the segments may need it.
    pub(super) async fn finish(&mut self) -> Result<(), CliError> {
        self.seal().await?;
        while !(self.uploads.is_idle() && self.uploads.can_take_snapshot()) {
            sleep(TICK).await;
        }
        Ok(())
    }

    async fn follow(&mut self, has_followed: &mut bool) -> Result<(), End> {
        let mut polls = pin!(polls(self.client, self.stop_at).fuse());
        let first = polls
            .select_next_some()
            .await
            .map_err(|error| End::Unreachable(error.into()))?;
        // The snapshot of a new history has the directories and TTLs up to the first poll.
        let recorded = self
            .recorder
            .as_ref()
            .map_or(first.poll.revision, |recorder| recorder.place().last);
        let Session {
            connection,
            mut changes,
            may_skip_to,
            is_quorate,
        } = Box::pin(self.connect(&first)).await?;
        changes.tree = Some(TreeFeed::new(self.client, recorded, is_quorate));
        *has_followed = true;
        let mut hashes = pin!(hashes(&connection).fuse());
        let mut downloading = pin!(Fuse::terminated());
        let mut ticks = interval(TICK);
        let mut pace = Pace::new();
        // The revision that was complete when the next poll began, and the time at which the last
        // poll began.
        let mut known = first.poll.revision;
        let mut polled_at = first.began;
        let mut downloaded_at = 0;
        let mut silence_max = SILENCE_MAX;
        self.record_poll(first, &mut pace)?;
        loop {
            let recorder = self.recorder.as_mut().expect("a connection has a history");
            let last = recorder.place().last;
            let is_behind = recorder.waiting_polls() > 0;
            // The watch comes first. So a snapshot or a hash counts only while the watch has not
            // ended.
            tokio::select! {
                biased;
                change = changes.next() => match change? {
                    Change::Event(revision, event) if revision == last + 1 || (last < revision && revision - 1 <= may_skip_to) => {
                        recorder.event(event, pace.now()?)?;
                        pace.has_news = true;
                        continue;
                    }
                    Change::Event(revision, _) => return Err(End::History(format!("revision {revision} has followed {last}"))),
                    Change::Tree(changed) => recorder.tree(changed, pace.now()?)?,
                    Change::Complete(revision) => recorder.complete(revision)?,
                    Change::Progress(revision) if last < revision && revision <= may_skip_to => recorder.complete(revision)?,
                    Change::Progress(_) => {}
                    Change::Compacted => return Err(End::History(format!("a compaction has overtaken the backup after revision {last}"))),
                },
                polled = polls.select_next_some(), if recorder.waiting_polls() < WAITING_POLLS_MAX => {
                    let polled = polled?;
                    pace.now()?;
                    if polled.cluster != recorder.cluster() || polled.poll.revision < known {
                        return Err(End::History("another cluster has answered".into()));
                    }
                    known = last.max(polled.poll.revision);
                    polled_at = if polled.has_listed_leases { polled.began } else { polled_at };
                    self.record_poll(polled, &mut pace)?;
                }
                hash = hashes.select_next_some(), if is_quorate => recorder.hash(hash)?,
                downloaded = &mut downloading => match downloaded {
                    Ok(downloaded) => {
                        self.schedule.succeeded(&downloaded);
                        downloaded.upload.into_iter().for_each(|upload| self.uploads.add_snapshot(upload));
                        recorder.passwords(downloaded.users)?;
                        pace.has_news = true;
                        downloaded_at = now();
                    }
                    Err(error) => {
                        self.uploads.metrics.failed(format_args!("cannot download a snapshot: {error}"));
                        self.schedule.failed();
                    }
                },
                _ = ticks.tick() => {
                    pace.now()?;
                    if (is_behind || changes.has_silent_revisions()) && changes.last_reply.elapsed() > TICK {
                        changes.ask_progress();
                    }
                    if !is_behind {
                        pace.caught_up = Instant::now();
                        silence_max = STALL_MAX;
                    } else if changes.last_reply.max(pace.caught_up).elapsed() > silence_max {
                        return Err(Status::unavailable("the watch has stalled").into());
                    }
                    if downloading.is_terminated() {
                        if self.uploads.has_lost_objects() {
                            self.schedule.forget_snapshot();
                        }
                        if let Some(uploads) = self.schedule.due(self.uploads.can_take_snapshot(), self.stop_at.get().is_some()) {
                            downloading.set(download(connection.clone(), uploads.then(|| *recorder.place()), self.keys.clone()).fuse());
                        } else if !is_behind && self.schedule.has_snapshot() && self.stop_at.get().is_some_and(|at| at.max(downloaded_at) <= polled_at) {
                            return Ok(());
                        }
                    }
                }
            }
            let recorder = self.recorder.as_ref().expect("a connection has a history");
            let is_due = self.uploads.is_idle() && pace.is_due(recorder.waiting_polls() == 0);
            if recorder.is_between_revisions() && (is_due || recorder.bytes() >= SEGMENT_BYTES_MAX)
            {
                self.seal().await?;
                pace.sealed();
            }
        }
    }

    fn record_poll(
        &mut self,
        Polled { poll, time, .. }: Polled,
        pace: &mut Pace,
    ) -> Result<(), End> {
        pace.has_news |= !poll.leases.is_empty()
            || !poll.ended_leases.is_empty()
            || poll.users.is_some()
            || poll.quotas.is_some();
        pace.has_news |=
            std::mem::replace(&mut pace.revisions, (poll.revision, poll.compact_revision))
                != pace.revisions;
        pace.polled = Some(Instant::now());
        if let Some(users) = &poll.users {
            self.schedule.users_revision = users.revision;
        }
        Ok(self
            .recorder
            .as_mut()
            .expect("a connection has a history")
            .poll(poll, time)?)
    }

    /// Opens the watch at the first revision that is not recorded.
    async fn connect(&mut self, first: &Polled) -> Result<Session, End> {
        let connection = self.client.connection(self.client.deadline()).await?;
        let status = within(connection.clone().maintenance().status(StatusRequest {})).await?;
        let is_quorate = status.metadata().contains_key(QUORATE);
        let may_skip_to = if is_quorate { i64::MAX } else { 0 };
        if let Some(recorder) = &mut self.recorder {
            let changes = check_history(&connection, recorder, first, &self.keys).await?;
            recorder.reconnect(first.time);
            note(format_args!(
                "the backup continues after revision {}",
                recorder.place().last
            ));
            return Ok(Session {
                connection,
                changes,
                may_skip_to,
                is_quorate,
            });
        }
        let after = (first.poll.revision - OVERLAP_REVISIONS)
            .max(first.poll.compact_revision - 1)
            .max(1);
        let changes = within(Changes::open(&connection, after + 1)).await?;
        self.recorder = Some(Recorder::begin(
            self.keys.clone(),
            first.cluster,
            after,
            first.time,
        ));
        self.schedule.begin_history();
        self.uploads.metrics.forget_snapshot();
        note(format_args!(
            "following cluster {:x} from revision {}",
            first.cluster, first.poll.revision
        ));
        // The snapshot has these revisions anyway.
        Ok(Session {
            connection,
            changes,
            may_skip_to: may_skip_to.max(first.poll.revision),
            is_quorate,
        })
    }

    /// Seals the open segment. It waits while the queue is full, and the watch waits with it.
    async fn seal(&mut self) -> Result<(), quorate_backup::Error> {
        let Some(recorder) = self
            .recorder
            .as_mut()
            .filter(|recorder| recorder.bytes() > 0)
        else {
            return Ok(());
        };
        let slot = self.uploads.reserve().await;
        self.schedule.changed_bytes += recorder.bytes();
        if let Some(segment) = recorder.seal()? {
            slot(segment);
        }
        Ok(())
    }
}

/// Reads the recent revisions again, and compares them with their segments. Returns the watch after
/// them.
async fn check_history(
    connection: &Connection,
    recorder: &Recorder,
    first: &Polled,
    keys: &PublicKeys,
) -> Result<Changes, End> {
    let last = recorder.place().last;
    let recent: Vec<&Object> = recorder
        .recent()
        .filter(|segment| segment.first >= first.poll.compact_revision)
        .collect();
    let ended = |reason: String| Err(End::History(reason));
    let nothing_to_compare = || {
        ended(format!(
            "the cluster has no events left to compare with revision {last} of the backup"
        ))
    };
    let start = match recent.first() {
        _ if first.cluster != recorder.cluster() => {
            return ended(format!(
                "cluster {:x} has replaced {:x}",
                first.cluster,
                recorder.cluster()
            ));
        }
        _ if first.poll.revision < last => {
            return ended(format!(
                "the revision has fallen from {last} to {}",
                first.poll.revision
            ));
        }
        _ if first.time + CLOCK_SKEW_MILLIS_MAX < recorder.place().ended => {
            return ended("the clock was set back".into());
        }
        None => return nothing_to_compare(),
        Some(oldest) => oldest.first,
    };
    let mut changes = within(Changes::open(connection, start)).await?;
    let mut digests = vec![EventDigest::default(); recent.len()];
    let mut has_events = false;
    loop {
        match changes.next_up_to(last).await? {
            Some(Change::Event(revision, event)) => {
                let at = recent.partition_point(|segment| segment.last < revision);
                digests
                    .get_mut(at)
                    .into_iter()
                    .for_each(|digest| digest.add(&event));
                has_events = true;
            }
            Some(Change::Compacted) => {
                return ended(format!(
                    "a compaction has overtaken the backup after revision {last}"
                ));
            }
            Some(Change::Complete(revision) | Change::Progress(revision)) if revision < last => {}
            _ => break,
        }
    }
    if recent
        .iter()
        .zip(digests)
        .any(|(segment, digest)| digest.finish(keys) != segment.digest)
    {
        return ended(format!(
            "the cluster has other events up to revision {last}, or --recipient has changed"
        ));
    }
    // A restore that raises the revision makes one without events. Two different restores can make
    // the same one.
    if has_events {
        Ok(changes)
    } else {
        nothing_to_compare()
    }
}

async fn within<T>(request: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    timeout(SILENCE_MAX, request)
        .await
        .map_err(|_| Status::unavailable("no answer in time"))?
}

/// Decides when the open segment is sealed.
struct Pace {
    /// Whether it has a change.
    has_news: bool,
    /// When it got its last poll.
    polled: Option<Instant>,
    /// The revision and the compact revision of the last poll.
    revisions: (i64, i64),
    began: Instant,
    idle_pause: Duration,
    /// When no poll was waiting for events.
    caught_up: Instant,
    /// The last reading of the clock.
    awake: Millis,
}

impl Pace {
    fn new() -> Self {
        let now = Instant::now();
        Self {
            has_news: false,
            polled: None,
            revisions: (0, 0),
            began: now,
            idle_pause: Duration::ZERO,
            caught_up: now,
            awake: quorate_backup::now(),
        }
    }

    /// Reads the clock. After a jump, the times of waiting events would be wrong, so the connection
    /// ends.
    fn now(&mut self) -> Result<Millis, Status> {
        let jump = -std::mem::replace(&mut self.awake, now()) + self.awake;
        if jump.abs() > UNRECORDED_MILLIS_MAX {
            return Err(Status::unavailable(format!(
                "this process was paused or the clock was set, by {} s",
                jump / 1000
            )));
        }
        Ok(self.awake)
    }

    /// A segment without changes is sealed too. It shows that the times up to its last poll can be
    /// restored.
    fn is_due(&self, has_written_polls: bool) -> bool {
        let has_poll = self.polled.is_some_and(|polled| {
            has_written_polls && (self.has_news || polled >= self.began + self.idle_pause)
        });
        has_poll || (self.has_news && self.began.elapsed() >= SEGMENT_AGE_MAX)
    }

    fn sealed(&mut self) {
        self.idle_pause = if self.has_news {
            Duration::ZERO
        } else {
            IDLE_PAUSE_MAX.min(self.began.elapsed() * 2)
        };
        self.has_news = false;
        self.polled = None;
        self.began = Instant::now();
    }
}

impl From<Status> for End {
    fn from(status: Status) -> Self {
        Self::Cluster(CliError::new(Kind::General, rpc_error::text(&status)))
    }
}

impl From<RpcError> for End {
    fn from(error: RpcError) -> Self {
        Self::Cluster(error.into())
    }
}

impl From<quorate_backup::Error> for End {
    fn from(error: quorate_backup::Error) -> Self {
        Self::Fatal(error)
    }
}
