//! Divides a backup into the stretches that can be restored, and the gaps between them.

use std::collections::HashMap;

use super::listing::Catalog;
use crate::names::{Millis, Object, UNRECORDED_MILLIS_MAX};

/// A row of `backup list`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stretch {
    pub kind: StretchKind,
    pub cluster: u64,
    pub timeline: u64,
    pub is_encrypted: bool,
    /// The revisions and times at both ends. For a gap, those of its neighbours.
    pub revisions: [i64; 2],
    pub times: [Millis; 2],
    pub snapshots: usize,
    pub segments: usize,
    pub bytes: u64,
}

/// What can be restored between the ends of a stretch.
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

/// For a run and a number, the segments with that number that continue the run: its own, and the
/// first ones of forks.
type Successors<'a> = HashMap<(u64, u64), Vec<&'a Object>>;

/// A segment on a chain.
struct Link<'a> {
    segment: &'a Object,
    /// The earliest time that it can restore.
    from: Millis,
}

impl Catalog {
    /// Returns the stretches that can be restored and those between them, oldest first.
    pub fn stretches(&self) -> Vec<Stretch> {
        let mut successors = self.successors();
        let mut unvisited = self.snapshots.clone();
        let mut stretches = Vec::new();
        while !unvisited.is_empty() {
            let snapshot = unvisited.remove(0);
            stretches.extend(gap_before(&snapshot, &stretches));
            let links = self.take_chains(&snapshot, &mut successors);
            add_stretches(&snapshot, links, &mut unvisited, &mut stretches);
        }
        if let Some(newest) = self.objects().max_by_key(|object| object.ended) {
            stretches.extend(gap_before(newest, &stretches));
        }
        stretches
    }

    fn successors(&self) -> Successors<'_> {
        let mut successors = Successors::new();
        for copies in self
            .segments
            .chunk_by(|one, other| one.position() == other.position())
        {
            let segment = &copies[0];
            successors
                .entry((segment.preceding_run(), segment.number))
                .or_default()
                .push(segment);
        }
        successors
    }

    /// Removes the segments of all chains of a snapshot from `successors`, and returns them in the
    /// order of their times.
    fn take_chains<'a>(
        &'a self,
        snapshot: &Object,
        successors: &mut Successors<'a>,
    ) -> Vec<Link<'a>> {
        let Some(first) = self.segment(snapshot.run.id, snapshot.number) else {
            return Vec::new();
        };
        // Each segment waits with the time that its chain has reached before it.
        let mut waiting = vec![(snapshot.ended, first)];
        let mut links = Vec::new();
        while let Some((reached, segment)) = waiting.pop() {
            let follows_pause = segment.began - reached > UNRECORDED_MILLIS_MAX;
            let from = if follows_pause {
                segment.began
            } else {
                reached
            };
            links.push(Link { segment, from });
            let next = successors.remove(&(segment.run.id, segment.number + 1));
            for successor in next.unwrap_or_default() {
                waiting.push((reached.max(segment.ended), successor));
            }
        }
        links.sort_by_key(|link| link.from);
        links
    }
}

/// Returns the gap between the latest stretch and an object, if that object ends later.
fn gap_before(next: &Object, stretches: &[Stretch]) -> Option<Stretch> {
    let latest = stretches.iter().max_by_key(|stretch| stretch.times[1])?;
    if latest.times[1] >= next.ended {
        return None;
    }
    Some(Stretch {
        kind: StretchKind::Gap,
        revisions: [latest.revisions[1], next.last],
        times: [latest.times[1], next.ended],
        ..Stretch::default()
    })
}

/// Adds the stretches of a snapshot's chains, and removes the other snapshots on them from
/// `unvisited`.
fn add_stretches(
    snapshot: &Object,
    links: Vec<Link<'_>>,
    unvisited: &mut Vec<Object>,
    stretches: &mut Vec<Stretch>,
) {
    let empty_at = |revision, time| Stretch {
        cluster: snapshot.run.cluster,
        timeline: snapshot.run.timeline,
        is_encrypted: snapshot.is_encrypted,
        revisions: [revision; 2],
        times: [time; 2],
        ..Stretch::default()
    };
    let mut open = Stretch {
        snapshots: 1,
        bytes: snapshot.bytes,
        ..empty_at(snapshot.last, snapshot.ended)
    };
    // The snapshots on these chains whose revision or time is not reached yet.
    let mut passed = Vec::new();
    for Link { segment, from } in links {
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
                    ..empty_at(0, 0)
                },
            ]);
            open = empty_at(revision, time);
        }
        open.revisions[1] = revision;
        open.times[1] = time;
        open.segments += 1;
        open.bytes += segment.bytes;
        passed.extend(unvisited.extract_if(.., |other| other.position() == segment.position()));
        for other in passed.extract_if(.., |other| other.last <= revision && other.ended <= time) {
            open.snapshots += 1;
            open.bytes += other.bytes;
        }
    }
    stretches.push(open);
    // These lie beyond the end of the chain.
    unvisited.extend(passed);
    unvisited.sort_by_key(|snapshot| snapshot.ended);
}
