//! The service `History`: when, by whom and why each revision was made.

use http::Request as HttpRequest;
use http_body_util::Full;
use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        CompactionRequest, DefragmentRequest, LeaseGrantRequest, MoveLeaderRequest, PutRequest,
    },
    history::{
        Cause, FindRevisionRequest, FindRevisionResponse, ListEventsRequest, Origin,
        ReadOriginsRequest, history_client::HistoryClient,
    },
    metadata::{CAUSE, UNDO},
    v3lockpb::{LockRequest, lock_client::LockClient},
};
use tonic::{Code, Request, Status};

use crate::common::{
    Clients, Cluster, ServerCommand,
    auth::{self, with_token},
    blocking::make_dir,
    header_revision, http as over_http,
    proxy::{self, Proxy},
    put, put_all, shell,
    storage::{put_op, txn},
    wait_for, wait_until,
};

async fn read_as(
    clients: &Clients,
    token: &str,
    revisions: Vec<i64>,
) -> Result<Vec<Origin>, Status> {
    let request = ReadOriginsRequest {
        revisions,
        ..Default::default()
    };
    let mut history = HistoryClient::new(clients.channel.clone());
    let response = history.read_origins(with_token(token, request)).await?;
    Ok(response.into_inner().origins)
}

/// Reads all origins of a small cluster.
async fn read_all(clients: &Clients) -> Vec<Origin> {
    read_as(clients, "", (1..=1000).collect()).await.unwrap()
}

async fn find(clients: &Clients, millis: u64) -> FindRevisionResponse {
    let mut history = HistoryClient::new(clients.channel.clone());
    let response = history.find_revision(FindRevisionRequest { millis }).await;
    response.unwrap().into_inner()
}

async fn put_as_undo(clients: &mut Clients, key: &str) -> i64 {
    let mut request = Request::new(auth::put(key));
    request.metadata_mut().insert(CAUSE, UNDO.parse().unwrap());
    header_revision(&clients.kv.put(request).await.unwrap().into_inner().header)
}

#[tokio::test]
async fn each_kind_of_write_has_its_cause_and_its_client() {
    let cluster = Cluster::start(1, &["--enable-v2"]).await;
    let endpoint = &cluster.endpoints()[0];
    let mut clients = cluster.clients().await;
    put(&mut clients, "first", "v").await;
    txn(&mut clients, [put_op("txn", "v")]).await.unwrap();
    put_as_undo(&mut clients, "undo").await;
    let json = over_http::post("/v3/kv/put", &[], r#"{"key": "aw=="}"#);
    assert!(over_http::send(endpoint, json).await.status().is_success());
    let lock = LockRequest {
        name: "lock".into(),
        lease: 0,
    };
    LockClient::new(clients.channel.clone())
        .lock(lock)
        .await
        .unwrap();
    let v2 = HttpRequest::put("/v2/keys/node?value=v&ttl=1").header("host", "localhost");
    let v2 = v2.body(Full::<bytes::Bytes>::default()).unwrap();
    assert!(over_http::send(endpoint, v2).await.status().is_success());
    wait_until("the node expires", async || {
        read_all(&clients).await.len() == 7
    })
    .await;
    let grant = LeaseGrantRequest { id: 7, ttl: 2 };
    let leased = PutRequest {
        lease: 7,
        ..auth::put("leased")
    };
    // The lease may expire before the put on a busy machine.
    wait_until("a key has the lease", async || {
        clients.lease.lease_grant(grant).await.unwrap();
        clients.kv.put(leased.clone()).await.is_ok()
    })
    .await;
    let origins = wait_for("the lease expires", async || {
        Some(read_all(&clients).await).filter(|origins| origins.len() >= 9)
    })
    .await;

    let described = origins[..9].iter().map(|origin| {
        let address = origin.requester.as_ref().unwrap().address.as_str();
        (origin.revision, origin.cause(), origin.lease, address)
    });
    let host = "127.0.0.1";
    assert_eq!(
        Vec::from_iter(described),
        [
            (2, Cause::Request, 0, host),
            (3, Cause::Transaction, 0, host),
            (4, Cause::Undo, 0, host),
            (5, Cause::Request, 0, host),
            (6, Cause::Transaction, 0, host),
            (7, Cause::Request, 0, host),
            (8, Cause::NodeExpiry, 0, ""),
            (9, Cause::Request, 0, host),
            (10, Cause::LeaseExpiry, 7, ""),
        ]
    );
    let found = find(&clients, origins[8].millis - 1).await;
    assert_eq!((found.revision, found.oldest_revision), (9, 2));
    assert!(found.now_millis >= origins[8].millis);
    assert_eq!(find(&clients, found.oldest_millis - 1).await.revision, 0);
    for revisions in [vec![3, 2], vec![2; 10_001]] {
        let refusal = read_as(&clients, "", revisions).await.unwrap_err();
        assert_eq!(refusal.code(), Code::InvalidArgument);
    }
}

#[tokio::test]
async fn members_have_equal_origins_after_a_snapshot_a_restart_and_a_compaction() {
    let flags = ["--snapshot-catchup-entries=1"];
    let mut cluster = Cluster::stable(3, &flags).await;
    let mut follower = Clients::to(&cluster.endpoints()[0]).await;
    put(&mut follower, "forwarded", "v").await;
    cluster.members[2].kill();
    // A log of few entries is not cut.
    let pairs = (0..300).map(|number| (format!("k{number}"), "v".to_owned()));
    put_all(&follower, pairs).await;
    let compaction = CompactionRequest {
        revision: 50,
        physical: true,
    };
    // This waits for a flush, after which the log is cut. A leader keeps its log for a stopped
    // follower, so the sender of the snapshot leads only afterwards.
    follower.kv.compact(compaction).await.unwrap();
    let mut leader = Clients::to(&cluster.endpoints()[1]).await;
    let target_id = follower.status().await.unwrap().header.unwrap().member_id;
    leader
        .maintenance
        .move_leader(MoveLeaderRequest { target_id })
        .await
        .unwrap();
    let last = put(&mut follower, "last", "v").await;
    let expected = read_all(&follower).await;
    let revisions = expected.iter().map(|origin| origin.revision);
    assert!(revisions.eq(50..=last));

    cluster.members[2].restart().await;
    wait_until("the member has received a snapshot", async || {
        cluster.members[2]
            .log_text()
            .contains("received a snapshot")
    })
    .await;
    cluster.members[1].kill();
    cluster.members[1].restart().await;
    follower
        .maintenance
        .defragment(DefragmentRequest {})
        .await
        .unwrap();
    for endpoint in cluster.endpoints() {
        assert_eq!(read_all(&Clients::to(&endpoint).await).await, expected);
    }
}

#[tokio::test]
async fn only_native_and_salvaged_backups_have_origins() {
    let mut cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "k", "v").await;
    let expected = read_all(&clients).await;
    assert_eq!(expected.len(), 1);
    let run = async |cluster: &Cluster, line: &str| {
        let transcript = shell::run(cluster, line).await;
        assert!(!transcript.contains("? "), "{transcript}");
    };
    run(
        &cluster,
        "quorate snapshot save etcd && quorate snapshot save --native native",
    )
    .await;
    cluster.members[0].terminate().await;
    let data_dir = cluster.members[0].data_dir.display();
    run(
        &cluster,
        &format!("quorate recover salvage --data-dir {data_dir} salvaged"),
    )
    .await;

    for (name, keeps_revision, has_origins) in [
        ("native", true, true),
        ("salvaged", true, true),
        ("etcd", true, false),
        ("native", false, false),
    ] {
        let mut restored = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
        let path = cluster.dir().join(name);
        let mut command = vec!["snapshot", "restore", path.to_str().unwrap()];
        command.extend(keeps_revision.then_some("--keep-revision"));
        make_dir(&command, &restored.members[0]);
        restored.members[0].restart().await;
        let origins = read_all(&restored.clients().await).await;
        assert_eq!(origins, expected[..usize::from(has_origins)], "{command:?}");
    }
}

