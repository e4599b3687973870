//! What the names of the objects reveal: which moments can be restored, and from which objects.
//!
//! The *chain* of a snapshot is its segment and all that follow without a missing one. A moment can
//! be restored if a snapshot precedes it and the chain reaches it.

use std::{
    cmp::Reverse,
    collections::{BTreeSet, HashMap},
    iter::successors,
};

use crate::{
    error::{Error, Result},
    history::History,
    object::{Millis, Object, Run, format_time, now},
    store::Store,
};

/// If nothing was recorded for longer, the revisions at the times in between are unknown.
pub const UNRECORDED_MILLIS_MAX: Millis = 5000;
/// A later time is from a wrong clock.
pub const CLOCK_SKEW_MILLIS_MAX: Millis = 60_000;

/// The moment to restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// When this revision was made.
    Revision(i64),
    Time(Millis),
    Newest,
}

/// A row of `backup list`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stretch {
    pub kind: StretchKind,
    pub cluster: u64,
    pub history: u64,
    pub is_encrypted: bool,
    /// The revisions and times at both ends. For a gap, those of its neighbours.
    pub revisions: [i64; 2],
    pub times: [Millis; 2],
    pub snapshots: usize,
    pub segments: usize,
    pub bytes: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StretchKind {
    /// Each revision and each time can be restored.
    #[default]
    Complete,
    /// No process followed the cluster. The revisions were saved later, so their times are unknown.
    WithoutTimes,
    /// Nothing between the ends can be restored.
    Gap,
}

/// The objects of a backup. Each takes about 100 bytes of memory.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// Oldest first.
    pub(crate) snapshots: Vec<Object>,
    /// In the order of run and number. A repeated upload can leave a segment twice.
    pub(crate) segments: Vec<Object>,
    /// Objects whose size is not the one in their name.
    pub(crate) incomplete: Vec<Object>,
    /// The newest run that continues a run at a number.
    forks: HashMap<(u64, u64), u64>,
}

/// For a run and a number, the segments with that number that continue the run: its own, and the
/// first ones of forks.
type Successors<'a> = HashMap<(u64, u64), Vec<&'a Object>>;

/// The least revision and time that a chain must reach.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Goal {
    pub moment: Moment,
    pub revision: i64,
    time: Millis,
}

/// The objects for a goal: a snapshot, and the first `count` segments of its chain.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Plan {
    pub snapshot: Object,
    /// For [`Catalog::chain_to`].
    pub run: Option<u64>,
    pub count: usize,
}

impl Catalog {
    /// Lists the store. Other files in it are ignored.
    pub async fn read(store: &Store) -> Result<Self> {
        let first = Self::list(store).await?;
        if !store.is_atomic() {
            return Ok(first);
        }
        Ok(Self::list(store).await?.up_to(&first))
    }

    /// Leaves out the segments after those of an earlier listing.
    ///
    /// A folder is listed in any order, so a listing may have a new segment without the one before
    /// it. The next listing has all that precede it.
    pub(crate) fn up_to(mut self, earlier: &Self) -> Self {
        let mut ends = HashMap::new();
        for Object { run, number, .. } in &earlier.segments {
            for (id, end) in [(run.id, number + 1), (run.parent, run.fork)] {
                let known = ends.entry(id).or_insert(0);
                *known = end.max(*known);
            }
        }
        self.segments.retain(|segment| {
            ends.get(&segment.run.id)
                .is_some_and(|end| segment.number < *end)
        });
        self.sorted()
    }

    async fn list(store: &Store) -> Result<Self> {
        let mut catalog = Self::default();
        let add = |name: &str, bytes| match Object::parse(name) {
            Some(object) => {
                catalog.add(object, bytes);
                Ok(())
            }
            None if Object::is_of_newer_format(name) => Err(Error::NewerFormat(name.into())),
            None => Ok(()),
        };
        store.list(add).await?;
        Ok(catalog.sorted())
    }

    pub(crate) fn add(&mut self, object: Object, bytes: u64) {
        match object {
            _ if bytes != object.bytes => self.incomplete.push(object),
            _ if object.is_snapshot => self.snapshots.push(object),
            _ => self.segments.push(object),
        }
    }

    pub(crate) fn sorted(mut self) -> Self {
        self.snapshots
            .sort_unstable_by_key(|snapshot| (snapshot.ended, snapshot.attempt));
        self.segments
            .sort_unstable_by_key(|segment| (segment.run.id, segment.number, segment.attempt));
        let firsts = self
            .segments
            .iter()
            .filter(|segment| segment.number == segment.run.fork);
        self.forks = firsts
            .map(|first| ((first.run.parent, first.number), first.run.id))
            .collect();
        self
    }

