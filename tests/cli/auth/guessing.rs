//! Many wrong passwords: attempts are limited, but the right password is still accepted.

use std::{
    net::{IpAddr, Ipv4Addr},
    path::Path,
};

use quorate_proto::etcdserverpb::AuthenticateRequest;
use tokio::{task::JoinSet, time::timeout};
use tonic::transport::Endpoint;

use crate::common::{
    Clients, DEADLINE,
    auth::{cluster, log_in, refused},
};

/// Connects from 127.0.0.2.
async fn connect_from_other_address(endpoint: &str) -> Clients {
    let target = Endpoint::from_shared(format!("http://{endpoint}")).unwrap();
    let address = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2));
    Clients::over(target.local_address(Some(address)).connect().await.unwrap())
}

/// Logs in for the first time while another address guesses the user's password.
async fn login_succeeds_during_guessing(flags: &[&str]) {
    let cluster = cluster(1, flags, &[]).await;
    let attacker = connect_from_other_address(&cluster.members[0].endpoint()).await;
    let mut flood = JoinSet::new();
    for guesser in 0..16 {
        let mut attacker = attacker.clone();
        flood.spawn(async move {
            for number in 0..500 {
                let request = AuthenticateRequest {
                    name: "alice".into(),
                    password: format!("guess {guesser} {number}"),
                };
                refused(attacker.auth.authenticate(request).await);
            }
        });
    }
    let mut attacker = attacker.clone();
    timeout(DEADLINE, async {
        for number in 0.. {
            let request = AuthenticateRequest {
                name: "alice".into(),
                password: format!("another guess {number}"),
            };
            if refused(attacker.auth.authenticate(request).await) == "etcdserver: too many requests"
            {
                break;
            }
        }
    })
    .await
    .expect("the guesses reach the limit");
    let mut clients = cluster.clients().await;
    timeout(DEADLINE, log_in(&mut clients, "alice"))
        .await
        .expect("alice can log in");
    assert!(!flood.is_empty());
    flood.shutdown().await;
}

#[tokio::test]
async fn guessing_does_not_block_logins_from_other_addresses() {
    login_succeeds_during_guessing(&[]).await;
}

#[tokio::test]
async fn guessing_does_not_block_logins_with_jwt() {
    let keys = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/core/security/users/jwt/testdata");
    let flag = format!(
        "--auth-token=jwt,sign-method=ES256,priv-key={}",
        keys.join("p256.pem").display()
    );
    login_succeeds_during_guessing(&[&flag]).await;
}

/// After a restart the server has no cached passwords, and all clients log in at once.
#[tokio::test]
async fn concurrent_logins_after_restart_succeed() {
    let mut cluster = cluster(1, &[], &[]).await;
    cluster.members[0].kill();
    cluster.members[0].restart().await;
    let clients = cluster.clients().await;
    let mut logins = JoinSet::new();
    for _ in 0..200 {
        let mut clients = clients.clone();
        logins.spawn(async move { log_in(&mut clients, "alice").await });
    }
    assert_eq!(logins.join_all().await.len(), 200);
}

/// The server must not keep long names in memory: an attacker could send ten thousand of them.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
async fn long_names_and_passwords_do_not_fill_memory() {
    let cluster = cluster(1, &[], &[]).await;
    let mut clients = cluster.clients().await;
    let before = cluster.members[0].anonymous_bytes();
    let long = "n".repeat(1_000_000);
    for number in 0..40 {
        let request = AuthenticateRequest {
            name: format!("{number}{long}"),
            password: long.clone(),
        };
        assert_eq!(
            refused(clients.auth.authenticate(request).await),
            "etcdserver: authentication failed, invalid user ID or password"
        );
    }
    let grown = cluster.members[0].anonymous_bytes().saturating_sub(before);
    assert!(grown < 30_000_000, "memory grew by {grown} bytes");
}
