//! Expensive requests with leases, for whose keys the server checks permissions.

use futures_util::{StreamExt, future::join_all};
use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        AuthRoleAddRequest, AuthUserGrantRoleRequest, LeaseGrantRequest, LeaseKeepAliveRequest,
        LeaseRevokeRequest, LeaseTimeToLiveRequest, PutRequest, request_op::Request,
    },
};

use super::load_client::{LoadClient, nested, put};
use crate::common::{
    Clients,
    auth::{self, with_token},
};

/// For each put with a lease and each renewal, the server checks write permission for all keys of
/// the lease.
pub async fn lease_of_many(client: &mut LoadClient) {
    const LEASE: i64 = 7;
    grant_lease(&mut client.clients, &client.token, LEASE).await;
    client.fill("leased/", LEASE).await;
    let puts = tokio_stream::iter(0..1_000).for_each_concurrent(200, async |at| {
        let request = PutRequest {
            lease: LEASE,
            ..put(format!("leased/{at:06}"), "again")
        };
        client
            .clients
            .kv
            .clone()
            .put(with_token(&client.token, request))
            .await
            .unwrap();
    });
    puts.await;
    let with_keys = || {
        with_token(
            &client.token,
            LeaseTimeToLiveRequest {
                id: LEASE,
                keys: true,
            },
        )
    };
    let lists = (0..16).map(async |_| {
        client
            .clients
            .lease
            .clone()
            .lease_time_to_live(with_keys())
            .await
            .unwrap()
            .into_inner()
            .keys
            .len()
    });
    assert_eq!(join_all(lists).await, [client.keys; 16]);
    let renewals = tokio_stream::iter(vec![LeaseKeepAliveRequest { id: LEASE }; 1_000]);
    let mut answers = client
        .clients
        .lease
        .lease_keep_alive(with_token(&client.token, renewals))
        .await
        .unwrap()
        .into_inner();
    while let Some(answer) = answers.message().await.unwrap() {
        assert_eq!(answer.ttl, 600);
    }
    client
        .clients
        .lease
        .lease_revoke(with_token(&client.token, LeaseRevokeRequest { id: LEASE }))
        .await
        .unwrap();
}

/// The user has a separate permission for each key of the lease. A large transaction names the
/// lease in each put.
pub async fn lease_under_many_permissions(client: &mut LoadClient) {
    const LEASE: i64 = 8;
    grant_lease(&mut client.clients, &client.bob, LEASE).await;
    let leased = |key: String| {
        Request::RequestPut(PutRequest {
            lease: LEASE,
            ..put(key, "")
        })
    };
    let of_lease = nested((0..client.permissions).map(|at| leased(granted_key(at))));
    let many = nested((0..client.ops).map(|at| leased(format!("p{at:05}"))));
    for request in [of_lease, many] {
        client
            .clients
            .kv
            .txn(with_token(&client.bob, request))
            .await
            .unwrap();
    }
    client
        .clients
        .lease
        .lease_revoke(with_token(&client.bob, LeaseRevokeRequest { id: LEASE }))
        .await
        .unwrap();
}

fn granted_key(at: usize) -> String {
    format!("granted/{at:05}")
}

/// Gives bob `count` permissions for one key each, and one for the keys from `p` to `q`. Must run
/// first: changes of users fail requests in flight.
pub async fn give_permissions(clients: &mut Clients, count: usize) {
    let root = auth::log_in(clients, "root").await;
    clients
        .auth
        .role_add(with_token(
            &root,
            AuthRoleAddRequest {
                name: "many".into(),
            },
        ))
        .await
        .unwrap();
    let of_keys = (0..count).map(|at| auth::grant("many", Type::Readwrite, &granted_key(at), ""));
    for grant in of_keys.chain([auth::grant("many", Type::Readwrite, "p", "q")]) {
        clients
            .auth
            .role_grant_permission(with_token(&root, grant))
            .await
            .unwrap();
    }
    let role = AuthUserGrantRoleRequest {
        user: "bob".into(),
        role: "many".into(),
    };
    clients
        .auth
        .user_grant_role(with_token(&root, role))
        .await
        .unwrap();
}

/// Grants a lease that outlasts its case.
async fn grant_lease(clients: &mut Clients, token: &str, id: i64) {
    let grant = with_token(token, LeaseGrantRequest { ttl: 600, id });
    clients.lease.lease_grant(grant).await.unwrap();
}
