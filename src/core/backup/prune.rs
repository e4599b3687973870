//! Deletes the objects that no kept moment needs.
//!
//! The rule uses only numbers, and no chains. So an object that a listing has missed keeps more,
//! never less.

use std::collections::{HashMap, HashSet};

use futures_util::{StreamExt, TryStreamExt, stream};

use crate::{
    catalog::Catalog,
    error::Result,
    history::History,
    object::{Millis, Object, Run},
    store::Store,
};

const DELETES_AT_A_TIME: usize = 16;

impl Store {
    /// Keeps all moments from `cutoff` on, and the last moment of each history that no other one
    /// continues. Returns the number of deleted objects.
    pub async fn prune(&self, catalog: &Catalog, cutoff: Millis) -> Result<usize> {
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
    /// Lowers the cutoff for each history to its newest snapshot, or to that of the history that
    /// continues it. A history without any snapshot has no cutoff.
    fn cutoffs(&self, cutoff: Millis) -> HashMap<u64, Millis> {
        let histories = self.histories();
        let snapshot_time = |id| {
            histories
                .iter()
                .find(|history| history.id == id)?
                .snapshot_time
        };
        let lowered = |history: &History| {
            Some((
                history.id,
                cutoff.min(snapshot_time(history.continued_by.unwrap_or(history.id))?),
            ))
        };
        histories.iter().filter_map(lowered).collect()
    }

    pub(crate) fn unneeded(&self, cutoff: Millis) -> impl Iterator<Item = &Object> {
        let runs: HashMap<u64, Run> = self
            .objects()
            .map(|object| (object.run.id, object.run))
            .collect();
        let cutoffs = self.cutoffs(cutoff);
        let cutoff = move |object: &Object| {
            cutoffs
                .get(&object.run.history)
                .copied()
                .unwrap_or(Millis::MIN)
        };
        let kept: HashSet<_> = self
            .objects()
            .filter(|object| object.ended >= cutoff(object))
            .map(|object| object.run.id)
            .collect();
        // For each run, the number from which its objects are needed.
        let mut floors: HashMap<u64, u64> = HashMap::new();
        for id in kept {
            let mut run = runs.get(&id);
            let mut below = u64::MAX;
            // The limit ends a circle of parents, which only forged names can have.
            for _ in 0..runs.len() {
                let Some(Run {
                    id, parent, fork, ..
                }) = run
                else {
                    break;
                };
                let is_base = |snapshot: &&Object| {
                    snapshot.run.id == *id
                        && snapshot.ended <= cutoff(snapshot)
                        && snapshot.number < below
                };
                let base = self
                    .snapshots
                    .iter()
                    .rfind(is_base)
                    .map(|snapshot| snapshot.number);
                let floor = floors.entry(*id).or_insert(u64::MAX);
                *floor = base.unwrap_or(0).min(*floor);
                run = runs.get(parent).filter(|_| base.is_none());
                below = *fork;
            }
        }
        // A chain that is kept stays whole. Otherwise it would look as if a segment were lost.
        let mut runs: Vec<_> = runs.into_values().collect();
        runs.sort_unstable_by_key(|run| run.fork);
        for run in runs {
            if floors
                .get(&run.parent)
                .is_some_and(|floor| *floor < run.fork)
            {
                floors.insert(run.id, 0);
            }
        }
        // A dead end keeps its own snapshot. It does not keep the runs that fork from it, because
        // they may never end.
        for end in self.run_ends() {
            if let Some(snapshot) = self
                .snapshots
                .iter()
                .rfind(|snapshot| snapshot.run.id == end.run.id)
            {
                floors.entry(end.run.id).or_insert(snapshot.number);
            }
        }
        let needed = move |object: &Object| {
            floors
                .get(&object.run.id)
                .is_some_and(|floor| object.number >= *floor)
        };
        self.objects()
            .chain(&self.incomplete)
            .filter(move |object| object.ended < cutoff(object) && !needed(object))
    }
}
