//! Calls that end without success, and their repetitions with the same lease.

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        AlarmRequest, AlarmType, AuthDisableRequest, AuthEnableRequest,
        AuthRoleRevokePermissionRequest, DeleteRangeRequest, LeaseGrantRequest, LeaseRevokeRequest,
        alarm_request::AlarmAction,
    },
    v3electionpb::{CampaignRequest, election_client::ElectionClient},
    v3lockpb::{LockRequest, lock_client::LockClient},
};
use tokio::{task::JoinHandle, time::timeout};
use tonic::Status;

use crate::common::{
    Clients, Cluster, DEADLINE,
    auth::{self, DENIED, log_in, with_token},
    wait_until,
};

const HOLDER: i64 = 1;
const WAITER: i64 = 2;

#[derive(Clone, Copy)]
enum Service {
    Lock,
    Election,
}

/// Regression: the clean-up deleted the key, and the next client became a second holder.
#[tokio::test]
async fn late_clean_up_spares_the_key_with_which_a_later_call_has_won() {
    for service in [Service::Lock, Service::Election] {
        let (mut cluster, mut clients, repeated) = repeat_at_another_member(service).await;
        revoke(&mut clients, "", HOLDER).await;
        outcome(repeated).await.unwrap();

        let applied = applied_index(&mut clients).await;
        cluster.members[0].resume();
        wait_for_entry_after(&mut clients, applied).await;
        assert_eq!(queue(&mut clients, "").await, ["job/2"]);
    }
}

/// Regression: the later call failed with "session is expired", although its lease lived.
#[tokio::test]
async fn late_clean_up_leaves_the_place_in_the_queue_to_a_later_call() {
    for service in [Service::Lock, Service::Election] {
        let (mut cluster, mut clients, repeated) = repeat_at_another_member(service).await;
        let applied = applied_index(&mut clients).await;
        cluster.members[0].resume();
        wait_for_entry_after(&mut clients, applied).await;
        assert_eq!(queue(&mut clients, "").await, ["job/1", "job/2"]);
        repeated.abort();
        wait_for_queue(&mut clients, "", &["job/1"]).await;
    }
}

/// Regression: it needed two, so it never ended if a commit took over half of its client's time.
#[tokio::test]
async fn repeated_call_needs_one_commit() {
    for service in [Service::Lock, Service::Election] {
        let (cluster, mut clients, repeated) = repeat_at_another_member(service).await;
        revoke(&mut clients, "", HOLDER).await;
        outcome(repeated).await.unwrap();

        let mut elsewhere = Clients::to(&cluster.members[2].endpoint()).await;
        assert_eq!(queue(&mut elsewhere, "").await, ["job/2"]);
        let before = applied_index(&mut elsewhere).await;
        outcome(call(service, &elsewhere, "", WAITER))
            .await
            .unwrap();
        assert_eq!(applied_index(&mut elsewhere).await, before + 1);
    }
}

/// Its client may have given it up unnoticed, and a new key would then hold the lock for no one.
#[tokio::test]
async fn repeated_call_does_not_bring_a_deleted_key_back() {
    for service in [Service::Lock, Service::Election] {
        let (_cluster, mut clients, repeated) = repeat_at_another_member(service).await;
        let release = DeleteRangeRequest {
            key: "job/2".into(),
            ..Default::default()
        };
        clients.kv.delete_range(release).await.unwrap();
        revoke(&mut clients, "", HOLDER).await;
        let failed = outcome(repeated).await.unwrap_err();
        assert!(failed.message().ends_with("session is expired"), "{failed}");
        assert_eq!(queue(&mut clients, "").await, [""; 0]);
    }
}

/// Regression: the call wrote its key only at its turn, failed, and left the key as the holder.
#[tokio::test]
async fn repeated_call_wins_while_space_is_exhausted() {
    let (_cluster, mut clients, repeated) = repeat_at_another_member(Service::Lock).await;
    let alarm = AlarmRequest {
        action: AlarmAction::Activate.into(),
        member_id: 1,
        alarm: AlarmType::Nospace.into(),
    };
    clients.maintenance.alarm(alarm).await.unwrap();
    revoke(&mut clients, "", HOLDER).await;
    outcome(repeated).await.unwrap();
}

/// Regression: the call failed at its turn, and its key stayed as the holder.
#[tokio::test]
async fn waiting_call_outlives_its_token() {
    for service in [Service::Lock, Service::Election] {
        let (_cluster, mut clients, root, waiting) = wait_as_alice(service).await;
        // This ends all tokens, and keeps the passwords.
        let disable = with_token(&root, AuthDisableRequest {});
        clients.auth.auth_disable(disable).await.unwrap();
        clients
            .auth
            .auth_enable(AuthEnableRequest {})
            .await
            .unwrap();
        let root = log_in(&mut clients, "root").await;
        revoke(&mut clients, &root, HOLDER).await;
        outcome(waiting).await.unwrap();
        assert_eq!(queue(&mut clients, &root).await, ["job/2"]);
    }
}

