//! Members that run inside this test program, and the client library against them.

use std::{net::TcpListener, time::Duration};

use futures_util::FutureExt;
use quorate_client::{
    Client, Error, Options, Watch, call,
    proto::etcdserverpb::{
        AuthEnableRequest, AuthRoleAddRequest, AuthUserAddRequest, AuthUserChangePasswordRequest,
        AuthUserGrantRoleRequest, CompactionRequest, MemberListRequest, SnapshotRequest,
    },
};
use quorate_core::{
    config::ListenAddress,
    embed::{Member, local_config},
};
use tokio::time::timeout;

/// Ends a test that hangs.
const DEADLINE: Duration = Duration::from_secs(120);

#[tokio::test]
async fn members_have_their_own_data_and_advertise_their_ports() {
    let first = Member::start().await.unwrap();
    let second = Member::start().await.unwrap();
    first.client().unwrap().put("key", "value").await.unwrap();

    let client = second.client().unwrap();
    assert_eq!(client.get("key").await.unwrap(), None);
    let request = MemberListRequest::default();
    let list = call!(client, Idempotent, cluster.member_list(request)).await;
    let listed = &list.unwrap().members[0];
    assert_eq!(listed.client_ur_ls, second.client_urls());
    assert!(!listed.peer_ur_ls[0].ends_with(":0"));
}

#[tokio::test]
async fn directory_is_locked_until_the_member_is_dropped() {
    let dir = tempfile::tempdir().unwrap();
    let member = Member::start_in(dir.path()).await.unwrap();
    let error = Member::start_in(dir.path()).await.unwrap_err().to_string();
    assert!(error.contains("is used by another"), "{error}");
    member.client().unwrap().put("key", "value").await.unwrap();
    drop(member);

    let member = Member::start_in(dir.path()).await.unwrap();
    let found = member.client().unwrap().get("key").await.unwrap();
    assert_eq!(found.unwrap().value, "value");
}

#[tokio::test]
async fn directory_is_free_after_a_stop_during_a_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let member = Member::start_in(dir.path()).await.unwrap();
    let client = member.client().unwrap();
    for key in 0..20 {
        client
            .put(key.to_string(), vec![key; 1 << 20])
            .await
            .unwrap();
    }
    let snapshot = call!(client, Idempotent, maintenance.snapshot(SnapshotRequest {}));
    let _unread = snapshot.await.unwrap();
    member.stop().await.unwrap();

    let member = Member::start_in(dir.path()).await.unwrap();
    assert!(member.client().unwrap().get("19").await.unwrap().is_some());
}

#[tokio::test]
async fn failed_and_abandoned_starts_leave_the_directory_usable() {
    let dir = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut config = local_config(dir.path());
    config.listen_client[0].address = ListenAddress::Tcp(taken.local_addr().unwrap());
    let error = Member::start_with(config).await.unwrap_err().to_string();
    assert!(error.contains("the address is in use"), "{error}");

    drop(Member::start_in(dir.path()).now_or_never());

    let member = Member::start_in(dir.path()).await.unwrap();
    member.stop().await.unwrap();
}

#[tokio::test]
async fn watch_resumes_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let mut config = local_config(dir.path());
    let socket = dir.path().join("socket");
    config.data_dir.push("data");
    config.listen_client[0].text = format!("unix://{}", socket.display());
    config.listen_client[0].address = ListenAddress::Unix(socket);
    let member = Member::start_with(config.clone()).await.unwrap();
    let client = member.client().unwrap();
    let mut watcher = client.watch(Watch::key("key")).await.unwrap();
    member.stop().await.unwrap();

    let member = Member::start_with(config).await.unwrap();
    member.client().unwrap().put("key", "missed").await.unwrap();
    let events = timeout(DEADLINE, watcher.events()).await.unwrap().unwrap();
    assert_eq!(events[0].kv.as_ref().unwrap().value, "missed");
}

#[tokio::test]
async fn watcher_fails_again_after_its_history_was_compacted() {
    let member = Member::start().await.unwrap();
    let options = Options {
        request_timeout: Duration::MAX,
        ..Options::new(member.client_urls())
    };
    let client = Client::new(options).unwrap();
    let mut watcher = client.watch(Watch::key("key")).await.unwrap();
    client.put("key", "second revision").await.unwrap();
    client.put("key", "third revision").await.unwrap();
    let compaction = CompactionRequest {
        revision: 3,
        physical: false,
    };
    call!(client, AtMostOnce, kv.compact(compaction))
        .await
        .unwrap();

    for _ in 0..2 {
        let events = timeout(DEADLINE, watcher.events()).await.unwrap();
        assert!(matches!(events, Err(Error::WatchCanceled(_))));
    }
}

#[tokio::test]
async fn client_logs_in_again_after_a_refused_login_and_for_a_refused_watch() {
    let member = Member::start().await.unwrap();
    enable_users(&member.client().unwrap(), "old").await;
    let with_password = |password| {
        Client::new(Options::new(member.client_urls()).with_user("root", password)).unwrap()
    };
    let change = AuthUserChangePasswordRequest {
        name: "root".into(),
        password: "new".into(),
        ..Default::default()
    };
    let change_password = async |client: Client| {
        call!(
            client,
            AtMostOnce,
            auth.user_change_password(change.clone())
        )
        .await
        .unwrap();
    };

    let client = with_password("new");
    assert!(matches!(client.get("key").await, Err(Error::Login(_))));
    change_password(with_password("old")).await;
    let mut watcher = client.watch(Watch::key("key")).await.unwrap();
    client.put("key", "value").await.unwrap();
    assert!(!format!("{client:?}").contains("token:"));

    // This ends all tokens of the user, before the watcher has opened its stream.
    change_password(with_password("new")).await;
    let events = timeout(DEADLINE, watcher.events()).await.unwrap();
    assert_eq!(events.unwrap().len(), 1);
}

/// Adds the user root, and turns authentication on.
async fn enable_users(client: &Client, password: &str) {
    let user = AuthUserAddRequest {
        name: "root".into(),
        password: password.into(),
        ..Default::default()
    };
    let role = AuthRoleAddRequest {
        name: "root".into(),
    };
    let grant = AuthUserGrantRoleRequest {
        user: "root".into(),
        role: "root".into(),
    };
    call!(client, AtMostOnce, auth.user_add(user))
        .await
        .unwrap();
    call!(client, AtMostOnce, auth.role_add(role))
        .await
        .unwrap();
    call!(client, AtMostOnce, auth.user_grant_role(grant))
        .await
        .unwrap();
    call!(client, AtMostOnce, auth.auth_enable(AuthEnableRequest {}))
        .await
        .unwrap();
}
