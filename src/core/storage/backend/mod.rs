//! The backend: ordered tables on disk, with recent changes in memory on top.
//!
//! ```text
//!  writer ──► active generation ──rotate──► closed generation ──flush──► Durable (LMDB)
//!                    │                              │                          │
//!  reader ◄──────────┴──────────────────────────────┴──────────────────────────┘
//! ```
//!
//! - [`Durable`] is the disk: LMDB, or memory in tests. It has read transactions and atomic, synced
//!   commits.
//! - The [`index`] leads from keys to their versions on disk, and counts them.
//! - A [`Generation`] holds applied changes in memory. Committing each Raft batch to LMDB would
//!   limit the write rate, and the Raft log has already made the changes durable.
//! - From time to time the active generation is closed and replaced by an empty one. The closed one
//!   is then written to disk in one commit, together with the applied index.
//! - A [`State`] is what a reader uses. It must take the generations first and open the disk's read
//!   transaction after that. In the other order it could miss a generation that was just flushed.
//!
//! `quorate-state` gives revisions their meaning. `core/server/disk` decides when to flush.

mod compression;
mod copy;
mod deleted_keys;
mod dictionaries;
mod durable;
mod error;
pub mod index;
mod key_list;
mod key_totals;
mod lmdb;
mod node_cache;
mod overlay;
mod pages;
mod state;
pub mod table;

pub(crate) use self::{
    lmdb::Removal,
    pages::{commits::repeat_last_commit, has_late_tables},
};
pub use compression::{
    Compressor, append_record_crc, unpack_record, unpack_record_to, unpacked_len,
};
pub use copy::StoreCopy;
pub use deleted_keys::RangeDelete;
pub use dictionaries::Dictionaries;
pub use durable::{Batch, Durable, DurableRead, Row, Rows, Sizes};
pub use error::{BackendError, DAMAGE_REMEDY, Result};
pub use index::Version;
pub use key_list::{KeyList, KeyListBuilder};
pub use key_totals::KeyTotals;
pub use lmdb::{Lmdb, Preload, SizeEstimate, etcd_record_bytes};
pub use node_cache::NodeCache;
pub use overlay::{Found, Generation, IndexKey, OverlayVersion};
pub use pages::{
    CheckExtent,
    commits::IntactCommit,
    is_state_file,
    salvage::{RowLosses, salvage_rows},
};
pub use state::{Backend, State};
pub use table::Table;
