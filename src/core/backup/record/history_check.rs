//! Checks that a new connection leads to the cluster that was recorded so far.
//!
//! A restored cluster can have the ids of the old one, and repeats its revisions. So each
//! connection begins by reading the recent revisions again. If they differ or are compacted, a new
//! history begins.

use quorate_client::{
    Connection,
    revision_watch::{RevisionWatch, Update},
};

use super::{
    end::{End, in_time},
    polls::Polled,
    recorder::Recorder,
};
use crate::{
    contents::{EventDigest, PublicKeys},
    names::CLOCK_SKEW_MILLIS_MAX,
};

/// Reads the recent revisions again, and compares them with their segments. Returns the watch after
/// them.
pub(super) async fn check_history(
    connection: &Connection,
    recorder: &Recorder,
    first: &Polled,
    keys: &PublicKeys,
) -> Result<RevisionWatch, End> {
    check_first_poll(recorder, first).map_err(End::History)?;
    let last = recorder.place().last;
    let recent: Vec<_> = recorder
        .recent()
        .filter(|segment| segment.first >= first.poll.compact_revision)
        .collect();
    let Some(oldest) = recent.first() else {
        return Err(nothing_to_compare(last));
    };

    let mut watch = in_time(RevisionWatch::open(connection, oldest.first)).await?;
    let mut digests = vec![EventDigest::default(); recent.len()];
    let mut has_events = false;
    while let Some(update) = watch.next_up_to(last).await? {
        match update {
            Update::Event(revision, event) => {
                let at = recent.partition_point(|segment| segment.last < revision);
                if let Some(digest) = digests.get_mut(at) {
                    digest.add(&event);
                }
                has_events = true;
            }
            Update::Compacted => return Err(End::compacted(last)),
            Update::Complete(revision) | Update::Progress(revision) => {
                if revision >= last {
                    break;
                }
            }
        }
    }

    for (segment, digest) in recent.iter().zip(digests) {
        if digest.finish(keys) != segment.digest {
            return Err(End::History(format!(
                "the cluster has other events up to revision {last}, or --recipient has changed"
            )));
        }
    }
    // A restore that raises the revision makes one without events. Two different restores can make
    // the same one.
    if !has_events {
        return Err(nothing_to_compare(last));
    }
    Ok(watch)
}

/// Returns the reason if the first poll alone shows that the history has ended.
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

fn nothing_to_compare(last: i64) -> End {
    End::History(format!(
        "the cluster has no events left to compare with revision {last} of the backup"
    ))
}
