//! Lists the holders of locks and the leaders of elections, and the clients that wait behind them.
//!
//! Each contender has a key `NAME/LEASE`. The oldest key below `NAME/` holds the lock, even if it
//! belongs to no contender. Source: etcd 3.7, `client/v3/concurrency/mutex.go`.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_client::{Client, Error, keys::requests};
use quorate_proto::{
    etcdserverpb::{
        RangeRequest,
        range_request::{SortOrder, SortTarget},
    },
    mvccpb::KeyValue,
    storage::{LeaseFacts, ListLeasesRequest},
};

use super::{leases::leases, listing::Listing};
use crate::cluster::members::Members;

/// Locks whose queues are read, and the keys that are read of each.
const LOCKS_MAX: usize = 1000;
const QUEUE_KEYS_MAX: i64 = 1000;
const REQUESTS_AT_A_TIME: usize = 16;

/// One key in the queue of a lock.
pub struct Contender {
    /// The name of the lock, without a final slash.
    pub lock: Bytes,
    /// 0 for the holder, 1 for the next one, and so on.
    pub position: usize,
    /// Its value is the proposal of a candidate in an election.
    pub key: KeyValue,
    /// `None` for a key that blocks the lock although it is no contender.
    pub lease: Option<LeaseFacts>,
}

/// Lists the queues of the locks with a prefix, the longest first.
///
/// # Errors
/// All members refuse to list their leases, or a queue cannot be read.
pub async fn locks(members: &Members, prefix: Bytes) -> Result<Listing<Contender>, Error> {
    let request = ListLeasesRequest {
        prefix,
        of_locks: true,
    };
    let listing = leases(members, &request).await?;
    let mut lease_of_key = BTreeMap::new();
    let mut names = BTreeSet::new();
    for lease in &listing.items {
        for key in &lease.keys {
            let slash = key.iter().rposition(|byte| *byte == b'/');
            names.extend(slash.map(|slash| key.slice(..slash)));
            lease_of_key.insert(key, lease);
        }
    }

    let mut problems = listing.problems;
    if names.len() > LOCKS_MAX || (listing.items.len() as u64) < listing.count {
        problems.push("There are too many locks to list them all; give a prefix.".to_owned());
    }
    let reads = stream::iter(names.iter().take(LOCKS_MAX)).map(|name| queue(&members.any, name));
    let queues: Vec<_> = reads.buffered(REQUESTS_AT_A_TIME).try_collect().await?;
    let mut queues: Vec<_> = names.iter().zip(queues).collect();
    queues.sort_by_key(|(_, keys)| Reverse(keys.len()));

    let mut items = Vec::new();
    for (name, keys) in queues {
        for (position, key) in keys.into_iter().enumerate() {
            let is_of_inner_lock = key.key[name.len() + 1..].contains(&b'/');
            let lease = lease_of_key.get(&key.key).map(|lease| (*lease).clone());
            // A key that only shares the prefix waits for nothing.
            if position == 0 || (lease.is_some() && !is_of_inner_lock) {
                items.push(Contender {
                    lock: name.clone(),
                    position,
                    key,
                    lease,
                });
            }
        }
    }
    Ok(Listing {
        count: items.len() as u64,
        items,
        problems,
    })
}

/// Reads the keys below a lock, the oldest first. The read needs no quorum.
async fn queue(client: &Client, name: &Bytes) -> Result<Vec<KeyValue>, Error> {
    let request = RangeRequest {
        sort_target: SortTarget::Create.into(),
        sort_order: SortOrder::Ascend.into(),
        limit: QUEUE_KEYS_MAX,
        serializable: true,
        ..requests::with_prefix(&[name, &b"/"[..]].concat().into(), 0)
    };
    Ok(requests::range(client, request).await?.kvs)
}
