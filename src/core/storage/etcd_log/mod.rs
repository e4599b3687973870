//! Reads the write-ahead log of a stopped etcd member. [`write`](mod@write) creates one, and
//! [`snapshot`] has the `.snap` files that belong to it.
//!
//! ```text
//! file      <sequence>-<first index>.wal, both in 16 hexadecimal digits
//! frame     length(8) record padding          bits 0 to 55: record length;
//!           top byte: 0x80 + bytes of padding
//! record    1 type, 2 crc, 3 data             the CRC-32C continues over the data of all records
//! ```
//!
//! A length of 0 ends a file. The last file may end with a record that was never completed.
//!
//! Source: etcd 3.7, `server/storage/wal/encoder.go`. Logs of etcd 3.4 and later can be read.

mod error;
mod read;
mod records;
pub mod snapshot;
#[cfg(test)]
mod tests;
pub mod write;

pub use error::EtcdLogError;
pub use read::read_etcd_log;
pub use records::{EtcdEntry, EtcdLog};
