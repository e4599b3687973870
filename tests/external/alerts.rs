//! The alerts of etcd's monitoring mixin fire in the same cases for etcd and for Quorate.
//!
//! Each test runs against both servers at the same time, each with its own Prometheus. The alerts
//! have the mixin's thresholds, but short windows and no waiting time.
//!
//! A real alert fires only if its condition holds for minutes without a break. So an alert counts
//! as quiet here if its condition ends while the load continues. A busy machine only delays that.

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    process::Stdio,
    time::{Duration, Instant},
};

use futures_util::future::{join, join_all};
use quorate_proto::{
    etcdserverpb::{
        CompactionRequest, DefragmentRequest, DeleteRangeRequest, LeaseGrantRequest, PutRequest,
        RequestOp, TxnRequest, request_op,
    },
    v3lockpb::{LockRequest, lock_client::LockClient},
};
use rand::Rng;
use serde_json::json;
use tokio::{net::TcpStream, process::Command, time::sleep};
use tonic::{Request, Status};

use crate::{
    common::{
        Clients, Cluster, Member, ServerCommand, auth,
        faults::network::{From, Network, Rule},
        header_revision,
        http::get,
        wait_until,
    },
    programs::{self, ETCD_RELEASES},
    prometheus::Prometheus,
};

/// The alerts by name. Source: etcd, `contrib/mixin/alerts/alerts.libsonnet`.
///
/// Of two alerts that differ only in their threshold, a test uses the lower one to show that both
/// are quiet, and the higher one to show that both fire.
fn alerts() -> Vec<(&'static str, String)> {
    let p99 =
        |metric: &str, window: &str| format!("histogram_quantile(0.99, rate({metric}[{window}]))");
    let calls = |labels: &str| {
        format!("sum by (instance, grpc_method) (rate(grpc_server_handled_total{{{labels}}}[10s]))")
    };
    let failed = r#"grpc_code=~"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded""#;
    let failed_part = format!("{} / {}", calls(failed), calls(""));
    let handling =
        r#"grpc_server_handling_seconds_bucket{grpc_type="unary", grpc_method!="Defragment"}"#;
    let fsync = p99("etcd_disk_wal_fsync_duration_seconds_bucket", "10s");
    let size = "etcd_mvcc_db_total_size_in_bytes";
    let in_use = "etcd_mvcc_db_total_size_in_use_in_bytes";
    let quota = "etcd_server_quota_backend_bytes";
    vec![
        // The mixin joins the first two in one alert.
        ("MembersDown", "up == 0".into()),
        (
            "MembersUnreachable",
            "sum by (To) (rate(etcd_network_peer_sent_failures_total[10s])) > 0.01".into(),
        ),
        (
            "InsufficientMembers",
            "sum(up) < (count(up) + 1) / 2".into(),
        ),
        ("NoLeader", "etcd_server_has_leader == 0".into()),
        (
            "LeaderChanges",
            "increase(max(etcd_server_leader_changes_seen_total)[5m:1s]) >= 4".into(),
        ),
        ("FailedRequests", format!("{failed_part} > 0.01")),
        ("FailedRequestsCritical", format!("{failed_part} > 0.05")),
        ("SlowRequests", p99(handling, "10s") + " > 0.15"),
        // etcd records a round trip only every 30 seconds.
        (
            "SlowLinks",
            p99("etcd_network_peer_round_trip_time_seconds_bucket", "40s") + " > 0.15",
        ),
        (
            "FailedProposals",
            "rate(etcd_server_proposals_failed_total[10s]) > 5".into(),
        ),
        ("SlowFsync", format!("{fsync} > 0.5")),
        ("SlowFsyncCritical", format!("{fsync} > 1")),
        (
            "SlowCommits",
            p99("etcd_disk_backend_commit_duration_seconds_bucket", "10s") + " > 0.25",
        ),
        ("LowSpace", format!("{size} / {quota} > 0.95")),
        (
            "Growth",
            format!("predict_linear({size}[10s], 10) > {quota}"),
        ),
        // The mixin ignores databases below 100 MiB.
        (
            "Fragmentation",
            format!("{in_use} / {size} < 0.5 and {in_use} > 200000"),
        ),
    ]
}

