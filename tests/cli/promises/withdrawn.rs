//! A stream delivers nothing that its user may no longer read.

use futures_util::{StreamExt, stream};
use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        AuthRoleRevokePermissionRequest, WatchCreateRequest, WatchRequest, WatchResponse,
        watch_request::RequestUnion,
    },
};
use tonic::{Code, Streaming};

use crate::common::{
    Clients, Cluster,
    auth::{self, log_in, with_token},
    command::{Running, quorate},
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