#[tokio::test]
async fn user_sees_only_the_times_of_its_keys() {
    let cluster = auth::cluster(1, &[], &[(Type::Readwrite, "a/", "a0")]).await;
    let mut clients = cluster.clients().await;
    let root = auth::log_in(&mut clients, "root").await;
    let alice = auth::log_in(&mut clients, "alice").await;
    let bob = auth::log_in(&mut clients, "bob").await;
    for (token, key) in [(&alice, "a/1"), (&root, "secret")] {
        clients
            .kv
            .put(with_token(token, auth::put(key)))
            .await
            .unwrap();
    }
    let seen_with = async |token: &str| {
        let origins = read_as(&clients, token, vec![2, 3]).await.unwrap();
        let users = origins
            .into_iter()
            .map(|it| (it.revision, it.requester.map(|it| it.user)));
        Vec::from_iter(users)
    };
    assert_eq!(
        seen_with(&root).await,
        [(2, Some("alice".into())), (3, Some("root".into()))]
    );
    assert_eq!(seen_with(&alice).await, [(2, None)]);
    assert_eq!(seen_with(&bob).await, []);
    assert_eq!(
        auth::refused(read_as(&clients, "", vec![2]).await),
        auth::NO_USER
    );

    let mut history = HistoryClient::new(clients.channel.clone());
    let request = FindRevisionRequest { millis: u64::MAX };
    let found = history.find_revision(with_token(&bob, request)).await;
    assert_eq!(found.unwrap().into_inner().revision, 3);
    assert_eq!(
        auth::refused(history.find_revision(request).await),
        auth::NO_USER
    );
}

#[tokio::test]
async fn proxy_shows_only_the_origins_of_its_namespace() {
    let cluster = Cluster::single().await;
    let mut command = proxy::command("grpc-proxy", &cluster.endpoints(), &["--namespace=app/"]);
    let proxy = Proxy::start(&mut command).await;
    let mut inside = proxy.clients().await;
    let own = put_as_undo(&mut inside, "k").await;
    put(&mut cluster.clients().await, "other/k", "v").await;

    let origins = read_all(&inside).await;
    let causes = origins.iter().map(|it| (it.revision, it.cause()));
    assert_eq!(Vec::from_iter(causes), [(own, Cause::Undo)]);
    assert_eq!(find(&inside, u64::MAX).await.revision, own + 1);
    let mut history = HistoryClient::new(inside.channel.clone());
    let events = history.list_events(ListEventsRequest::default()).await;
    assert!(auth::refused(events).contains("namespace"));
}
