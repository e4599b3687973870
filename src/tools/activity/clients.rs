//! The connections, watchers and slow requests of all members. Each comes with the name of its
//! member.

use std::cmp::Reverse;

use quorate_client::Error;
use quorate_proto::storage::{
    ClientConnection, ClientSelection, ClientWatcher, SlowRequest, SlowRequestsRequest,
};

use super::listing::Listing;
use crate::{
    ask_each,
    cluster::members::{Members, Replies},
};

/// Lists connections: first those with unread responses, then those with the most calls.
///
/// # Errors
/// All members refuse the call, for example because they run etcd.
pub async fn connections(
    members: &Members,
    selection: &ClientSelection,
) -> Result<Listing<(String, ClientConnection)>, Error> {
    let replies = ask_each!(members, Idempotent, storage.list_clients(*selection)).await?;
    let mut listing = merge(replies, |reply| (reply.connections, reply.connection_count));
    listing
        .items
        .sort_by_key(|(_, one)| Reverse((one.unread_bytes, one.calls)));
    Ok(listing)
}

/// Lists watchers, those with the largest lag first.
///
/// # Errors
/// As [`connections`].
pub async fn watchers(
    members: &Members,
    selection: &ClientSelection,
) -> Result<Listing<(String, ClientWatcher)>, Error> {
    let replies = ask_each!(members, Idempotent, storage.list_clients(*selection)).await?;
    let mut listing = merge(replies, |reply| (reply.watchers, reply.watcher_count));
    listing.items.sort_by_key(|(_, one)| Reverse(one.lag));
    Ok(listing)
}

/// Lists the slow requests that the members remember, the oldest first.
///
/// # Errors
/// As [`connections`].
pub async fn slow_requests(members: &Members) -> Result<Listing<(String, SlowRequest)>, Error> {
    let request = SlowRequestsRequest {};
    let replies = ask_each!(members, Idempotent, storage.slow_requests(request)).await?;
    let mut listing = merge(replies, |reply| {
        let count = reply.requests.len() as u64;
        (reply.requests, count)
    });
    listing.items.sort_by_key(|(_, one)| one.end_millis);
    Ok(listing)
}

/// Closes connections. Returns their number, and a sentence for each member that has not answered.
///
/// # Errors
/// As [`connections`].
pub async fn close(
    members: &Members,
    selection: &ClientSelection,
) -> Result<(u64, Vec<String>), Error> {
    let replies = ask_each!(members, AtMostOnce, storage.close_clients(*selection)).await?;
    let closed = replies.received.iter().map(|(_, reply)| reply.closed).sum();
    Ok((closed, replies.problems))
}

/// Joins the lists of the members. `split` returns the items of a reply and their full count.
fn merge<R, T>(replies: Replies<R>, split: fn(R) -> (Vec<T>, u64)) -> Listing<(String, T)> {
    let mut listing = Listing {
        items: Vec::new(),
        count: 0,
        problems: replies.problems,
    };
    for (member, reply) in replies.received {
        let (items, count) = split(reply);
        listing
            .items
            .extend(items.into_iter().map(|item| (member.clone(), item)));
        listing.count += count;
    }
    listing
}
