//! `etcd grpc-proxy`.

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        CompactionRequest, LeaseGrantRequest, LeaseKeepAliveRequest, MemberListRequest,
        RangeRequest, WatchCancelRequest, WatchCreateRequest, WatchProgressRequest, WatchRequest,
        WatchResponse, range_request::SortTarget, watch_request::RequestUnion,
    },
    v3electionpb::{CampaignRequest, election_client::ElectionClient},
    v3lockpb::{LockRequest, lock_client::LockClient},
};
use rustix::process::Signal;
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use crate::common::{
    Clients, Cluster, DEADLINE, Member,
    auth::{self, with_token},
    command::{Running, etcdctl, put_with_retries, stdout},
    free_ports, header_revision,
    http::get,
    proxy::{Proxy, command, refusal},
    put, range_all,
    tls::{Kit, Leaf},
    wait_until,
};

async fn start(endpoints: &[String], flags: &[&str]) -> Proxy {
    Proxy::start(&mut command("grpc-proxy", endpoints, flags)).await
}

async fn cached(clients: &mut Clients, token: &str) -> Result<String, Status> {
    let request = RangeRequest {
        serializable: true,
        ..auth::range("k", "l")
    };
    let pairs = clients
        .kv
        .range(with_token(token, request))
        .await?
        .into_inner()
        .kvs;
    Ok(pairs
        .iter()
        .map(|pair| String::from_utf8_lossy(&pair.value))
        .collect())
}

/// Waits until the member behind the proxy has this number of watches.
async fn wait_for_watches(proxy: &Proxy, count: usize) {
    let line = format!("\netcd_debugging_mvcc_watcher_total {count}\n");
    wait_until(&line, async || {
        get(&proxy.address, "/metrics")
            .await
            .1
            .as_str()
            .unwrap()
            .contains(&line)
    })
    .await;
}

/// A watch of the key `k`, on a separate connection.
struct Watch {
    requests: mpsc::Sender<WatchRequest>,
    responses: Streaming<WatchResponse>,
}

impl Watch {
    async fn open(proxy: &Proxy, token: &str, start_revision: i64) -> (Self, WatchResponse) {
        let (requests, receiver) = mpsc::channel(1);
        let responses = proxy
            .clients()
            .await
            .watch
            .watch(with_token(token, ReceiverStream::new(receiver)))
            .await
            .unwrap();
        let mut watch = Self {
            requests,
            responses: responses.into_inner(),
        };
        let create = WatchCreateRequest {
            key: "k".into(),
            start_revision,
            ..Default::default()
        };
        let created = watch.ask(RequestUnion::CreateRequest(create)).await;
        (watch, created)
    }

    async fn ask(&mut self, request: RequestUnion) -> WatchResponse {
        self.requests
            .send(WatchRequest {
                request_union: Some(request),
            })
            .await
            .unwrap();
        self.next().await
    }

    async fn next(&mut self) -> WatchResponse {
        timeout(DEADLINE, self.responses.message())
            .await
            .unwrap()
            .unwrap()
            .unwrap()
    }

    async fn expect_revisions(&mut self, first: i64, last: i64) {
        let mut revisions = Vec::new();
        while revisions.last() < Some(&last) {
            revisions.extend(
                self.next()
                    .await
                    .events
                    .into_iter()
                    .map(|event| event.kv.unwrap().mod_revision),
            );
        }
        assert_eq!(revisions, (first..=last).collect::<Vec<_>>());
    }
}

#[tokio::test]
async fn serializable_reads_are_cached_until_a_write_passes() {
    let cluster = Cluster::single().await;
    for (ordering, after_newer_read) in [("false", "1"), ("true", "2")] {
        let proxy = start(
            &cluster.endpoints(),
            &[
                "--cache-ttl=1h",
                &format!("--experimental-serializable-ordering={ordering}"),
            ],
        )
        .await;
        let mut clients = proxy.clients().await;
        put(&mut clients, "k1", "1").await;
        assert_eq!(cached(&mut clients, "").await.unwrap(), "1");
        put(&mut cluster.clients().await, "k1", "2").await;
        assert_eq!(cached(&mut clients, "").await.unwrap(), "1");
        assert_eq!(range_all(&mut clients).await.unwrap().kvs[0].value, "2");
        assert_eq!(cached(&mut clients, "").await.unwrap(), after_newer_read);
        put(&mut clients, "k1", "3").await;
        assert_eq!(cached(&mut clients, "").await.unwrap(), "3");
    }
}

