//! Deletes the objects that no kept moment needs.
//!
//! The rule uses only numbers, and no chains. So an object that a listing has missed keeps more,
//! never less.

use std::{
    cmp::Reverse,
    collections::{HashMap, HashSet},
};

use futures_util::{StreamExt, TryStreamExt, stream};

use super::{listing::Catalog, plan::Goal};
use crate::{
    error::Result,
    names::{Millis, Object, Run, UNRECORDED_MILLIS_MAX, ordinal},
    store::Store,
};

const DELETES_AT_A_TIME: usize = 16;
/// A segment counts for at most this much recorded time. That of an idle cluster covers 30 s.
const SEGMENT_MILLIS_MAX: Millis = 40_000;

/// For the id of a run, the number from which its objects are needed.
type Floors = HashMap<u64, u64>;

/// For the id of a history, the time from which its moments are kept.
struct Cutoffs(HashMap<u64, Millis>);

impl Cutoffs {
    /// The cutoff of an object's history. Without one, everything is kept.
    fn of(&self, object: &Object) -> Millis {
        self.0
            .get(&object.run.history)
            .copied()
            .unwrap_or(Millis::MIN)
    }
}

impl Store {
    /// Keeps all moments from the `cutoff` of their history on, and the last moment of each history
    /// that no other one continues.
    /// Returns the number of deleted objects.
    pub async fn prune(&self, catalog: &Catalog, cutoff: impl Fn(u64) -> Millis) -> Result<usize> {
        self.delete_all(catalog.unneeded(cutoff)).await
    }

    /// Deletes all objects of a history, and returns their number.
    pub async fn remove_history(&self, catalog: &Catalog, history: u64) -> Result<usize> {
        self.delete_all(
            catalog
                .objects()
                .chain(&catalog.incomplete)
                .filter(|object| object.run.history == history),
        )
        .await
    }

    /// Deletes the snapshots of these [dead ends](Catalog::dead_ends), and returns their number.
    /// Prunes then delete the rest.
    pub async fn remove_dead_ends(&self, catalog: &Catalog, ends: &[&Object]) -> Result<usize> {
        self.delete_all(
            catalog
                .snapshots
                .iter()
                .filter(|snapshot| ends.iter().any(|end| end.run.id == snapshot.run.id)),
        )
        .await
    }

    async fn delete_all(&self, objects: impl Iterator<Item = &Object>) -> Result<usize> {
        let (snapshots, segments): (Vec<Object>, Vec<Object>) =
            objects.partition(|object| object.is_snapshot);
        let count = snapshots.len() + segments.len();
        // Snapshots go first. If the process is killed then, no chain with a missing segment
        // remains.
        for objects in [snapshots, segments] {
            let deletes =
                stream::iter(objects).map(|object| async move { self.delete(&object).await });
            deletes
                .buffer_unordered(DELETES_AT_A_TIME)
                .try_collect::<()>()
                .await?;
        }
        Ok(count)
    }
}

impl Catalog {
    /// Returns for the id of a history the time before which its moments are older than `keep`
    /// milliseconds. `newest` is the last segment of this process.
    ///
    /// Their age is the time that its chain and the histories between have recorded since. A jump of
    /// the clock ends a connection, so no segment covers it. Unlike the clock, this time therefore
    /// never makes a moment seem older than it is.
    pub(crate) fn start_of_last(
        &self,
        keep: Millis,
        newest: &Object,
    ) -> impl Fn(u64) -> Millis + use<> {
        let mut left = keep;
        let own_start = self.go_back(Some(newest), &mut left);
        let mut earlier = self.histories();
        earlier.retain(|history| ordinal(history.id) < ordinal(newest.run.history));
        earlier.sort_unstable_by_key(|history| Reverse(history.id));

        let mut starts = HashMap::new();
        // Histories with the same ordinal were recorded at the same time.
        for parallel in earlier.chunk_by(|one, other| ordinal(one.id) == ordinal(other.id)) {
            let left_before = left;
            for history in parallel {
                let segments = self
                    .segments
                    .iter()
                    .filter(|it| it.run.history == history.id);
                let last = segments.max_by_key(|segment| segment.ended);
                left = left_before;
                starts.insert(history.id, self.go_back(last, &mut left));
            }
        }
        move |history| starts.get(&history).copied().unwrap_or(own_start)
    }

    /// Subtracts from `left` the time that `last` and the segments before it cover. Returns the time
    /// at which nothing is left, or [`Millis::MIN`] if they cover less.
    fn go_back(&self, last: Option<&Object>, left: &mut Millis) -> Millis {
        if *left == 0 {
            return Millis::MAX;
        }
        let mut reached = Millis::MAX;
        for segment in self.backwards(last) {
            let follows_pause = reached - segment.ended > UNRECORDED_MILLIS_MAX;
            if follows_pause {
                reached = segment.ended;
            }
            let began = segment.began.max(segment.ended - SEGMENT_MILLIS_MAX);
            let covered = (reached - began).clamp(0, *left);
            *left -= covered;
            reached -= covered;
            if *left == 0 {
                return reached;
            }
        }
        Millis::MIN
    }