#[tokio::test]
async fn healthy_load_and_slow_disk() {
    programs::require("strace");
    on_both(async |server| {
        let cluster = Cluster::start_with(server, 1, &["--metrics=extensive"]).await;
        let alerts = Alerts::start(server, &cluster).await;
        let clients = cluster.clients().await;
        let load = async {
            join(
                write_values(clients.clone()),
                hang_up(&cluster.members[0].endpoint(), false),
            )
            .await
            .0
        };
        during(load, async {
            alerts
                .wait_for_value("rate(etcd_disk_backend_commit_duration_seconds_count[10s]) > 0")
                .await;
            for method in ["Watch", "LeaseKeepAlive"] {
                alerts
                    .wait_for_value(&format!(
                        "increase({}[5m]) > 20",
                        handled(method, "Canceled")
                    ))
                    .await;
            }
            alerts.wait_until_all_are_quiet().await;
            assert!(
                !alerts.has_fired("FailedRequests", alerts.started).await,
                "{server:?}"
            );
        })
        .await;

        let since = Instant::now();
        let mut strace = Command::new("strace");
        strace.args([
            "-f",
            "-qq",
            "-o",
            "/dev/null",
            "-e",
            "trace=fsync,fdatasync",
            "-e",
        ]);
        strace.args([
            "inject=fsync,fdatasync:delay_enter=1100000",
            "-p",
            &cluster.members[0].pid().to_string(),
        ]);
        let _strace = strace
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let fired =
            alerts.wait_until_fired(&["SlowFsyncCritical", "SlowCommits", "SlowRequests"], since);
        during(write_values(clients), fired).await;
    })
    .await;
}

/// etcd counts a random part of these calls as failed, so only Quorate is tested.
#[tokio::test]
async fn waiting_calls_that_reach_their_deadline_are_no_failures() {
    let server = ServerCommand::under_test();
    let cluster = Cluster::single().await;
    let alerts = Alerts::start(&server, &cluster).await;
    let mut clients = cluster.clients().await;
    let mut locks = LockClient::new(clients.channel.clone());
    let mut lock = async || LockRequest {
        name: "lock".into(),
        lease: clients
            .lease
            .lease_grant(LeaseGrantRequest { ttl: 600, id: 0 })
            .await
            .unwrap()
            .into_inner()
            .id,
    };
    locks.lock(lock().await).await.unwrap();
    let wait_for_lock = async {
        loop {
            locks.lock(with_deadline(lock().await)).await.unwrap_err();
        }
    };
    let load = async {
        join(hang_up(&cluster.members[0].endpoint(), true), wait_for_lock)
            .await
            .0
    };
    during(load, async {
        for method in ["Watch", "LeaseKeepAlive", "Lock"] {
            alerts
                .wait_for_value(&format!("sum(increase({}[5m])) > 5", handled(method, ".*")))
                .await;
        }
    })
    .await;
    let failures = format!(
        "{} > 0 or etcd_network_server_stream_failures_total > 0",
        handled(".*", "DeadlineExceeded")
    );
    assert!(!alerts.prometheus.has_value(&failures).await);
}