#[tokio::test]
async fn users_share_neither_cached_reads_nor_watches() {
    let cluster = auth::cluster(1, &[], &[(Type::Read, "k", "l")]).await;
    let proxy = start(&cluster.endpoints(), &["--cache-ttl=1h"]).await;
    let mut clients = proxy.clients().await;
    let alice = auth::log_in(&mut clients, "alice").await;
    let bob = auth::log_in(&mut clients, "bob").await;
    cached(&mut clients, &alice).await.unwrap();
    assert_eq!(
        auth::refused(cached(&mut clients, &bob).await),
        auth::DENIED
    );
    assert_eq!(auth::refused(cached(&mut clients, "").await), auth::NO_USER);
    let (_watch, created) = Watch::open(&proxy, &alice, 0).await;
    assert!(!created.canceled);
    assert!(
        Watch::open(&proxy, &bob, 0)
            .await
            .1
            .cancel_reason
            .contains(auth::DENIED)
    );
    assert_eq!(get(&proxy.address, "/health").await.0, 200);
}

#[tokio::test]
async fn watches_are_merged_without_gaps_or_repetitions() {
    let cluster = Cluster::single().await;
    let proxy = start(&cluster.endpoints(), &[]).await;
    let mut clients = cluster.clients().await;
    let mut watches = Vec::new();
    for start in [0, 0, 2, 8, 0, 3, 0, 2, 0, 0] {
        let ((watch, created), _) =
            tokio::join!(Watch::open(&proxy, "", start), put(&mut clients, "k", "v"));
        watches.push((
            watch,
            if start == 0 {
                header_revision(&created.header) + 1
            } else {
                start
            },
        ));
    }
    let last = put(&mut clients, "k", "v").await;
    for (watch, first) in &mut watches {
        watch.expect_revisions(*first, last).await;
    }
    wait_for_watches(&proxy, 1).await;
    let progress = watches[0]
        .0
        .ask(RequestUnion::ProgressRequest(WatchProgressRequest {}))
        .await;
    assert_eq!(
        (header_revision(&progress.header), progress.events.len()),
        (last, 0)
    );
    assert!(
        watches[1]
            .0
            .ask(RequestUnion::CancelRequest(WatchCancelRequest {
                watch_id: 0
            }))
            .await
            .canceled
    );
    // The other watches are still before the revisions that are compacted.
    put(&mut clients, "other", "v").await;
    let last = put(&mut clients, "other", "v").await;
    clients
        .kv
        .compact(CompactionRequest {
            revision: last,
            physical: false,
        })
        .await
        .unwrap();
    assert_eq!(
        Watch::open(&proxy, "", last - 1)
            .await
            .0
            .next()
            .await
            .compact_revision,
        last
    );
    drop(watches);
    wait_for_watches(&proxy, 0).await;
}

#[tokio::test]
async fn stalled_client_delays_no_other_and_misses_nothing() {
    let cluster = Cluster::single().await;
    let proxy = start(&cluster.endpoints(), &[]).await;
    let mut clients = cluster.clients().await;
    let (mut stalled, _) = Watch::open(&proxy, "", 0).await;
    let (mut reading, _) = Watch::open(&proxy, "", 0).await;
    let mut last = 0;
    for _ in 0..80 {
        last = put(&mut clients, "k", vec![0; 256 * 1024]).await;
        reading.expect_revisions(last, last).await;
    }
    assert!(
        get(&proxy.address, "/proxy/metrics")
            .await
            .1
            .as_str()
            .unwrap()
            .contains("watchers_coalescing_total 0\n")
    );
    stalled.expect_revisions(2, last).await;
}

