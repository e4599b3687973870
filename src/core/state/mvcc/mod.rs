//! The store of keys with their history (multi-version concurrency control).
//!
//! - **Write.** A [`WriteTxn`] gives each change a [`Revision`] of the next main revision, and adds
//!   it to the backend's active generation in memory. Readers of older revisions don't see it.
//!   Publishing the main revision makes all changes visible at once.
//! - **Read.** A [`View`] merges the generations in memory with the disk, at one revision.
//! - **Flush.** A [`Flush`] writes a closed generation to disk.
//! - **Compaction.** [`MvccStore::compact`] raises the compact revision; older revisions are
//!   unreadable from then on. A sweep ([`plan_sweep`]) deletes them from disk later.
//! - **Hash.** [`hash_kv`] compares the history of members.

mod admission;
mod compact;
mod event;
mod flush;
mod gaps;
mod hash;
mod key_count;
mod kv_list;
mod range;
mod received;
mod record;
mod scan;
mod store;
mod usage;
mod view;
mod write_txn;

pub use admission::{Admission, ResultSize};
pub use compact::{SweepEnd, SweepPlan, SweepSlice, SweepSpan, SweptRow, plan_sweep};
pub use event::{Change, ChangeKind, RevisionChanges};
pub use flush::Flush;
pub use hash::{KvHash, hash_changes, hash_changes_in, hash_kv, hash_state, hash_view};
pub use kv_list::{KVS_FIELD, KvList};
pub(crate) use range::SortBy;
pub use range::{RangeBudget, RangeOptions, RangeResult, fits_in_budget, run_range, run_range_if, run_range_within};
pub(crate) use received::ReceivedRecord;
pub use record::{decode_record, key_in, value_of};
pub use scan::Scan;
pub use store::{KeptDeletes, MvccStore, RevisionRefusal, StoredRevisions};
pub use usage::{middle_key, usage_by_prefix};
pub use view::{Found, View};
pub use write_txn::{WriteTxn, WriterDisk};

pub use quorate_storage::revision::Revision;