#[tokio::test]
async fn elections_and_lost_members() {
    on_both(async |server| {
        let mut cluster = Cluster::start_with(server, 3, &["--election-timeout=3000"]).await;
        let alerts = Alerts::start(server, &cluster).await;
        alerts
            .wait_for_value("rate(etcd_network_peer_round_trip_time_seconds_count[40s]) > 0")
            .await;
        alerts.wait_until_all_are_quiet().await;

        let since = Instant::now();
        for _ in 0..4 {
            cluster.move_leader((cluster.leader().await + 1) % 3).await;
        }
        alerts.wait_until_fired(&["LeaderChanges"], since).await;

        let since = Instant::now();
        cluster.members[2].kill();
        alerts
            .wait_until_fired(&["MembersDown", "MembersUnreachable"], since)
            .await;
        // The real alert needs failures that continue.
        alerts
            .wait_for_value("changes(sum(etcd_network_peer_sent_failures_total)[8s:2s]) >= 3")
            .await;

        let since = Instant::now();
        cluster.members[1].kill();
        let names = [
            "InsufficientMembers",
            "NoLeader",
            "FailedRequestsCritical",
            "FailedProposals",
        ];
        during(
            ask_in_vain(cluster.clients().await),
            alerts.wait_until_fired(&names, since),
        )
        .await;
    })
    .await;
}

#[tokio::test]
async fn slow_links() {
    on_both(async |server| {
        // Members use the proxies for clients. The others look up the caller of each connection,
        // which is too slow for the many connections of etcd.
        let mut network = Network::new(2).await;
        let ports: Vec<u16> = network
            .client_endpoints()
            .iter()
            .map(|at| at.parse::<SocketAddr>().unwrap().port())
            .collect();
        let mut cluster =
            Cluster::prepare_with_proxies(server, 2, &["--election-timeout=3000"], Some(&ports));
        network.open(
            &cluster
                .members
                .iter()
                .map(|member| (member.peer_port, member.peer_port))
                .collect::<Vec<_>>(),
        );
        cluster.members.iter_mut().for_each(Member::start);
        cluster
            .all_ready()
            .await
            .unwrap_or_else(|text| panic!("{text}"));
        (0..2).for_each(|to| {
            network.set(
                From::Clients,
                to,
                Rule {
                    delay: Duration::from_millis(200),
                    ..Rule::default()
                },
            );
        });
        let alerts = Alerts::start(server, &cluster).await;
        alerts
            .wait_until_fired(&["SlowLinks"], alerts.started)
            .await;
    })
    .await;
}

#[tokio::test]
async fn full_and_fragmented_database() {
    on_both(async |server| {
        let cluster = Cluster::start_with(server, 1, &["--quota-backend-bytes=4000000"]).await;
        let alerts = Alerts::start(server, &cluster).await;
        let mut clients = cluster.clients().await;
        // These keys take two thirds of the quota in etcd, and more than all of it in our file.
        for _ in 0..500 {
            put_keys(&mut clients, "a/", 20, 0).await.unwrap();
        }
        alerts
            .wait_for_value("etcd_mvcc_db_total_size_in_use_in_bytes > 2000000")
            .await;
        alerts
            .wait_for_value("changes(etcd_mvcc_db_total_size_in_bytes[3s]) == 0")
            .await;
        alerts.wait_until_all_are_quiet().await;
        assert!(
            !alerts.has_fired("LowSpace", alerts.started).await,
            "{server:?}"
        );

        let since = Instant::now();
        let fill = async {
            loop {
                // The server refuses when it is full.
                let _ = put_keys(&mut clients, "b/", 20, 0).await;
                sleep(Duration::from_millis(10)).await;
            }
        };
        during(
            fill,
            alerts.wait_until_fired(&["LowSpace", "Growth"], since),
        )
        .await;

        let since = Instant::now();
        let mut delete = async |key: &[u8], end: &[u8]| {
            let request = DeleteRangeRequest {
                key: key.to_vec().into(),
                range_end: end.to_vec().into(),
                prev_kv: false,
            };
            header_revision(
                &clients
                    .kv
                    .delete_range(request)
                    .await
                    .unwrap()
                    .into_inner()
                    .header,
            )
        };
        delete(b"a/", b"a0").await;
        // A compaction keeps the deletes of the revision at which it compacts. So the last delete
        // removes few keys.
        let revision = delete(b"b/", b"b/\x08").await;
        clients
            .kv
            .compact(CompactionRequest {
                revision,
                physical: true,
            })
            .await
            .unwrap();
        // etcd notices free pages only at its next commits.
        let commits = async {
            loop {
                let _ = put_keys(&mut clients, "c/", 1, 0).await;
                sleep(Duration::from_millis(200)).await;
            }
        };
        during(commits, alerts.wait_until_fired(&["Fragmentation"], since)).await;
        clients
            .maintenance
            .defragment(DefragmentRequest {})
            .await
            .unwrap();
        alerts
            .wait_for_value("etcd_mvcc_db_total_size_in_bytes < 2000000")
            .await;
        alerts.wait_until_all_are_quiet().await;
    })
    .await;
}

