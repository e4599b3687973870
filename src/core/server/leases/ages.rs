//! The ages of leases, by which a new leader continues their time instead of restarting it.
//!
//! The age of a lease is the time since its last renewal.
//!
//! 1. A quorum hears of each renewal before it is confirmed ([`heartbeats`](super::heartbeats)).
//! 2. A new leader begins with the full TTL of each lease. Then it asks a quorum for the ages.
//! 3. The two quorums share a member, so the lowest age covers the last confirmed renewal. The
//!    leader shortens the deadline to match it.
//!
//! A member that may have missed or forgotten renewals counts all leases as renewed at that moment.
//! Afterwards it copies the ages from the leader. `docs/internals/leases.md` lists these cases.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use quorate_proto::peer::LeaseAgesReply;

use crate::{
    peer::LeaderLink,
    server::{handle::ServerHandle, unavailable::Unavailable},
};

/// How often a follower checks whether it needs the leader's ages.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Leases in one call. The raft thread answers it, and must not be busy for long.
const IDS_PER_CALL: usize = 10_000;
/// The pause before a failed call is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Fetches the ages of leases whenever this member needs them. It never returns.
pub async fn run_lease_ages(server: ServerHandle, link: Arc<dyn LeaderLink>) {
    let leases = &server.leases;
    loop {
        // After a timeout, a check is due as well.
        let _ = server
            .clock
            .timeout(CHECK_INTERVAL, leases.began_leading.notified())
            .await;
        let may_ask = !server.state.is_etcd_mode();
        if let Some(term) = leases.leading_term() {
            if leases.knows_all_renewals() {
                continue;
            }
            let is_collected = may_ask && collect(&server, &*link, term).await.is_ok();
            if !is_collected {
                tracing::info!("the ages of leases are unknown, so their time begins again");
                leases.known.lock().assume_all_renewed(server.clock.now());
            }
            leases.finish_collection(term);
        } else if may_ask
            && leases.known.lock().is_uncertain()
            && let Err(error) = copy_from_leader(&server, &*link).await
        {
            tracing::debug!(%error, "failed to copy the ages of leases; trying again");
        }
    }
}

/// Answers another member's question for the ages of leases.
///
/// # Errors
/// Those of [`ServerHandle::linearizable`].
pub(crate) async fn lease_ages_here(
    server: &ServerHandle,
    ids: &[i64],
) -> Result<LeaseAgesReply, Unavailable> {
    let leading_term = server.leases.leading_term();
    // Afterwards this member has the newest term, so it confirms no renewal of an earlier leader.
    server.linearizable().await?;
    let now = server.clock.now();
    let known = server.leases.known.lock();
    let millis = |id: &i64| known.age(*id, now).as_millis() as u64;
    Ok(LeaseAgesReply {
        millis: ids.iter().map(millis).collect(),
        is_complete: known.is_complete && leading_term == Some(server.node.status().term),
    })
}

/// Asks a quorum for the ages of all leases, and shortens the deadlines of `term` accordingly.
async fn collect(
    server: &ServerHandle,
    link: &dyn LeaderLink,
    term: u64,
) -> Result<(), Unavailable> {
    let mut others = server.members();
    others.retain(|member| !member.is_learner);
    // A quorum may lack this many voters.
    let may_fail = others.len().saturating_sub(1) / 2;
    others.retain(|member| member.id != server.identity.member_id);
    // If that list is from a change of membership in progress, this waits until it has reset the
    // ages. Its heartbeats also show whether the cluster was without a leader for long.
    server.linearizable().await?;

    let leases = &server.leases;
    let mut last = None;
    loop {
        let ids = leases.known.lock().ids_after(last, IDS_PER_CALL);
        if ids.is_empty() {
            return Ok(());
        }
        last = ids.last().copied();
        let mut calls: FuturesUnordered<_> = others
            .iter()
            .map(|member| ask(server, link, member.id, &ids))
            .collect();
        while calls.len() > may_fail {
            // All calls have the same time limit, so none succeeds after a failure.
            let reply = calls.next().await.expect("a call is left")?;
            let mut known = leases.known.lock();
            for (id, renewed) in ids.iter().zip(times_of(&reply, server.clock.now())) {
                known.note_renewal(*id, renewed);
            }
        }
        leases.shorten(term, &ids, server.clock.now());
    }
}

/// Replaces this member's ages by those of the leader.
async fn copy_from_leader(server: &ServerHandle, link: &dyn LeaderLink) -> Result<(), Unavailable> {
    let leader = server.node.status().leader;
    if leader == 0 || server.is_leader() {
        return Err(Unavailable::NoLeader);
    }
    // An old grant that is applied after the copy would look like a new one.
    server.linearizable().await?;

    let known = &server.leases.known;
    let asked = server.clock.now();
    let mut last = None;
    loop {
        let ids = known.lock().ids_after(last, IDS_PER_CALL);
        if ids.is_empty() {
            known.lock().adopted_all(asked);
            return Ok(());
        }
        last = ids.last().copied();
        let reply = ask(server, link, leader, &ids).await?;
        if !reply.is_complete {
            return Err(Unavailable::LeaderChanged);
        }
        let mut known = known.lock();
        for (id, renewed) in ids.iter().zip(times_of(&reply, server.clock.now())) {
            known.adopt(*id, renewed, asked);
        }
    }
}

/// Asks `member` for the ages of `ids` until it answers, for at most the request timeout.
async fn ask(
    server: &ServerHandle,
    link: &dyn LeaderLink,
    member: u64,
    ids: &[i64],
) -> Result<LeaseAgesReply, Unavailable> {
    let attempts = async {
        loop {
            match link.lease_ages(member, ids.to_vec()).await {
                Ok(reply) if reply.millis.len() == ids.len() => return reply,
                _ => server.clock.sleep(RETRY_PAUSE).await,
            }
        }
    };
    let limit = server.limits.request_timeout;
    server
        .clock
        .timeout(limit, attempts)
        .await
        .map_err(|_| Unavailable::Timeout)
}

/// Converts ages to times on this member's clock. A delay of the reply only makes them later.
fn times_of(reply: &LeaseAgesReply, now: Instant) -> impl Iterator<Item = Instant> {
    let ages = reply.millis.iter().copied().map(Duration::from_millis);
    ages.map(move |age| now.checked_sub(age).unwrap_or(now))
}
