//! The Lock and Election services, built on keys, leases and watches like a client library.
//!
//! A lock or election `NAME` is a queue of keys `NAME/LEASE`, each attached to its lease. The key
//! that was created first is the holder of the lock, or the leader.
//!
//! 1. A call creates its key ([`queue_entry`]).
//! 2. It waits until the newest key created before its own is deleted, then checks again
//!    ([`queue`]). So a release wakes only one waiting call.
//! 3. It responds. If the client disconnects first, the key is deleted ([`waiting_call`]).
//!
//! [`lock`] and [`election`] are the services, and [`observe`] follows the leaders of an election.
//! They reach the store only through [`local_client`], which acts with the caller's permissions.
//!
//! Error texts ([`error`]) are etcd's. As in etcd, the code is `Unknown` unless the error is
//! temporary.
//!
//! Differences from etcd, so that two clients never believe they hold the same lock or election:
//!
//! - If a key is deleted while its call waits, the call fails. etcd checks this only for locks.
//! - A key that was deleted and created again counts as deleted.
//! - If the client disconnects while its key is being created, the key is deleted afterwards.
//! - If the history is compacted during a wait, the wait continues. In etcd it ends.

pub(crate) mod election;
mod error;
mod local_client;
pub(crate) mod lock;
mod observe;
mod queue;
mod queue_entry;
mod waiting_call;

pub(crate) use election::ElectionService;
pub(crate) use lock::LockService;

pub(crate) use self::local_client::LocalClient;
