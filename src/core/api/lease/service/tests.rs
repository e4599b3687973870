//! Tests of the permissions and the forwarding of renewals.

use futures_util::FutureExt;
use parking_lot::Mutex;
use quorate_peer::LeaderFuture;
use quorate_proto::peer as wire;
use quorate_runtime::clock::Clock;
use quorate_server::testing::{isolated_server_with, isolated_server_with_users};
use quorate_state::refusal::AuthRefusal;
use quorate_storage::{backend::Generation, revision::Revision};
use quorate_testing::SimulatedClock;
use tokio::sync::oneshot;

use super::*;

/// Regression: the check waited for a long write, and the lease expired meanwhile.
#[test]
fn permissions_are_checked_during_a_write() {
    let server = isolated_server_with_users();
    let out = Generation::default();
    let [root, other] = ["root", "other"].map(|user| Author {
        user: user.into(),
        revision: server.state.auth.revision(),
    });
    server.state.lessor.write().grant(7, 60, &out);
    server.leases.reload();

    let mut applying = server.state.lessor.write();
    assert_eq!(count_renewable(&server, &other, &[7]).unwrap(), 1);
    applying.attach(7, &"key".into(), Revision::new(2, 0), &out);
    assert_eq!(count_renewable(&server, &root, &[7]).unwrap(), 1);
    assert_eq!(count_renewable(&server, &other, &[5, 6, 7, 8]).unwrap(), 2);
    let refusal = count_renewable(&server, &other, &[7, 8]).unwrap_err();
    assert_eq!(refusal, AuthRefusal::PermissionDenied);

    let revoke = Command::LeaseRevoke(LeaseRevokeRequest { id: 7 });
    assert_eq!(
        server
            .state
            .refusal_without_user(&Author::default(), &revoke),
        Some(AuthRefusal::UserEmpty.into())
    );
}

/// A link whose renewals the test answers.
#[derive(Default)]
struct ManualLink(Mutex<Vec<oneshot::Sender<Vec<i64>>>>);

impl LeaderLink for ManualLink {
    fn lease_keep_alive(&self, _: u64, _: Vec<i64>, _: Author) -> LeaderFuture<Vec<i64>> {
        let (reply, answer) = oneshot::channel();
        self.0.lock().push(reply);
        Box::pin(async { Ok(answer.await.unwrap()) })
    }

    fn lease_time_to_live(
        &self,
        _: u64,
        _: i64,
        _: bool,
    ) -> LeaderFuture<wire::LeaseTimeToLiveReply> {
        unreachable!()
    }

    fn promote_member(
        &self,
        _: u64,
        _: wire::Promotion,
        _: Option<String>,
    ) -> LeaderFuture<wire::PromoteVerdict> {
        unreachable!()
    }
}

#[test]
fn unanswered_renewal_is_repeated_and_any_answer_counts() {
    let election = Duration::from_secs(1);
    for answered in 0..=REPEATS_MAX {
        let clock = Arc::new(SimulatedClock::new(Clock::System.now(), 0));
        let server = isolated_server_with(election, Clock::Custom(Arc::clone(&clock) as _));
        let link = Arc::new(ManualLink::default());
        let service = LeaseService::new(server, Arc::clone(&link) as _);
        let author = Author::default();
        let mut renewal = Box::pin(service.forward_renewal(2, &[7], &author));
        for calls in [1, 2, 3, 4, 4] {
            assert!(renewal.as_mut().now_or_never().is_none());
            assert_eq!(link.0.lock().len(), calls);
            clock.set(clock.now() + election / 2, 0);
        }
        link.0.lock().remove(answered).send(vec![3]).unwrap();
        assert_eq!(renewal.now_or_never().unwrap().unwrap(), [3]);
    }
}

/// The member that has checked the request may be behind, or the request may have waited.
#[tokio::test]
async fn leader_renews_no_lease_without_the_permission() {
    let server = isolated_server_with_users();
    let out = Generation::default();
    server.state.lessor.write().grant(7, 60, &out);
    server
        .state
        .lessor
        .write()
        .attach(7, &"key".into(), Revision::new(2, 0), &out);
    server.leases.reload();
    server.leases.leadership(0, true);
    server.leases.applied(0, &[], server.clock.now());
    for (user, is_refused) in [("", true), ("other", true), ("root", false)] {
        let author = Author {
            user: user.into(),
            revision: server.state.auth.revision(),
        };
        // A permitted renewal then waits for a quorum.
        let renewed = renew_leases_here(&server, &[7], Some(&author)).now_or_never();
        assert_eq!(renewed == Some(Ok(None)), is_refused, "{user}");
    }
}
