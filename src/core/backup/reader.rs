//! Reads a backup: rebuilds a moment, or verifies everything.

use std::{
    cell::Cell,
    collections::HashSet,
    io::{Seek, Write},
    pin::pin,
};

use futures_util::{Stream, StreamExt, stream};
use quorate_state::etcd::hash_of_file;
use quorate_storage::bbolt::Database;

use crate::{
    catalog::{CLOCK_SKEW_MILLIS_MAX, Catalog, Goal, Moment, Plan},
    encryption::SecretKeys,
    error::{Error, Result},
    object::{Millis, Object, format_time, now},
    recorder::EventDigest,
    replay::{Rebuilt, Replay},
    segment::{self, Content, Entry},
    snapshot::Snapshot,
    store::{Spool, Store, scratch_file, spool},
};

const MISSING: &str = "it is missing";
const DOWNLOADS_AT_A_TIME: usize = 16;
/// How far beyond a moment segments are searched for TTLs and passwords.
const LOOK_AHEAD_MILLIS: Millis = 30 * 60 * 1000;
/// Enough of an object to try the keys.
const HEADER_BYTES: u64 = 1 << 16;

/// A backup that is open for reading.
pub struct Backup<'a> {
    store: Store,
    keys: SecretKeys,
    catalog: Catalog,
    warn: &'a dyn Fn(String),
    progress: &'a dyn Fn(u64, u64),
    /// The bytes that are downloaded, and those that are planned.
    bytes: Cell<(u64, u64)>,
}

/// The result of [`Backup::verify`].
#[derive(Debug, Default)]
pub struct Verified {
    pub objects: usize,
    pub bytes: u64,
    /// The recorded hashes that are equal to those of the rebuilt data, and the highest revision among them.
    pub hashes: usize,
    pub hashed_revision: i64,
    pub problems: Vec<String>,
}

impl<'a> Backup<'a> {
    /// Lists the backup. `progress` is called with the downloaded and the planned bytes.
    ///
    /// # Errors
    /// If the store fails or has no backup.
    pub async fn open(store: Store, keys: SecretKeys, warn: &'a dyn Fn(String), progress: &'a dyn Fn(u64, u64)) -> Result<Self> {
        let catalog = Catalog::read(&store).await?;
        if catalog.objects().chain(&catalog.incomplete).next().is_none() {
            return Err(Error::Empty(store.url().into()));
        }
        if let Some(object) = catalog.objects().find(|object| is_from_future(object)) {
            warn(format!(
                "{} has times in the future, such as {}; a clock is or was wrong",
                store.url(),
                format_time(object.ended)
            ));
        }
        Ok(Self { store, keys, catalog, warn, progress, bytes: Cell::default() })
    }

