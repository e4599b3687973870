//! Reads the objects of a backup, and rebuilds a restore point.

use std::{
    cell::Cell,
    collections::HashSet,
    io::{Seek, Write},
    ops::ControlFlow,
    pin::pin,
    sync::Arc,
};

use futures_util::{Stream, StreamExt, stream};
use quorate_proto::mvccpb::Event;
use quorate_state::{etcd::Raise, mvcc::revision_above};

use super::{
    history::Lateness,
    rebuilt::Rebuilt,
    replay::{Purpose, Replay},
    substitutes::{any_others, substitutes},
};
use crate::{
    catalog::{Catalog, Goal, Plan, RestorePoint},
    contents::{
        EventDigest, SecretKeys, Snapshot,
        segment::{self, Content, Entry},
    },
    error::{Error, Result},
    names::{
        CLOCK_SKEW_MILLIS_MAX, Millis, Object, Timeline, UNRECORDED_MILLIS_MAX, format_time, now,
    },
    store::{Spool, Store, scratch_file, spool},
};

/// The problem of an object that was listed, but cannot be downloaded.
pub(crate) const MISSING: &str = "it is missing";
const DOWNLOADS_AT_A_TIME: usize = 16;
/// How far beyond a restore point segments are searched for TTLs and passwords.
const LOOK_AHEAD_MILLIS: Millis = 30 * 60 * 1000;
/// Enough of an object to try the keys.
const HEADER_BYTES: u64 = 1 << 16;

/// A backup that is open for reading.
#[derive(Clone)]
pub struct Backup<'a> {
    pub(crate) store: Store,
    keys: Arc<SecretKeys>,
    pub(crate) catalog: Catalog,
    /// The objects that a rebuild has found to be damaged.
    pub(super) damaged: Vec<Object>,
    /// The highest revision in any timeline, also after one is chosen.
    seen_revision: i64,
    pub(crate) warn: &'a dyn Fn(String),
    progress: &'a dyn Fn(u64, u64),
    downloaded_bytes: Cell<u64>,
    planned_bytes: Cell<u64>,
    /// Whether the work fails without the objects that it reads now. It then waits longer for them.
    needs_objects: Cell<bool>,
}

/// The timeline to read, if a backup has several.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimelineChoice {
    Id(u64),
    /// The timeline that began last. It is refused if another one seems to end later.
    Newest,
}

impl<'a> Backup<'a> {
    /// Lists the backup. `progress` is called with the downloaded and the planned bytes.
    ///
    /// # Errors
    /// If the store fails or has no backup.
    pub async fn open(
        store: Store,
        keys: impl Into<Arc<SecretKeys>>,
        warn: &'a dyn Fn(String),
        progress: &'a dyn Fn(u64, u64),
    ) -> Result<Self> {
        let catalog = Catalog::read(&store).await?;
        if catalog.outline().next().is_none() && catalog.incomplete.is_empty() {
            return Err(Error::Empty(store.url().into()));
        }
        if let Some(object) = catalog.outline().find(|object| is_from_future(object)) {
            warn(format!(
                "{} has times in the future, such as {}; a clock is or was wrong",
                store.url(),
                format_time(object.ended)
            ));
        }
        let seen_revision = catalog
            .outline()
            .map(|object| object.last)
            .max()
            .unwrap_or_default();
        Ok(Self {
            store,
            keys: keys.into(),
            catalog,
            damaged: Vec::new(),
            seen_revision,
            warn,
            progress,
            downloaded_bytes: Cell::new(0),
            planned_bytes: Cell::new(0),
            needs_objects: Cell::new(true),
        })
    }