#[tokio::test]
async fn missing_metrics_are_those_in_the_documentation() {
    let names = async |server: &ServerCommand| -> BTreeSet<String> {
        let cluster = Cluster::start_with(server, 1, &[]).await;
        let mut clients = cluster.clients().await;
        put_keys(&mut clients, "", 1, 0).await.unwrap();
        clients.kv.range(auth::range("a", "b")).await.unwrap();
        wait_until("a cluster version", async || {
            get(&cluster.endpoints()[0], "/version").await.1["etcdcluster"] == "3.7.0"
        })
        .await;
        let page = get(&cluster.endpoints()[0], "/metrics").await.1;
        let types = page
            .as_str()
            .unwrap()
            .lines()
            .filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next());
        types
            .filter(|name| name.starts_with("etcd_"))
            .map(str::to_owned)
            .collect()
    };
    let missing = &names(&real_etcd().await).await - &names(&ServerCommand::under_test()).await;
    let (_, section) = include_str!("../../docs/differences-from-etcd.md")
        .split_once("### Missing metrics")
        .unwrap();
    let listed = section
        .split("\n#")
        .next()
        .unwrap()
        .split('`')
        .filter(|word| word.starts_with("etcd_"));
    assert_eq!(missing, listed.map(str::to_owned).collect());
}

/// A Prometheus that evaluates [`alerts`] for one cluster.
struct Alerts {
    prometheus: Prometheus,
    server: ServerCommand,
    started: Instant,
}

impl Alerts {
    /// Returns when every member has been scraped a few times.
    async fn start(server: &ServerCommand, cluster: &Cluster) -> Self {
        let rules: Vec<_> = alerts()
            .into_iter()
            .map(|(name, condition)| json!({"alert": name, "expr": condition}))
            .collect();
        let rules =
            json!({"groups": [{"name": "etcd", "interval": "1s", "rules": rules}]}).to_string();
        let started = Instant::now();
        let alerts = Self {
            prometheus: Prometheus::start(cluster, &rules).await,
            server: server.clone(),
            started,
        };
        alerts
            .wait_for_value(&format!(
                "count(sum_over_time(up[5m]) >= 3) == {}",
                cluster.members.len()
            ))
            .await;
        alerts
    }

    async fn wait_for_value(&self, expression: &str) {
        wait_until(&format!("{:?}: {expression}", self.server), async || {
            self.prometheus.has_value(expression).await
        })
        .await;
    }

    async fn wait_until_all_are_quiet(&self) {
        for (name, condition) in alerts() {
            let is_quiet = async || !self.prometheus.has_value(&condition).await;
            wait_until(&format!("{:?}: {name} is quiet", self.server), is_quiet).await;
        }
    }

    async fn has_fired(&self, name: &str, since: Instant) -> bool {
        let millis = since.elapsed().as_millis() + 1;
        self.prometheus
            .has_value(&format!(
                r#"count_over_time(ALERTS{{alertname="{name}"}}[{millis}ms])"#
            ))
            .await
    }