/// Source: etcd 3.7.5.
#[tokio::test]
async fn empty_list_of_ciphers_and_path_of_the_metrics_url_are_ignored() {
    let cluster = Cluster::single().await;
    let dir = tempfile::tempdir().unwrap();
    let metrics = format!("127.0.0.1:{}", free_ports(1)[0]);
    let flags = [
        "--auto-tls",
        &format!("--data-dir={}", dir.path().display()),
        "--listen-cipher-suites=",
        &format!("--metrics-addr=http://{metrics}/metrics"),
    ];
    let _proxy = start(&cluster.endpoints(), &flags).await;

    assert_eq!(get(&metrics, "/proxy/metrics").await.0, 200);
}

#[tokio::test]
async fn watch_continues_on_a_member_that_the_proxy_has_learned() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let follower = (cluster.leader().await + 1) % 3;
    let proxy = start(
        &[cluster.members[follower].endpoint()],
        &["--endpoints-auto-sync-interval=50ms"],
    )
    .await;
    proxy.wait_for_log("added an endpoint").await;
    let (mut watch, _) = Watch::open(&proxy, "", 0).await;
    cluster.members[follower].kill();
    put_with_retries(&proxy.endpoints(), "k", "v").await;
    assert_eq!(
        watch.next().await.events[0]
            .kv
            .as_ref()
            .unwrap()
            .mod_revision,
        2
    );
}

#[tokio::test]
async fn watch_leaves_a_failed_member_whose_connection_stays_open() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let leader = cluster.leader().await;
    let follower = (leader + 1) % 3;
    let flags = [
        "--endpoints-auto-sync-interval=50ms",
        "--dial-keepalive-timeout=1h",
    ];
    let proxy = start(&[cluster.members[follower].endpoint()], &flags).await;
    proxy.wait_for_log("added an endpoint").await;
    let (mut watch, _) = Watch::open(&proxy, "", 0).await;
    cluster.members[follower].pause();
    proxy.wait_for_log("switching to another member").await;
    put_with_retries(&[cluster.members[leader].endpoint()], "k", "v").await;
    assert_eq!(
        watch.next().await.events[0]
            .kv
            .as_ref()
            .unwrap()
            .mod_revision,
        2
    );
}

#[tokio::test]
async fn renewals_leave_a_frozen_or_killed_member() {
    for fail in [Member::pause, Member::kill] {
        let mut cluster = Cluster::stable(3, &[]).await;
        let follower = (cluster.leader().await + 1) % 3;
        let flags = [
            "--endpoints-auto-sync-interval=50ms",
            "--dial-keepalive-timeout=1h",
        ];
        let proxy = start(&[cluster.members[follower].endpoint()], &flags).await;
        proxy.wait_for_log("added an endpoint").await;
        let mut leases = proxy.clients().await.lease;
        for id in 1..=3 {
            leases
                .lease_grant(LeaseGrantRequest { id, ttl: 600 })
                .await
                .unwrap();
        }
        let (requests, receiver) = mpsc::channel(2);
        let mut answers = leases
            .lease_keep_alive(ReceiverStream::new(receiver))
            .await
            .unwrap()
            .into_inner();
        let mut next = async || {
            timeout(DEADLINE, answers.message())
                .await
                .unwrap()
                .unwrap()
                .map(|answer| (answer.id, answer.ttl))
        };
        requests
            .send(LeaseKeepAliveRequest { id: 1 })
            .await
            .unwrap();
        assert_eq!(next().await, Some((1, 600)));
        fail(&mut cluster.members[follower]);
        for id in [2, 3] {
            requests.send(LeaseKeepAliveRequest { id }).await.unwrap();
        }
        drop(requests);
        assert_eq!(
            [next().await, next().await, next().await],
            [Some((2, 600)), Some((3, 600)), None]
        );
    }
}