    /// The objects of the backup, or of the chosen timeline.
    pub fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// Limits all further reading to one timeline.
    ///
    /// # Errors
    /// If there is no such timeline, or a wrong clock hides which is the newest.
    pub fn choose(&mut self, choice: TimelineChoice) -> Result<()> {
        let id = match choice {
            TimelineChoice::Id(id)
                if self
                    .catalog
                    .outline()
                    .any(|object| object.run.timeline == id) =>
            {
                id
            }
            TimelineChoice::Id(id) => return Err(Error::NoTimeline(id)),
            TimelineChoice::Newest => {
                let all = self.catalog.distinct_timelines();
                match Timeline::newest(&all, now()) {
                    Some(newest) => newest.id,
                    None => self.choose_only_timeline()?.id,
                }
            }
        };
        self.catalog.keep_timeline(id);
        Ok(())
    }

    /// Like [`Backup::choose`], for the only timeline that no other one continues. An earlier one
    /// without a snapshot does not count, because it cannot be restored.
    ///
    /// # Errors
    /// [`Error::SeveralTimelines`]. The newest may be that of an empty cluster, which has replaced
    /// the lost one.
    pub fn choose_only_timeline(&mut self) -> Result<Timeline> {
        let mut timelines = self.catalog.distinct_timelines();
        // A process that was paused may upload a segment after the rest of its timeline is pruned.
        if let Some(&newest) = timelines.last() {
            let is_remnant = |other: &mut Timeline| {
                let is_passed = other.cluster == newest.cluster && other.end() < newest.end();
                other.snapshot_time.is_none() && is_passed
            };
            for remnant in timelines.extract_if(.., is_remnant) {
                (self.warn)(format!("an earlier timeline cannot be restored: {remnant}"));
            }
        }
        match &timelines[..] {
            [] => Err(self.nothing_complete()),
            [only] => {
                self.catalog.keep_timeline(only.id);
                Ok(*only)
            }
            several => Err(Error::SeveralTimelines(several.to_vec())),
        }
    }

    /// Searches the changes of one key, from the newest segment of the chosen timeline backwards.
    /// `visit` gets the time at which each segment begins, and its events of that key, newest
    /// first.
    ///
    /// # Errors
    /// If the store fails, or a segment cannot be read.
    pub(crate) async fn search_backwards(
        &self,
        key: &[u8],
        mut visit: impl FnMut(Millis, Vec<Event>) -> ControlFlow<()>,
    ) -> Result<()> {
        let newest = self
            .catalog
            .segments
            .bounds()
            .max_by_key(|segment| segment.ended);
        let with_events = self
            .catalog
            .backwards(newest.copied())
            .filter(Object::has_revisions);
        let mut segments = pin!(self.segments(with_events));
        while let Some((segment, entries)) = segments.next().await {
            let mut events = Vec::new();
            for entry in entries? {
                if let Some(Content::Event(event)) = entry?.content
                    && event
                        .kv
                        .as_ref()
                        .is_some_and(|kv| kv.key == key && kv.mod_revision <= segment.last)
                {
                    events.push(event);
                }
            }
            events.reverse();
            if visit(segment.began, events).is_break() {
                break;
            }
        }
        Ok(())
    }

    /// Rebuilds the database of a restore point. If an object cannot be used, other objects are tried.
    ///
    /// # Errors
    /// [`Error::Unreachable`] names the object and the nearest restore point. It never returns an earlier
    /// restore point instead. [`Error::SeveralTimelines`] asks for [`Backup::choose`].
    pub async fn rebuild(mut self, point: RestorePoint) -> Result<Rebuilt> {
        let raise = Raise {
            seen: self.seen_revision,
            to: revision_above(self.seen_revision, u64::try_from(now()).unwrap_or(0)),
        };
        self.rebuild_for(point, Purpose::Restore(raise)).await
    }

    /// Like [`Self::rebuild`], with all earlier revisions that lead to the restore point without a
    /// gap. The compactions of the cluster are left out, so the result is only for reading.
    ///
    /// # Errors
    /// Those of [`Self::rebuild`].
    pub async fn rebuild_with_history(&mut self, point: RestorePoint) -> Result<Rebuilt> {
        self.rebuild_for(point, Purpose::History).await
    }

