//! The tables on disk: their names and the byte layout of keys and values.
//!
//! | table | key | value | notes |
//! |---|---|---|---|
//! | record | `main(8) '_' sub(8) ['t']` | `mvccpb.KeyValue` | as in etcd; see `compression` |
//! | node | `id(8)` | a node of the index | see `index` |
//! | lease | `id(8)` | `granted(8) remaining(8)` | in seconds |
//! | attach | `lease(8) main(8) sub(4)` | key | the revision that attached the key |
//! | member | `id(8)` | `membershippb.Member` | with id 0: a removed member |
//! | alarm | `type(4) member(8)` | empty | |
//! | user | name; if long, its start and a digest | `authpb.User` | |
//! | role | as for a user | `authpb.Role` | |
//! | token | SHA-256 of its letters | `issued(8) renewed(8) user` | indexes of log entries |
//! | dictionary | `number(1)` | zstd dictionary | never changed or removed |
//! | quota | prefix | `storage.Quota` | prefix quotas |
//! | tree | `main(8) sub(4)` | a version of a record | directories and TTLs of the v2 API |
//! | meta | name | see `meta` | |
//! | origin | `kind(1) block(8)` | when, by whom and why revisions were made | see `state/history` |
//! | event | `number(8)` | `history.ClusterEvent` | what has happened to the cluster |
//!
//! On disk, each value is followed by a checksum: see `lmdb`.
//!
//! Integers in keys are big-endian, so that they sort correctly.

use crate::revision::Revision;

/// A table of the backend. The checksums of its rows cover its number, so new tables go to the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(usize)]
pub enum Table {
    Record,
    Lease,
    Attach,
    Member,
    Alarm,
    Meta,
    User,
    Role,
    Token,
    Dictionary,
    Quota,
    Tree,
    Node,
    Origin,
    Event,
}

impl Table {
    /// All tables. A snapshot has them in this order.
    pub const ALL: [Self; 15] = [
        Self::Record,
        Self::Lease,
        Self::Attach,
        Self::Member,
        Self::Alarm,
        Self::Meta,
        Self::User,
        Self::Role,
        Self::Token,
        Self::Dictionary,
        Self::Quota,
        Self::Tree,
        Self::Node,
        Self::Origin,
        Self::Event,
    ];

    /// The tables that 0.1.0 does not know. It refuses a file with them, so a file gets them only with
    /// their first row.
    pub(crate) const LATE: [Self; 2] = [Self::Origin, Self::Event];

    /// The tables that every file has.
    pub(crate) fn early() -> impl Iterator<Item = Self> {
        let all = Self::ALL.into_iter();
        all.filter(|table| !Self::LATE.contains(table))
    }

    /// The name on disk and in snapshots.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Record => "record",
            Self::Lease => "lease",
            Self::Attach => "attach",
            Self::Member => "member",
            Self::Alarm => "alarm",
            Self::Meta => "meta",
            Self::User => "user",
            Self::Role => "role",
            Self::Token => "token",
            Self::Dictionary => "dictionary",
            Self::Quota => "quota",
            Self::Tree => "tree",
            Self::Node => "node",
            Self::Origin => "origin",
            Self::Event => "event",
        }
    }

    /// Returns the table with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|table| table.name() == name)
    }
}

/// The names of the other LMDB trees of [`Table::Record`]. See `lmdb/records.rs`.
pub(crate) const FURTHER_RECORD_TREES: [&str; 2] = ["record2", THIRD_RECORD_TREE];
/// Only the layouts from 10 on have this tree. Opening a file for writing adds it.
pub(crate) const THIRD_RECORD_TREE: &str = "record3";
/// The name of the LMDB tree with the size of the records. See `lmdb/etcd_size.rs`.
pub(crate) const ETCD_SIZE_TREE: &str = "etcd_size";
/// The name of an LMDB tree that only the layouts up to 6 have. A file with it is refused.
pub(crate) const OLD_LAYOUT_TREE: &str = "index";
/// The key of the first row of [`Table::Tree`]. Its value is the oldest revision at which the table
/// can be read, as a little-endian i64.
pub const TREE_OLDEST_ROW: [u8; 12] = [0; 12];
/// Longest key that LMDB accepts in its default build.
pub const BACKEND_KEY_BYTES_MAX: usize = 511;

