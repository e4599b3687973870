//! The list of the objects in a store, and the chains of segments in it.

use std::{
    collections::{BTreeSet, HashMap},
    iter::successors,
};

use crate::{
    error::{Error, Result},
    names::{CLOCK_SKEW_MILLIS_MAX, Millis, Object, Run},
    store::Store,
};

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
    pub(super) forks: HashMap<(u64, u64), u64>,
}

impl Catalog {
    /// Lists the store. Other files in it are ignored.
    ///
    /// # Errors
    /// [`Error::Store`] if the store cannot be listed, or [`Error::NewerFormat`] if it has an
    /// object that a newer Quorate wrote.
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

    /// Adds an object that has `bytes` in the store. [`Self::sorted`] must follow.
    pub(crate) fn add(&mut self, object: Object, bytes: u64) {
        if bytes != object.bytes {
            self.incomplete.push(object);
        } else if object.is_snapshot {
            self.snapshots.push(object);
        } else {
            self.segments.push(object);
        }
    }

    /// Sorts the objects, and finds the forks.
    pub(crate) fn sorted(mut self) -> Self {
        self.snapshots
            .sort_unstable_by_key(|snapshot| (snapshot.ended, snapshot.attempt));
        self.segments
            .sort_unstable_by_key(|segment| (segment.run.id, segment.number, segment.attempt));
        let firsts = self.segments.iter().filter(|segment| segment.begins_run());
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

    /// Forgets the objects of all other timelines.
    pub(crate) fn keep_timeline(&mut self, id: u64) {
        for objects in [
            &mut self.snapshots,
            &mut self.segments,
            &mut self.incomplete,
        ] {
            objects.retain(|object| object.run.timeline == id);
        }
    }

    /// All complete objects.
    pub(crate) fn objects(&self) -> impl Iterator<Item = &Object> + Clone {
        self.snapshots.iter().chain(&self.segments)
    }

    pub(crate) fn segment(&self, run: u64, number: u64) -> Option<&Object> {
        let at = self
            .segments
            .partition_point(|segment| segment.position() < (run, number));
        self.segments
            .get(at)
            .filter(|segment| segment.position() == (run, number))
    }

    /// The snapshot's segment, and all that follow without a missing one.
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
        let parent_of = |run: &Run| {
            self.find_run(run.parent)
                .filter(|parent| parent.fork < run.fork)
        };
        let ancestry: Vec<_> =
            successors(run.and_then(|id| self.find_run(id)), parent_of).collect();
        let first = self.segment(snapshot.run.id, snapshot.number);
        successors(first, move |segment| self.next_segment(segment, &ancestry))
    }

    /// Returns the segment that follows another. It is in a run of `preferred` that forks here, or
    /// else in the same run, or else in the newest fork.
    fn next_segment(&self, segment: &Object, preferred: &[Run]) -> Option<&Object> {
        let run = segment.run.id;
        let number = segment.number + 1;
        let child = preferred
            .iter()
            .find(|child| child.parent == run && child.fork == number);
        if let Some(next) = self.segment(child.map_or(run, |child| child.id), number) {
            return Some(next);
        }
        let newest_fork = self.forks.get(&(run, number))?;
        self.segment(*newest_fork, number)
    }

    fn find_run(&self, id: u64) -> Option<Run> {
        let at = self.segments.partition_point(|segment| segment.run.id < id);
        let run = self.segments.get(at)?.run;
        (run.id == id).then_some(run)
    }

    /// The newest segment and those before it, backwards.
    ///
    /// Timelines with times in the future are left out. Their later changes would seem to be the
    /// older ones.
    pub fn newest_segments(&self, now: Millis) -> impl Iterator<Item = &Object> {
        let future = self
            .objects()
            .filter(|object| object.ended > now + CLOCK_SKEW_MILLIS_MAX);
        let future: BTreeSet<_> = future.map(|object| object.run.timeline).collect();
        let past = self
            .segments
            .iter()
            .filter(|segment| !future.contains(&segment.run.timeline));
        self.backwards(past.max_by_key(|segment| segment.ended))
    }

    /// The segment `last` and those before it, up to the first missing one.
    pub(crate) fn backwards<'a>(
        &'a self,
        last: Option<&'a Object>,
    ) -> impl Iterator<Item = &'a Object> {
        successors(last, |segment| {
            self.segment(segment.preceding_run(), segment.number.checked_sub(1)?)
        })
    }

    /// Whether a segment is on the chain of any snapshot.
    pub fn can_restore(&self, segment: &Object) -> bool {
        self.snapshots.iter().rev().any(|snapshot| {
            self.chain(snapshot)
                .any(|other| (other.run, other.number) == (segment.run, segment.number))
        })
    }
}
