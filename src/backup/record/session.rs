//! Records what arrives on one connection: changes, polls, hashes and snapshots.

use std::{cell::Cell, pin::pin, rc::Rc, time::Duration};

use futures_util::{
    FutureExt, StreamExt,
    future::{Fuse, FusedFuture},
};
use quorate_client::{
    BUSY_WAIT_MAX, Connection, Status,
    revision_watch::{SILENCE_MAX, STALLED, Update},
};
use tokio::time::{Instant, interval};

use super::{
    changes::{Change, Changes},
    end::End,
    pace::Pace,
    polls::{HashPause, Polled, Polls, hashes},
    recorder::Recorder,
    snapshots::{Downloaded, Need, Schedule, download},
    uploads::Uploads,
};
use crate::{
    contents::PublicKeys,
    error::Error,
    names::{Millis, UNRECORDED_MILLIS_MAX, now},
};

/// The interval of the checks for a stalled watch, a due snapshot and a stop.
const TICK: Duration = Duration::from_millis(100);
/// A segment of this size is sealed even while the store is busy.
const SEGMENT_BYTES_MAX: u64 = 64 << 20;
/// A watch that was up to date may owe events for this long, unless its link is busy. A new one may
/// have to search the timeline.
const STALL_MAX: Duration = Duration::from_secs(3);
/// No further poll is made while this many wait for their events.
const WAITING_POLLS_MAX: usize = 3600;

/// Where segments and snapshots go. It outlasts connections and timelines.
pub(super) struct Destination {
    pub keys: PublicKeys,
    pub prefers_native: bool,
    pub uploads: Uploads,
    pub schedule: Schedule,
    pub hash_pause: Rc<HashPause>,
    /// How long the watch may owe events on a busy link. Each stall doubles it until the watch has
    /// caught up. Otherwise a large event on a slow link would begin again for ever.
    pub event_wait: Duration,
}

impl Destination {
    /// Seals the open segment. It waits while the queue is full, and the watch waits with it.
    /// Cancel-safe.
    pub(super) async fn seal(&mut self, recorder: &mut Recorder) -> Result<(), Error> {
        if recorder.bytes() == 0 {
            return Ok(());
        }
        let enqueue = self.uploads.reserve().await;
        self.schedule.changed_bytes += recorder.bytes();
        if let Some(segment) = recorder.seal()? {
            enqueue(segment);
        }
        Ok(())
    }
}

/// A connection whose watch begins at the first revision that is not recorded.
pub(super) struct Source {
    pub connection: Connection,
    pub changes: Changes,
    /// Revisions up to this one may lack events.
    pub may_skip_to: i64,
}

pub(super) struct Session<'a> {
    source: Source,
    recorder: &'a mut Recorder,
    destination: &'a mut Destination,
    stop_at: &'a Cell<Option<Millis>>,
    pace: Pace,
    /// A revision that the cluster had before the next poll began.
    known_revision: i64,
    /// When the last poll began that has listed the leases.
    polled_at: Millis,
    /// When the last download of a snapshot ended, or 0.
    downloaded_at: Millis,
    /// The last time at which no poll was waiting for events.
    caught_up_at: Instant,
    /// How long the watch may owe events.
    silence_max: Duration,
    /// The last reading of the clock.
    clock: Millis,
}

impl<'a> Session<'a> {
    /// Records the first poll of a connection.
    pub(super) fn begin(
        source: Source,
        first: Polled,
        recorder: &'a mut Recorder,
        destination: &'a mut Destination,
        stop_at: &'a Cell<Option<Millis>>,
    ) -> Result<Self, Error> {
        let mut session = Self {
            source,
            recorder,
            destination,
            stop_at,
            pace: Pace::new(),
            known_revision: first.poll.revision,
            polled_at: first.began,
            downloaded_at: 0,
            caught_up_at: Instant::now(),
            silence_max: SILENCE_MAX,
            clock: now(),
        };
        session.record_poll(first)?;
        Ok(session)
    }

