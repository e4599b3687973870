//! Users identified by the common name of their certificate, with `--client-cert-auth` and without
//! a token.

use quorate_proto::{
    etcdserverpb::{
        AuthUserGetRequest, AuthUserListRequest, CompactionRequest, DeleteRangeRequest,
        LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest, LeaseTimeToLiveRequest,
        MemberListRequest, PutRequest, RequestOp, TxnRequest, WatchCreateRequest, WatchRequest,
        WatchResponse, request_op::Request as Op, watch_request::RequestUnion,
    },
    v3electionpb::{CampaignRequest, election_client::ElectionClient},
    v3lockpb::{LockRequest, lock_client::LockClient},
};
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request, Streaming};

use crate::common::{
    Clients, DEADLINE,
    auth::{BAD_TOKEN, DENIED, NO_USER, log_in, put, range, refused, with_token},
    certificate_users::{ROOT_LEASE, World},
    command::{output, stdout},
};

/// Opens a watch and returns its first response.
async fn watch(
    clients: &mut Clients,
    key: &str,
) -> (
    mpsc::Sender<WatchRequest>,
    Streaming<WatchResponse>,
    WatchResponse,
) {
    let create = WatchCreateRequest {
        key: key.to_owned().into(),
        ..Default::default()
    };
    let (sender, requests) = mpsc::channel(1);
    sender
        .send(WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(create)),
        })
        .await
        .unwrap();
    let mut answers = clients
        .watch
        .watch(ReceiverStream::new(requests))
        .await
        .unwrap()
        .into_inner();
    let first = timeout(DEADLINE, answers.message())
        .await
        .unwrap()
        .unwrap()
        .unwrap();
    (sender, answers, first)
}

/// Renews a lease and returns its time to live.
async fn renew(clients: &mut Clients, id: i64) -> Result<i64, tonic::Status> {
    let mut answers = clients
        .lease
        .lease_keep_alive(tokio_stream::iter([LeaseKeepAliveRequest { id }]))
        .await?
        .into_inner();
    Ok(timeout(DEADLINE, answers.message())
        .await
        .unwrap()?
        .expect("an answer")
        .ttl)
}

fn either(first: &str, second: &str) -> TxnRequest {
    let op = |key: &str| RequestOp {
        request: Some(Op::RequestPut(put(key))),
    };
    TxnRequest {
        success: vec![op(first)],
        failure: vec![op(second)],
        ..Default::default()
    }
}

