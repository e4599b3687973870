//! Tests of renewals and remaining times on a leader.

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
