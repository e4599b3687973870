//! Reads and writes keys. Everything here works with etcd too.
//!
//! | module | purpose |
//! |---|---|
//! | [`range`] | the range of keys that have a prefix |
//! | [`requests`] | single requests, and the parts of transactions |
//! | [`scan`] | reads a range in pages |

mod basic;
pub mod range;
pub mod requests;
pub mod scan;