    /// Lowers the cutoff for each history to its newest snapshot, or to that of the history that
    /// continues it. A history without any snapshot has no cutoff.
    fn cutoffs(&self, cutoff: impl Fn(u64) -> Millis) -> Cutoffs {
        let histories = self.histories();
        let mut cutoffs = HashMap::new();
        for history in &histories {
            let keeper_id = history.continued_by.unwrap_or(history.id);
            let keeper = histories.iter().find(|other| other.id == keeper_id);
            if let Some(snapshot_time) = keeper.and_then(|keeper| keeper.snapshot_time) {
                cutoffs.insert(history.id, cutoff(keeper_id).min(snapshot_time));
            }
        }
        Cutoffs(cutoffs)
    }

    /// Returns the objects that [`Store::prune`] deletes.
    pub(crate) fn unneeded(&self, cutoff: impl Fn(u64) -> Millis) -> impl Iterator<Item = &Object> {
        let runs: HashMap<u64, Run> = self
            .objects()
            .map(|object| (object.run.id, object.run))
            .collect();
        let cutoffs = self.cutoffs(cutoff);
        let mut floors = self.floors_of_kept_moments(&runs, &cutoffs);
        keep_chains_whole(runs.into_values().collect(), &mut floors);
        self.keep_run_ends(&mut floors);

        self.objects()
            .chain(&self.incomplete)
            .filter(move |object| {
                let floor = floors.get(&object.run.id);
                let is_needed = floor.is_some_and(|floor| object.number >= *floor);
                object.ended < cutoffs.of(object) && !is_needed
            })
    }

    /// Keeps each run with a moment after the cutoff, from its last snapshot before the cutoff on.
    /// If it has no such snapshot, it is kept whole, and the search continues in its parent.
    fn floors_of_kept_moments(&self, runs: &HashMap<u64, Run>, cutoffs: &Cutoffs) -> Floors {
        let mut kept: HashSet<_> = self
            .objects()
            .filter(|object| object.ended >= cutoffs.of(object))
            .map(|object| object.run.id)
            .collect();
        kept.extend(self.runs_with_last_moments());
        let mut floors = Floors::new();
        for mut id in kept {
            let mut child_fork = u64::MAX;
            // The limit ends a circle of parents, which only forged names can have.
            for _ in 0..runs.len() {
                let Some(run) = runs.get(&id) else { break };
                let base = self.snapshots.iter().rfind(|snapshot| {
                    let is_on_chain = snapshot.run.id == id && snapshot.number < child_fork;
                    is_on_chain && snapshot.ended <= cutoffs.of(snapshot)
                });
                if let Some(base) = base {
                    let floor = floors.entry(id).or_insert(base.number);
                    *floor = base.number.min(*floor);
                    break;
                }
                floors.insert(id, 0);
                id = run.parent;
                child_fork = run.fork;
            }
        }
        floors
    }

    /// Returns the runs that have the last moment of a history that no other one continues. Such a
    /// run may end before the newest snapshot, if the process of that snapshot lagged.
    fn runs_with_last_moments(&self) -> Vec<u64> {
        let mut runs = Vec::new();
        for history in self.distinct_histories() {
            let objects = self
                .objects()
                .filter(|object| object.run.history == history.id);
            if let Some(goal) = Goal::newest_of(objects.clone()) {
                // The revision and the time of the goal may come from two objects of one run.
                let reaching = objects
                    .filter(|object| goal.is_reached_by(object) || object.ended == goal.time);
                runs.extend(reaching.map(|object| object.run.id));
            }
        }
        runs
    }

    /// Keeps each run that no other one has continued, from its last snapshot on. That does not
    /// keep the runs that fork from it, because they may never end.
    fn keep_run_ends(&self, floors: &mut Floors) {
        for end in self.run_ends() {
            let last = self
                .snapshots
                .iter()
                .rfind(|snapshot| snapshot.run.id == end.run.id);
            if let Some(snapshot) = last {
                floors.entry(end.run.id).or_insert(snapshot.number);
            }
        }
    }
}

/// Keeps the runs that fork from kept segments. Otherwise it would look as if a segment were lost.
fn keep_chains_whole(mut runs: Vec<Run>, floors: &mut Floors) {
    // A parent comes before its children.
    runs.sort_unstable_by_key(|run| run.fork);
    for run in runs {
        let parent_floor = floors.get(&run.parent);
        if parent_floor.is_some_and(|floor| *floor < run.fork) {
            floors.insert(run.id, 0);
        }
    }
}
