//! Tests of renewals and remaining times on a leader.

use std::time::Duration;

use futures_util::FutureExt;
use quorate_proto::etcdserverpb::{LeaseGrantRequest, LeaseRevokeRequest};
use quorate_raft::{Committed, EntryKind};
use quorate_runtime::clock::Clock;
use quorate_state::apply::{Effect, LeaseExpiry, Proposal};
use quorate_storage::backend::Generation;
use quorate_testing::SimulatedClock;

use super::*;
use crate::{
    consensus::mailbox::Inbox,
    testing::{isolated_server, isolated_server_with},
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
    lead(&server);
    let pass = move |secs| clock.set(clock.now() + Duration::from_secs(secs), 0);
    pass(160);
    (server, pass)
}

/// Answers the waiting read with an index.
fn answer_read(server: &ServerHandle, index: u64) {
    let mut inbox = Inbox::default();
    server.node.mailbox.take(&mut inbox);
    assert_eq!(inbox.reads.len(), 1, "one round at a time is asked for");
    inbox
        .reads
        .remove(0)
        .reply
        .send(Ok(index))
        .expect("the call waits");
}

/// Lets the member lead with the leases that it has now.
fn lead(server: &ServerHandle) {
    server.leases.reload();
    server.leases.leadership(0, true);
    server.leases.applied(0, &[], server.clock.now());
}

/// Commits `command` as the entry 1.
fn commit(server: &ServerHandle, command: Command) {
    let data = Proposal::new(1, command).encode();
    let entry = Committed {
        index: 1,
        term: 0,
        kind: EntryKind::Proposal,
        data,
    };
    server.leases.committed(&[entry], 0);
}

/// Applies the entry 1, which grants or revokes a lease.
fn apply(server: &ServerHandle, effect: Effect) {
    let mut lessor = server.state.lessor.write();
    let out = Generation::default();
    match effect {
        Effect::LeaseGranted { id, ttl_secs } => assert!(lessor.grant(id, ttl_secs, &out)),
        Effect::LeaseRevoked { id } => assert!(lessor.remove(id, &out).is_some()),
        _ => panic!("{effect:?}"),
    }
    drop(lessor);
    server.leases.applied(0, &[effect], server.clock.now());
    server.progress.advance(1, 0);
}

/// Another member may have reported the entry to a client already.
#[test]
fn answer_waits_for_a_committed_entry_about_its_lease() {
    let grant = Command::LeaseGrant(LeaseGrantRequest { id: 9, ttl: 5 });
    let revoke = Command::LeaseRevoke(LeaseRevokeRequest { id: 7 });
    let expire = Command::LeaseExpire(LeaseExpiry { id: 7, term: 0 });
    for (command, effect, ttls) in [
        (
            Some(grant),
            Effect::LeaseGranted { id: 9, ttl_secs: 5 },
            [600, 5],
        ),
        (Some(revoke), Effect::LeaseRevoked { id: 7 }, [0, 0]),
        (Some(expire), Effect::LeaseRevoked { id: 7 }, [0, 0]),
        // The raft thread has not passed the entry on yet.
        (None, Effect::LeaseRevoked { id: 7 }, [0, 0]),
    ] {
        let (server, _) = leader_with_leases();
        if let Some(command) = command {
            commit(&server, command);
        }
        let mut renewal = Box::pin(renew_leases_here(&server, &[7, 9], None));
        assert!(renewal.as_mut().now_or_never().is_none());
        answer_read(&server, 1);
        assert!(renewal.as_mut().now_or_never().is_none());
        apply(&server, effect);
        assert!(
            renewal.as_mut().now_or_never().is_none(),
            "it may be deposed by now"
        );
        answer_read(&server, 1);
        assert_eq!(renewal.now_or_never(), Some(Ok(Some(ttls.to_vec()))));
    }
}

/// Regression: a lease expired while its renewal waited for a long write.
#[test]
fn renewal_counts_from_its_arrival_and_waits_for_no_other_entry() {
    let (server, pass) = leader_with_leases();
    commit(&server, Command::LeaseRevoke(LeaseRevokeRequest { id: 8 }));
    let _applying = server.state.lessor.write();
    pass(559);
    let mut renewal = Box::pin(renew_leases_here(&server, &[7, 9], None));
    assert!(renewal.as_mut().now_or_never().is_none());
    pass(2);
    answer_read(&server, 1);
    assert_eq!(renewal.now_or_never(), Some(Ok(Some(vec![600, 0]))));
}

/// Regression: a forwarded call blocked the raft thread during a long transaction, which caused
/// an election.
#[tokio::test]
async fn question_for_keys_waits_for_a_write_without_blocking_its_thread() {
    let (server, _) = leader_with_leases();
    let mut call = Box::pin(lease_time_left_here(&server, 7, true));
    assert!(call.as_mut().now_or_never().is_none());
    answer_read(&server, 0);
    {
        let _applying = server.state.lessor.write();
        assert!(call.as_mut().now_or_never().is_none());
    }
    assert_eq!(call.await.unwrap().unwrap().granted_ttl_secs, 600);
}

#[tokio::test]
async fn lease_has_its_full_ttl_after_a_wait_for_an_expired_one() {
    let (server, pass) = leader_with_leases();
    let mut renewal = Box::pin(renew_leases_here(&server, &[7, 8], None));
    assert!(renewal.as_mut().now_or_never().is_none());
    answer_read(&server, 0);
    assert!(
        renewal.as_mut().now_or_never().is_none(),
        "it waits for the revocation"
    );
    pass(10);
    apply(&server, Effect::LeaseRevoked { id: 8 });
    assert!(renewal.as_mut().now_or_never().is_none());
    answer_read(&server, 1);
    assert_eq!(renewal.await, Ok(Some(vec![600, 0])));
    assert_eq!(
        server.leases.time_left(7, server.clock.now()),
        Some(Duration::from_secs(600))
    );
}

/// Otherwise the next leader would give the lease the remaining time of the checkpoint.
#[test]
fn renewal_clears_the_checkpoint_of_a_lease() {
    let server = isolated_server();
    let out = Generation::default();
    server.state.lessor.write().grant(7, 600, &out);
    server.state.lessor.write().checkpoint(7, 100, &out);
    lead(&server);
    // Timeouts need a runtime.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()
        .expect("a runtime");
    let _inside = runtime.enter();
    let mut renewal = Box::pin(renew_leases_here(&server, &[7], None));
    assert!(
        renewal.as_mut().now_or_never().is_none(),
        "leadership is confirmed first"
    );
    answer_read(&server, 0);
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