    async fn rebuild_for(&mut self, point: RestorePoint, purpose: Purpose) -> Result<Rebuilt> {
        if point == RestorePoint::Newest {
            let timeline = self.choose_only_timeline()?;
            self.warn_of_dead_ends(&timeline);
        }
        let goal = self.goal(point)?;
        self.check_unique(&goal).await?;
        if point == RestorePoint::Newest {
            self.warn_of_later_revisions(&goal);
        }
        let mut failure: Option<Error> = None;
        loop {
            let plan = match purpose {
                Purpose::History => self.catalog.longest_plan(&goal),
                Purpose::Restore(_) | Purpose::Verify => self.catalog.plan(&goal),
            };
            let Some(plan) = plan else {
                let problem = match failure {
                    Some(failure) => failure.to_string(),
                    None => self.catalog.problem(&goal),
                };
                return Err(Error::Unreachable {
                    problem,
                    nearest: self.catalog.nearest(&goal),
                });
            };
            self.needs_objects.set(!matches!(purpose, Purpose::History));
            let mut replayed = self.replay(plan, point).await;
            if let Ok(replay) = &mut replayed
                && let Some(lateness) = replay.lateness()?
            {
                drop(replayed);
                let earlier = RestorePoint::Revision(revision_in_time(&lateness)?);
                return Box::pin(self.rebuild_for(earlier, purpose)).await;
            }
            let error = match replayed.and_then(|replay| replay.finish(purpose, self.warn)) {
                Ok(rebuilt) => {
                    if let Some(failure) = failure {
                        (self.warn)(format!("{failure}; other objects were used instead"));
                    }
                    self.warn_of_other_timelines(rebuilt.timeline);
                    return Ok(rebuilt);
                }
                Err(error) => error,
            };
            match &error {
                Error::Damaged { object, .. } => {
                    self.catalog.remove(object);
                    self.damaged.push(**object);
                }
                Error::WrongKey(object) => self.remove_unreadable(object).await?,
                _ => return Err(error),
            }
            failure.get_or_insert(error);
        }
    }

    /// Fails if the goal names different data.
    async fn check_unique(&self, goal: &Goal) -> Result<()> {
        let branches = self.catalog.check_unique(goal)?;
        let mut digests = HashSet::new();
        for branch in &branches {
            digests.insert(self.digest_up_to(branch, goal.revision).await?);
        }
        if digests.len() > 1 {
            let times: Vec<_> = branches
                .iter()
                .filter_map(|branch| Some(format_time(branch.last()?.ended)))
                .collect();
            return Err(Error::Ambiguous(format!(
                "it was recorded shortly before {}; use --at",
                times.join(" and ")
            )));
        }
        Ok(())
    }

    /// Returns the digest of the events in these segments, up to a revision.
    async fn digest_up_to(&self, branch: &[Object], revision: i64) -> Result<EventDigest> {
        let mut segments = pin!(self.segments(branch.iter().copied()));
        let mut digest = EventDigest::default();
        while let Some((segment, entries)) = segments.next().await {
            let last = revision.min(segment.last);
            for entry in entries? {
                if let Some(Content::Event(event)) = entry?.content
                    && event.kv.as_ref().is_some_and(|kv| kv.mod_revision <= last)
                {
                    digest.add(&event);
                }
            }
        }
        Ok(digest)
    }

    /// Warns if the newest restore point may lack what another process has recorded in its timeline.
    fn warn_of_dead_ends(&self, timeline: &Timeline) {
        for end in self.catalog.dead_ends(timeline) {
            (self.warn)(format!(
                "a process has recorded a dead end at revision {}; if the cluster was restored \
                 since, only --at {} has that data, and otherwise `backup remove --timeline {:x} \
                 --dead-ends` deletes it",
                end.last,
                format_time(end.ended),
                timeline.id
            ));
        }
    }

