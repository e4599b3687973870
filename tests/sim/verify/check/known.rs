//! What clients knew at a given time: the revisions they had seen and the compactions they
//! had requested.

use super::super::history::{Call, History, Moment, Outcome};

/// Where a revision was seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Witness {
    /// In the response to the operation with this index.
    Operation(usize),
    /// In the watch stream with this index.
    Stream(usize),
}

/// The time at which a new highest revision was seen.
#[derive(Clone, Copy, Debug)]
struct Observation {
    at: Moment,
    revision: i64,
    witness: Witness,
}

/// The highest revision that headers and events had shown, over time.
#[derive(Debug)]
pub struct ObservedRevisions {
    /// Ordered by time. The revision rises from each element to the next.
    seen: Vec<Observation>,
}

impl ObservedRevisions {
    pub fn of(history: &History) -> Self {
        let mut all = Vec::new();
        for (index, operation) in history.operations.iter().enumerate() {
            if let Some(revision) = operation.header_revision() {
                all.push(Observation {
                    at: operation.ended,
                    revision,
                    witness: Witness::Operation(index),
                });
            }
        }
        for (index, stream) in history.streams.iter().enumerate() {
            for (at, response) in &stream.responses {
                let events = response
                    .events
                    .iter()
                    .filter_map(|event| event.kv.as_ref())
                    .map(|kv| kv.mod_revision);
                let revision = events
                    .chain(response.header.map(|header| header.revision))
                    .max()
                    .unwrap_or(0);
                all.push(Observation {
                    at: *at,
                    revision,
                    witness: Witness::Stream(index),
                });
            }
        }
        all.sort_by_key(|seen| seen.at);
        let mut seen: Vec<Observation> = Vec::new();
        for next in all {
            if seen.last().is_none_or(|last| last.revision < next.revision) {
                seen.push(next);
            }
        }
        Self { seen }
    }

    /// Returns the highest revision that any client had seen before `moment`, and where.
    pub fn before(&self, moment: Moment) -> Option<(i64, Witness)> {
        let at = self.seen.partition_point(|seen| seen.at < moment);
        Some(&self.seen[..at])
            .and_then(|seen| seen.last())
            .map(|seen| (seen.revision, seen.witness))
    }

    /// Returns the highest revision that any client had seen before `moment`. It is at least 1, the
    /// revision of an empty store.
    pub fn floor(&self, moment: Moment) -> i64 {
        self.before(moment)
            .map_or(1, |(revision, _)| revision.max(1))
    }

    /// Returns when this revision or a higher one was first seen.
    pub(crate) fn first_seen(&self, revision: i64) -> Option<Moment> {
        let at = self.seen.partition_point(|seen| seen.revision < revision);
        self.seen.get(at).map(|seen| seen.at)
    }
}

/// Compactions that clients requested, over time.
#[derive(Debug, Default)]
pub(crate) struct Compactions {
    /// Time of the request and the highest revision requested until then. Both rise.
    requested: Vec<(Moment, i64)>,
    /// Time of the response, revision, and index of the operation. Time and revision rise.
    confirmed: Vec<(Moment, i64, usize)>,
}

impl Compactions {
    pub(crate) fn of(history: &History) -> Self {
        let mut requested = Vec::new();
        let mut confirmed = Vec::new();
        for (index, operation) in history.operations.iter().enumerate() {
            let Call::Compact(request) = &operation.call else {
                continue;
            };
            match operation.outcome {
                Outcome::Answered(_) => {
                    requested.push((operation.begun, request.revision));
                    confirmed.push((operation.ended, request.revision, index));
                }
                Outcome::Unknown(_) => requested.push((operation.begun, request.revision)),
                Outcome::Refused(_) | Outcome::Failed(_) => {}
            }
        }
        requested.sort_unstable();
        confirmed.sort_unstable();
        let mut highest = i64::MIN;
        requested.retain(|(_, revision)| rises(&mut highest, *revision));
        highest = i64::MIN;
        confirmed.retain(|(_, revision, _)| rises(&mut highest, *revision));
        Self {
            requested,
            confirmed,
        }
    }

    /// Returns the highest compact revision that is possible at `moment`.
    pub(crate) fn possible(&self, moment: Moment) -> Option<i64> {
        let at = self
            .requested
            .partition_point(|(begun, _)| *begun <= moment);
        self.requested[..at].last().map(|(_, revision)| *revision)
    }

    /// Returns the compact revision that was confirmed before `moment`, and by which operation.
    pub(crate) fn certain(&self, moment: Moment) -> Option<(i64, usize)> {
        let at = self
            .confirmed
            .partition_point(|(ended, _, _)| *ended < moment);
        self.confirmed[..at]
            .last()
            .map(|(_, revision, index)| (*revision, *index))
    }
}

fn rises(highest: &mut i64, revision: i64) -> bool {
    let before = *highest;
    *highest = before.max(revision);
    before < revision
}