    /// Records until everything up to the time of a stop is read.
    pub(super) async fn run(mut self, mut polls: Polls<'_>) -> Result<(), End> {
        let connection = self.source.connection.clone();
        let metrics = self.destination.uploads.metrics.clone();
        let hash_pause = Rc::clone(&self.destination.hash_pause);
        let mut hashes = pin!(hashes(&connection, &hash_pause, &metrics).fuse());
        // A prune may remove the hashes from before a snapshot, so each snapshot resets this.
        let mut hashed_revision = 0;
        let mut downloading = pin!(Fuse::terminated());
        let mut ticks = interval(TICK);
        loop {
            let may_poll = self.recorder.waiting_polls() < WAITING_POLLS_MAX;
            // etcd applies no write while it answers `HashKV`, so it is never asked.
            let may_hash = self.source.changes.is_quorate && hashed_revision < self.known_revision;
            // The watch comes first. So a snapshot or a hash counts only while the watch has not
            // ended.
            tokio::select! {
                biased;
                change = self.source.changes.next() => self.on_change(change?)?,
                polled = polls.select_next_some(), if may_poll => self.on_poll(polled?)?,
                hash = hashes.select_next_some(), if may_hash => {
                    hashed_revision = hash.revision;
                    self.recorder.hash(hash)?;
                }
                downloaded = &mut downloading => {
                    hashed_revision = 0;
                    self.on_download(downloaded)?;
                }
                _ = ticks.tick() => {
                    self.check_watch()?;
                    if downloading.is_terminated() {
                        if let Some(need) = self.needed_download() {
                            let place = *self.recorder.place();
                            let keys = self.destination.keys.clone();
                            let native = self.destination.prefers_native;
                            let next = download(connection.clone(), need, native, place, keys);
                            downloading.set(next.fuse());
                        } else if self.may_stop() {
                            return Ok(());
                        }
                    }
                }
            }
            if self.should_seal() {
                self.destination.seal(self.recorder).await?;
                self.pace.sealed();
            }
        }
    }

    /// Records a change. An unexpected revision or a compacted watch ends the session.
    fn on_change(&mut self, change: Change) -> Result<(), End> {
        let last = self.recorder.place().last;
        let may_skip_to = self.source.may_skip_to;
        match change {
            Change::Keys(Update::Event(revision, event)) => {
                let follows_allowed_gap = last < revision && revision - 1 <= may_skip_to;
                if revision != last + 1 && !follows_allowed_gap {
                    return Err(End::Timeline(format!(
                        "revision {revision} has followed {last}"
                    )));
                }
                let time = self.read_clock()?;
                let origin = self.source.changes.origins.take(revision);
                self.recorder.event(event, origin, time)?;
                self.pace.has_news = true;
            }
            Change::Keys(Update::Complete(revision)) => self.recorder.complete(revision)?,
            Change::Keys(Update::Progress(revision)) => {
                if last < revision && revision <= may_skip_to {
                    self.recorder.complete(revision)?;
                }
            }
            Change::Keys(Update::Compacted) => return Err(End::Compacted(last)),
            Change::Tree(changed) => {
                let time = self.read_clock()?;
                let origin = self.source.changes.origins.take(changed.revision);
                self.recorder.tree(changed, origin, time)?;
            }
        }
        Ok(())
    }

    /// Checks and records a poll. It may have failed over to another endpoint than that of the
    /// watch.
    fn on_poll(&mut self, polled: Polled) -> Result<(), End> {
        self.read_clock()?;
        if polled.cluster != self.recorder.cluster() || polled.poll.revision < self.known_revision {
            return Err(End::Timeline("another cluster has answered".into()));
        }
        self.known_revision = self.recorder.place().last.max(polled.poll.revision);
        if polled.has_listed_leases {
            self.polled_at = polled.began;
        }
        Ok(self.record_poll(polled)?)
    }