    /// Forgets an object that cannot be used.
    pub(crate) fn remove(&mut self, object: &Object) {
        self.snapshots.retain(|other| other != object);
        self.segments.retain(|other| other != object);
    }

    /// Forgets the objects of all other histories.
    pub(crate) fn keep_history(&mut self, id: u64) {
        for objects in [
            &mut self.snapshots,
            &mut self.segments,
            &mut self.incomplete,
        ] {
            objects.retain(|object| object.run.history == id);
        }
    }

    pub(crate) fn objects(&self) -> impl Iterator<Item = &Object> + Clone {
        self.snapshots.iter().chain(&self.segments)
    }

    pub(crate) fn segment(&self, run: u64, number: u64) -> Option<&Object> {
        let at = self
            .segments
            .partition_point(|segment| (segment.run.id, segment.number) < (run, number));
        self.segments
            .get(at)
            .filter(|segment| (segment.run.id, segment.number) == (run, number))
    }

    pub(crate) fn chain(
        &self,
        snapshot: &Object,
    ) -> impl Iterator<Item = &Object> + Clone + use<'_> {
        self.chain_to(snapshot, None)
    }

    /// Like [`Self::chain`], but it takes the forks that lead to a run, even where the parent has
    /// further segments.
    pub(crate) fn chain_to(
        &self,
        snapshot: &Object,
        run: Option<u64>,
    ) -> impl Iterator<Item = &Object> + Clone + use<'_> {
        let find = |id| {
            self.segments
                .get(self.segments.partition_point(|it| it.run.id < id))
                .map(|it| it.run)
                .filter(|run| run.id == id)
        };
        let ancestry: Vec<_> = successors(run.and_then(find), |run| {
            find(run.parent).filter(|parent| parent.fork < run.fork)
        })
        .collect();
        successors(
            self.segment(snapshot.run.id, snapshot.number),
            move |segment| {
                let run = segment.run.id;
                let number = segment.number + 1;
                let next = ancestry
                    .iter()
                    .find(|child| (child.parent, child.fork) == (run, number))
                    .map_or(run, |child| child.id);
                self.segment(next, number)
                    .or_else(|| self.segment(*self.forks.get(&(run, number))?, number))
            },
        )
    }

    /// The newest segment and those before it, backwards.
    ///
    /// Histories with times in the future are left out. Their later changes would seem to be the
    /// older ones.
    pub fn newest_segments(&self, now: Millis) -> impl Iterator<Item = &Object> {
        let future = self
            .objects()
            .filter(|object| object.ended > now + CLOCK_SKEW_MILLIS_MAX);
        let future: BTreeSet<_> = future.map(|object| object.run.history).collect();
        let past = self
            .segments
            .iter()
            .filter(|segment| !future.contains(&segment.run.history));
        self.backwards(past.max_by_key(|segment| segment.ended))
    }

    pub(crate) fn backwards<'a>(
        &'a self,
        last: Option<&'a Object>,
    ) -> impl Iterator<Item = &'a Object> {
        successors(last, |Object { run, number, .. }| {
            self.segment(
                if *number == run.fork {
                    run.parent
                } else {
                    run.id
                },
                number.checked_sub(1)?,
            )
        })
    }

    /// Whether a segment is on the chain of any snapshot.
    pub fn can_restore(&self, segment: &Object) -> bool {
        self.snapshots.iter().rev().any(|snapshot| {
            self.chain(snapshot)
                .any(|other| (other.run, other.number) == (segment.run, segment.number))
        })
    }

    /// Returns `None` if no object is complete. For [`Moment::Newest`], the catalog must have only
    /// one history.
    pub(crate) fn goal(&self, moment: Moment) -> Option<Goal> {
        let newest = self.objects().max_by_key(|object| object.ended)?;
        Some(match moment {
            Moment::Revision(revision) => Goal {
                moment,
                revision,
                time: 0,
            },
            Moment::Time(time) => Goal {
                moment,
                revision: 0,
                time,
            },
            Moment::Newest => Goal {
                moment,
                revision: newest.last,
                time: newest.ended,
            },
        })
    }

    /// Fails with [`Error::SeveralHistories`] if the goal is in several histories. Damage does not
    /// make it unique.
    ///
    /// If runs have recorded its revision at different times, it returns the segments of each since
    /// they parted. The goal is unique only if these have the same events.
    pub(crate) fn check_unique(&self, goal: &Goal) -> Result<Vec<Vec<&Object>>> {
        let has_goal = |History {
                            revisions, times, ..
                        }: &History| {
            (revisions[0]..=revisions[1]).contains(&goal.revision)
                || (times[0]..=times[1]).contains(&goal.time)
        };
        let histories: Vec<_> = self.histories().into_iter().filter(has_goal).collect();
        let is_distinct = |history: &History| {
            histories
                .iter()
                .all(|other| history.continued_by != Some(other.id))
        };
        let distinct: Vec<_> = histories.iter().copied().filter(is_distinct).collect();
        if distinct.len() > 1 {
            return Err(Error::SeveralHistories(distinct));
        }
        // A process that was cut off may continue on a restored cluster, after another one has
        // recorded more of the old.
        let holders: Vec<_> = self
            .segments
            .iter()
            .filter(|it| (it.first..=it.last).contains(&goal.revision))
            .collect();
        // Two runs that were alive at the same time have followed the same cluster.
        let end_of = |run: Run| {
            self.segments
                .iter()
                .filter(|it| it.run == run)
                .map(|it| it.ended)
                .max()
                .unwrap_or_default()
        };
        let is_later = |one: &&Object, other: &&Object| {
            one.run.history == other.run.history
                && one.began > end_of(other.run) + UNRECORDED_MILLIS_MAX
        };
        let is_in_doubt = holders
            .iter()
            .any(|one| holders.iter().any(|other| is_later(one, other)));
        let holders = holders
            .into_iter()
            .filter(|_| is_in_doubt && matches!(goal.moment, Moment::Revision(_)));
        let mut branches: Vec<Vec<_>> = holders
            .map(|holder| self.backwards(Some(holder)).collect())
            .collect();
        while branches.first().is_some_and(|first| {
            branches
                .iter()
                .all(|other| other.len() > 1 && other.last() == first.last())
        }) {
            branches.iter_mut().for_each(|branch| _ = branch.pop());
        }
        branches.iter_mut().for_each(|branch| branch.reverse());
        Ok(branches)
    }

    /// Finds the newest snapshot from which the goal can be reached. The snapshot of a run that
    /// began beside its parent may be missing, so further attempts take the forks to each run.
    pub(crate) fn plan(&self, goal: &Goal) -> Option<Plan> {
        let snapshots = self.snapshots_before(goal);
        let reaching = self
            .segments
            .iter()
            .filter(|segment| segment.last >= goal.revision && segment.ended >= goal.time);
        let runs = [None].into_iter().chain(
            reaching
                .map(|segment| Some(segment.run.id))
                .collect::<BTreeSet<_>>(),
        );
        runs.flat_map(|run| snapshots.iter().map(move |snapshot| (*snapshot, run)))
            .find_map(|(snapshot, run)| {
                let mut revision = snapshot.last;
                let mut time = snapshot.ended;
                for (count, end) in [snapshot]
                    .into_iter()
                    .chain(self.chain_to(snapshot, run))
                    .enumerate()
                {
                    if matches!(goal.moment, Moment::Time(_))
                        && goal.time < end.began
                        && end.began - time > UNRECORDED_MILLIS_MAX
                    {
                        break;
                    }
                    revision = revision.max(end.last);
                    time = time.max(end.ended);
                    if revision >= goal.revision && time >= goal.time {
                        return Some(Plan {
                            snapshot: *snapshot,
                            run,
                            count,
                        });
                    }
                }
                None
            })
    }

    /// The snapshots that do not lie after the goal, the best first.
    fn snapshots_before(&self, goal: &Goal) -> Vec<&Object> {
        let is_before = |snapshot: &&Object| match goal.moment {
            Moment::Revision(revision) => snapshot.last <= revision,
            Moment::Time(time) => snapshot.ended <= time,
            Moment::Newest => true,
        };
        let mut snapshots: Vec<_> = self.snapshots.iter().rev().filter(is_before).collect();
        if let Moment::Revision(revision) = goal.moment {
            // A snapshot of this very revision may be hours younger than it, and have other leases
            // and users.
            snapshots.sort_by_key(|snapshot| (snapshot.last == revision).then_some(snapshot.ended));
        }
        snapshots
    }

    /// Explains why no plan reaches the goal.
    pub(crate) fn problem(&self, goal: &Goal) -> String {
        let moment = match goal.moment {
            Moment::Revision(revision) => format!("revision {revision}"),
            Moment::Time(time) => format!("the time {}", format_time(time)),
            Moment::Newest => format!("the newest moment, revision {},", goal.revision),
        };
        let is_within = |stretch: &Stretch| {
            stretch.kind == StretchKind::WithoutTimes
                && (stretch.times[0]..stretch.times[1]).contains(&goal.time)
        };
        if let Some(Stretch {
            revisions: [from, to],
            ..
        }) = self.stretches().into_iter().find(is_within)
        {
            return format!(
                "no process followed the cluster at {moment}, so only --rev can name the revisions from {from} to {to}"
            );
        }
        let reaches = |object: &&Object| object.last >= goal.revision && object.ended >= goal.time;
        let has_begun = |object: &Object| {
            if goal.time == 0 {
                object.first <= goal.revision
            } else {
                object.began <= goal.time
            }
        };
        let after = self
            .segments
            .iter()
            .chain(&self.incomplete)
            .filter(reaches)
            .min_by_key(|object| Reverse(has_begun(object)));
        let before = self.snapshots_before(goal);
        let missing = after.and_then(|after| {
            match before
                .iter()
                .find(|snapshot| snapshot.run.history == after.run.history)
            {
                Some(snapshot) => self
                    .missing_before(snapshot, &self.segments)
                    .or_else(|| self.missing_before(snapshot, &self.incomplete)),
                // The segments of a history begin a little before its first snapshot.
                None if self
                    .snapshots
                    .iter()
                    .any(|snapshot| snapshot.run.history == after.run.history) =>
                {
                    None
                }
                None => has_begun(after).then(|| self.missing(after, None)),
            }
        });
        match missing {
            Some(missing) => format!("{moment} cannot be restored: {missing}"),
            None if after.is_none()
                && (0..CLOCK_SKEW_MILLIS_MAX).contains(&(now() - goal.time)) =>
            {
                format!(
                    "{moment} is not in the backup yet; a running backup uploads it within 30 s"
                )
            }
            None => format!("{moment} is not in the backup"),
        }
    }

    /// Names the segment at which the chain of a snapshot ends early, if there is one.
    pub(crate) fn missing_segment(&self, snapshot: &Object) -> Option<String> {
        self.missing_before(snapshot, &self.segments)
    }

    /// Names the segment after the chain of a snapshot, if one of `objects` is that segment or a
    /// later one.
    fn missing_before(&self, snapshot: &Object, objects: &[Object]) -> Option<String> {
        let ends = [(snapshot, snapshot.number)]
            .into_iter()
            .chain(self.chain(snapshot).map(|end| (end, end.number + 1)));
        ends.filter(|(end, number)| self.segment(end.run.id, *number).is_none())
            .find_map(|(end, number)| {
                // A run that is continued here has ended, unless it has later segments.
                let is_continued = self.forks.contains_key(&(end.run.id, number));
                let follows = |later: &&Object| {
                    (later.run.id == end.run.id && later.number >= number)
                        || (!is_continued
                            && later.run.parent == end.run.id
                            && later.run.fork >= number)
                };
                let later = objects
                    .iter()
                    .filter(|later| !later.is_snapshot)
                    .find(follows)?;
                Some(self.missing(
                    if later.run.fork > number { end } else { later },
                    Some(number),
                ))
            })
    }

    /// Names a segment or snapshot that the run of `other` lacks.
    fn missing(&self, other: &Object, segment: Option<u64>) -> String {
        let is_it = |object: &&Object| {
            object.run == other.run && (!object.is_snapshot).then_some(object.number) == segment
        };
        match self.incomplete.iter().find(is_it) {
            Some(object) => object.incomplete(),
            None => format!("the object {} is missing", other.run.pattern(segment)),
        }
    }

    /// Returns a sentence that names the moment nearest to the goal that can be restored.
    pub(crate) fn nearest(&self, goal: &Goal) -> String {
        let stretches = self
            .stretches()
            .into_iter()
            .filter(|stretch| stretch.kind == StretchKind::Complete);
        let ends = stretches
            .flat_map(|stretch| [0, 1].map(|end| (stretch.revisions[end], stretch.times[end])));
        let distance = |(revision, time): &(i64, Millis)| {
            let distance = if goal.time == 0 {
                revision.abs_diff(goal.revision)
            } else {
                time.abs_diff(goal.time)
            };
            (distance, Reverse(*time))
        };
        ends.min_by_key(distance)
            .map_or("no moment can be restored".into(), |(revision, time)| {
                format!(
                    "the nearest moment that can be restored is revision {revision} (--at {})",
                    format_time(time)
                )
            })
    }

    /// Returns the stretches that can be restored and those between them, oldest first.
    pub fn stretches(&self) -> Vec<Stretch> {
        let mut stretches = Vec::<Stretch>::new();
        let mut left = self.snapshots.clone();
        let mut next = Successors::new();
        for segment in self
            .segments
            .chunk_by(|one, other| (one.run, one.number) == (other.run, other.number))
            .map(|it| &it[0])
        {
            let Object { run, number, .. } = *segment;
            next.entry((
                if number == run.fork {
                    run.parent
                } else {
                    run.id
                },
                number,
            ))
            .or_default()
            .push(segment);
        }
        let gap_before = |stretches: &[Stretch], next: &Object| {
            let last = stretches
                .iter()
                .max_by_key(|stretch| stretch.times[1])
                .filter(|last| last.times[1] < next.ended)?;
            let revisions = [last.revisions[1], next.last];
            let times = [last.times[1], next.ended];
            Some(Stretch {
                kind: StretchKind::Gap,
                revisions,
                times,
                ..Stretch::default()
            })
        };
        while !left.is_empty() {
            let snapshot = left.remove(0);
            stretches.extend(gap_before(&stretches, &snapshot));
            Self::follow(
                &snapshot,
                self.all_chains(&snapshot, &mut next),
                &mut left,
                &mut stretches,
            );
        }
        stretches.extend(
            self.objects()
                .max_by_key(|object| object.ended)
                .and_then(|newest| gap_before(&stretches, newest)),
        );
        stretches
    }

    /// The segments of all chains of a snapshot, each after the earliest time that it can restore,
    /// and sorted by that. They leave `next`.
    fn all_chains<'a>(
        &'a self,
        snapshot: &Object,
        next: &mut Successors<'a>,
    ) -> Vec<(Millis, &'a Object)> {
        // The segments to visit, each with the time that its chain has reached before it.
        let mut open = Vec::from_iter(
            self.segment(snapshot.run.id, snapshot.number)
                .map(|segment| (snapshot.ended, segment)),
        );
        let mut found = Vec::new();
        while let Some((time, segment)) = open.pop() {
            found.push((
                if segment.began - time > UNRECORDED_MILLIS_MAX {
                    segment.began
                } else {
                    time
                },
                segment,
            ));
            let successors = next
                .remove(&(segment.run.id, segment.number + 1))
                .unwrap_or_default();
            open.extend(
                successors
                    .into_iter()
                    .map(|successor| (time.max(segment.ended), successor)),
            );
        }
        found.sort_by_key(|(from, _)| *from);
        found
    }

    /// Adds the stretches of a snapshot's chains, and removes the other snapshots on them from
    /// `left`.
    fn follow(
        snapshot: &Object,
        segments: Vec<(Millis, &Object)>,
        left: &mut Vec<Object>,
        stretches: &mut Vec<Stretch>,
    ) {
        let at = |revision, time| Stretch {
            cluster: snapshot.run.cluster,
            history: snapshot.run.history,
            is_encrypted: snapshot.is_encrypted,
            revisions: [revision; 2],
            times: [time; 2],
            ..Stretch::default()
        };
        let mut open = Stretch {
            snapshots: 1,
            bytes: snapshot.bytes,
            ..at(snapshot.last, snapshot.ended)
        };
        let mut passed = Vec::new();
        for (from, segment) in segments {
            let revision = open.revisions[1].max(segment.last);
            let time = open.times[1].max(segment.ended);
            if from > open.times[1] {
                let revisions = [open.revisions[1], revision];
                let times = [open.times[1], time];
                stretches.extend([
                    open,
                    Stretch {
                        kind: StretchKind::WithoutTimes,
                        revisions,
                        times,
                        ..at(0, 0)
                    },
                ]);
                open = at(revision, time);
            }
            open.revisions[1] = revision;
            open.times[1] = time;
            open.segments += 1;
            open.bytes += segment.bytes;
            passed.extend(left.extract_if(.., |other| {
                (other.run.id, other.number) == (segment.run.id, segment.number)
            }));
            for other in
                passed.extract_if(.., |other| other.last <= revision && other.ended <= time)
            {
                open.snapshots += 1;
                open.bytes += other.bytes;
            }
        }
        stretches.push(open);
        // These lie beyond the end of the chain.
        left.extend(passed);
        left.sort_by_key(|snapshot| snapshot.ended);
    }
}
