//! Compresses each record on disk with zstd and a dictionary that is trained on earlier records.
//!
//! ```text
//! plain record        an encoded KeyValue, which never begins with a zero byte
//! compressed record   0 | number of the dictionary (1) | plain length (4, little-endian) |
//!                     zstd frame | padding | trailer
//! trailer             CRC-32C of the plain record (4, little-endian)
//! ```
//!
//! The trailer lets a hash include the record without decompressing it.
//!
//! Each member compresses independently. Replies, hashes and backups have the plain bytes. A
//! dictionary is committed with its first record, and is never changed or removed. It contains
//! pieces of its samples, so a defragmentation replaces all dictionaries: see [`Retraining`].

mod crc;
mod dictionary;
mod encoder;
mod limits;
mod retraining;
#[cfg(test)]
mod tests;
mod training;
mod unpack;

pub(super) use retraining::{Recompressor, Retraining};
pub use training::Compressor;
pub use unpack::{append_record_crc, unpack_record, unpack_record_to, unpacked_len};
