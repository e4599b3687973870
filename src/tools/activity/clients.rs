//! The connections, watchers and slow requests of all members. Each comes with the name of its
//! member.

use std::cmp::Reverse;

use quorate_client::Error;
use quorate_proto::storage::{
    ClientConnection, ClientSelection, ClientWatcher, RefusedClient, SlowRequest,
    SlowRequestsRequest,
};

use super::listing::Listing;
use crate::{
    ask_each,
    cluster::members::{Members, Replies},
};

/// The clients that members serve, and those that they have refused.
pub struct Clients {
    /// First those with unread responses, then those with the most calls.
    pub connections: Listing<(String, ClientConnection)>,
    /// The last refusal comes first.
    pub refused: Listing<(String, RefusedClient)>,
}

/// Lists connections and refused clients.
///
/// # Errors
/// All members refuse the call, for example because they run etcd.
pub async fn list(members: &Members, selection: &ClientSelection) -> Result<Clients, Error> {
    let mut replies = ask_each!(members, Idempotent, storage.list_clients(*selection)).await?;
    let mut refused = merge(&mut replies, |reply| {
        let count = reply.refused.len() as u64;
        (&mut reply.refused, count)
    });
    refused
        .items
        .sort_by_key(|(_, one)| Reverse(one.last_millis));
    let mut connections = merge(&mut replies, |reply| {
        (&mut reply.connections, reply.connection_count)
    });
    connections
        .items
        .sort_by_key(|(_, one)| Reverse((one.unread_bytes, one.calls)));
    Ok(Clients {
        connections,
        refused,
    })
}

/// Lists watchers, those with the largest lag first.
///
/// # Errors
/// As [`list`].
pub async fn watchers(
    members: &Members,
    selection: &ClientSelection,
) -> Result<Listing<(String, ClientWatcher)>, Error> {
    let mut replies = ask_each!(members, Idempotent, storage.list_clients(*selection)).await?;
    let mut listing = merge(&mut replies, |reply| {
        (&mut reply.watchers, reply.watcher_count)
    });
    listing.items.sort_by_key(|(_, one)| Reverse(one.lag));
    Ok(listing)
}

/// Lists the slow requests that the members remember, the oldest first.
///
/// # Errors
/// As [`list`].
pub async fn slow_requests(members: &Members) -> Result<Listing<(String, SlowRequest)>, Error> {
    let request = SlowRequestsRequest {};
    let mut replies = ask_each!(members, Idempotent, storage.slow_requests(request)).await?;
    let mut listing = merge(&mut replies, |reply| {
        let count = reply.requests.len() as u64;
        (&mut reply.requests, count)
    });
    listing.items.sort_by_key(|(_, one)| one.end_millis);
    Ok(listing)
}

/// Closes connections. Returns their number, and a sentence for each member that has not answered.
///
/// # Errors
/// As [`list`].
pub async fn close(
    members: &Members,
    selection: &ClientSelection,
) -> Result<(u64, Vec<String>), Error> {
    let replies = ask_each!(members, AtMostOnce, storage.close_clients(*selection)).await?;
    let closed = replies.received.iter().map(|(_, reply)| reply.closed).sum();
    Ok((closed, replies.problems))
}

/// Takes a list out of each reply, and joins them. `split` returns the items of a reply and their full count.
fn merge<R, T>(
    replies: &mut Replies<R>,
    split: fn(&mut R) -> (&mut Vec<T>, u64),
) -> Listing<(String, T)> {
    let mut listing = Listing {
        items: Vec::new(),
        count: 0,
        problems: replies.problems.clone(),
    };
    for (member, reply) in &mut replies.received {
        let (items, count) = split(reply);
        listing
            .items
            .extend(items.drain(..).map(|item| (member.clone(), item)));
        listing.count += count;
    }
    listing
}