#[tokio::test]
async fn certificate_common_name_is_the_user() {
    let world = World::new(&[]).await;
    world.create_fixtures().await;
    for name in ["alice", "dave"] {
        let mut clients = world.clients(name).await;
        let (_open, mut events, created) = watch(&mut clients, "app/a").await;
        assert!(created.created && !created.canceled, "{created:?}");
        clients.kv.put(put("app/a")).await.unwrap();
        let event = timeout(DEADLINE, events.message())
            .await
            .unwrap()
            .unwrap()
            .unwrap();
        assert_eq!(event.events.len(), 1, "{name}");
        assert_eq!(
            clients
                .kv
                .range(range("app/", "app0"))
                .await
                .unwrap()
                .into_inner()
                .count,
            1
        );
        clients.kv.txn(either("app/a", "app/b")).await.unwrap();
        let all = DeleteRangeRequest {
            key: "app/".into(),
            range_end: "app0".into(),
            ..Default::default()
        };
        clients.kv.delete_range(all.clone()).await.unwrap();

        assert_eq!(
            refused(clients.kv.put(put("other/a")).await),
            DENIED,
            "{name}"
        );
        assert_eq!(refused(clients.kv.range(range("app/", "\0")).await), DENIED);
        assert_eq!(
            refused(clients.kv.txn(either("app/a", "other/a")).await),
            DENIED
        );
        assert_eq!(
            refused(
                clients
                    .kv
                    .delete_range(DeleteRangeRequest {
                        range_end: "\0".into(),
                        ..all
                    })
                    .await
            ),
            DENIED
        );
        assert_eq!(
            refused(
                clients
                    .kv
                    .compact(CompactionRequest {
                        revision: 1,
                        physical: false
                    })
                    .await
            ),
            DENIED
        );
        let (_open, _, canceled) = watch(&mut clients, "other/a").await;
        assert!(
            canceled.canceled && canceled.cancel_reason.ends_with(DENIED),
            "{canceled:?}"
        );

        let id = clients
            .lease
            .lease_grant(LeaseGrantRequest { id: 0, ttl: 600 })
            .await
            .unwrap()
            .into_inner()
            .id;
        clients
            .kv
            .put(PutRequest {
                lease: id,
                ..put("app/leased")
            })
            .await
            .unwrap();
        assert_eq!(renew(&mut clients, id).await.unwrap(), 600);
        clients
            .lease
            .lease_revoke(LeaseRevokeRequest { id })
            .await
            .unwrap();
        assert_eq!(refused(renew(&mut clients, ROOT_LEASE).await), DENIED);
        assert_eq!(
            refused(
                clients
                    .lease
                    .lease_revoke(LeaseRevokeRequest { id: ROOT_LEASE })
                    .await
            ),
            DENIED
        );
        let keys = LeaseTimeToLiveRequest {
            id: ROOT_LEASE,
            keys: true,
        };
        assert_eq!(
            refused(clients.lease.lease_time_to_live(keys).await),
            DENIED
        );

        let mut lock = LockClient::new(world.channel(name).await);
        let mut election = ElectionClient::new(world.channel(name).await);
        lock.lock(LockRequest {
            name: format!("app/lock/{name}").into(),
            lease: 0,
        })
        .await
        .unwrap();
        let denied = lock
            .lock(LockRequest {
                name: "other/lock".into(),
                lease: 0,
            })
            .await
            .unwrap_err();
        assert_eq!((denied.code(), denied.message()), (Code::Unknown, DENIED));
        let campaign = |name: String| CampaignRequest {
            name: name.into(),
            lease: 0,
            value: "me".into(),
        };
        election
            .campaign(campaign(format!("app/election/{name}")))
            .await
            .unwrap();
        let denied = election
            .campaign(campaign("other/election".into()))
            .await
            .unwrap_err();
        assert_eq!((denied.code(), denied.message()), (Code::Unknown, DENIED));
        // Delete all keys before the next user's turn.
        world
            .clients("root")
            .await
            .kv
            .delete_range(DeleteRangeRequest {
                key: "app/".into(),
                range_end: "app0".into(),
                ..Default::default()
            })
            .await
            .unwrap();
    }
    assert_eq!(
        stdout(&mut world.command("dave", &["put", "app/x", "v"])).await,
        "OK\n"
    );
    let denied = output(&mut world.command("dave", &["put", "other/x", "v"])).await;
    assert_eq!(
        String::from_utf8_lossy(&denied.stderr),
        "Error: etcdserver: permission denied\n"
    );
}

#[tokio::test]
async fn certificate_users_have_the_permissions_of_their_roles() {
    let world = World::new(&[]).await;
    world.create_fixtures().await;
    let mut root = world.clients("root").await;
    let revision = root
        .kv
        .put(put("anywhere"))
        .await
        .unwrap()
        .into_inner()
        .header
        .unwrap()
        .revision;
    root.kv
        .compact(CompactionRequest {
            revision,
            physical: true,
        })
        .await
        .unwrap();
    let users = root
        .auth
        .user_list(AuthUserListRequest {})
        .await
        .unwrap()
        .into_inner()
        .users;
    assert_eq!(users, ["alice", "bob", "dave", "root"]);
    let mut bob = world.clients("bob").await;
    assert_eq!(refused(bob.kv.put(put("app/a")).await), DENIED);
    assert_eq!(
        refused(bob.auth.user_list(AuthUserListRequest {}).await),
        DENIED
    );
    bob.auth
        .user_get(AuthUserGetRequest { name: "bob".into() })
        .await
        .unwrap();
    bob.cluster
        .member_list(MemberListRequest { linearizable: true })
        .await
        .unwrap();
}

