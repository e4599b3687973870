//! Reads the objects of a backup, and rebuilds a moment.

use std::{
    cell::Cell,
    collections::HashSet,
    io::{Seek, Write},
    ops::ControlFlow,
    pin::pin,
};

use futures_util::{Stream, StreamExt, stream};
use quorate_proto::mvccpb::Event;
use quorate_state::etcd::Raise;

use crate::{
    catalog::{CLOCK_SKEW_MILLIS_MAX, Catalog, Goal, Moment, Plan},
    encryption::SecretKeys,
    error::{Error, Result},
    history::History,
    object::{Millis, Object, format_time, now},
    recorder::EventDigest,
    replay::{Purpose, Rebuilt, Replay},
    segment::{
        Content, Entry, {self},
    },
    snapshot::Snapshot,
    store::{Spool, Store, scratch_file, spool},
};

pub(crate) const MISSING: &str = "it is missing";
const DOWNLOADS_AT_A_TIME: usize = 16;
/// How far beyond a moment segments are searched for TTLs and passwords.
const LOOK_AHEAD_MILLIS: Millis = 30 * 60 * 1000;
/// What etcd 3.7's guide to disaster recovery adds to a revision. It covers a week of 1,500 writes
/// a second.
const REVISION_MARGIN: i64 = 1_000_000_000;
/// The clock of [`revision_above`] begins on 1 January 2026, and has 100 ticks in a millisecond.
const REVISION_EPOCH: Millis = 1_767_225_600_000;
const REVISIONS_PER_MILLI: i64 = 100;
/// Enough of an object to try the keys.
const HEADER_BYTES: u64 = 1 << 16;

/// A backup that is open for reading.
pub struct Backup<'a> {
    pub(crate) store: Store,
    keys: SecretKeys,
    pub(crate) catalog: Catalog,
    /// The highest revision in any history, also after one is chosen.
    seen_revision: i64,
    pub(crate) warn: &'a dyn Fn(String),
    progress: &'a dyn Fn(u64, u64),
    /// The bytes that are downloaded, and those that are planned.
    pub(crate) bytes: Cell<(u64, u64)>,
}

/// The history to read, if a backup has several.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistoryChoice {
    Id(u64),
    /// The history with the latest time.
    Newest,
}

impl<'a> Backup<'a> {
    /// Lists the backup. `progress` is called with the downloaded and the planned bytes.
    ///
    /// # Errors
    /// If the store fails or has no backup.
    pub async fn open(
        store: Store,
        keys: SecretKeys,
        warn: &'a dyn Fn(String),
        progress: &'a dyn Fn(u64, u64),
    ) -> Result<Self> {
        let catalog = Catalog::read(&store).await?;
        if catalog
            .objects()
            .chain(&catalog.incomplete)
            .next()
            .is_none()
        {
            return Err(Error::Empty(store.url().into()));
        }
        if let Some(object) = catalog.objects().find(|object| is_from_future(object)) {
            warn(format!(
                "{} has times in the future, such as {}; a clock is or was wrong",
                store.url(),
                format_time(object.ended)
            ));
        }
        let seen_revision = catalog
            .objects()
            .map(|object| object.last)
            .max()
            .unwrap_or_default();
        Ok(Self {
            store,
            keys,
            catalog,
            seen_revision,
            warn,
            progress,
            bytes: Cell::default(),
        })
    }

    pub fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// Limits all further reading to one history.
    ///
    /// # Errors
    /// If there is no such history, or a wrong clock hides which is the newest.
    pub fn choose(&mut self, choice: HistoryChoice) -> Result<()> {
        let id = match choice {
            HistoryChoice::Id(id)
                if self
                    .catalog
                    .objects()
                    .any(|object| object.run.history == id) =>
            {
                id
            }
            HistoryChoice::Id(id) => return Err(Error::NoHistory(id)),
            HistoryChoice::Newest if self.catalog.objects().any(is_from_future) => {
                self.choose_only_history()?.id
            }
            HistoryChoice::Newest => {
                self.catalog
                    .distinct_histories()
                    .last()
                    .ok_or_else(|| self.nothing_complete())?
                    .id
            }
        };
        self.catalog.keep_history(id);
        Ok(())
    }