    /// Warns if the last process to record has not reached a revision that an earlier one saw.
    fn warn_of_later_revisions(&self, newest: &Goal) {
        let furthest = self.catalog.outline().max_by_key(|object| object.last);
        if let Some(furthest) = furthest
            && furthest.last > newest.revision
        {
            (self.warn)(format!(
                "the newest restore point has revision {}, but an earlier one has revision {}; --at {} \
                 restores that one",
                newest.revision,
                furthest.last,
                format_time(furthest.ended)
            ));
        }
    }

    /// Warns that the backup has further timelines, unless one was chosen. They may have had the
    /// restore point before a prune.
    fn warn_of_other_timelines(&self, used: u64) {
        let timelines = self.catalog.distinct_timelines();
        if timelines.len() > 1 {
            for other in timelines.iter().filter(|timeline| timeline.id != used) {
                (self.warn)(format!(
                    "the backup has another timeline, which lacks this restore point: {other}"
                ));
            }
        }
    }

    /// The error for a backup whose objects all have a wrong size.
    pub(crate) fn nothing_complete(&self) -> Error {
        let problem = match self.catalog.incomplete.first() {
            Some(object) => object.incomplete(),
            None => "no object is complete".into(),
        };
        Error::Unreachable {
            problem,
            nearest: "no restore point can be restored".into(),
        }
    }

    /// Returns the goal for a restore point. An incomplete object after the newest restore point is damage in a
    /// folder, and causes a warning in a bucket.
    fn goal(&self, point: RestorePoint) -> Result<Goal> {
        let goal = self
            .catalog
            .goal(point)
            .ok_or_else(|| self.nothing_complete())?;
        let newest = self.catalog.outline().map(|object| object.ended).max();
        let is_later = |object: &&Object| {
            let with_object = Goal::newest_of(self.catalog.outline().chain([*object]));
            let has_later_revisions =
                with_object.is_some_and(|later| later.revision > goal.revision);
            has_later_revisions || Some(object.ended) > newest
        };
        if point == RestorePoint::Newest
            && let Some(object) = self.catalog.incomplete.iter().find(is_later)
        {
            if self.store.is_atomic() {
                return Err(Error::Unreachable {
                    problem: object.incomplete(),
                    nearest: self.catalog.nearest(&goal),
                });
            }
            (self.warn)(format!(
                "{}; its upload may be unfinished, and the restore ends before it",
                object.incomplete()
            ));
        }
        Ok(goal)
    }

    /// Forgets an object, and all snapshots that the keys do not open.
    async fn remove_unreadable(&mut self, object: &Object) -> Result<()> {
        self.catalog.remove(object);
        for snapshot in self.catalog.snapshots.clone() {
            let mut header = Vec::new();
            let received = Cell::new(0);
            let wants_more = |bytes: u64| {
                received.set(received.get() + bytes);
                received.get() < HEADER_BYTES
            };
            let name = snapshot.to_string();
            let others = || substitutes(&self.catalog, &snapshot);
            match self
                .store
                .get_replaceable(&name, &mut header, &wants_more, &others)
                .await
            {
                Ok(_) | Err(Error::Rejected { .. }) => {}
                Err(error) => return Err(error),
            }
            if self.keys.decrypt(&snapshot, &header[..]).is_err() {
                self.catalog.remove(&snapshot);
            }
        }
        Ok(())
    }

    /// Applies the segments of a plan, and further ones while they add to leases and users.
    async fn replay(&self, plan: Plan, point: RestorePoint) -> Result<Replay> {
        let Plan {
            snapshot,
            run,
            count,
        } = plan;
        let chain = self.catalog.chain_to(&snapshot, run);
        let needed = chain.clone().take(count);
        let segment_bytes: u64 = needed.clone().map(|segment| segment.bytes).sum();
        self.plan_downloads(snapshot.bytes + segment_bytes);
        let end = needed.clone().last().unwrap_or(snapshot).ended + LOOK_AHEAD_MILLIS;
        let mut replay = Replay::begin(snapshot, self.snapshot(&snapshot).await?, point)?;
        let mut segments = pin!(self.segments(needed));
        while let Some((segment, entries)) = segments.next().await {
            replay.apply(&segment, entries?)?;
        }
        self.skip_unreadable_objects();
        let mut later =
            pin!(self.segments(chain.skip(count).take_while(|segment| segment.began <= end)));
        while replay.wants_more()
            && let Some((segment, entries)) = later.next().await
        {
            match entries {
                Err(error @ Error::Damaged { .. }) => {
                    (self.warn)(format!(
                        "{error}; leases and users may be those of a second before the restore point"
                    ));
                    break;
                }
                entries => replay.apply(&segment, entries?)?,
            }
        }
        Ok(replay)
    }

