//! Checks that a new connection leads to the cluster that was recorded so far.
//!
//! A restored cluster can have the ids of the old one, and repeats its revisions. So each
//! connection begins by reading the recent revisions again. If they differ, a new timeline begins.
//!
//! A quiet cluster may have compacted them all. A compaction keeps the events of its own revision,
//! though. So the name of each segment also has a *witness*: a digest of the events of its last
//! revision, and of the random id that a cluster of Quorate gets when it is founded or restored.

use std::time::Duration;

use quorate_client::{
    Connection,
    revision_watch::{RevisionWatch, Update},
};

use super::{
    end::{End, in_time},
    polls::Polled,
    recorder::{RECENT_REVISIONS, Recorder},
};
use crate::{
    contents::{EventDigest, PublicKeys},
    names::CLOCK_SKEW_MILLIS_MAX,
};

/// A connection whose cluster has the recorded timeline.
pub(super) struct Checked {
    /// The watch after the last recorded revision.
    pub watch: RevisionWatch,
    /// Whether only a few events show this, which another cluster might have too.
    pub is_in_doubt: bool,
}

/// Reads the recent revisions again, and compares them with their segments. `origin` is the random
/// id of the cluster, or 0 if it has none. `event_wait` is the time for a reply on a busy link.
pub(super) async fn check_timeline(
    connection: &Connection,
    recorder: &Recorder,
    first: &Polled,
    origin: u64,
    keys: &PublicKeys,
    event_wait: Duration,
) -> Result<Checked, End> {
    check_first_poll(recorder, first).map_err(End::Timeline)?;
    if recorder.place().run.keys != keys.fingerprint() {
        return Err(End::Timeline("--recipient has changed".into()));
    }
    let last = recorder.place().last;
    let recent: Vec<_> = recorder
        .recent()
        .filter(|segment| segment.first >= first.poll.compact_revision)
        .collect();
    if first.poll.compact_revision > last {
        return Err(End::Compacted(last));
    }

    let start = recent.first().map_or(last, |oldest| oldest.first);
    let mut watch = in_time(RevisionWatch::open(connection, start)).await?;
    let mut last_digest = EventDigest::default();
    let mut digests = vec![EventDigest::default(); recent.len()];
    let mut has_events = false;
    while let Some(update) = watch.next_up_to(last, event_wait).await? {
        match update {
            Update::Event(revision, event) => {
                let at = recent.partition_point(|segment| segment.last < revision);
                if let Some(digest) = digests.get_mut(at) {
                    digest.add(&event);
                }
                if revision == last {
                    last_digest.add(&event);
                }
                has_events = true;
            }
            Update::Compacted => return Err(End::Compacted(last)),
            Update::Complete(revision) | Update::Progress(revision) => {
                if revision >= last {
                    break;
                }
            }
        }
    }

    for (segment, digest) in recent.iter().zip(digests) {
        if digest.finish(keys) != segment.digest {
            return Err(End::Timeline(format!(
                "the cluster has other events up to revision {last}"
            )));
        }
    }
    // Two clusters can have the same last events. Only an origin tells them apart.
    if origin == 0 && has_events && !recent.is_empty() {
        // The first change of a cluster has revision 2.
        let is_in_doubt = start > (last - RECENT_REVISIONS + 1).max(2);
        return Ok(Checked { watch, is_in_doubt });
    }

    if last_digest.witness(origin, keys) != recorder.place().witness {
        return Err(End::Timeline(format!(
            "the cluster was restored or installed anew, or has no events left that confirm \
             revision {last} of the backup"
        )));
    }
    Ok(Checked {
        watch,
        is_in_doubt: origin == 0,
    })
}

/// Returns the reason if the first poll alone shows that the timeline has ended.
fn check_first_poll(recorder: &Recorder, first: &Polled) -> Result<(), String> {
    let recorded = recorder.place();
    if first.cluster != recorder.cluster() {
        return Err(format!(
            "cluster {:x} has replaced {:x}",
            first.cluster,
            recorder.cluster()
        ));
    }
    if first.poll.revision < recorded.last {
        return Err(format!(
            "the revision has fallen from {} to {}",
            recorded.last, first.poll.revision
        ));
    }
    if first.time + CLOCK_SKEW_MILLIS_MAX < recorded.ended {
        return Err("the clock was set back".into());
    }
    Ok(())
}
