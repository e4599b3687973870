//! Verifies all objects of a backup.
//!
//! The data is rebuilt from each snapshot up to the next one. It must have the hash of that next
//! snapshot, and the hashes that the cluster has reported in between. The origins of its revisions
//! must agree with those of that snapshot.

use std::{
    collections::{HashMap, HashSet},
    pin::pin,
};

use futures_util::StreamExt;
use quorate_state::{etcd::Unversioned, history::Origins};
use quorate_storage::bbolt::Database;

use super::{
    hashes,
    history::SavedHistory,
    reader::{Backup, MISSING},
    replay::{Purpose, Replay},
};
use crate::{
    catalog::{Catalog, Positions, RestorePoint},
    contents::{
        Snapshot, conversion_error,
        segment::{Content, Entry, Hash},
    },
    error::{Error, Result},
    names::{CLOCK_SKEW_MILLIS_MAX, Object, Timeline, now},
};

/// The result of [`Backup::verify`].
#[derive(Debug)]
pub struct Verified {
    pub objects: usize,
    pub bytes: u64,
    /// The cluster's hashes that are equal to those of the rebuilt data, and the highest revision
    /// among them.
    pub hashes: usize,
    pub hashed_revision: i64,
    /// The timeline with the newest restore point. One with times in the future is taken only if there is
    /// no other.
    pub newest: Timeline,
    /// The further timelines that no other one continues, unless they never had a snapshot.
    pub ended: Vec<Timeline>,
    pub problems: Vec<String>,
}

/// A verification in progress.
struct Verifier<'b> {
    backup: &'b Backup<'b>,
    /// The segments that were read on the chain of a snapshot. Of several copies, that is the first.
    read: Positions,
    /// The hash of each snapshot that was read.
    snapshot_hashes: HashMap<ObjectId, Hash>,
    /// The origins of the snapshot that was read last.
    snapshot_origins: Option<(ObjectId, Origins)>,
    /// The ids of the runs that end with [`Content::EndWithoutSnapshot`].
    runs_without_snapshot: HashSet<u64>,
    verified: Verified,
}

/// The run, number and attempt of an object.
type ObjectId = (u64, u64, u32);

impl Backup<'_> {
    /// Reads all objects, and compares the rebuilt data with the hashes of the cluster.
    ///
    /// # Errors
    /// If the store fails, a key is wrong, or no object is complete. Other damage is part of the
    /// result.
    pub async fn verify(&self) -> Result<Verified> {
        let mut ended = self.catalog.distinct_timelines();
        // Timelines with times in the future move to the front. The others keep their order.
        ended.sort_by_key(|timeline| timeline.times[1] <= now() + CLOCK_SKEW_MILLIS_MAX);
        let newest = ended.pop().ok_or_else(|| self.nothing_complete())?;
        let objects = self.catalog.objects().count();
        let bytes = self.catalog.objects().map(|object| object.bytes).sum();
        self.plan_downloads(bytes);
        self.skip_unreadable_objects();

        let verified = Verified {
            objects,
            bytes,
            hashes: 0,
            hashed_revision: 0,
            newest,
            ended,
            problems: Vec::new(),
        };
        let mut verifier = Verifier {
            backup: self,
            read: Positions::default(),
            snapshot_hashes: HashMap::new(),
            snapshot_origins: None,
            runs_without_snapshot: HashSet::new(),
            verified,
        };
        verifier.check_snapshots().await?;
        verifier.check_other_segments().await?;
        verifier.check_sizes();
        verifier.check_last_points();

        let mut verified = verifier.verified;
        verified.problems.sort();
        verified.problems.dedup();
        Ok(verified)
    }
}