/// Returns the key in [`Table::Tree`]. Keys in [`Table::Attach`] end with the same bytes.
pub fn revision_key(revision: Revision) -> [u8; 12] {
    let mut key = [0; 12];
    key[..8].copy_from_slice(&revision.main.to_be_bytes());
    key[8..].copy_from_slice(&revision.sub.to_be_bytes());
    key
}

/// Decodes the result of [`revision_key`].
pub fn from_revision_key(bytes: &[u8]) -> Option<Revision> {
    let main = i64::from_be_bytes(bytes.get(..8)?.try_into().ok()?);
    let sub = u32::from_be_bytes(bytes.get(8..12)?.try_into().ok()?);
    (bytes.len() == 12).then_some(Revision { main, sub })
}

/// Returns the key in [`Table::Lease`]. Negative ids sort after positive ones; no reader depends on
/// the order.
pub fn lease_key(id: i64) -> [u8; 8] {
    id.to_be_bytes()
}

/// Returns the key in [`Table::Attach`].
pub fn attach_key(lease: i64, revision: Revision) -> [u8; 20] {
    let mut key = [0; 20];
    key[..8].copy_from_slice(&lease.to_be_bytes());
    key[8..].copy_from_slice(&revision_key(revision));
    key
}

/// Keys in [`Table::Meta`].
pub mod meta {
    use crate::backend::{BackendError, DurableRead, Result, Table};

    /// Reads a row whose value is a revision.
    ///
    /// # Errors
    /// If the row cannot be read. [`BackendError::Damaged`] if its checksum is wrong, or its value
    /// does not have 8 bytes.
    pub fn revision(disk: &dyn DurableRead, name: &[u8]) -> Result<Option<i64>> {
        let damaged = |_| BackendError::damaged(Table::Meta, name);
        disk.get(Table::Meta, name)?
            .map(|value| value.try_into().map(i64::from_le_bytes).map_err(damaged))
            .transpose()
    }

    /// Applied index, term and configuration, as an encoded `Snapshot` message of `peer.proto`.
    pub const APPLIED: &[u8] = b"applied";
    /// Newest main revision, little-endian i64.
    pub const CURRENT_REVISION: &[u8] = b"current_revision";
    /// Compact revision, little-endian i64; absent if the history was never compacted.
    pub const COMPACT_REVISION: &[u8] = b"compact_revision";
    /// The compaction at this main revision is complete on disk, little-endian i64.
    pub const SWEPT_REVISION: &[u8] = b"swept_revision";
    /// The revision of separately restored members, little-endian i64. While it is the current one,
    /// they raise it before they serve clients.
    pub const PROVISIONAL_REVISION: &[u8] = b"provisional_revision";
    /// Cluster version as text.
    pub const CLUSTER_VERSION: &[u8] = b"cluster_version";
    /// Target version of an enabled downgrade, as text.
    pub const DOWNGRADE: &[u8] = b"downgrade";
    /// The names of the preferred leaders, as protobuf; absent if there are none.
    pub const PREFERRED_LEADERS: &[u8] = b"preferred_leaders";
    /// Random id that the cluster got when it began, little-endian u64.
    pub const CLUSTER_ORIGIN: &[u8] = b"cluster_origin";
    /// The clusters that this one has replaced, as an encoded `Ancestors` message of `peer.proto`.
    pub const ANCESTORS: &[u8] = b"ancestors";
    /// The text for the event of a restore or a recovery, until a leader has proposed that.
    pub const UNANNOUNCED_RECOVERY: &[u8] = b"unannounced_recovery";
    /// Format of the cluster, little-endian u32; absent until an entry raises it.
    pub const FORMAT: &[u8] = b"format";
    /// Present from the conversion of etcd's directory until `quorate migrate finish`.
    pub const ETCD_MODE: &[u8] = b"etcd_mode";
    /// The kind of alarm that etcd 3.5 no longer enforces, as one byte.
    pub const IGNORED_ALARM: &[u8] = b"ignored_alarm";
    /// Present while authentication is enabled.
    pub const AUTH_ENABLED: &[u8] = b"auth_enabled";
    /// Revision of users and roles, little-endian u64; absent while it is 1.
    pub const AUTH_REVISION: &[u8] = b"auth_revision";
}
