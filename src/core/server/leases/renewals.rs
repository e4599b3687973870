//! Renewals and remaining times of leases, answered by the leader.

use std::sync::Arc;

use quorate_proto::{
    etcdserverpb::{LeaseCheckpoint, LeaseCheckpointRequest},
    peer::LeaseTimeToLiveReply,
};
use quorate_state::{apply::Command, lease::Lessor};
use tokio::task::spawn_blocking;

use super::clock::Renewal;
use crate::server::{handle::ServerHandle, unavailable::Unavailable};

/// Renews leases if this member leads, else returns `None`. The result is the TTL of each lease
/// in seconds, 0 for an unknown lease.
///
/// A paused leader may have been deposed, so it first confirms its leadership, once for all
/// leases. It may also be behind another member that has already acknowledged a grant. So it
/// catches up before it reports a lease as unknown.
///
/// # Errors
/// When leadership cannot be confirmed.
pub(crate) async fn renew_leases_here(
    server: &ServerHandle,
    ids: &[i64],
) -> Result<Option<Vec<i64>>, Unavailable> {
    if !confirm_leadership(server).await? {
        return Ok(None);
    }
    let Some(renewals) = renew_until_decided(server, ids).await? else {
        return Ok(None);
    };

    let mut ttls = vec![0; ids.len()];
    let mut checkpoints = Vec::new();
    for (ttl, (id, renewal)) in ttls.iter_mut().zip(renewals) {
        if let Renewal::Renewed {
            ttl_secs,
            was_checkpointed,
        } = renewal
        {
            server.metrics.lease_renewed.inc();
            *ttl = ttl_secs;
            if was_checkpointed {
                checkpoints.push(LeaseCheckpoint {
                    id,
                    remaining_ttl: 0,
                });
            }
        }
    }
    // A checkpoint from before the renewal would shorten the lease at the next leader.
    if !checkpoints.is_empty() {
        let command = Command::LeaseCheckpoint(LeaseCheckpointRequest { checkpoints });
        let outcome = Box::pin(server.propose(command)).await?;
        if outcome.is_err() {
            return Ok(None);
        }
    }
    Ok(Some(ttls))
}

/// Repeats the renewals until each lease is either renewed or certainly gone. An expired lease is
/// gone once it is revoked. Returns `None` if this member no longer leads.
async fn renew_until_decided(
    server: &ServerHandle,
    ids: &[i64],
) -> Result<Option<Vec<(i64, Renewal)>>, Unavailable> {
    let clock = &server.clock;
    let deadline = clock.now() + server.limits.request_timeout;
    let mut renewals: Vec<_> = ids.iter().map(|id| (*id, Renewal::Gone)).collect();
    let mut caught_up = false;
    loop {
        let leases = Arc::clone(&server.leases);
        let arrived = clock.now();
        let own_clock = clock.clone();
        // A client counts the TTL from the response. So each pass renews all leases again.
        let renew = move |lessor: &Lessor| {
            let now = own_clock.now();
            for (id, renewal) in &mut renewals {
                *renewal = leases.renew(lessor, *id, arrived, now);
            }
            renewals
        };
        renewals = read_lessor(server, None, renew).await?;

        let has = |wanted| renewals.iter().any(|(_, renewal)| *renewal == wanted);
        if has(Renewal::NotLeader) {
            return Ok(None);
        }
        if has(Renewal::Gone) && !caught_up {
            caught_up = true;
            server.linearizable().await?;
            continue;
        }
        if !has(Renewal::Expired) {
            return Ok(Some(renewals));
        }
        if arrived >= deadline {
            return Err(Unavailable::Timeout);
        }
        Box::pin(server.leases.wait_for_revocation(clock)).await;
    }
}

/// Whether listing the keys of a lease takes too long for a thread that serves clients.
pub(crate) fn has_many_keys(lessor: &Lessor, id: i64) -> bool {
    const MANY_KEYS: usize = 2000;
    lessor
        .get(id)
        .is_some_and(|lease| lease.key_count() > MANY_KEYS)
}

/// Returns the remaining time of a lease if this member leads, else `None`.
///
/// # Errors
/// When leadership cannot be confirmed.
pub(crate) async fn lease_time_left_here(
    server: &ServerHandle,
    id: i64,
    with_keys: bool,
) -> Result<Option<LeaseTimeToLiveReply>, Unavailable> {
    if !confirm_leadership(server).await? {
        return Ok(None);
    }
    if read_lessor(server, None, move |lessor| lessor.get(id).is_none()).await? {
        // The grant may be acknowledged but not yet applied here, so this member catches up.
        server.linearizable().await?;
    }
    let read = move |lessor: &Lessor| {
        let lease = lessor.get(id)?;
        let keys = if with_keys { lease.keys() } else { Vec::new() };
        Some((lease.granted_secs, keys))
    };
    let listed = with_keys.then_some(id);
    let Some((granted_ttl_secs, keys)) = read_lessor(server, listed, read).await? else {
        return Ok(Some(LeaseTimeToLiveReply {
            ttl_secs: -1,
            ..LeaseTimeToLiveReply::default()
        }));
    };
    let Some(left) = server.leases.time_left(id, server.clock.now()) else {
        return Ok(None);
    };
    Ok(Some(LeaseTimeToLiveReply {
        ttl_secs: left.as_secs().cast_signed(),
        granted_ttl_secs,
        keys,
    }))
}

/// Returns whether this member holds the deadlines, and still leads after a read-index round.
async fn confirm_leadership(server: &ServerHandle) -> Result<bool, Unavailable> {
    if !server.leases.is_leading() {
        return Ok(false);
    }
    server.linearizable().await?;
    Ok(server.is_leader())
}

/// Reads the leases, and perhaps all keys of the lease `listed`. The caller may be the raft thread,
/// and a large write locks the leases for seconds. So a read that takes long uses a blocking
/// thread.
pub(crate) async fn read_lessor<T: Send + 'static>(
    server: &ServerHandle,
    listed: Option<i64>,
    read: impl FnOnce(&Lessor) -> T + Send + 'static,
) -> Result<T, Unavailable> {
    if let Some(lessor) = server.state.lessor.try_read() {
        let takes_long = listed.is_some_and(|id| has_many_keys(&lessor, id));
        if !takes_long {
            return Ok(read(&lessor));
        }
    }
    let turn = Arc::clone(&server.leases.waiting).read_owned().await;
    let lessor = Arc::clone(&server.state.lessor);
    let read_in_turn = move || {
        let result = read(&lessor.read());
        drop(turn);
        result
    };
    spawn_blocking(read_in_turn)
        .await
        .map_err(|_| Unavailable::Stopped)
}

#[cfg(test)]
mod tests;
