//! The replicated state in the buckets of etcd's database.
//!
//! ```text
//! bucket           key                                  value                       our table
//! alarm            AlarmMember                          (empty)                     alarm
//! auth             authEnabled, authRevision            byte; u64                   meta
//! authRoles        name                                 authpb.Role                 role
//! authUsers        name                                 authpb.User                 user
//! cluster          clusterVersion                       text                        -
//! key              main(8) '_' sub(8) ['t']             mvccpb.KeyValue             record, node
//! lease            id(8)                                leasepb.Lease               lease, attach
//! members          id in hex                            JSON                        member
//! members_removed  id in hex                            "removed"                   member
//! meta             consistent_index, term, confState,   u64, u64, JSON,             meta
//!                  scheduledCompactRev, finished..      revisions as in `key`
//! ```
//!
//! Integers are big-endian. Our tables `quota` and `tree` become the buckets
//! `quorate_prefix_quotas` and `quorate_tree`, if they are used.
//!
//! - [`export()`] writes the buckets from our tables
//! - [`import()`] fills our tables from the buckets, and [`Extensions`] from our own two
//! - [`cluster`] reads the members, which etcd 3.4 and 3.5 keep outside the database
//! - [`advance()`] adds later changes to a file, and [`SavedTree`] those of directories and TTLs
//! - [`Survivors`] leaves the compacted records out of a file
//! - [`export_history`] adds the origins of revisions to a salvaged file, or one of a continuous backup
//! - [`inspect`] summarizes and hashes a file
//! - [`native`] is the other format of backups, which has our tables as they are
//!
//! Source: etcd 3.7, `server/storage/schema/bucket.go`. Files of etcd 3.4 and later can be read.

mod advance;
mod buckets;
mod cluster;
mod entries;
mod error;
mod export;
mod extensions;
mod import;
mod inspect;
mod member;
mod native;
mod saved_history;
mod saved_tree;
mod swept;

#[cfg(test)]
mod tests;

pub use advance::{AddRecord, Raise, Unversioned, Users, advance};
pub use cluster::{read_cluster, v2_store};
pub use entries::{to_etcd_entry, to_log_entry};
pub use error::EtcdFileError;
pub use export::{
    ForNewCluster, RecordExport, copy, export, export_member, export_member_among,
    export_without_records,
};
pub use extensions::Extensions;
pub use import::{add_empty_record, compact_revision, import, records_hash};
pub use inspect::{
    FileHash, FileStatus, applied_index, check_version, for_each_record, hash_kv_of_file,
    hash_of_file, is_unused, revision_of_file, status_of_file,
};
pub use member::{begin_etcd_mode, import_member};
pub use native::{NATIVE_MAGIC, NativeBackup, NativeWriter};
pub use saved_history::{HISTORY_TABLES, export_history, import_history, import_history_of};
pub use saved_tree::{SavedTree, tree_of_file};
pub use swept::Survivors;