    fn record_poll(&mut self, polled: Polled) -> Result<(), Error> {
        self.pace.add_poll(&polled.poll);
        if let Some(users) = &polled.poll.users {
            self.destination.schedule.users_revision = users.revision;
        }
        self.recorder.poll(polled.poll, polled.time)
    }

    /// Handles the result of a snapshot download. A failed download is reported, but returns `Ok`.
    fn on_download(&mut self, result: Result<Downloaded, Error>) -> Result<(), Error> {
        let Destination {
            uploads,
            schedule,
            prefers_native,
            ..
        } = &mut *self.destination;
        match result {
            Ok(downloaded) => {
                schedule.succeeded(&downloaded);
                if let Some(upload) = downloaded.upload {
                    if *prefers_native && !downloaded.is_native {
                        uploads.metrics.log(
                            "Warning: this server sends no native snapshots, so this one has etcd's format",
                        );
                    }
                    uploads.add_snapshot(upload);
                }
                self.recorder.passwords(downloaded.users)?;
                self.pace.has_news = true;
                self.downloaded_at = now();
            }
            Err(error) => {
                uploads
                    .metrics
                    .failed(&format!("cannot download a snapshot: {error}"));
                schedule.failed();
            }
        }
        Ok(())
    }

    /// Asks a silent watch for its progress. Fails if it has stalled, or the clock has jumped.
    fn check_watch(&mut self) -> Result<(), Status> {
        self.read_clock()?;
        let watch = &self.source.changes.watch;
        // Quorate makes revisions without events. Only a request for progress shows them.
        let needs_progress = self.is_behind() || self.source.changes.is_quorate;
        if needs_progress && watch.last_reply.elapsed() > TICK {
            watch.ask_progress();
        }
        let owed_since = watch.last_reply.max(self.caught_up_at);
        let traffic = &self.source.connection.traffic;
        let event_wait = self.destination.event_wait;
        if !self.is_behind() {
            self.caught_up_at = Instant::now();
            self.silence_max = STALL_MAX;
            self.destination.event_wait = BUSY_WAIT_MAX;
        } else if Instant::now() > traffic.overdue_at(owed_since, self.silence_max, event_wait) {
            return Err(Status::unavailable(STALLED));
        }
        Ok(())
    }

    /// Returns what a snapshot must be downloaded for now, if anything.
    fn needed_download(&mut self) -> Option<Need> {
        let Destination {
            uploads, schedule, ..
        } = &mut *self.destination;
        if uploads.metrics.take_snapshot_request() {
            schedule.forget_snapshot();
        }
        let is_stopping = self.stop_at.get().is_some();
        schedule.due(uploads.can_take_snapshot(), is_stopping)
    }

    /// Whether a stop is requested, and everything up to it is recorded.
    fn may_stop(&self) -> bool {
        let Some(stop_at) = self.stop_at.get() else {
            return false;
        };
        let has_final_poll = self.polled_at >= stop_at.max(self.downloaded_at);
        has_final_poll && !self.is_behind() && self.destination.schedule.has_snapshot()
    }

    fn should_seal(&self) -> bool {
        if !self.recorder.is_between_revisions() {
            return false;
        }
        let is_due = self.pace.is_due(self.is_behind()) && self.destination.uploads.is_idle();
        is_due || self.recorder.bytes() >= SEGMENT_BYTES_MAX
    }

    /// Whether a poll has seen a revision that the watch has not delivered.
    fn is_behind(&self) -> bool {
        self.recorder.waiting_polls() > 0
    }

    /// Reads the clock. After a jump, the times of waiting events would be wrong, so the connection
    /// ends.
    fn read_clock(&mut self) -> Result<Millis, Status> {
        let time = now();
        let jump = time - self.clock;
        self.clock = time;
        if jump.abs() > UNRECORDED_MILLIS_MAX {
            return Err(Status::unavailable(format!(
                "this process was paused or the clock was set, by {} s",
                jump / 1000
            )));
        }
        Ok(time)
    }
}