    pub fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// Rebuilds the database of a moment. If an object cannot be used, other objects are tried.
    ///
    /// # Errors
    /// [`Error::Unreachable`] names the object and the nearest moment. It never returns an earlier moment instead.
    pub async fn rebuild(mut self, moment: Moment, history: Option<u64>) -> Result<Rebuilt> {
        let goal = self.goal(moment, history)?;
        self.check_unique(&goal).await?;
        let mut failure: Option<Error> = None;
        loop {
            let Some(plan) = self.catalog.plan(&goal) else {
                let problem = failure.map_or_else(|| self.catalog.problem(&goal), |failure| failure.to_string());
                return Err(Error::Unreachable { problem, nearest: self.catalog.nearest(&goal) });
            };
            let error = match self.replay(plan, moment).await.and_then(|replay| replay.finish(self.warn)) {
                Ok(rebuilt) => {
                    failure.inspect(|failure| (self.warn)(format!("{failure}; other objects were used instead")));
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

    /// Fails with [`Error::Ambiguous`] if the goal names different data.
    async fn check_unique(&self, goal: &Goal) -> Result<()> {
        let (branches, mut digests) = (self.catalog.check_unique(goal)?, HashSet::new());
        for branch in &branches {
            let (mut segments, mut digest) = (pin!(self.segments(branch.iter().copied())), EventDigest::default());
            while let Some((segment, entries)) = segments.next().await {
                for entry in entries? {
                    if let Some(Content::Event(event)) = entry?.content
                        && event.kv.as_ref().is_some_and(|kv| kv.mod_revision <= goal.revision.min(segment.last))
                    {
                        digest.add(&event);
                    }
                }
            }
            digests.insert(digest);
        }
        if digests.len() > 1 {
            let times: Vec<_> = branches.iter().filter_map(|branch| Some(format_time(branch.last()?.ended))).collect();
            return Err(Error::Ambiguous(format!("it was recorded shortly before {}; use --at", times.join(" and "))));
        }
        Ok(())
    }

    fn goal(&self, moment: Moment, history: Option<u64>) -> Result<Goal> {
        let Some(goal) = self.catalog.goal(moment, history) else {
            let problem = match (history, self.catalog.incomplete.first()) {
                (None, Some(object)) => object.incomplete(),
                _ => format!("there is no history {:x}", history.unwrap_or_default()),
            };
            return Err(Error::Unreachable { problem, nearest: "`quorate backup list` shows what can be restored".into() });
        };
        let has_others = self.catalog.objects().any(|object| Some(object.run.history) != goal.history);
        if moment == Moment::Newest && history.is_none() && has_others && self.catalog.objects().any(is_from_future) {
            let problem = "a wrong clock hides which history is the newest".into();
            return Err(Error::Unreachable { problem, nearest: "choose one of `quorate backup list` with --history".into() });
        }
        let newest = self.catalog.objects().map(|object| object.ended).max();
        let is_later = |object: &&Object| Some(object.ended) > newest && history.is_none_or(|id| id == object.run.history);
        if let Some(object) = self.catalog.incomplete.iter().find(is_later).filter(|_| moment == Moment::Newest) {
            if self.store.is_atomic() {
                return Err(Error::Unreachable { problem: object.incomplete(), nearest: self.catalog.nearest(&goal) });
            }
            (self.warn)(format!("{}; its upload may be unfinished, and the restore ends before it", object.incomplete()));
        }
        Ok(goal)
    }

    /// Forgets an object, and all snapshots that the keys do not open.
    async fn remove_unreadable(&mut self, object: &Object) -> Result<()> {
        self.catalog.remove(object);
        for snapshot in self.catalog.snapshots.clone() {
            let (mut header, left) = (Vec::new(), Cell::new(HEADER_BYTES));
            let wants_more = |bytes| left.replace(left.get().saturating_sub(bytes)) > bytes;
            self.store.get(&snapshot.to_string(), &mut header, &wants_more).await?;
            if self.keys.decrypt(&snapshot, &header[..]).is_err() {
                self.catalog.remove(&snapshot);
            }
        }
        Ok(())
    }

    /// Applies the segments of a plan, and further ones while they add to leases and users.
    async fn replay(&self, Plan { snapshot, run, count }: Plan, moment: Moment) -> Result<Replay> {
        let chain = self.catalog.chain_to(&snapshot, run);
        let needed = chain.clone().take(count);
        self.bytes.set((0, snapshot.bytes + needed.clone().map(|segment| segment.bytes).sum::<u64>()));
        let end = needed.clone().last().unwrap_or(&snapshot).ended + LOOK_AHEAD_MILLIS;
        let mut replay = Replay::begin(snapshot, self.snapshot(&snapshot).await?, moment)?;
        let mut segments = pin!(self.segments(needed));
        while let Some((segment, entries)) = segments.next().await {
            replay.apply(segment, entries?)?;
        }
        let mut later = pin!(self.segments(chain.skip(count).take_while(|segment| segment.began <= end)));
        while replay.wants_more()
            && let Some((segment, entries)) = later.next().await
        {
            match entries {
                Err(error @ Error::Damaged { .. }) => {
                    (self.warn)(format!("{error}; leases and users may be those of a second before the moment"));
                    break;
                }
                entries => replay.apply(segment, entries?)?,
            }
        }
        Ok(replay)
    }

    /// Reads all objects, and compares the rebuilt data with the hashes that the cluster has reported.
    ///
    /// # Errors
    /// If the store fails or a key is wrong. Damage is part of the result.
    pub async fn verify(&self) -> Result<Verified> {
        let catalog = &self.catalog;
        let (objects, bytes) = (catalog.objects().count(), catalog.objects().map(|object| object.bytes).sum());
        let (mut verified, mut read) = (Verified { objects, bytes, ..Verified::default() }, HashSet::new());
        self.bytes.set((0, bytes));
        for snapshot in &catalog.snapshots {
            let checked = self.verify_chain(snapshot, &mut read, &mut verified).await;
            if checked.is_err() && !Catalog::read(&self.store).await?.snapshots.contains(snapshot) {
                (self.warn)(format!("{snapshot} was pruned meanwhile"));
                continue;
            }
            verified.note(checked)?;
            verified.problems.extend(catalog.missing_segment(snapshot));
        }
        let rest = catalog.segments.iter().filter(|segment| !read.contains(&(segment.run.id, segment.number, segment.attempt)));
        // A killed prune leaves such segments too, so they are no damage.
        let lost = rest
            .clone()
            .filter(|it| it.first <= it.last && !catalog.segment(it.run.id, it.number).is_some_and(|twin| twin != *it));
        if let Some((from, to)) = lost.clone().map(|segment| segment.first).min().zip(lost.map(|segment| segment.last).max()) {
            (self.warn)(format!(
                "segments with revisions between {from} and {to} are on no snapshot's own chain; `backup list` shows what is certain"
            ));
        }
        let mut rest = pin!(self.segments(rest));
        while let Some((_, entries)) = rest.next().await {
            // A segment that was listed is missing now only if it was pruned.
            if !matches!(&entries, Err(Error::Damaged { problem, .. }) if problem == MISSING) {
                verified.note(entries.and_then(|mut entries| entries.try_for_each(|entry| entry.map(drop))))?;
            }
        }
        for object in &catalog.incomplete {
            if self.store.is_atomic() { verified.problems.push(object.incomplete()) } else { (self.warn)(object.incomplete()) }
        }
        match catalog.goal(Moment::Newest, None) {
            Some(goal) if catalog.plan(&goal).is_none() && verified.problems.is_empty() => {
                verified.problems.push(catalog.problem(&goal));
            }
            None => verified.problems.push("no object is complete".into()),
            _ => {}
        }
        verified.problems.sort();
        verified.problems.dedup();
        Ok(verified)
    }

    /// Rebuilds the data from a snapshot up to the next one, and compares its hashes.
    async fn verify_chain(&self, snapshot: &Object, read: &mut HashSet<(u64, u64, u32)>, verified: &mut Verified) -> Result<()> {
        let mut replay = Replay::begin(*snapshot, self.snapshot(snapshot).await?, Moment::Newest)?;
        let mut segments = pin!(self.segments(self.catalog.chain(snapshot)));
        let mut end = None;
        while let Some((segment, entries)) = segments.next().await {
            read.insert((segment.run.id, segment.number, segment.attempt));
            replay.apply(segment, entries?)?;
            let is_next =
                |next: &&Object| (next.run.id, next.number) == (segment.run.id, segment.number) && next.number > snapshot.number;
            end = end.or(self.catalog.snapshots.iter().find(is_next));
            if end.is_some_and(|next| next.last <= segment.last) {
                break;
            }
        }
        let hashes = replay.hashes();
        let database = Database::open(replay.finish(&drop)?.file).map_err(|error| snapshot.damaged(error))?;
        for recorded in hashes.values() {
            let hash =
                hash_of_file(&database, recorded.revision, recorded.compact_revision).map_err(|error| snapshot.damaged(error))?;
            if hash == recorded.hash {
                (verified.hashes, verified.hashed_revision) =
                    (verified.hashes + 1, verified.hashed_revision.max(recorded.revision));
            } else {
                let (revision, reported) = (recorded.revision, recorded.hash);
                verified.problems.push(format!(
                    "revision {revision} after {snapshot} has the hash {hash}, but the cluster reported {reported}"
                ));
            }
        }
        Ok(())
    }

    async fn snapshot(&self, object: &Object) -> Result<Snapshot> {
        Snapshot::unpack(object, self.download(object, scratch_file()?).await?, &self.keys)
    }

    /// Downloads segments ahead, and yields their entries in order.
    fn segments<'s>(
        &'s self,
        segments: impl Iterator<Item = &'s Object>,
    ) -> impl Stream<Item = (&'s Object, Result<impl Iterator<Item = Result<Entry>>>)> {
        let download = move |segment: &'s Object| async move { (segment, self.download(segment, spool()).await) };
        let downloads = stream::iter(segments).map(download);
        let unpack = |(segment, stored): (&'s Object, Result<Spool>)| {
            (segment, stored.and_then(|stored| segment::unpack(*segment, stored, &self.keys)).map_err(as_damage))
        };
        downloads.buffered(DOWNLOADS_AT_A_TIME).map(unpack)
    }

    async fn download<F: Write + Seek>(&self, object: &Object, mut to: F) -> Result<F> {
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

impl Verified {
    /// Records damage, and passes other errors on.
    fn note(&mut self, result: Result<()>) -> Result<()> {
        match result {
            Err(error @ Error::Damaged { .. }) => self.problems.push(error.to_string()),
            other => other?,
        }
        Ok(())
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
