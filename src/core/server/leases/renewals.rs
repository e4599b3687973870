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
            renewals
                .iter_mut()
                .for_each(|(id, renewal)| *renewal = leases.renew(lessor, *id, arrived, now));
            renewals
        };
        renewals = read_lessor(server, None, renew).await?;
        let has = |wanted| renewals.iter().any(|(_, renewal)| *renewal == wanted);
        if has(Renewal::NotLeader) {
            return Ok(None);
        } else if has(Renewal::Gone) && !std::mem::replace(&mut caught_up, true) {
            server.linearizable().await?;
        } else if !has(Renewal::Expired) {
            break;
        } else if arrived >= deadline {
            return Err(Unavailable::Timeout);
        } else {
            Box::pin(server.leases.wait_for_revocation(clock)).await;
        }
    }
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
            checkpoints.extend(was_checkpointed.then_some(LeaseCheckpoint {
                id,
                remaining_ttl: 0,
            }));
        }
    }
    if !checkpoints.is_empty() {
        let command = Command::LeaseCheckpoint(LeaseCheckpointRequest { checkpoints });
        return Ok(Box::pin(server.propose(command)).await?.ok().map(|_| ttls));
    }
    Ok(Some(ttls))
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
    keys: bool,
) -> Result<Option<LeaseTimeToLiveReply>, Unavailable> {
    if !confirm_leadership(server).await? {
        return Ok(None);
    }
    if read_lessor(server, None, move |lessor| lessor.get(id).is_none()).await? {
        // The grant may be acknowledged but not yet applied here, so this member catches up.
        server.linearizable().await?;
    }
    let read = move |lessor: &Lessor| {
        lessor
            .get(id)
            .map(|lease| (lease.granted_secs, if keys { lease.keys() } else { vec![] }))
    };
    let Some((granted_ttl_secs, keys)) = read_lessor(server, keys.then_some(id), read).await?
    else {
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

async fn confirm_leadership(server: &ServerHandle) -> Result<bool, Unavailable> {
    Ok(server.leases.is_leading() && server.linearizable().await.map(|()| server.is_leader())?)
}

/// Reads the leases, and perhaps all keys of the lease `listed`. The caller may be the raft thread,
/// and a large write locks the leases for seconds. So a read that takes long uses a blocking
/// thread.
pub(crate) async fn read_lessor<T: Send + 'static>(
    server: &ServerHandle,
    listed: Option<i64>,
    read: impl FnOnce(&Lessor) -> T + Send + 'static,
) -> Result<T, Unavailable> {
    if let Some(lessor) = server
        .state
        .lessor
        .try_read()
        .filter(|lessor| !listed.is_some_and(|id| has_many_keys(lessor, id)))
    {
        return Ok(read(&lessor));
    }
    let turn = Arc::clone(&server.leases.waiting).read_owned().await;
    let lessor = Arc::clone(&server.state.lessor);
    spawn_blocking(move || (read(&lessor.read()), turn).0)
        .await
        .map_err(|_| Unavailable::Stopped)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::FutureExt;
    use quorate_state::apply::Proposal;
    use quorate_storage::backend::Generation;
    use quorate_testing::SimulatedClock;

    use super::*;
    use crate::{
        runtime::clock::Clock,
        server::{
            consensus::mailbox::Inbox,
            leases::expiry::run_lease_expiry,
            testing::{isolated_server, isolated_server_with},
        },
    };

    /// Returns a leader with the lease 7 of 600 s and the expired lease 8, and a function that lets
    /// seconds pass.
    fn leader_with_leases() -> (ServerHandle, impl Fn(u64)) {
        let clock = Arc::new(SimulatedClock::new(Clock::System.now(), 0));
        let server = isolated_server_with(
            Duration::from_secs(60),
            Clock::Custom(Arc::clone(&clock) as _),
        );
        for (id, ttl_secs) in [(7, 600), (8, 1)] {
            server
                .state
                .lessor
                .write()
                .grant(id, ttl_secs, &Generation::default());
        }
        server.leases.leadership(1, true);
        server.leases.applied(1, &[], server.clock.now());
        let pass = move |secs| clock.set(clock.now() + Duration::from_secs(secs), 0);
        pass(100);
        (server, pass)
    }

    /// Answers the waiting read with an index.
    fn answer_read(server: &ServerHandle) {
        let mut inbox = Inbox::default();
        server.node.mailbox.take(&mut inbox);
        assert_eq!(inbox.reads.len(), 1, "one round at a time is asked for");
        inbox
            .reads
            .remove(0)
            .reply
            .send(Ok(0))
            .expect("the call waits");
    }

    /// Regression: another member had acknowledged the grant, but the leader told the client that
    /// the lease was gone.
    #[test]
    fn renewal_waits_for_a_grant_that_is_not_applied_yet() {
        let server = isolated_server();
        server.leases.leadership(1, true);
        server.leases.applied(1, &[], Clock::System.now());
        // Timeouts need a runtime.
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build()
            .expect("a runtime");
        let _inside = runtime.enter();
        let mut renewal = Box::pin(renew_leases_here(&server, &[7]));
        assert!(
            renewal.as_mut().now_or_never().is_none(),
            "leadership is confirmed first"
        );
        answer_read(&server);
        assert!(
            renewal.as_mut().now_or_never().is_none(),
            "then it catches up"
        );
        server
            .state
            .lessor
            .write()
            .grant(7, 5, &Generation::default());
        answer_read(&server);
        assert_eq!(renewal.as_mut().now_or_never(), Some(Ok(Some(vec![5]))));
        let mut gone = Box::pin(renew_leases_here(&server, &[8, 7, 9]));
        (0..2).for_each(|_| {
            assert!(gone.as_mut().now_or_never().is_none());
            answer_read(&server);
        });
        let answers = Some(Ok(Some(vec![0, 5, 0])));
        assert_eq!(
            gone.as_mut().now_or_never(),
            answers,
            "those that never were are gone; two rounds serve all"
        );
    }

    /// Regression: a forwarded call blocked the raft thread during a long transaction, which caused
    /// an election.
    #[tokio::test]
    async fn calls_wait_for_a_write_without_blocking_their_thread() {
        let (server, pass) = leader_with_leases();
        let mut calls = Box::pin(async {
            tokio::try_join!(
                renew_leases_here(&server, &[7]),
                lease_time_left_here(&server, 7, true)
            )
        });
        assert!(calls.as_mut().now_or_never().is_none());
        answer_read(&server);
        {
            let _applying = server.state.lessor.write();
            assert!(calls.as_mut().now_or_never().is_none() && server.leases.is_leading());
            assert!(
                server.leases.waiting.try_write().is_err(),
                "expiry waits for them"
            );
            pass(700);
        }
        let (ttls, left) = calls.await.unwrap();
        assert_eq!(
            (ttls, left.unwrap().granted_ttl_secs),
            (Some(vec![600]), 600)
        );
        assert_eq!(
            server.leases.time_left(7, server.clock.now()),
            Some(Duration::from_secs(600))
        );
    }

    #[tokio::test]
    async fn lease_has_its_full_ttl_after_a_wait_for_an_expired_one() {
        let (server, pass) = leader_with_leases();
        let mut renewal = Box::pin(renew_leases_here(&server, &[7, 8]));
        assert!(renewal.as_mut().now_or_never().is_none());
        answer_read(&server);
        assert!(
            renewal.as_mut().now_or_never().is_none(),
            "it waits for the revocation"
        );
        pass(10);
        server
            .state
            .lessor
            .write()
            .remove(8, &Generation::default());
        assert!(renewal.as_mut().now_or_never().is_none());
        answer_read(&server);
        assert_eq!(renewal.await, Ok(Some(vec![600, 0])));
        assert_eq!(
            server.leases.time_left(7, server.clock.now()),
            Some(Duration::from_secs(600))
        );
    }

    #[tokio::test]
    async fn expiry_is_proposed_although_the_next_check_waits_for_renewals() {
        let (server, pass) = leader_with_leases();
        let mut expiry = Box::pin(run_lease_expiry(&server));
        assert!(expiry.as_mut().now_or_never().is_none());
        let _renewal = server.leases.waiting.try_read().unwrap();
        pass(1);
        answer_read(&server);
        assert!(expiry.as_mut().now_or_never().is_none());
        let mut inbox = Inbox::default();
        server.node.mailbox.take(&mut inbox);
        assert_eq!(inbox.proposals.len(), 1);
    }

    /// Otherwise the next leader would give the lease the remaining time of the checkpoint.
    #[test]
    fn renewal_clears_the_checkpoint_of_a_lease() {
        let server = isolated_server();
        let out = Generation::default();
        server.state.lessor.write().grant(7, 600, &out);
        server.state.lessor.write().checkpoint(7, 100, &out);
        server.leases.leadership(1, true);
        server.leases.applied(1, &[], Clock::System.now());
        // Timeouts need a runtime.
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build()
            .expect("a runtime");
        let _inside = runtime.enter();
        let mut renewal = Box::pin(renew_leases_here(&server, &[7]));
        assert!(
            renewal.as_mut().now_or_never().is_none(),
            "leadership is confirmed first"
        );
        answer_read(&server);
        assert!(
            renewal.as_mut().now_or_never().is_none(),
            "the response waits for the proposal"
        );
        let mut inbox = Inbox::default();
        server.node.mailbox.take(&mut inbox);
        let proposed: Vec<_> = inbox
            .proposals
            .into_iter()
            .map(|data| Proposal::decode(data).unwrap().command)
            .collect();
        let checkpoints = vec![LeaseCheckpoint {
            id: 7,
            remaining_ttl: 0,
        }];
        assert_eq!(
            proposed,
            [Command::LeaseCheckpoint(LeaseCheckpointRequest {
                checkpoints
            })]
        );
    }
}
