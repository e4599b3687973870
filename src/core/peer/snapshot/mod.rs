//! Snapshot transfer between members. An interrupted transfer is resumed on a new connection.
//!
//! A leader sends a snapshot to a follower that needs log entries the leader has already removed.
//! The transfer is a gRPC stream of parts: a header, chunks of rows, and a trailer.
//!
//! ```text
//!  sender                                       receiver
//!  send ──── header (sender, nonce) ──────────► receive
//!  send ◄─── stored: chunks, rows, checksum ─── receive      0 unless it is resumed
//!  send ──── rows, rows, .. ──────────────────► receive
//!  send ◄─── stored: .. ─────────────────────── receive      after each chunk
//!  send ──── trailer (totals) ────────────────► receive
//!  send ◄─── result: applied index ──────────── receive      the snapshot is durable and installed
//! ```
//!
//! - `send` and `receive` do the network work. `sender` and `receiver` hold the state of a transfer
//!   and know nothing of the network, so the simulator uses them too.
//! - `receive_slot` holds the one snapshot that a member is receiving. An interrupted one is kept
//!   for [`SNAPSHOT_RESUME_TIMEOUT`](super::link_limits::SNAPSHOT_RESUME_TIMEOUT).
//! - `rows` defines the format and the checksums of chunks. `large_chunks` has their timeouts.

pub(crate) mod large_chunks;
pub(crate) mod receive;
pub(crate) mod receive_slot;
pub(crate) mod receiver;
pub(crate) mod rows;
pub(crate) mod send;
pub(crate) mod sender;
pub(crate) mod traits;
pub(crate) mod transfer_metrics;