/// Such a member refuses renewals before it closes the connection.
#[tokio::test]
async fn renewals_leave_a_stopping_member() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let follower = (cluster.leader().await + 1) % 3;
    let member = &mut cluster.members[follower];
    let flags = ["--endpoints-auto-sync-interval=50ms"];
    let proxy = start(&[member.endpoint()], &flags).await;
    proxy.wait_for_log("added an endpoint").await;
    let mut leases = proxy.clients().await.lease;
    let grant = LeaseGrantRequest { id: 1, ttl: 600 };
    leases.lease_grant(grant).await.unwrap();
    let (requests, receiver) = mpsc::channel(1);
    let opened = leases.lease_keep_alive(ReceiverStream::new(receiver));
    let mut answers = opened.await.unwrap().into_inner();
    let mut renew = async || {
        let renewal = LeaseKeepAliveRequest { id: 1 };
        requests.send(renewal).await.unwrap();
        let answer = timeout(DEADLINE, answers.message()).await.unwrap();
        assert_eq!(answer.unwrap().unwrap().ttl, 600);
    };
    renew().await;

    member.signal(Signal::TERM);
    while member.exited().is_none() {
        renew().await;
    }
    renew().await;
}

#[tokio::test]
async fn watches_at_the_stream_limit_block_no_writes() {
    let cluster = Cluster::start(1, &["--max-concurrent-streams=8"]).await;
    let proxy = start(&cluster.endpoints(), &[]).await;
    let (mut watch, _) = Watch::open(&proxy, "", 0).await;
    for n in 1..8 {
        let create = WatchCreateRequest {
            key: format!("other{n}").into(),
            ..Default::default()
        };
        assert!(
            !watch
                .ask(RequestUnion::CreateRequest(create))
                .await
                .canceled
        );
    }
    let mut clients = proxy.clients().await;
    let revision = timeout(DEADLINE, put(&mut clients, "k", "v"))
        .await
        .unwrap();
    watch.expect_revisions(revision, revision).await;
}

#[tokio::test]
async fn namespace_confines_keys_watches_and_locks() {
    let cluster = Cluster::single().await;
    let proxy = start(&cluster.endpoints(), &["--namespace=n/"]).await;
    let mut direct = cluster.clients().await;
    let run = async |args: &[&str]| stdout(&mut etcdctl(&proxy.endpoints(), args)).await;
    put(&mut direct, "a", "outside").await;
    put(&mut direct, "z", "outside").await;
    run(&["put", "k", "v"]).await;
    assert_eq!(run(&["get", "", "--from-key"]).await, "k\nv\n");
    let mut watch = Running::start(&mut etcdctl(
        &proxy.endpoints(),
        &["watch", "", "--prefix", "--rev=1"],
    ));
    assert_eq!(watch.lines(3).await, ["PUT", "k", "v"]);
    let mut proxied = proxy.clients().await;
    let grant = LeaseGrantRequest { id: 1, ttl: 600 };
    proxied.lease.lease_grant(grant).await.unwrap();
    let (name, lease) = ("l".into(), 1);
    let mut locks = LockClient::new(proxied.channel.clone());
    let lock = locks.lock(LockRequest { name, lease }).await.unwrap();
    assert_eq!(lock.into_inner().key, "l/1");
    let (name, value) = ("e".into(), "me".into());
    let campaign = CampaignRequest { name, lease, value };
    let won = ElectionClient::new(proxied.channel)
        .campaign(campaign)
        .await;
    assert_eq!(won.unwrap().into_inner().leader.unwrap().key, "e/1");
    let keys: Vec<_> = range_all(&mut direct)
        .await
        .unwrap()
        .kvs
        .into_iter()
        .map(|pair| pair.key)
        .collect();
    assert_eq!(keys, ["a", "n/e/1", "n/k", "n/l/1", "z"]);
    assert_eq!(run(&["del", "", "--prefix"]).await, "3\n");
}

#[tokio::test]
async fn proxies_list_each_other_while_they_run() {
    let cluster = Cluster::single().await;
    let register = async |url| {
        start(
            &cluster.endpoints(),
            &[
                "--resolver-prefix=p",
                "--resolver-ttl=2",
                "--advertise-client-url",
                url,
            ],
        )
        .await
    };
    let first = register("a:1").await;
    let second = register("b:1").await;
    let listed = async || {
        let list = first
            .clients()
            .await
            .cluster
            .member_list(MemberListRequest::default())
            .await
            .unwrap()
            .into_inner();
        list.members
            .into_iter()
            .flat_map(|member| member.client_ur_ls)
            .collect::<Vec<_>>()
    };
    wait_until("both are listed", async || listed().await == ["a:1", "b:1"]).await;
    drop(second);
    wait_until("one is listed", async || listed().await == ["a:1"]).await;
}

