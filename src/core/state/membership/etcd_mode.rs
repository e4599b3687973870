//! Everything that differs in etcd mode, as one value.
//!
//! A cluster is in etcd mode from the conversion of its first member until `quorate migrate finish`.
//! Any member may run etcd meanwhile, or become an etcd again. So each entry must have the effect
//! that it has in etcd, and clients must get the same answers from all members.
//!
//! Only this file decides what follows from a version of etcd. To drop a version, remove its fields
//! and follow the compiler's errors.
//!
//! Source: etcd 3.5 to 3.7, `server/etcdserver`.

use super::version::{UNDECIDED_CLUSTER_VERSION, major_minor};

/// The differences from Quorate's own behaviour that hold in a cluster. Outside etcd mode, all
/// fields are false, which is the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EtcdMode {
    /// Whether the cluster is in etcd mode. This is for reports; behaviour has the fields below.
    pub is_on: bool,

    // The state machine. `apply/etcd_mode.rs` has the longer rules.
    /// The log takes only entries that etcd knows, in etcd's form. So the format of the cluster is
    /// not raised, and the tree and its TTLs are not served.
    pub allows_only_etcd_entries: bool,
    /// Prefix quotas refuse nothing.
    pub ignores_prefix_quotas: bool,
    /// An entry for an alarm other than NOSPACE and CORRUPT has no effect.
    pub ignores_own_alarms: bool,
    /// The TTL of a lease is checked and raised when its grant is applied, not before.
    pub checks_ttl_when_applied: bool,
    /// The revocation of a lease without keys needs no permission.
    pub revokes_empty_lease_without_user: bool,
    /// A compaction, an alarm or a downgrade is applied even if its user has lost the role root.
    pub trusts_proposer_for_root: bool,
    /// A range whose end is below its start may need a permission (`auth/reversed.rs`).
    pub searches_reversed_ranges: bool,
    /// A grant may leave an earlier grant of its range, and Go's sort orders the grants
    /// (`auth/go_sort.rs`).
    pub grants_in_go_order: bool,
    /// The user of guests remains when authentication is disabled.
    pub keeps_guest_user: bool,
    /// A refused range does not stop the writes of its transaction, unless it is nested.
    pub txn_writes_despite_refusal: bool,
    /// A put in a transaction is refused for a missing key rather than for a missing lease.
    pub txn_checks_key_before_lease: bool,
    /// Grants with the same start are searched in the order of their insertion, not of their ends.
    pub ignores_ends_in_grant_order: bool,
    /// A transaction is refused for a put rather than for a range that precedes the put.
    pub txn_checks_puts_first: bool,
    /// When NOSPACE or CORRUPT begins or ends, the other one stops refusing writes.
    pub last_alarm_decides: bool,

    // The member.
    /// Other members may run etcd. They speak its peer protocol, keep no rules of ours for locks,
    /// and may have other data without any alarm.
    pub may_have_etcd_members: bool,
    /// The cluster version is not raised.
    pub keeps_cluster_version: bool,
    /// The data directory keeps the files from which it was converted.
    pub keeps_etcd_files: bool,
    /// A change of membership has etcd's bytes. The quorum is checked only before it is proposed.
    pub changes_members_as_etcd: bool,
    /// A simple token names the entry before its own. It is renewed at each member separately, and
    /// ends there with a restart.
    pub issues_tokens_as_etcd: bool,
    /// Each compaction gets etcd's hash of all history.
    pub hashes_compactions_as_etcd: bool,
    /// No alarm can exclude one member. So each member checks its own data and stops if that
    /// differs. It must then be replaced, and cannot be repaired.
    pub replaces_damaged_members: bool,
    /// The deletes that a compaction keeps count for the space quota.
    pub counts_kept_deletes: bool,

    // Answers to clients, which are those of the cluster's version.
    /// A range with `keys_only` returns the leases of its keys.
    pub keys_have_leases: bool,
    /// Only root may call `AuthStatus`.
    pub auth_status_needs_root: bool,
    /// The method `RangeStream` does not exist.
    pub lacks_range_stream: bool,
    /// `RoleGet` shows the stored grants of the role root, not its full access.
    pub shows_grants_of_root: bool,
    /// The answer of `HashKV` does not name the revision of the hash.
    pub hash_lacks_revision: bool,
    /// Some errors have other codes and texts (`api/grpc/older_versions.rs`), and the JSON gateway
    /// has its first format of errors.
    pub has_old_errors: bool,
    /// `Downgrade` reports three parts of the version, and refuses to cancel when none runs.
    pub has_old_downgrade_answers: bool,

    // The files of etcd.
    /// etcd takes the members from its v2 store, not from its database.
    pub has_members_in_v2_store: bool,
    /// etcd stops at attributes and versions in their present form, and takes a hashed password
    /// for an empty one.
    pub lacks_entries_of_3_5: bool,
}

