//! Lists leases with their times, their keys and their last renewer.

use std::{cmp::Reverse, collections::BTreeMap};

use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_client::{Client, Code, Error, call};
use quorate_proto::{
    etcdserverpb::{LeaseLeasesRequest, LeaseTimeToLiveRequest},
    lease_in_lock_key,
    storage::{LeaseFacts, ListLeasesRequest},
};

use super::listing::Listing;
use crate::{ask_each, cluster::members::Members};

/// etcd needs a request for each lease, so only this many are examined.
const ETCD_LEASES_MAX: usize = 1000;
const REQUESTS_AT_A_TIME: usize = 16;

/// Lists the selected leases: first those of the client that has the most, and of those the one
/// with the most time left. etcd does not report who has renewed a lease.
///
/// # Errors
/// All members refuse the call.
pub async fn leases(
    members: &Members,
    request: &ListLeasesRequest,
) -> Result<Listing<LeaseFacts>, Error> {
    let mut runs_etcd = members.view.members.iter().filter_map(|it| it.status());
    let mut listing = if runs_etcd.any(|status| !status.is_quorate) {
        of_etcd(&members.any, request).await?
    } else {
        of_quorate(members, request).await?
    };
    let mut counts = BTreeMap::<String, usize>::new();
    for lease in &listing.items {
        *counts.entry(client_of(lease).to_owned()).or_default() += 1;
    }
    listing.items.sort_by_cached_key(|lease| {
        let client = client_of(lease).to_owned();
        (Reverse(counts[&client]), client, Reverse(lease.left_secs))
    });
    Ok(listing)
}

/// Removes the leases of all other clients.
pub fn keep_those_of(listing: &mut Listing<LeaseFacts>, client: &str) {
    let examined = listing.items.len() as u64;
    if examined < listing.count {
        let count = listing.count;
        listing
            .problems
            .push(format!("Only {examined} of {count} leases were examined."));
    }
    listing.items.retain(|lease| client_of(lease) == client);
    listing.count = listing.items.len() as u64;
}

/// Returns the client that has last granted or renewed a lease. Empty if that is not known.
pub fn client_of(lease: &LeaseFacts) -> &str {
    lease.last_use.as_ref().map_or("", |used| &used.client)
}

/// The leader knows the time that is left. Each member knows the renewals of its own clients.
async fn of_quorate(
    members: &Members,
    request: &ListLeasesRequest,
) -> Result<Listing<LeaseFacts>, Error> {
    let mut replies = ask_each!(members, Idempotent, storage.list_leases(*request)).await?;
    // The list of the leader comes first, because a follower may still have leases that have ended.
    let leader = members.view.leading_member();
    let is_leader = |name: &String| leader.is_some_and(|leader| leader.name == *name);
    replies.received.sort_by_key(|(name, _)| !is_leader(name));
    let mut lists = replies.received.into_iter().map(|(_, reply)| reply);
    let first = lists.next().unwrap_or_default();

    let by_id = first.leases.into_iter().map(|lease| (lease.id, lease));
    let mut leases: BTreeMap<_, _> = by_id.collect();
    let used_at = |lease: &LeaseFacts| lease.last_use.as_ref().map(|used| used.millis);
    for other in lists.flat_map(|list| list.leases) {
        if let Some(lease) = leases.get_mut(&other.id) {
            lease.left_secs = lease.left_secs.or(other.left_secs);
            if used_at(&other) > used_at(lease) {
                lease.last_use = other.last_use;
            }
        }
    }
    Ok(Listing {
        items: leases.into_values().collect(),
        count: first.count,
        problems: replies.problems,
    })
}

async fn of_etcd(
    client: &Client,
    request: &ListLeasesRequest,
) -> Result<Listing<LeaseFacts>, Error> {
    let all = call!(
        client,
        Idempotent,
        lease.lease_leases(LeaseLeasesRequest {})
    )
    .await?;
    let ids = all
        .leases
        .iter()
        .take(ETCD_LEASES_MAX)
        .map(|lease| lease.id);
    let examined = stream::iter(ids).map(|id| examine(client, id, request));
    let items: Vec<_> = examined.buffered(REQUESTS_AT_A_TIME).try_collect().await?;
    let items: Vec<_> = items.into_iter().flatten().collect();
    let mut problems = Vec::new();
    if all.leases.len() > ETCD_LEASES_MAX {
        problems.push(format!(
            "Only {ETCD_LEASES_MAX} of the {} leases of etcd were examined.",
            all.leases.len()
        ));
    }
    Ok(Listing {
        count: items.len() as u64,
        items,
        problems,
    })
}

/// Returns `None` if the lease has ended, or is not selected.
async fn examine(
    client: &Client,
    id: i64,
    request: &ListLeasesRequest,
) -> Result<Option<LeaseFacts>, Error> {
    let with_keys = LeaseTimeToLiveRequest { id, keys: true };
    let mut lease = match call!(client, Idempotent, lease.lease_time_to_live(with_keys)).await {
        Ok(lease) if lease.granted_ttl > 0 => lease,
        Err(error) if error.code() != Code::NotFound => return Err(error),
        _ => return Ok(None),
    };
    let key_count = lease.keys.len() as u64;
    let suffix = format!("/{}", lease_in_lock_key(id));
    lease.keys.retain(|key| {
        key.starts_with(&request.prefix) && (!request.of_locks || key.ends_with(suffix.as_bytes()))
    });
    lease.keys.sort();
    let selects_all = request.prefix.is_empty() && !request.of_locks;
    Ok((selects_all || !lease.keys.is_empty()).then(|| LeaseFacts {
        id,
        granted_secs: lease.granted_ttl,
        left_secs: Some(lease.ttl.max(0)),
        key_count,
        keys: lease.keys,
        last_use: None,
    }))
}