/// For keys, etcd looks up a user with that name and finds none. A certificate without a common
/// name does not even allow the requests that are open to every user.
#[tokio::test]
async fn unknown_common_names_have_no_permissions() {
    let world = World::new(&[]).await;
    world.create_fixtures().await;
    for (name, of_users) in [
        ("stranger", "etcdserver: user name not found"),
        ("nameless", NO_USER),
    ] {
        let mut clients = world.clients(name).await;
        assert_eq!(
            refused(clients.kv.put(put("app/a")).await),
            DENIED,
            "{name}"
        );
        assert_eq!(
            refused(clients.kv.range(range("app/a", "")).await),
            DENIED,
            "{name}"
        );
        assert_eq!(
            refused(clients.kv.txn(either("app/a", "app/b")).await),
            DENIED,
            "{name}"
        );
        assert_eq!(
            refused(
                clients
                    .kv
                    .delete_range(DeleteRangeRequest {
                        key: "app/a".into(),
                        ..Default::default()
                    })
                    .await
            ),
            DENIED
        );
        let (_open, _, canceled) = watch(&mut clients, "app/a").await;
        assert!(
            canceled.canceled && canceled.cancel_reason.ends_with(DENIED),
            "{name}: {canceled:?}"
        );
        assert_eq!(
            refused(clients.auth.user_list(AuthUserListRequest {}).await),
            of_users
        );
        assert_eq!(
            refused(
                clients
                    .kv
                    .compact(CompactionRequest {
                        revision: 1,
                        physical: false
                    })
                    .await
            ),
            of_users
        );
        let renewal = renew(&mut clients, ROOT_LEASE).await;
        assert_eq!(
            refused(renewal),
            if name == "stranger" { DENIED } else { NO_USER }
        );
    }
    let mut nameless = world.clients("nameless").await;
    assert_eq!(
        refused(
            nameless
                .lease
                .lease_grant(LeaseGrantRequest { id: 0, ttl: 600 })
                .await
        ),
        NO_USER
    );
    assert_eq!(
        refused(
            nameless
                .cluster
                .member_list(MemberListRequest { linearizable: true })
                .await
        ),
        NO_USER
    );
}

#[tokio::test]
async fn token_takes_precedence_over_certificate() {
    let world = World::new(&[]).await;
    let token = log_in(&mut world.clients("root").await, "alice").await;
    let mut root = world.clients("root").await;
    assert_eq!(
        refused(root.kv.put(with_token(&token, put("other/a"))).await),
        DENIED
    );
    root.kv.put(with_token(&token, put("app/a"))).await.unwrap();
    assert_eq!(
        refused(
            root.auth
                .user_list(with_token(&token, AuthUserListRequest {}))
                .await
        ),
        DENIED
    );
    for wrong in ["no.such", "abcdefghijklmnop.1"] {
        assert_eq!(
            refused(root.kv.put(with_token(wrong, put("app/a"))).await),
            BAD_TOKEN
        );
    }
    let roots = log_in(&mut world.clients("alice").await, "root").await;
    for name in ["alice", "stranger", "nameless"] {
        let mut clients = world.clients(name).await;
        clients
            .kv
            .put(with_token(&roots, put("other/a")))
            .await
            .unwrap();
        clients
            .kv
            .put(with_token(&token, put("app/a")))
            .await
            .unwrap();
    }
}

/// Requests through the JSON gateway arrive with the certificate of the gateway, not of the client.
#[tokio::test]
async fn gateway_certificate_is_not_used_as_user() {
    let world = World::new(&[]).await;
    let mut clients = world.clients("root").await;
    let token = log_in(&mut clients, "alice").await;
    let by_gateway = |mut request: Request<PutRequest>| {
        request
            .metadata_mut()
            .insert("grpcgateway-accept", "application/json".parse().unwrap());
        request
    };
    assert_eq!(
        refused(clients.kv.put(by_gateway(Request::new(put("app/a")))).await),
        NO_USER
    );
    clients
        .kv
        .put(by_gateway(with_token(&token, put("app/a"))))
        .await
        .unwrap();
    assert_eq!(
        refused(
            clients
                .kv
                .put(by_gateway(with_token(&token, put("other/a"))))
                .await
        ),
        DENIED
    );
    let mut lock = LockClient::new(world.channel("root").await);
    let mut request = Request::new(LockRequest {
        name: "app/lock".into(),
        lease: 0,
    });
    request
        .metadata_mut()
        .insert("grpcgateway-accept", "".parse().unwrap());
    assert_eq!(refused(lock.lock(request).await), NO_USER);
}

/// As in etcd, the common name is only used with `--client-cert-auth`.
#[tokio::test]
async fn certificate_is_ignored_without_client_cert_auth() {
    let world = World::new(&["--client-cert-auth=false".to_owned()]).await;
    let mut clients = world.clients("root").await;
    assert_eq!(refused(clients.kv.put(put("app/a")).await), NO_USER);
    assert_eq!(
        refused(clients.auth.user_list(AuthUserListRequest {}).await),
        NO_USER
    );
    let token = log_in(&mut clients, "root").await;
    clients
        .kv
        .put(with_token(&token, put("app/a")))
        .await
        .unwrap();
}