    /// Like [`Backup::choose`], for the only history that no other one continues.
    ///
    /// # Errors
    /// [`Error::SeveralHistories`]. The newest may be that of an empty cluster, which has replaced
    /// the lost one.
    pub fn choose_only_history(&mut self) -> Result<History> {
        match &self.catalog.distinct_histories()[..] {
            [] => Err(self.nothing_complete()),
            [only] => {
                self.catalog.keep_history(only.id);
                Ok(*only)
            }
            several => Err(Error::SeveralHistories(several.to_vec())),
        }
    }

    /// Searches the changes of one key, from the newest segment of the chosen history backwards.
    /// `visit` gets the time at which each segment begins, and its events of that key, newest
    /// first.
    ///
    /// # Errors
    /// If the store fails, or a segment cannot be read.
    pub async fn search_backwards(
        &self,
        key: &[u8],
        mut visit: impl FnMut(Millis, Vec<Event>) -> ControlFlow<()>,
    ) -> Result<()> {
        let newest = self
            .catalog
            .segments
            .iter()
            .max_by_key(|segment| segment.ended);
        let with_events = self
            .catalog
            .backwards(newest)
            .filter(|segment| segment.first <= segment.last);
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

    /// Rebuilds the database of a moment. If an object cannot be used, other objects are tried.
    ///
    /// # Errors
    /// [`Error::Unreachable`] names the object and the nearest moment. It never returns an earlier
    /// moment instead. [`Error::SeveralHistories`] asks for [`Backup::choose`].
    pub async fn rebuild(mut self, moment: Moment) -> Result<Rebuilt> {
        if moment == Moment::Newest {
            let history = self.choose_only_history()?;
            self.warn_of_dead_ends(&history);
        }
        let goal = self.goal(moment)?;
        self.check_unique(&goal).await?;
        let purpose = Purpose::Restore(Raise {
            seen: self.seen_revision,
            to: revision_above(self.seen_revision),
        });
        let mut failure: Option<Error> = None;
        loop {
            let Some(plan) = self.catalog.plan(&goal) else {
                let problem = failure.map_or_else(
                    || self.catalog.problem(&goal),
                    |failure| failure.to_string(),
                );
                return Err(Error::Unreachable {
                    problem,
                    nearest: self.catalog.nearest(&goal),
                });
            };
            let error = match self
                .replay(plan, moment)
                .await
                .and_then(|replay| replay.finish(purpose, self.warn))
            {
                Ok(rebuilt) => {
                    failure.inspect(|failure| {
                        (self.warn)(format!("{failure}; other objects were used instead"));
                    });
                    self.warn_of_other_histories(rebuilt.history);
                    return Ok(rebuilt);
                }
                Err(error) => error,
            };
            match &error {
                Error::Damaged { object, .. } => self.catalog.remove(object),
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
            let mut segments = pin!(self.segments(branch.iter().copied()));
            let mut digest = EventDigest::default();
            while let Some((segment, entries)) = segments.next().await {
                for entry in entries? {
                    if let Some(Content::Event(event)) = entry?.content
                        && event
                            .kv
                            .as_ref()
                            .is_some_and(|kv| kv.mod_revision <= goal.revision.min(segment.last))
                    {
                        digest.add(&event);
                    }
                }
            }
            digests.insert(digest);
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

    /// Warns if the newest moment may lack what another process has recorded in its history.
    fn warn_of_dead_ends(&self, history: &History) {
        for end in self.catalog.dead_ends(history) {
            (self.warn)(format!(
                "a process has recorded a dead end at revision {}; if the cluster was restored since, only --at {} has that \
                 data, and otherwise `backup remove --history {:x} --dead-ends` deletes it",
                end.last,
                format_time(end.ended),
                history.id
            ));
        }
    }

    /// Warns that the backup has further histories, unless one was chosen. They may have had the
    /// moment before a prune.
    fn warn_of_other_histories(&self, used: u64) {
        let histories = self.catalog.distinct_histories();
        if histories.len() > 1 {
            for other in histories.iter().filter(|history| history.id != used) {
                (self.warn)(format!(
                    "the backup has another history, which lacks this moment: {other}"
                ));
            }
        }
    }

    /// The error for a backup whose objects all have a wrong size.
    pub(crate) fn nothing_complete(&self) -> Error {
        let problem = self
            .catalog
            .incomplete
            .first()
            .map_or_else(|| "no object is complete".into(), Object::incomplete);
        Error::Unreachable {
            problem,
            nearest: "no moment can be restored".into(),
        }
    }

    fn goal(&self, moment: Moment) -> Result<Goal> {
        let goal = self
            .catalog
            .goal(moment)
            .ok_or_else(|| self.nothing_complete())?;
        let newest = self.catalog.objects().map(|object| object.ended).max();
        let is_later = |object: &&Object| Some(object.ended) > newest;
        if let Some(object) = self
            .catalog
            .incomplete
            .iter()
            .find(is_later)
            .filter(|_| moment == Moment::Newest)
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
            let left = Cell::new(HEADER_BYTES);
            let wants_more = |bytes| left.replace(left.get().saturating_sub(bytes)) > bytes;
            self.store
                .get(&snapshot.to_string(), &mut header, &wants_more)
                .await?;
            if self.keys.decrypt(&snapshot, &header[..]).is_err() {
                self.catalog.remove(&snapshot);
            }
        }
        Ok(())
    }

    /// Applies the segments of a plan, and further ones while they add to leases and users.
    async fn replay(
        &self,
        Plan {
            snapshot,
            run,
            count,
        }: Plan,
        moment: Moment,
    ) -> Result<Replay> {
        let chain = self.catalog.chain_to(&snapshot, run);
        let needed = chain.clone().take(count);
        self.bytes.set((
            0,
            snapshot.bytes + needed.clone().map(|segment| segment.bytes).sum::<u64>(),
        ));
        let end = needed.clone().last().unwrap_or(&snapshot).ended + LOOK_AHEAD_MILLIS;
        let mut replay = Replay::begin(snapshot, self.snapshot(&snapshot).await?, moment)?;
        let mut segments = pin!(self.segments(needed));
        while let Some((segment, entries)) = segments.next().await {
            replay.apply(segment, entries?)?;
        }
        let mut later =
            pin!(self.segments(chain.skip(count).take_while(|segment| segment.began <= end)));
        while replay.wants_more()
            && let Some((segment, entries)) = later.next().await
        {
            match entries {
                Err(error @ Error::Damaged { .. }) => {
                    (self.warn)(format!(
                        "{error}; leases and users may be those of a second before the moment"
                    ));
                    break;
                }
                entries => replay.apply(segment, entries?)?,
            }
        }
        Ok(replay)
    }

    pub(crate) async fn snapshot(&self, object: &Object) -> Result<Snapshot> {
        Snapshot::unpack(
            object,
            self.download(object, scratch_file()?).await?,
            &self.keys,
        )
    }

    /// Downloads segments ahead, and yields their entries in order.
    pub(crate) fn segments<'s>(
        &'s self,
        segments: impl Iterator<Item = &'s Object>,
    ) -> impl Stream<Item = (&'s Object, Result<impl Iterator<Item = Result<Entry>>>)> {
        let download = move |segment: &'s Object| async move {
            (segment, self.download(segment, spool()).await)
        };
        let downloads = stream::iter(segments).map(download);
        let unpack = |(segment, stored): (&'s Object, Result<Spool>)| {
            (
                segment,
                stored
                    .and_then(|stored| segment::unpack(*segment, stored, &self.keys))
                    .map_err(as_damage),
            )
        };
        downloads.buffered(DOWNLOADS_AT_A_TIME).map(unpack)
    }

    async fn download<F: Write + Seek>(&self, object: &Object, mut to: F) -> Result<F> {
        self.keys.check_encrypted(object)?;
        let count = |bytes: u64| {
            let (done, planned) = self.bytes.get();
            self.bytes.set((done + bytes, planned));
            (self.progress)((done + bytes).min(planned), planned);
            true
        };
        if !self.store.get(&object.to_string(), &mut to, &count).await? {
            return Err(object.damaged(MISSING));
        }
        to.rewind()?;
        Ok(to)
    }
}

/// Chooses the first revision of a restored cluster, whose clients have seen at least the revision
/// `seen`.
///
/// They may have seen many more, also those of an earlier restore. So it is the reading of a clock
/// that runs faster than any cluster's revision. That has at most 14 digits until 2057: lua-cjson
/// 2.1 rounds longer numbers in requests.
pub fn revision_above(seen: i64) -> i64 {
    let clock = (now() - REVISION_EPOCH) * REVISIONS_PER_MILLI;
    if clock > seen {
        clock
    } else {
        seen.saturating_add(REVISION_MARGIN)
    }
}

fn is_from_future(object: &Object) -> bool {
    object.ended > now() + CLOCK_SKEW_MILLIS_MAX
}

/// All objects of a history have the same keys, and its snapshot is opened first.
fn as_damage(error: Error) -> Error {
    match error {
        Error::WrongKey(segment) => segment.damaged("it is changed, or encrypted to another key"),
        other => other,
    }
}