impl Verifier<'_> {
    /// Checks each snapshot with its chain. The newest comes first, so that the hash at the end of
    /// a chain is known.
    async fn check_snapshots(&mut self) -> Result<()> {
        let Backup {
            catalog,
            store,
            warn,
            ..
        } = self.backup;
        for snapshot in catalog.snapshots.iter().rev() {
            let checked = self.check_chain(snapshot).await;
            if checked.is_err() && !Catalog::read(store).await?.snapshots.contains(snapshot) {
                warn(format!("{snapshot} was pruned meanwhile"));
                continue;
            }
            self.record_damage(checked)?;
            self.verified
                .problems
                .extend(catalog.missing_segment(snapshot));
        }
        Ok(())
    }

    /// Rebuilds the data from a snapshot up to the next one, and compares its hashes.
    async fn check_chain(&mut self, snapshot: &Object) -> Result<()> {
        let backup = self.backup;
        let contents = backup.snapshot(snapshot).await?;
        self.snapshot_hashes
            .insert(id(snapshot), hash_of(snapshot, &contents)?);
        let origins = SavedHistory::read(&contents.database, contents.revision)
            .and_then(|history| history.origins())
            .map_err(|error| conversion_error(snapshot, error))?;
        let read_before = self.snapshot_origins.replace((id(snapshot), origins));
        let (read_before, expected) = read_before.unzip();

        let mut replay = Replay::begin_for_hashes(*snapshot, contents)?;
        if let Some(expected) = expected {
            replay.expect_origins(expected);
        }
        let mut segments = pin!(backup.segments(backup.catalog.chain(snapshot)));
        let mut later_snapshots = HashMap::new();
        for later in &backup.catalog.snapshots {
            if later.number > snapshot.number {
                later_snapshots.entry(later.position()).or_insert(later);
            }
        }
        let mut next_snapshot = None;
        while let Some((segment, entries)) = segments.next().await {
            self.read.insert(segment.position());
            replay.apply(&segment, entries?)?;
            next_snapshot = next_snapshot.or(later_snapshots.get(&segment.position()).copied());
            if next_snapshot.is_some_and(|next| next.last <= segment.last) {
                break;
            }
        }
        if let Some(hash) = next_snapshot.and_then(|next| self.snapshot_hashes.get(&id(next))) {
            replay.add_hash(*hash);
        }
        if next_snapshot.map(id) == read_before
            && let Some(revision) = replay.origin_conflict()?
        {
            self.verified.problems.push(format!(
                "revision {revision} after {snapshot} has another author or cause in the next \
                 snapshot"
            ));
        }
        self.compare_hashes(snapshot, replay)
    }

    /// Compares the rebuilt state with the recorded hashes. A mismatch is added to
    /// `self.verified.problems` and is not an error.
    fn compare_hashes(&mut self, snapshot: &Object, replay: Replay) -> Result<()> {
        let recorded: Vec<_> = replay.hashes().into_values().collect();
        let rebuilt = replay.finish(Purpose::Verify, &drop)?;
        let database = Database::open(rebuilt.file).map_err(|error| snapshot.damaged(error))?;
        let computed = hashes::compute(snapshot, &database, &recorded)?;
        for (recorded, hash) in recorded.into_iter().zip(computed) {
            let Hash {
                revision,
                hash: expected,
                ..
            } = recorded;
            if hash == expected {
                self.verified.hashes += 1;
                self.verified.hashed_revision = self.verified.hashed_revision.max(revision);
            } else {
                let problem = format!(
                    "revision {revision} after {snapshot} has the hash {hash}, but the cluster \
                     had {expected}"
                );
                self.verified.problems.push(problem);
            }
        }
        Ok(())
    }

    /// Reads the segments that were on no chain. A killed prune leaves such segments too, so they
    /// are no damage.
    async fn check_other_segments(&mut self) -> Result<()> {
        let backup = self.backup;
        let is_repetition = |segment: &Object| {
            backup.catalog.segment(segment.run.id, segment.number) != Some(*segment)
        };
        let read = std::mem::take(&mut self.read);
        let is_unread =
            |segment: &Object| !read.contains(segment.position()) || is_repetition(segment);
        let others = backup.catalog.segments.all().filter(is_unread);
        // A timeline begins with the last revisions before its first snapshot.
        let is_beginning = |segment: &Object| segment.number == 0;
        let lost = others
            .clone()
            .filter(|segment| !is_beginning(segment))
            .filter(|segment| segment.has_revisions() && !is_repetition(segment));
        let first = lost.clone().map(|segment| segment.first).min();
        let last = lost.map(|segment| segment.last).max();
        if let Some(from) = first
            && let Some(to) = last
        {
            (backup.warn)(format!(
                "some segments with revisions between {from} and {to} follow no snapshot; \
                 `backup list` shows the revisions that can be restored"
            ));
        }
        let mut segments = pin!(backup.segments(others));
        while let Some((segment, entries)) = segments.next().await {
            let mut note_end = |entry: Entry| {
                if let Some(Content::EndWithoutSnapshot(())) = entry.content {
                    self.runs_without_snapshot.insert(segment.run.id);
                }
            };
            let checked = match entries {
                Ok(mut entries) => entries.try_for_each(|entry| entry.map(&mut note_end)),
                // A segment that was listed is missing now only if it was pruned.
                Err(Error::Damaged { problem, .. }) if problem == MISSING => continue,
                Err(error) => Err(error),
            };
            self.record_damage(checked)?;
        }
        Ok(())
    }

    /// Reports the objects of a wrong size. In a bucket, they may be unfinished uploads.
    fn check_sizes(&mut self) {
        for object in &self.backup.catalog.incomplete {
            if self.backup.store.is_atomic() {
                self.verified.problems.push(object.incomplete());
            } else {
                (self.backup.warn)(object.incomplete());
            }
        }
    }

    /// Checks that the last restore point of each timeline has its objects. Damage that is known already
    /// explains the newest one.
    fn check_last_points(&mut self) {
        if self.verified.problems.is_empty() {
            self.verified
                .problems
                .extend(self.last_point_problem(&self.verified.newest));
        }
        for timeline in std::mem::take(&mut self.verified.ended) {
            let id = timeline.id;
            if self.ended_before_first_snapshot(&timeline) {
                (self.backup.warn)(format!(
                    "timeline {id:x} ended before its first snapshot, so it never had a restore \
                     point; `backup remove` with --timeline {id:x} deletes it"
                ));
                continue;
            }
            self.verified.ended.push(timeline);
            if let Some(problem) = self.last_point_problem(&timeline) {
                self.verified.problems.push(format!(
                    "in timeline {id:x}, {problem}; if it is not needed, `backup remove` deletes it"
                ));
            }
        }
    }

    /// Whether each object of a timeline is of a run that says that it has saved no snapshot.
    fn ended_before_first_snapshot(&self, timeline: &Timeline) -> bool {
        let catalog = &self.backup.catalog;
        let objects = catalog.outline().chain(&catalog.incomplete);
        objects
            .filter(|object| object.run.timeline == timeline.id)
            .all(|object| self.runs_without_snapshot.contains(&object.run.id))
    }

    fn last_point_problem(&self, timeline: &Timeline) -> Option<String> {
        let mut catalog = self.backup.catalog.clone();
        catalog.keep_timeline(timeline.id);
        let goal = catalog
            .goal(RestorePoint::Newest)
            .expect("a timeline has a complete object");
        catalog
            .plan(&goal)
            .is_none()
            .then(|| catalog.problem(&goal))
    }

    /// Records damage, and passes other errors on.
    fn record_damage(&mut self, result: Result<()>) -> Result<()> {
        match result {
            Err(error @ Error::Damaged { .. }) => self.verified.problems.push(error.to_string()),
            other => other?,
        }
        Ok(())
    }
}

/// Returns the answer that a server with this snapshot gives to `HashKV`.
fn hash_of(snapshot: &Object, contents: &Snapshot) -> Result<Hash> {
    let state = Unversioned::read(&contents.database).map_err(|error| snapshot.damaged(error))?;
    let wanted = Hash {
        revision: contents.revision,
        compact_revision: state.compact_revision,
        hash: 0,
    };
    let hash = hashes::compute(snapshot, &contents.database, &[wanted])?[0];
    Ok(Hash { hash, ..wanted })
}

fn id(object: &Object) -> ObjectId {
    (object.run.id, object.number, object.attempt)
}