impl EtcdMode {
    /// Returns the mode of a cluster with a version such as `3.6.0`. Without a valid version, the
    /// rules of the oldest etcd hold.
    pub fn at(cluster_version: Option<&str>) -> Self {
        let version = cluster_version.and_then(major_minor).unwrap_or_default();
        let before_3_5 = version < (3, 5);
        let before_3_6 = version < (3, 6);
        let before_3_7 = version < (3, 7);
        Self {
            is_on: true,
            allows_only_etcd_entries: true,
            ignores_prefix_quotas: true,
            ignores_own_alarms: true,
            checks_ttl_when_applied: true,
            revokes_empty_lease_without_user: true,
            trusts_proposer_for_root: true,
            searches_reversed_ranges: true,
            grants_in_go_order: true,
            keeps_guest_user: true,
            txn_writes_despite_refusal: before_3_7,
            txn_checks_key_before_lease: before_3_7,
            ignores_ends_in_grant_order: before_3_7,
            txn_checks_puts_first: before_3_6,
            last_alarm_decides: before_3_6,
            may_have_etcd_members: true,
            keeps_cluster_version: true,
            keeps_etcd_files: true,
            changes_members_as_etcd: true,
            issues_tokens_as_etcd: true,
            hashes_compactions_as_etcd: true,
            replaces_damaged_members: true,
            counts_kept_deletes: true,
            keys_have_leases: before_3_7,
            auth_status_needs_root: before_3_7,
            lacks_range_stream: before_3_7,
            shows_grants_of_root: before_3_6,
            hash_lacks_revision: before_3_6,
            has_old_errors: before_3_6,
            has_old_downgrade_answers: before_3_6,
            has_members_in_v2_store: before_3_6,
            lacks_entries_of_3_5: before_3_5,
        }
    }

    /// Whether an etcd of this release would apply transactions in another way than Quorate does
    /// beside it. etcd follows its own release, and Quorate the version of the cluster.
    pub fn is_ahead_of_cluster(release: &str, cluster_version: &str) -> bool {
        let is_decided =
            cluster_version != UNDECIDED_CLUSTER_VERSION && major_minor(cluster_version).is_some();
        is_decided
            && Self::at(Some(cluster_version)).txn_writes_despite_refusal
            && !Self::at(Some(release)).txn_writes_despite_refusal
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_etcd_3_7_in_an_older_cluster_is_ahead() {
        for (release, cluster_version, is_ahead) in [
            ("3.7.5", "3.6.0", true),
            ("3.7.5", "3.5.0", true),
            ("3.7.5", "3.7.0", false),
            ("3.6.18", "3.5.0", false),
            ("3.7.5", "3.0.0", false),
            ("3.7.5", "not_decided", false),
        ] {
            assert_eq!(
                EtcdMode::is_ahead_of_cluster(release, cluster_version),
                is_ahead,
                "{release} in {cluster_version}"
            );
        }
    }
}