    async fn wait_until_fired(&self, names: &[&str], since: Instant) {
        for name in names {
            wait_until(&format!("{:?}: {name} fires", self.server), async || {
                self.has_fired(name, since).await
            })
            .await;
        }
    }
}

async fn real_etcd() -> ServerCommand {
    ServerCommand::from_line(
        &programs::etcd_release(ETCD_RELEASES[2])
            .await
            .join("etcd")
            .to_string_lossy(),
    )
}

async fn on_both(test: impl AsyncFn(&ServerCommand)) {
    let etcd = real_etcd().await;
    let quorate = ServerCommand::under_test();
    join(Box::pin(test(&etcd)), Box::pin(test(&quorate))).await;
}

/// Runs `load` until `work` is done.
async fn during(load: impl Future<Output = !>, work: impl Future<Output = ()>) {
    tokio::select! {
        never = Box::pin(load) => match never {},
        () = Box::pin(work) => {}
    }
}

/// The series of the calls that have ended. Both arguments are regular expressions.
fn handled(method: &str, code: &str) -> String {
    format!(r#"grpc_server_handled_total{{grpc_method=~"{method}", grpc_code=~"{code}"}}"#)
}

/// Puts `count` random keys of 200 bytes in one transaction. Half of each value is random.
async fn put_keys(
    clients: &mut Clients,
    prefix: &str,
    count: usize,
    value_bytes: usize,
) -> Result<(), Status> {
    let put = |_| {
        let mut key = vec![0; 200];
        let mut value = vec![0; value_bytes];
        rand::rng().fill_bytes(&mut key);
        rand::rng().fill_bytes(&mut value[..value_bytes / 2]);
        key[..prefix.len()].copy_from_slice(prefix.as_bytes());
        let put = PutRequest {
            key: key.into(),
            value: value.into(),
            ..Default::default()
        };
        RequestOp {
            request: Some(request_op::Request::RequestPut(put)),
        }
    };
    clients
        .kv
        .txn(TxnRequest {
            success: (0..count).map(put).collect(),
            ..Default::default()
        })
        .await
        .map(drop)
}

/// Writes up to 500 values of 4 KB per second.
async fn write_values(mut clients: Clients) -> ! {
    loop {
        // Timeouts on a slow disk are for the alerts to notice.
        let _ = put_keys(&mut clients, "", 50, 4000).await;
        sleep(Duration::from_millis(100)).await;
    }
}

/// Opens streams and cancels them, as Go's client does: at their deadline, if they have one.
async fn hang_up(endpoint: &str, has_deadline: bool) -> ! {
    let (mut sender, connection) =
        h2::client::handshake(TcpStream::connect(endpoint).await.unwrap())
            .await
            .unwrap();
    tokio::spawn(connection);
    loop {
        for path in ["Watch/Watch", "Lease/LeaseKeepAlive"] {
            let request = http::Request::post(format!("http://{endpoint}/etcdserverpb.{path}"));
            let request = request
                .header("content-type", "application/grpc")
                .header("te", "trailers");
            let request = if has_deadline {
                request.header("grpc-timeout", "100m")
            } else {
                request
            };
            sender = sender.ready().await.unwrap();
            let (_response, mut stream) = sender
                .send_request(request.body(()).unwrap(), false)
                .unwrap();
            sleep(Duration::from_millis(100)).await;
            stream.send_reset(h2::Reason::CANCEL);
        }
    }
}

/// Sends a member without a leader writes that time out, and reads that need a leader.
async fn ask_in_vain(clients: Clients) -> ! {
    loop {
        let mut read = with_deadline(auth::range("a", "b"));
        read.metadata_mut()
            .insert("hasleader", "true".parse().unwrap());
        let _ = clients.clone().kv.range(read).await;
        join_all(
            (0..50).map(async |_| clients.clone().kv.put(with_deadline(auth::put("k"))).await),
        )
        .await;
    }
}

fn with_deadline<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(Duration::from_millis(500));
    request
}