#[tokio::test]
async fn tls_works_on_both_sides_but_lends_no_user() {
    let kit = Kit::new();
    kit.put(
        "proxy",
        &Leaf {
            common_name: "",
            serial: 9,
            ..Leaf::default()
        },
    );
    let cluster = kit.serve(&[]).await;
    let [ca, cert, key, user_cert, user_key] = [
        "ca.pem",
        "proxy.pem",
        "proxy.key",
        "client.pem",
        "client.key",
    ]
    .map(|name| kit.text(name));
    let flags = [
        "--cacert",
        &ca,
        "--cert",
        &cert,
        "--key",
        &key,
        "--cert-file",
        &cert,
        "--key-file",
        &key,
        "--trusted-ca-file",
        &ca,
    ];
    let proxy = start(&cluster.endpoints(), &flags).await;
    let user = ["--cacert", &ca, "--cert", &user_cert, "--key", &user_key];
    assert_eq!(
        stdout(etcdctl(&proxy.endpoints(), &["put", "k", "v"]).args(user)).await,
        "OK\n"
    );
    assert!(
        refusal("grpc-proxy", &user)
            .await
            .contains("common name \"alice\"")
    );
    assert!(
        refusal("grpc-proxy", &["--trusted-ca-file", &ca])
            .await
            .contains("no certificate")
    );
}

/// Regression: all watches shared one connection, and waited at the member's limit of streams.
#[tokio::test]
async fn more_watches_than_the_streams_of_one_connection() {
    let cluster = Cluster::start(1, &["--max-concurrent-streams=4"]).await;
    let proxy = start(&cluster.endpoints(), &[]).await;
    let (mut watch, _) = Watch::open(&proxy, "", 0).await;
    for number in 0..20 {
        let create = WatchCreateRequest {
            key: format!("k{number}").into(),
            ..Default::default()
        };
        assert!(
            !watch
                .ask(RequestUnion::CreateRequest(create))
                .await
                .canceled
        );
    }
    wait_for_watches(&proxy, 21).await;
}

/// The member may run etcd 3.7.5, which would skip and repeat keys. So the proxy does not ask it.
#[tokio::test]
async fn sorted_stream_is_refused_without_a_member() {
    let proxy = start(&["127.0.0.1:1".to_owned()], &[]).await;
    let request = RangeRequest {
        sort_target: SortTarget::Value.into(),
        ..auth::range("k", "l")
    };
    let status = proxy
        .clients()
        .await
        .kv
        .range_stream(request)
        .await
        .unwrap_err();
    assert_eq!(
        status.message(),
        "RangeStream does not support custom sort orders"
    );
}

/// As in etcd, the word after a switch is not its value.
#[tokio::test]
async fn proxy_warns_that_it_verifies_no_certificates() {
    let cluster = Cluster::single().await;
    let proxy = start(
        &cluster.endpoints(),
        &["--insecure-skip-tls-verify", "false"],
    )
    .await;
    proxy.wait_for_log("Write --switch=false").await;
    proxy
        .wait_for_log("certificates of members are not verified")
        .await;
}

/// Source: etcd 3.7.5 starts with each of these lines.
#[tokio::test]
async fn proxies_start_with_the_untidy_lines_of_templates() {
    let cluster = Cluster::single().await;
    for (kind, flags) in [
        ("grpc-proxy", &["--debug", "true"][..]),
        ("grpc-proxy", &["--data-dir="]),
        (
            "grpc-proxy",
            &["--max-send-bytes=-1", "--max-recv-bytes=-1"],
        ),
        ("gateway", &["--insecure-discovery", "true"]),
    ] {
        let proxy = Proxy::start(&mut command(kind, &cluster.endpoints(), flags)).await;
        let through_proxy = [proxy.address.clone()];
        stdout(&mut etcdctl(&through_proxy, &["put", "k", "v"])).await;
    }
}
