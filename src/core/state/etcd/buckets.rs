//! The names of etcd's buckets and of keys in them, and the rows of a lease and a downgrade.

pub(super) const ALARM: &[u8] = b"alarm";
pub(super) const CLUSTER: &[u8] = b"cluster";
pub(super) const KEY: &[u8] = b"key";
pub(super) const LEASE: &[u8] = b"lease";
pub(super) const MEMBERS: &[u8] = b"members";
pub(super) const MEMBERS_REMOVED: &[u8] = b"members_removed";
pub(super) const META: &[u8] = b"meta";
/// Only Quorate writes this bucket, and only if there are prefix quotas. etcd ignores it.
pub(super) const PREFIX_QUOTAS: &[u8] = b"quorate_prefix_quotas";
/// Only Quorate writes this bucket, and only if the tree was used. etcd ignores it.
pub(super) const TREE: &[u8] = b"quorate_tree";
/// Only a salvage and a continuous backup write this bucket. etcd ignores it.
pub(super) const WHO_AND_WHEN: &[u8] = b"quorate_who_and_when";
pub(super) const AUTH: &[u8] = b"auth";
pub(super) const AUTH_USERS: &[u8] = b"authUsers";
pub(super) const AUTH_ROLES: &[u8] = b"authRoles";
pub(super) const AUTH_ENABLED: &[u8] = b"authEnabled";
pub(super) const AUTH_REVISION: &[u8] = b"authRevision";
pub(super) const CLUSTER_VERSION: &[u8] = b"clusterVersion";
pub(super) const DOWNGRADE: &[u8] = b"downgrade";
pub(super) const SCHEDULED_COMPACTION: &[u8] = b"scheduledCompactRev";
pub(super) const FINISHED_COMPACTION: &[u8] = b"finishedCompactRev";
/// A row of [`META`] in a moment of a continuous backup. etcd ignores it. Its value is the revision
/// of the moment and the two of its [`Raise`](super::Raise), each in 8 big-endian bytes.
pub(super) const RAISE: &[u8] = b"quorateRaise";
/// A row of [`META`] with the origin of the cluster, in 8 big-endian bytes. etcd ignores it.
pub(super) const ORIGIN: &[u8] = b"quorateOrigin";

/// The value of [`DOWNGRADE`].
#[derive(serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Downgrade {
    pub target_version: String,
    pub enabled: bool,
}

/// An entry of the bucket `lease`.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(super) struct LeaseRow {
    #[prost(int64, tag = "1")]
    pub id: i64,
    #[prost(int64, tag = "2")]
    pub granted_secs: i64,
    /// 0 stands for the full TTL.
    #[prost(int64, tag = "3")]
    pub remaining_secs: i64,
}