    /// From now on, an object soon counts as damaged if the store serves only others.
    pub(super) fn skip_unreadable_objects(&self) {
        self.needs_objects.set(false);
    }

    /// Starts the reported progress again, with a new total.
    pub(super) fn plan_downloads(&self, bytes: u64) {
        self.downloaded_bytes.set(0);
        self.planned_bytes.set(bytes);
    }

    /// Downloads, decrypts and checks a snapshot.
    pub(crate) async fn snapshot(&self, object: &Object) -> Result<Snapshot> {
        Snapshot::unpack(
            object,
            self.download(object, scratch_file()?).await?,
            &self.keys,
        )
    }

    /// Downloads segments ahead, and yields their entries in order.
    pub(crate) fn segments(
        &self,
        segments: impl Iterator<Item = Object>,
    ) -> impl Stream<Item = (Object, Result<impl Iterator<Item = Result<Entry>>>)> {
        let download =
            move |segment: Object| async move { (segment, self.download(&segment, spool()).await) };
        let downloads = stream::iter(segments).map(download);
        let unpack = |(segment, stored): (Object, Result<Spool>)| {
            let entries = stored.and_then(|stored| segment::unpack(segment, stored, &self.keys));
            (segment, entries.map_err(as_damage))
        };
        downloads.buffered(DOWNLOADS_AT_A_TIME).map(unpack)
    }

    async fn download<F: Write + Seek>(&self, object: &Object, mut to: F) -> Result<F> {
        self.keys.check_encryption(object)?;
        let count = |bytes: u64| {
            self.downloaded_bytes.update(|done| done + bytes);
            let planned = self.planned_bytes.get();
            (self.progress)(self.downloaded_bytes.get().min(planned), planned);
            true
        };
        let name = object.to_string();
        let others = || {
            if self.needs_objects.get() {
                substitutes(&self.catalog, object)
            } else {
                any_others(&self.catalog, object)
            }
        };
        match self
            .store
            .get_replaceable(&name, &mut to, &count, &others)
            .await
        {
            Ok(true) => {}
            Ok(false) => return Err(object.damaged(MISSING)),
            Err(Error::Rejected { problem, .. }) => return Err(object.damaged(problem)),
            Err(error) => return Err(error),
        }
        to.rewind()?;
        Ok(to)
    }
}

/// Returns the revision that is in time by both clocks. If they differ much, either may be wrong.
fn revision_in_time(lateness: &Lateness) -> Result<i64> {
    let by_cluster = match lateness.last_in_time {
        Some(revision) if lateness.millis <= UNRECORDED_MILLIS_MAX => return Ok(revision),
        Some(revision) => format!("revision {revision}"),
        None => "an earlier one".to_owned(),
    };
    Err(Error::ClocksDiffer {
        seconds: lateness.millis / 1000,
        by_backup: lateness.revision,
        by_cluster,
    })
}

fn is_from_future(object: &Object) -> bool {
    object.ended > now() + CLOCK_SKEW_MILLIS_MAX
}

/// Reports a segment that the keys do not open as damaged. All objects of a timeline have the same
/// keys, and these have opened its snapshot.
fn as_damage(error: Error) -> Error {
    match error {
        Error::WrongKey(segment) => segment.damaged("it is changed, or encrypted to another key"),
        other => other,
    }
}
