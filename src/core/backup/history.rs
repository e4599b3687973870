//! The histories of a backup, and which of them continues another.
//!
//! A history ends when the cluster is lost, restored or replaced. Its last moment may then be the only
//! copy of the data. So it is kept and offered for a restore, unless another history continues it.
//!
//! A process that finds the last events of a history in the cluster stays in that history. So one
//! history continues another only if two processes began at once, and followed the same cluster.

use std::{
    collections::{BTreeMap, HashMap},
    fmt,
};

use crate::{
    catalog::{Catalog, UNRECORDED_MILLIS_MAX},
    object::{Millis, Object, format_time},
};

/// What the names of its objects reveal about a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct History {
    pub id: u64,
    pub cluster: u64,
    pub is_encrypted: bool,
    /// The lowest and the highest revision at which an object ends.
    pub revisions: [i64; 2],
    /// The earliest and the latest time at which an object ends.
    pub times: [Millis; 2],
    /// The time of the newest snapshot, if there is one.
    pub snapshot_time: Option<Millis>,
    /// The id of a history that has all its changes.
    pub continued_by: Option<u64>,
}

impl Catalog {
    /// Returns all histories with a complete object. The one that ends last comes last.
    pub fn histories(&self) -> Vec<History> {
        let mut by_id = BTreeMap::new();
        for object in self.objects() {
            by_id.entry(object.run.history).or_insert_with(|| History::of(object)).add(object);
        }
        let mut histories: Vec<History> = by_id.values().copied().collect();
        histories.sort_by_key(|history| history.times[1]);
        for history in &mut histories {
            history.continued_by = by_id.values().find(|other| self.continues(other, history)).map(|other| other.id);
        }
        histories
    }

    /// Returns the histories that no other one continues. The one that ends last comes last.
    pub fn distinct_histories(&self) -> Vec<History> {
        self.histories().into_iter().filter(|history| history.continued_by.is_none()).collect()
    }

    /// Whether `later` followed the same cluster when `earlier` ended, and went further.
    ///
    /// The id of the cluster is no proof, because it depends only on the flags of its members.
    fn continues(&self, later: &History, earlier: &History) -> bool {
        let is_comparable = later.cluster == earlier.cluster && later.is_encrypted == earlier.is_encrypted;
        let was_running = later.times[0] <= earlier.times[1];
        let is_ahead = later.end() > earlier.end() && later.snapshot_time.is_some();
        is_comparable && was_running && is_ahead && self.has_end_of(later, earlier) && !self.have_other_events(later, earlier)
    }

    /// Whether `later` saw the last revision of `earlier` at the time at which that ended.
    fn has_end_of(&self, later: &History, earlier: &History) -> bool {
        self.segments_of(later).any(|segment| {
            let revisions = segment.first - 1..=segment.last;
            let times = segment.began - UNRECORDED_MILLIS_MAX..=segment.ended + UNRECORDED_MILLIS_MAX;
            revisions.contains(&earlier.revisions[1]) && times.contains(&earlier.times[1])
        })
    }

    /// Whether two segments with the same revisions differ in their events or their keys of encryption.
    fn have_other_events(&self, one: &History, other: &History) -> bool {
        let digests: HashMap<_, _> = self.segments_of(one).map(|it| ((it.first, it.last), it.digest)).collect();
        self.segments_of(other).any(|it| digests.get(&(it.first, it.last)).is_some_and(|digest| *digest != it.digest))
    }

    fn segments_of(&self, history: &History) -> impl Iterator<Item = &Object> {
        self.segments.iter().filter(|segment| segment.run.history == history.id)
    }
}

impl History {
    fn of(object: &Object) -> Self {
        Self {
            id: object.run.history,
            cluster: object.run.cluster,
            is_encrypted: object.is_encrypted,
            revisions: [object.last; 2],
            times: [object.ended; 2],
            snapshot_time: None,
            continued_by: None,
        }
    }

    fn add(&mut self, object: &Object) {
        self.revisions = [self.revisions[0].min(object.last), self.revisions[1].max(object.last)];
        self.times = [self.times[0].min(object.ended), self.times[1].max(object.ended)];
        if object.is_snapshot {
            self.snapshot_time = self.snapshot_time.max(Some(object.ended));
        }
    }

    /// Orders histories by how far they reach. No two have the same result.
    fn end(&self) -> (i64, Millis, u64) {
        (self.revisions[1], self.times[1], self.id)
    }
}

/// One line that helps an operator to choose among histories.
impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [from, to] = self.times.map(format_time);
        write!(f, "{:x}: cluster {:x}, from {from} to {to}, last revision {}", self.id, self.cluster, self.revisions[1])?;
        f.write_str(if self.is_encrypted { ", encrypted" } else { ", not encrypted" })?;
        f.write_str(if self.snapshot_time.is_some() { "" } else { ", without a snapshot" })
    }
}
