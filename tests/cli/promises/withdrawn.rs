//! A stream delivers nothing that its user may no longer read.

use futures_util::{StreamExt, stream};
use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        AuthRoleRevokePermissionRequest, AuthUserChangePasswordRequest, AuthUserDeleteRequest,
        WatchCreateRequest, WatchRequest, WatchResponse, watch_request::RequestUnion,
    },
    v3electionpb::{CampaignRequest, LeaderRequest, election_client::ElectionClient},
};
use tokio::time::timeout;
use tonic::{Code, Streaming};

use crate::common::{
    Clients, Cluster, DEADLINE,
    auth::{self, log_in, with_token},
    command::{Running, quorate, stdout},
    wait_until,
};

/// Opens a stream with a watcher for each of these keys.
async fn watch(
    clients: &mut Clients,
    token: &str,
    keys: &[&'static str],
) -> Streaming<WatchResponse> {
    let create = |key: &&'static str| WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(WatchCreateRequest {
            key: (*key).into(),
            ..WatchCreateRequest::default()
        })),
    };
    let requests =
        stream::iter(keys.iter().map(create).collect::<Vec<_>>()).chain(stream::pending());
    let mut responses = clients
        .watch
        .watch(with_token(token, requests))
        .await
        .unwrap()
        .into_inner();
    for _ in keys {
        assert!(!responses.message().await.unwrap().unwrap().canceled);
    }
    responses
}

async fn revoke(clients: &mut Clients, root: &str, key: &'static str) {
    let request = AuthRoleRevokePermissionRequest {
        role: "r".into(),
        key: key.into(),
        ..Default::default()
    };
    clients
        .auth
        .role_revoke_permission(with_token(root, request))
        .await
        .unwrap();
}

async fn put(clients: &mut Clients, root: &str, key: &str) {
    clients
        .kv
        .put(with_token(root, auth::put(key)))
        .await
        .unwrap();
}

#[tokio::test]
async fn watch_ends_at_the_first_event_that_its_user_may_not_read() {
    let cluster = auth::cluster(1, &[], &[(Type::Read, "a", ""), (Type::Read, "b", "")]).await;
    let mut clients = cluster.clients().await;
    let root = log_in(&mut clients, "root").await;
    let alice = log_in(&mut clients, "alice").await;
    let mut responses = watch(&mut clients, &alice, &["a", "b"]).await;

    revoke(&mut clients, &root, "b").await;
    put(&mut clients, &root, "a").await;
    assert_eq!(responses.message().await.unwrap().unwrap().events.len(), 1);
    put(&mut clients, &root, "b").await;
    assert_eq!(
        responses.message().await.unwrap_err().code(),
        Code::Unavailable
    );
}

#[tokio::test]
async fn watch_without_a_user_ends_when_users_are_required() {
    let cluster = Cluster::start(1, &["--bcrypt-cost=4"]).await;
    let mut clients = cluster.clients().await;
    let mut anonymous = watch(&mut clients, "", &["a"]).await;
    // This client has a password already, and must not notice the change.
    let revision = crate::common::put(&mut clients, "a", "early").await;
    let args = [
        "watch",
        "a",
        &format!("--rev={revision}"),
        &format!("--user=root:{}", auth::PASSWORD),
    ];
    let mut prepared = Running::start(&mut quorate(&cluster.endpoints(), &args));
    assert_eq!(prepared.lines(3).await, ["PUT", "a", "early"]);
    anonymous.message().await.unwrap();

    auth::enable(&mut clients, &[]).await;
    let root = log_in(&mut clients, "root").await;
    put(&mut clients, &root, "a").await;
    assert_eq!(
        anonymous.message().await.unwrap_err().code(),
        Code::Unavailable
    );
    assert_eq!(prepared.lines(3).await, ["PUT", "a", "v"]);
}

async fn set_password(clients: &mut Clients, root: &str, name: &str) {
    let request = AuthUserChangePasswordRequest {
        name: name.into(),
        password: auth::PASSWORD.into(),
        ..Default::default()
    };
    let changing = clients.auth.user_change_password(with_token(root, request));
    changing.await.unwrap();
}

#[tokio::test]
async fn new_password_or_deleted_user_ends_only_the_watches_of_that_user() {
    let cluster = auth::cluster(1, &[], &[(Type::Read, "a", "")]).await;
    let mut clients = cluster.clients().await;
    let root = log_in(&mut clients, "root").await;
    let mut of_root = watch(&mut clients, &root, &["a"]).await;
    for deletes in [false, true] {
        let alice = log_in(&mut clients, "alice").await;
        let mut responses = watch(&mut clients, &alice, &["a"]).await;
        if deletes {
            let request = AuthUserDeleteRequest {
                name: "alice".into(),
            };
            clients
                .auth
                .user_delete(with_token(&root, request))
                .await
                .unwrap();
        } else {
            set_password(&mut clients, &root, "alice").await;
        }
        let end = timeout(DEADLINE, responses.message()).await.unwrap();
        assert_eq!(end.unwrap_err().code(), Code::Unavailable);
    }
    put(&mut clients, &root, "a").await;
    assert_eq!(of_root.message().await.unwrap().unwrap().events.len(), 1);
}

#[tokio::test]
async fn watch_that_knows_the_new_password_continues_without_a_gap() {
    let cluster = auth::cluster(1, &[], &[(Type::Read, "a", "")]).await;
    let mut clients = cluster.clients().await;
    let root = log_in(&mut clients, "root").await;
    put(&mut clients, &root, "a").await;
    let user = format!("--user=alice:{}", auth::PASSWORD);
    let args = ["watch", "a", "--rev=1", &user];
    let mut watching = Running::start(&mut quorate(&cluster.endpoints(), &args));
    watching.lines(3).await;

    set_password(&mut clients, &root, "alice").await;
    put(&mut clients, &root, "a").await;
    assert_eq!(watching.lines(3).await, ["PUT", "a", "v"]);
}

#[tokio::test]
async fn new_password_ends_observers_and_candidates() {
    let cluster = auth::cluster(1, &[], &[(Type::Readwrite, "e/", "e0")]).await;
    let mut clients = cluster.clients().await;
    let root = log_in(&mut clients, "root").await;
    let alice = log_in(&mut clients, "alice").await;
    let mut election = ElectionClient::new(clients.channel.clone());
    let campaign = |token| {
        let name = "e".into();
        with_token(
            token,
            CampaignRequest {
                name,
                ..Default::default()
            },
        )
    };
    election.campaign(campaign(&root)).await.unwrap();
    let observe = with_token(&alice, LeaderRequest { name: "e".into() });
    let mut leaders = election.observe(observe).await.unwrap().into_inner();
    leaders.message().await.unwrap();
    let request = campaign(&alice);
    let waiting = tokio::spawn(async move { election.campaign(request).await });
    let user = format!("--user=root:{}", auth::PASSWORD);
    let candidates = async || {
        let args = ["get", "e/", "--prefix", "--keys-only", &user];
        let keys = stdout(&mut quorate(&cluster.endpoints(), &args)).await;
        keys.matches("e/").count()
    };
    wait_until("alice waits", async || candidates().await == 2).await;

    set_password(&mut clients, &root, "alice").await;
    assert!(timeout(DEADLINE, leaders.message()).await.unwrap().is_err());
    assert!(timeout(DEADLINE, waiting).await.unwrap().unwrap().is_err());
    assert_eq!(candidates().await, 1);
}
