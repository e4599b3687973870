//! The histories of a backup, and which of them continues another.
//!
//! A history ends when the cluster is lost, restored or replaced. Its last moment may then be the
//! only copy of the data. So it is kept and offered for a restore, unless another history continues
//! it.
//!
//! A process that finds the last events of a history in the cluster stays in that history. Two
//! processes that begin at once on Quorate choose the same id. So one history continues another
//! only if two processes began at once, and followed the same cluster of etcd.
//!
//! A history can also have a *dead end*. One process is paused, a second one records more and ends,
//! the cluster is restored to an earlier moment, and the first one continues. The second one's last
//! moment is kept too.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::listing::Catalog;
use crate::names::{History, Millis, Object, UNRECORDED_MILLIS_MAX};

impl Catalog {
    /// Returns all histories with a complete object. The one that ends last comes last.
    pub fn histories(&self) -> Vec<History> {
        let mut by_id = BTreeMap::new();
        for object in self.objects() {
            by_id
                .entry(object.run.history)
                .or_insert_with(|| History::of(object))
                .add(object);
        }
        let mut histories: Vec<History> = by_id.values().copied().collect();
        histories.sort_by_key(|history| history.times[1]);
        for history in &mut histories {
            history.continued_by = by_id
                .values()
                .find(|other| self.continues(other, history))
                .map(|other| other.id);
        }
        histories
    }

    /// Returns the histories that no other one continues. The one that ends last comes last.
    pub fn distinct_histories(&self) -> Vec<History> {
        self.histories()
            .into_iter()
            .filter(|history| history.continued_by.is_none())
            .collect()
    }

    /// Returns the last segments of the dead ends of a history. Each has its own snapshot, which
    /// prunes keep.
    pub fn dead_ends(&self, history: &History) -> Vec<&Object> {
        let is_over = |end: &Object| {
            end.run.history == history.id && end.ended + UNRECORDED_MILLIS_MAX < history.times[1]
        };
        let has_snapshot = |end: &Object| {
            self.snapshots
                .iter()
                .any(|snapshot| snapshot.run.id == end.run.id)
        };
        self.run_ends()
            .into_iter()
            .filter(|end| is_over(end) && has_snapshot(end))
            .collect()
    }

    /// Whether the moments of a history need no snapshot of this dead end's run, except for those
    /// of the dead end itself.
    ///
    /// The run may also have the moments before a fork, until they are pruned.
    pub fn can_release(&self, history: &History, end: &Object) -> bool {
        let is_first_of_child =
            |segment: &Object| segment.run.parent == end.run.id && segment.begins_run();
        let has_later_snapshot = history.snapshot_time.is_some_and(|time| time > end.ended);
        has_later_snapshot && !self.segments.iter().any(is_first_of_child)
    }

    /// Returns the last segment of each run that no other run has continued, in the histories that
    /// no other one continues.
    pub(crate) fn run_ends(&self) -> Vec<&Object> {
        let distinct: HashSet<_> = self
            .distinct_histories()
            .iter()
            .map(|history| history.id)
            .collect();
        let forks: HashSet<_> = self
            .objects()
            .map(|object| (object.run.parent, object.run.fork))
            .collect();
        let ends: Vec<_> = self
            .segments
            .chunk_by(|one, other| one.run.id == other.run.id)
            .filter_map(<[_]>::last)
            .collect();
        let order = |end: &Object| (end.last, end.ended, end.run.id);
        // A run is overtaken if another one has seen its last revision at that time, and went on.
        let is_overtaken = |end: &Object| {
            let ahead = ends
                .iter()
                .filter(|other| other.run.history == end.run.history && order(other) > order(end));
            let ahead: HashSet<_> = ahead.map(|other| other.run.id).collect();
            self.segments.iter().any(|segment| {
                ahead.contains(&segment.run.id) && segment.has_seen(end.last, end.ended)
            })
        };
        let unforked = ends.iter().filter(|end| {
            distinct.contains(&end.run.history) && !forks.contains(&(end.run.id, end.number + 1))
        });
        unforked.copied().filter(|end| !is_overtaken(end)).collect()
    }

    /// Whether `later` followed the same cluster when `earlier` ended, and went further.
    ///
    /// The id of the cluster is no proof, because it depends only on the flags of its members.
    /// Other keys of encryption count as another cluster, because their secret may be lost.
    fn continues(&self, later: &History, earlier: &History) -> bool {
        let is_comparable = later.cluster == earlier.cluster
            && later.is_encrypted == earlier.is_encrypted
            && later.keys == earlier.keys;
        let was_running = later.times[0] <= earlier.times[1];
        let is_ahead = later.end() > earlier.end() && later.snapshot_time.is_some();
        let has_its_end = || {
            let [revision, time] = [earlier.revisions[1], earlier.times[1]];
            let is_near = |other: Millis| (other - time).abs() <= UNRECORDED_MILLIS_MAX;
            // A snapshot is often uploaded before the segment with the revisions that lead to it.
            let leads_to_snapshot = |segment: &Object| {
                is_near(later.times[1]) && is_near(segment.ended) && segment.last <= revision
            };
            self.segments_of(later)
                .any(|segment| segment.has_seen(revision, time) || leads_to_snapshot(segment))
        };
        is_comparable
            && was_running
            && is_ahead
            && has_its_end()
            && !self.have_other_events(later, earlier)
    }

    /// Whether two segments with the same revisions differ in their events.
    fn have_other_events(&self, one: &History, other: &History) -> bool {
        let digests: HashMap<_, _> = self
            .segments_of(one)
            .map(|segment| ((segment.first, segment.last), segment.digest))
            .collect();
        self.segments_of(other).any(|segment| {
            digests
                .get(&(segment.first, segment.last))
                .is_some_and(|digest| *digest != segment.digest)
        })
    }

    fn segments_of(&self, history: &History) -> impl Iterator<Item = &Object> {
        self.segments
            .iter()
            .filter(|segment| segment.run.history == history.id)
    }
}

impl Object {
    /// Whether this segment shows that its cluster had a revision at about that time.
    fn has_seen(&self, revision: i64, time: Millis) -> bool {
        let times = self.began - UNRECORDED_MILLIS_MAX..=self.ended + UNRECORDED_MILLIS_MAX;
        (self.first - 1..=self.last).contains(&revision) && times.contains(&time)
    }
}
