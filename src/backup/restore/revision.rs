//! The first revision of a restored cluster.

use crate::names::{Millis, now};

/// What etcd 3.7's guide to disaster recovery adds to a revision. It covers a week of 1,500 writes
/// a second.
const REVISION_MARGIN: i64 = 1_000_000_000;

/// The clock of [`revision_above`] begins on 1 January 2026, and has 100 ticks in a millisecond.
const REVISION_EPOCH: Millis = 1_767_225_600_000;

const REVISIONS_PER_MILLI: i64 = 100;

/// Chooses the first revision of a restored cluster, whose clients have seen at least the revision
/// `seen`.
///
/// They may have seen many more, also those of an earlier restore. So it is the reading of a clock
/// that runs faster than any cluster's revision. That has at most 14 digits until 2057: lua-cjson
/// 2.1 rounds longer numbers in requests.
pub fn revision_above(seen: i64) -> i64 {
    let clock = (now() - REVISION_EPOCH) * REVISIONS_PER_MILLI;
    if clock > seen {
        clock
    } else {
        seen.saturating_add(REVISION_MARGIN)
    }
}
