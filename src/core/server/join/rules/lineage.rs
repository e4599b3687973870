//! Recognizes a cluster that one or more recoveries have made from another.

use quorate_peer::join::MemberReport;
use quorate_proto::peer::ClusterAnswer;
use quorate_state::membership::inherited_origin;

/// A recovery raises the revision by this amount, so that clients never see it decrease.
pub const RECOVERY_BUMP: i64 = 1_000_000_000;

/// The facts about a cluster that show where it comes from.
#[derive(Clone, Copy)]
pub struct Lineage {
    cluster_id: u64,
    origin: Option<u64>,
    revision: i64,
}

impl Lineage {
    /// Whether this is another cluster that has inherited the origin of `old`, and has a raised
    /// revision.
    pub fn is_recovered_from(self, old: Self) -> bool {
        let is_inherited = |origin| self.origin == Some(inherited_origin(origin, old.cluster_id));
        self.cluster_id != old.cluster_id
            && old.origin.is_some_and(is_inherited)
            && is_raised(old.revision, self.revision)
    }
}

/// Whether the revision `new` shows a recovery since `old`, in two related clusters.
pub(super) fn is_raised(old: i64, new: i64) -> bool {
    new > old.saturating_add(RECOVERY_BUMP / 2)
}

impl From<&MemberReport> for Lineage {
    fn from(report: &MemberReport) -> Self {
        Self {
            cluster_id: report.cluster_id,
            origin: report.origin,
            revision: report.revision,
        }
    }
}

impl From<&ClusterAnswer> for Lineage {
    fn from(answer: &ClusterAnswer) -> Self {
        Self {
            cluster_id: answer.cluster_id,
            origin: (answer.origin != 0).then_some(answer.origin),
            revision: answer.revision,
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_state::membership::ORIGIN_IN_ETCD;

    use super::*;

    #[test]
    fn converted_cluster_is_succeeded_only_by_its_own_recoveries() {
        let old = Lineage {
            cluster_id: 7,
            origin: Some(ORIGIN_IN_ETCD),
            revision: 2,
        };
        let is_successor = |origin| {
            let new = Lineage {
                cluster_id: 9,
                origin: Some(origin),
                revision: RECOVERY_BUMP,
            };
            new.is_recovered_from(old)
        };
        let recovered = inherited_origin(ORIGIN_IN_ETCD, 7);
        assert!(is_successor(recovered));
        assert!(is_successor(inherited_origin(recovered, 8)));
        assert!(!is_successor(ORIGIN_IN_ETCD));
        assert!(!is_successor(inherited_origin(ORIGIN_IN_ETCD, 8)));
    }
}
