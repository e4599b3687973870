//! Compares the histories of two processes.
//!
//! etcd and version 0.1.0 report only a part of theirs. What a history lacks proves nothing.

use std::cmp::Ordering;

use quorate_proto::peer::{Ancestor, ClusterAnswer};
use quorate_raft::find_fork;
use quorate_state::membership::inherited_origin;

use crate::directories::CLUSTER;

/// A recovery by version 0.1.0 names no ancestor. It raises the revision by twice this amount.
const UNNAMED_RECOVERY_RAISE_MIN: i64 = 500_000_000;

/// How the own history relates to that of another process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Same,
    /// The other log is newer, as an election would rank it.
    Behind,
    Ahead,
    /// One of the two has no data, and waits to join.
    Empty,
    /// They are of one cluster, but have different entries from this index on.
    Diverged(u64),
    /// A recovery or a restore has replaced the own cluster.
    Replaced,
    /// The own cluster has replaced the other.
    Replaces,
    /// It is another cluster, or one of the two has lost its data and begun again.
    Foreign,
}

impl Verdict {
    /// Whether the two may exchange Raft messages.
    pub fn is_one_history(self) -> bool {
        matches!(self, Self::Same | Self::Behind | Self::Ahead)
    }

    /// Returns why the two must have no link, if they must not.
    pub(crate) fn refusal(self) -> Option<String> {
        Some(match self {
            Self::Same | Self::Behind | Self::Ahead | Self::Empty => return None,
            Self::Diverged(index) => format!("it has another history from entry {index} on"),
            Self::Replaced => "the cluster of this member was replaced".into(),
            Self::Replaces => "its cluster was replaced".into(),
            Self::Foreign => "its data belongs to another cluster that was created with the same \
                              flags, or one of the two members has lost its data"
                .into(),
        })
    }
}

/// Compares the own history with that of another process. The time between the two does not matter.
pub fn compare(own: &ClusterAnswer, other: &ClusterAnswer) -> Verdict {
    if own.cluster_id == 0 || other.cluster_id == 0 {
        return Verdict::Empty;
    }
    if replaces(other, own) {
        return Verdict::Replaced;
    }
    if replaces(own, other) {
        return Verdict::Replaces;
    }
    if is_foreign(own, other) {
        return Verdict::Foreign;
    }
    if !other.successor.is_empty() {
        return Verdict::Replaced;
    }
    let logs = own.log.as_ref().zip(other.log.as_ref());
    if let Some(index) = logs.and_then(|(own, other)| find_fork(own, other)) {
        return Verdict::Diverged(index);
    }
    match (own.last_term, own.last_index).cmp(&(other.last_term, other.last_index)) {
        Ordering::Less => Verdict::Behind,
        Ordering::Equal => Verdict::Same,
        Ordering::Greater => Verdict::Ahead,
    }
}

/// Whether two foreign histories claim to be the same store: they have the same flags, or come from
/// the same data.
pub fn are_related(one: &ClusterAnswer, other: &ClusterAnswer) -> bool {
    one.cluster_id == other.cluster_id
        || has_same_origin(one, other)
        || is_restored_from(one, other)
        || is_restored_from(other, one)
        || one.ancestors.iter().any(|it| other.ancestors.contains(it))
}

/// Whether `one` has met the member `other` with another data directory. That member may have
/// forgotten votes and entries.
pub fn knows_other_directory(one: &ClusterAnswer, other: &ClusterAnswer) -> bool {
    one.cluster_id == other.cluster_id && directories_differ(one, other, other.member_id)
}

fn is_foreign(one: &ClusterAnswer, other: &ClusterAnswer) -> bool {
    one.cluster_id != other.cluster_id
        || (one.origin != 0 && other.origin != 0 && one.origin != other.origin)
        || directories_differ(one, other, CLUSTER)
        || knows_other_directory(one, other)
        || knows_other_directory(other, one)
}

fn directories_differ(one: &ClusterAnswer, other: &ClusterAnswer, member: u64) -> bool {
    let known = |history: &ClusterAnswer| {
        let directory = history.directories.iter().find(|it| it.member == member);
        directory.map(|it| it.id)
    };
    known(one).zip(known(other)).is_some_and(|(a, b)| a != b)
}

fn replaces(new: &ClusterAnswer, old: &ClusterAnswer) -> bool {
    // A member that has not served clients yet may not know its origin.
    let is_old = |it: &Ancestor| {
        it.cluster_id == old.cluster_id && (it.origin == old.origin || old.origin == 0)
    };
    let is_named = new.ancestors.iter().any(is_old);
    let is_unnamed = old.ancestors.is_empty()
        && has_same_origin(new, old)
        && new.revision > old.revision.saturating_add(UNNAMED_RECOVERY_RAISE_MIN);
    let is_recovered = new.cluster_id != old.cluster_id && (is_named || is_unnamed);

    // A restored cluster gets its origin when it serves, which it does not beside a stronger parent.
    // So a backup that is restored on one machine does not stop a cluster that works.
    let is_restored = is_restored_from(new, old) && new.origin != 0;
    // A recovery keeps the origin, so only the revision shows whether it came after the restore.
    let has_recovery = old.ancestors.iter().any(|it| it.cluster_id != 0);
    let is_overtaken = has_recovery && old.revision >= new.revision;
    is_recovered || (is_restored && !is_overtaken)
}

fn has_same_origin(one: &ClusterAnswer, other: &ClusterAnswer) -> bool {
    let origin = |it: &ClusterAnswer| inherited_origin(it.origin, it.cluster_id);
    one.origin != 0 && origin(one) == origin(other)
}

/// Whether `new` was restored from a backup of `old`.
pub fn is_restored_from(new: &ClusterAnswer, old: &ClusterAnswer) -> bool {
    let is_old = |it: &Ancestor| it.cluster_id == 0 && it.origin == old.origin;
    new.ancestors.iter().any(is_old)
}

#[cfg(test)]
mod tests;