/// The lease lives for ten minutes, so the server must delete the key.
#[tokio::test]
async fn cancelled_call_of_a_user_leaves_no_key() {
    for service in [Service::Lock, Service::Election] {
        let (_cluster, mut clients, root, waiting) = wait_as_alice(service).await;
        waiting.abort();
        wait_for_queue(&mut clients, &root, &["job/1"]).await;
    }
}

/// Regression: the user could not delete its key any more, which then blocked all others.
#[tokio::test]
async fn waiting_call_that_loses_its_permission_leaves_no_key() {
    for service in [Service::Lock, Service::Election] {
        let (_cluster, mut clients, root, waiting) = wait_as_alice(service).await;
        let change = AuthRoleRevokePermissionRequest {
            role: "r".into(),
            key: "job/".into(),
            range_end: "job0".into(),
        };
        let changed = clients
            .auth
            .role_revoke_permission(with_token(&root, change));
        changed.await.unwrap();
        revoke(&mut clients, &root, HOLDER).await;
        let refused = outcome(waiting).await.unwrap_err();
        // The second text is that of a call that had not begun to watch yet.
        let texts = [DENIED, "lost watcher waiting for delete"];
        assert!(texts.contains(&refused.message()), "{refused}");
        assert_eq!(queue(&mut clients, &root).await, [""; 0]);
    }
}

/// Lets a call wait at the first member, freezes that member, gives the call up, and repeats it at
/// the leader. Returns clients of the leader, and the repeated call.
async fn repeat_at_another_member(service: Service) -> (Cluster, Clients, Call) {
    let mut cluster = Cluster::stable(3, &[]).await;
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    hold(service, &mut clients, "").await;
    let at_first = Clients::to(&cluster.members[0].endpoint()).await;
    let first = call(service, &at_first, "", WAITER);
    wait_for_queue(&mut at_first.clone(), "", &["job/1", "job/2"]).await;
    cluster.members[0].pause();
    first.abort();

    let repeated = call(service, &clients, "", WAITER);
    wait_until("the repeated call has written the key", async || {
        let found = clients.kv.range(auth::range("job/2", "")).await.unwrap();
        found.into_inner().kvs[0].version == 2
    })
    .await;
    (cluster, clients, repeated)
}

/// Lets alice wait behind root. Returns root's token, and her call.
async fn wait_as_alice(service: Service) -> (Cluster, Clients, String, Call) {
    let cluster = auth::cluster(1, &[], &[(Type::Readwrite, "job/", "job0")]).await;
    let mut clients = cluster.clients().await;
    let root = log_in(&mut clients, "root").await;
    let alice = log_in(&mut clients, "alice").await;
    hold(service, &mut clients, &root).await;
    let waiting = call(service, &clients, &alice, WAITER);
    wait_for_queue(&mut clients, &root, &["job/1", "job/2"]).await;
    (cluster, clients, root, waiting)
}

/// Grants both leases, and wins with that of the holder.
async fn hold(service: Service, clients: &mut Clients, token: &str) {
    for id in [HOLDER, WAITER] {
        let grant = with_token(token, LeaseGrantRequest { id, ttl: 600 });
        clients.lease.lease_grant(grant).await.unwrap();
    }
    outcome(call(service, clients, token, HOLDER))
        .await
        .unwrap();
}

type Call = JoinHandle<Result<(), Status>>;

fn call(service: Service, clients: &Clients, token: &str, lease: i64) -> Call {
    let channel = clients.channel.clone();
    let name = "job".into();
    match service {
        Service::Lock => {
            let request = with_token(token, LockRequest { name, lease });
            tokio::spawn(async { LockClient::new(channel).lock(request).await.map(drop) })
        }
        Service::Election => {
            let value = "candidate".into();
            let request = with_token(token, CampaignRequest { name, lease, value });
            tokio::spawn(async {
                ElectionClient::new(channel)
                    .campaign(request)
                    .await
                    .map(drop)
            })
        }
    }
}

async fn outcome(call: Call) -> Result<(), Status> {
    timeout(DEADLINE, call)
        .await
        .expect("the call ends")
        .unwrap()
}

async fn revoke(clients: &mut Clients, token: &str, id: i64) {
    let request = with_token(token, LeaseRevokeRequest { id });
    clients.lease.lease_revoke(request).await.unwrap();
}

async fn queue(clients: &mut Clients, token: &str) -> Vec<bytes::Bytes> {
    let request = with_token(token, auth::range("job/", "job0"));
    let found = clients.kv.range(request).await.unwrap().into_inner();
    found.kvs.into_iter().map(|kv| kv.key).collect()
}

async fn wait_for_queue(clients: &mut Clients, token: &str, keys: &[&str]) {
    wait_until("the queue has the expected keys", async || {
        queue(clients, token).await == keys
    })
    .await;
}

async fn applied_index(clients: &mut Clients) -> u64 {
    clients.status().await.unwrap().raft_applied_index
}

async fn wait_for_entry_after(clients: &mut Clients, index: u64) {
    wait_until("another entry is applied", async || {
        applied_index(clients).await > index
    })
    .await;
}
