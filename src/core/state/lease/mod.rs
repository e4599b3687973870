//! The replicated leases with their keys. Only the leader counts time: see
//! `server/leases/expiry.rs`.

mod lessor;

/// Largest TTL of a lease, in seconds. Source: etcd 3.7, `server/lease/lessor.go`.
pub const LEASE_TTL_SECS_MAX: i64 = 9_000_000_000;

pub use lessor::{AttachedKeys, Lease, Lessor};
