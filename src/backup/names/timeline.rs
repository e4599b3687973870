//! The summary of a timeline: of the runs that have followed one cluster, one after the other.

use std::fmt;

use super::object::{CLOCK_SKEW_MILLIS_MAX, Millis, Object, format_time};

/// The bits of an id below its ordinal.
const ORDINAL_SHIFT: u32 = 48;
/// The bits of an id below the part that stands for the origin of its cluster.
const DIGEST_BITS: u32 = 32;

/// Returns the place of a timeline in the order in which they were begun, given its id.
pub(crate) fn ordinal(id: u64) -> u16 {
    (id >> ORDINAL_SHIFT) as u16
}

/// What the names of its objects reveal about a timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeline {
    /// Its upper 16 bits are an ordinal, which orders timelines even if a clock was wrong. The next
    /// 16 bits are from the origin of its cluster.
    pub id: u64,
    pub cluster: u64,
    pub is_encrypted: bool,
    /// The fingerprint of its keys of encryption.
    pub(crate) keys: u32,
    /// The lowest and the highest revision at which an object ends.
    pub revisions: [i64; 2],
    /// The earliest and the latest time at which an object ends.
    pub times: [Millis; 2],
    /// The time of the newest snapshot, if there is one.
    pub snapshot_time: Option<Millis>,
    /// The id of a timeline that has all its changes.
    pub continued_by: Option<u64>,
}

impl Timeline {
    /// Returns the id of a timeline that follows the one with the highest id so far. `origin` is
    /// the random id of its cluster, or 0.
    pub(crate) fn id_after(highest: Option<u64>, origin: u64, digest: u32) -> u64 {
        let next = highest.map_or(0, ordinal).saturating_add(1);
        let origin = u64::from(origin as u16);
        u64::from(next) << ORDINAL_SHIFT | origin << DIGEST_BITS | u64::from(digest)
    }

    /// Returns the part of the id that stands for the origin of the cluster.
    pub(crate) fn origin(&self) -> u16 {
        (self.id >> DIGEST_BITS) as u16
    }

    /// Returns the timeline that was begun last. `None` if another one seems to end later: either
    /// that was continued afterwards, or a clock was behind. An end in the future does not count if
    /// the revisions show that the last timeline has followed it.
    pub(crate) fn newest(all: &[Self], now: Millis) -> Option<&Self> {
        let newest = all.iter().max_by_key(|it| (ordinal(it.id), it.times[1]))?;
        let is_in_future = |timeline: &Self| timeline.times[1] > now + CLOCK_SKEW_MILLIS_MAX;
        let has_ended_before = |other: &Self| {
            let is_followed =
                other.cluster == newest.cluster && other.revisions[1] <= newest.revisions[1];
            let clock_was_ahead = is_in_future(other) && !is_in_future(newest);
            other.times[1] <= newest.times[1] || (clock_was_ahead && is_followed)
        };
        all.iter().all(has_ended_before).then_some(newest)
    }

    /// Begins the summary with the ids of any of its objects.
    pub(crate) fn of(object: &Object) -> Self {
        Self {
            id: object.run.timeline,
            cluster: object.run.cluster,
            is_encrypted: object.is_encrypted,
            keys: object.run.keys,
            revisions: [object.last; 2],
            times: [object.ended; 2],
            snapshot_time: None,
            continued_by: None,
        }
    }

    /// Extends the revisions and times by those of an object.
    pub(crate) fn add(&mut self, object: &Object) {
        self.revisions = [
            self.revisions[0].min(object.last),
            self.revisions[1].max(object.last),
        ];
        self.times = [
            self.times[0].min(object.ended),
            self.times[1].max(object.ended),
        ];
        if object.is_snapshot {
            self.snapshot_time = self.snapshot_time.max(Some(object.ended));
        }
    }

    /// Orders timelines by how far they reach. No two have the same result.
    pub(crate) fn end(&self) -> (i64, Millis, u64) {
        (self.revisions[1], self.times[1], self.id)
    }
}

/// One line that helps an operator to choose among timelines.
impl fmt::Display for Timeline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [from, to] = self.times.map(format_time);
        write!(
            f,
            "{:x}: cluster {:x}, from {from} to {to}, last revision {}",
            self.id, self.cluster, self.revisions[1]
        )?;
        f.write_str(if self.is_encrypted {
            ", encrypted"
        } else {
            ", not encrypted"
        })?;
        if self.snapshot_time.is_none() {
            f.write_str(", without a snapshot")?;
        }
        Ok(())
    }
}
