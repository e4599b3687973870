//! Applies committed log entries to the replicated state.
//!
//! ```text
//!   committed entry ──► decode ──► check alarms and permissions ──► check leases, revisions
//!                                                                             │
//!   reply or refusal, changes for watchers, effects ◄── write transaction ◄───┘
//! ```
//!
//! [`Applier::apply`] applies one entry and returns a [`Reply`] or a
//! [`Refusal`](super::refusal::Refusal). The result is the same on every member. Only what is read
//! for the reply depends on whether a client of this member waits for it ([`Reads`]).
//!
//! Changes are collected in the backend's active generation. [`Applier::close_generation`] adds the
//! applied index to it, so that both are written to disk in one commit.

mod alarms;
mod applier;
mod change;
mod command;
mod compare;
mod etcd_mode;
mod events;
mod key_requests;
mod kv;
mod leases;
mod members;
mod memory_limit;
mod outcome;
mod proposal;
mod reads;
mod reply;
#[cfg(test)]
mod row_tests;
#[cfg(test)]
mod script_tests;
mod shared_state;
mod tree;
mod txn;
mod v2_request;

pub use applier::{Applier, ClosedGeneration, Fault, decode_applied, encode_applied, read_applied};
pub use change::Change;
pub use command::{ClusterOrigin, Command, LeaseExpiry};
pub use etcd_mode::{EtcdSettings, NestedRanges};
pub use key_requests::{first_written_key, request_written_keys};
pub use kv::range_options;
pub use memory_limit::{MemoryLimit, resident_bytes};
pub use outcome::{Applied, Effect};
pub use proposal::Proposal;
pub use reads::Reads;
pub use reply::{DeleteReply, OpReply, PutReply, RangeReply, Reply, TxnReply};
pub use shared_state::SharedState;
pub use txn::{check_txn, run_read_txn};
pub(crate) use v2_request::V2Request;
