//! Deletes the objects that no kept moment needs.
//!
//! The rule uses only numbers, and no chains. So an object that a listing has missed keeps more, never less.

use std::collections::{HashMap, HashSet};

use futures_util::{StreamExt, TryStreamExt, stream};

use crate::{
    catalog::Catalog,
    error::Result,
    object::{Millis, Object, Run},
    store::Store,
};

const DELETES_AT_A_TIME: usize = 16;

impl Store {
    /// Keeps all moments from `cutoff` on, and the newest snapshot with its chain. Returns the number of deleted objects.
    pub async fn prune(&self, catalog: &Catalog, cutoff: Millis) -> Result<usize> {
        let (snapshots, segments): (Vec<Object>, Vec<Object>) = catalog.unneeded(cutoff).partition(|object| object.is_snapshot);
        let count = snapshots.len() + segments.len();
        // Snapshots go first. If the process is killed then, no chain with a missing segment remains.
        for objects in [snapshots, segments] {
            let deletes = stream::iter(objects).map(|object| async move { self.delete(&object).await });
            deletes.buffer_unordered(DELETES_AT_A_TIME).try_collect::<()>().await?;
        }
        Ok(count)
    }
}

impl Catalog {
    pub(crate) fn unneeded(&self, cutoff: Millis) -> impl Iterator<Item = &Object> {
        let runs: HashMap<u64, Run> = self.objects().map(|object| (object.run.id, object.run)).collect();
        let newest = self.snapshots.last().map_or(Millis::MIN, |snapshot| snapshot.ended);
        let cutoff = cutoff.min(newest);
        let kept: HashSet<_> = self.objects().filter(|object| object.ended >= cutoff).map(|object| object.run.id).collect();
        // For each run, the number from which its objects are needed.
        let mut floors: HashMap<u64, u64> = HashMap::new();
        for id in kept {
            let (mut run, mut below) = (runs.get(&id), u64::MAX);
            // The limit ends a circle of parents, which only forged names can have.
            for _ in 0..runs.len() {
                let Some(Run { id, parent, fork, .. }) = run else { break };
                let is_base = |snapshot: &&Object| snapshot.run.id == *id && snapshot.ended <= cutoff && snapshot.number < below;
                let base = self.snapshots.iter().rfind(is_base).map(|snapshot| snapshot.number);
                let floor = floors.entry(*id).or_insert(u64::MAX);
                *floor = base.unwrap_or(0).min(*floor);
                (run, below) = (runs.get(parent).filter(|_| base.is_none()), *fork);
            }
        }
        // A chain that is kept stays whole. Otherwise it would look as if a segment were lost.
        let mut runs: Vec<_> = runs.into_values().collect();
        runs.sort_unstable_by_key(|run| run.fork);
        for run in runs {
            if floors.get(&run.parent).is_some_and(|floor| *floor < run.fork) {
                floors.insert(run.id, 0);
            }
        }
        let needed = move |object: &Object| floors.get(&object.run.id).is_some_and(|floor| object.number >= *floor);
        self.objects().chain(&self.incomplete).filter(move |object| object.ended < cutoff && !needed(object))
    }
}
