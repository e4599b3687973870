//! The store of keys with their history (multi-version concurrency control).
//!
//! - **Write.** A [`WriteTxn`] gives each change a [`Revision`] of the next main revision, and adds
//!   it to the backend's active generation in memory. Readers of older revisions don't see it.
//!   Publishing the main revision makes all changes visible at once.
//! - **Read.** A [`View`] merges the generations in memory with the disk, at one revision. It
//!   [counts](View::count) a range without reading its keys.
//! - **Flush.** A [`Flush`] writes a closed generation to disk.
//! - **Compaction.** [`MvccStore::compact`] raises the compact revision; older revisions are
//!   unreadable from then on. A sweep ([`SweepPlan`]) deletes them from disk later.
//! - **Hash.** [`hash_kv`] compares the history of members.

mod admission;
mod compact;
mod count;
mod event;
mod flush;
mod hash;
mod history;
mod kv_list;
#[cfg(test)]
mod model_tests;
mod range;
mod record;
mod scan;
mod store;
mod usage;
mod view;
mod window;
mod write_txn;

pub use admission::{Admission, ResultSize};
pub use compact::{SweepPlan, SweepSlice};
pub use event::{Change, ChangeKind, RevisionChanges};
pub use flush::Flush;
pub use hash::{
    KvHash, hash_changes, hash_changes_in, hash_compaction_as_etcd, hash_kv, hash_state, hash_view,
};
pub use history::Revisions;
pub use kv_list::{KVS_FIELD, KvList};
pub use quorate_storage::{backend::Found, revision::Revision};
pub(crate) use range::SortBy;
pub use range::{
    RangeBudget, RangeOptions, RangeResult, fits_in_budget, run_range, run_range_if,
    run_range_within,
};
pub(crate) use record::decode_record;
pub use record::{key_in, value_of};
pub use scan::Scan;
pub use store::{KeptDeletes, MvccStore, RevisionRefusal, StoredRevisions};
pub use usage::usage_by_prefix;
pub use view::View;
pub use write_txn::{WriteTxn, WriterDisk};
