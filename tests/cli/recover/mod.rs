//! Recovery after quorum loss: two of three members are lost, and the third one's data becomes a
//! new cluster.

mod interrupted;
mod revisions;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
};

use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseTimeToLiveRequest, MemberListRequest, PutRequest, RangeRequest,
    WatchCreateRequest, WatchRequest, cluster_client::ClusterClient, watch_request::RequestUnion,
};
use serde_json::Value;
use tokio::sync::mpsc;
use tonic::Code;

use crate::common::{
    Clients, Cluster, Member, ServerCommand, connect, put, range_all, wait_for, wait_until,
};

const LEASE: i64 = 4711;
/// Number of concurrent writers.
const WRITERS: usize = 8;
/// Number of acknowledged writes after which members are killed.
const ACKNOWLEDGED_MIN: usize = 300;

/// A server process with given flags. Dropping it kills the process.
struct Server {
    child: Child,
    log: PathBuf,
}

impl Server {
    fn start(log: &Path, flags: &[String]) -> Self {
        let file = fs::File::create(log).unwrap();
        let mut command = ServerCommand::under_test().with(flags);
        command
            .stdin(Stdio::null())
            .stdout(file.try_clone().unwrap())
            .stderr(file);
        Self {
            child: command.spawn().unwrap(),
            log: log.to_path_buf(),
        }
    }

    async fn wait_for_log(&mut self, text: &str) {
        wait_until(&format!("the server logs {text:?}"), async || {
            let log = fs::read_to_string(&self.log).unwrap_or_default();
            let is_logged = log.contains(text);
            assert!(
                is_logged || self.child.try_wait().unwrap().is_none(),
                "the server exited:\n{log}"
            );
            is_logged
        })
        .await;
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Both calls can only fail if the process has already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn quorate(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(args)
        .stdin(Stdio::null())
        .output()
        .unwrap()
}

/// Returns the stdout of a command that must have exited with `code`.
fn expect_stdout(output: &Output, code: i32) -> String {
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    String::from_utf8(output.stdout.clone()).unwrap()
}

fn path(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// Returns the flags of a member with some of them replaced.
fn with_flags(member: &Member, others: &[(&str, &str)]) -> Vec<String> {
    let replaced = |flag: &String| {
        others
            .iter()
            .any(|(name, _)| flag.starts_with(&format!("--{name}=")))
    };
    let kept = member
        .flags()
        .iter()
        .filter(|flag| !replaced(flag))
        .cloned();
    kept.chain(
        others
            .iter()
            .map(|(name, value)| format!("--{name}={value}")),
    )
    .collect()
}

/// A cluster without quorum, and what its clients know about it.
struct LostCluster {
    cluster: Cluster,
    /// The member whose data remains. It was part of every quorum of the last writes.
    survivor: usize,
    /// The leader of the last writes.
    leader: usize,
    /// Acknowledged writes.
    acknowledged: BTreeMap<String, String>,
    cluster_id: u64,
    /// A revision that clients have received.
    revision: i64,
}

/// Starts three members and kills them: first one, so that the other two form every quorum, then
/// these two during writes.
async fn lose_two_of_three() -> LostCluster {
    let mut cluster = Cluster::start(3, &[]).await;
    let leader = cluster.leader().await;
    let survivor = (leader + 1) % 3;
    let missing = (leader + 2) % 3;
    let mut clients = Clients::to(&cluster.members[leader].endpoint()).await;
    clients
        .lease
        .lease_grant(LeaseGrantRequest {
            id: LEASE,
            ttl: 3600,
        })
        .await
        .unwrap();
    let held = PutRequest {
        key: "held".into(),
        value: "by a lease".into(),
        lease: LEASE,
        ..PutRequest::default()
    };
    clients.kv.put(held).await.unwrap();
    let revision = put(&mut clients, "seen", "by all").await;
    cluster.members[missing].kill();

    let (sender, mut answers) = mpsc::channel(1024);
    for writer in 0..WRITERS {
        let mut clients = clients.clone();
        let sender = sender.clone();
        tokio::spawn(async move {
            for count in 0.. {
                let key = format!("k{writer}-{count}");
                let value = format!("v{count}");
                let request = PutRequest {
                    key: key.clone().into(),
                    value: value.clone().into(),
                    ..PutRequest::default()
                };
                // The leader was killed.
                let Ok(_) = clients.kv.put(request).await else {
                    return;
                };
                sender.send((key, value)).await.unwrap();
            }
        });
    }
    drop(sender);
    let mut acknowledged = BTreeMap::new();
    while let Some((key, value)) = answers.recv().await {
        acknowledged.insert(key, value);
        if acknowledged.len() == ACKNOWLEDGED_MIN {
            cluster.members[leader].kill();
            cluster.members[survivor].kill();
        }
    }
    assert!(acknowledged.len() >= ACKNOWLEDGED_MIN);
    let identity = fs::read(cluster.members[survivor].data_dir.join("member/identity")).unwrap();
    let cluster_id = serde_json::from_slice::<Value>(&identity).unwrap()["cluster_id"]
        .as_u64()
        .unwrap();
    LostCluster {
        cluster,
        survivor,
        leader,
        acknowledged,
        cluster_id,
        revision,
    }
}

async fn assert_has_all(clients: &mut Clients, acknowledged: &BTreeMap<String, String>) {
    let found: BTreeMap<String, String> = range_all(clients)
        .await
        .unwrap()
        .kvs
        .into_iter()
        .map(|kv| {
            (
                String::from_utf8(kv.key.to_vec()).unwrap(),
                String::from_utf8(kv.value.to_vec()).unwrap(),
            )
        })
        .collect();
    let lost: Vec<_> = acknowledged
        .iter()
        .filter(|(key, value)| found.get(*key) != Some(value))
        .collect();
    assert!(
        lost.is_empty(),
        "{} of {} acknowledged writes are lost: {lost:?}",
        lost.len(),
        acknowledged.len()
    );
    assert_eq!(found.get("held").map(String::as_str), Some("by a lease"));
    let left = LeaseTimeToLiveRequest {
        id: LEASE,
        keys: true,
    };
    let left = clients
        .lease
        .lease_time_to_live(left)
        .await
        .unwrap()
        .into_inner();
    assert_eq!((left.granted_ttl, left.keys), (3600, vec!["held".into()]));
}

/// Checks that reads and watches from an old revision are refused as compacted.
async fn assert_old_revisions_are_compacted(clients: &mut Clients, old: i64) {
    let range = RangeRequest {
        key: "seen".into(),
        revision: old,
        ..RangeRequest::default()
    };
    let refused = clients.kv.range(range).await.unwrap_err();
    assert_eq!(
        (refused.code(), refused.message()),
        (
            Code::OutOfRange,
            "etcdserver: mvcc: required revision has been compacted"
        )
    );
    let create = WatchCreateRequest {
        key: "seen".into(),
        start_revision: old + 1,
        ..WatchCreateRequest::default()
    };
    let request = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(create)),
    };
    let mut answers = clients
        .watch
        .watch(tokio_stream::iter([request]))
        .await
        .unwrap()
        .into_inner();
    let response = wait_for("the watch is cancelled", async || {
        let answer = answers
            .message()
            .await
            .unwrap()
            .expect("the stream stays open");
        (answer.compact_revision > 0).then_some(answer)
    })
    .await;
    assert!(
        response.canceled && response.compact_revision > old + 1,
        "{response:?}"
    );
}

async fn cluster_id_of(endpoint: &str) -> u64 {
    Clients::to(endpoint)
        .await
        .status()
        .await
        .unwrap()
        .header
        .unwrap()
        .cluster_id
}

#[tokio::test]
async fn cluster_is_recovered_from_one_of_three_members() {
    let LostCluster {
        mut cluster,
        survivor,
        leader,
        acknowledged,
        cluster_id,
        revision,
    } = lose_two_of_three().await;
    let kept = cluster.members[survivor].data_dir.clone();

    // Two directories are a quorum, so there is nothing to recover.
    let other = cluster.members[leader].data_dir.clone();
    let found = expect_stdout(&quorate(&["recover", "plan", path(&kept), path(&other)]), 3);
    assert!(
        found.contains("2 of 3 voters survive here, 2 are needed") && found.contains("NOT lost"),
        "{found}"
    );
    assert!(found.contains("quorate member remove"), "{found}");

    let found = expect_stdout(
        &quorate(&["recover", "plan", path(&kept), "-o", "ndjson"]),
        0,
    );
    let found: Value = serde_json::from_str(&found).unwrap();
    assert_eq!(
        (
            found["quorum"]["lost"].as_bool(),
            found["quorum"]["needed"].as_u64()
        ),
        (Some(true), Some(2))
    );
    let text = expect_stdout(&quorate(&["recover", "plan", path(&kept)]), 0);
    let command = found["apply"].as_str().unwrap();
    assert!(
        text.contains(command) && text.contains("--initial-cluster-token recovered-"),
        "{text}"
    );

    // Run the printed command in a shell, as an operator does.
    let script = format!(
        "exec {} {} -o ndjson",
        env!("CARGO_BIN_EXE_quorate"),
        command.strip_prefix("quorate ").unwrap()
    );
    let made = expect_stdout(
        &Command::new("sh").args(["-c", &script]).output().unwrap(),
        0,
    );
    let made: Value = serde_json::from_str(&made).unwrap();
    assert!(
        made["revision"].as_i64().unwrap() > revision + 1_000_000_000,
        "{made}"
    );
    let serve = made["serve"].as_str().unwrap();
    let recovered = made["dataDir"].as_str().unwrap();
    let member = &cluster.members[survivor];
    let endpoint = member.endpoint();
    let name = member.name.clone();
    let peer = format!("http://127.0.0.1:{}", member.peer_port);
    let alone = format!("{name}={peer}");
    let token = made["token"].as_str().unwrap().to_owned();
    for flag in [recovered, alone.as_str(), token.as_str()] {
        assert!(serve.contains(flag), "{serve}");
    }
    let flags = with_flags(
        member,
        &[
            ("data-dir", recovered),
            ("initial-cluster", alone.as_str()),
            ("initial-cluster-token", token.as_str()),
        ],
    );
    let mut server = Server::start(&cluster.dir().join("recovered.log"), &flags);
    server.wait_for_log("ready to serve client requests").await;
    let mut clients = Clients::to(&endpoint).await;
    assert_has_all(&mut clients, &acknowledged).await;
    assert_old_revisions_are_compacted(&mut clients, revision).await;
    assert_ne!(cluster_id_of(&endpoint).await, cluster_id);

    // A lost member starts again, connects to the survivor, and is rejected.
    cluster.members[leader].start();
    server.wait_for_log("cluster id mismatch").await;
    let after = put(&mut clients, "after", "all").await;
    assert!(after > revision + 1_000_000_000);
    let mut members = ClusterClient::new(connect(&endpoint).await);
    let list = members
        .member_list(MemberListRequest { linearizable: true })
        .await
        .unwrap()
        .into_inner();
    assert_eq!(
        list.members
            .iter()
            .map(|member| member.name.as_str())
            .collect::<Vec<_>>(),
        [name.as_str()]
    );
    assert!(
        !cluster.members[leader].is_ready(),
        "a member without a quorum is not ready"
    );

    // The directory of a running member is in use.
    let refused = quorate(&["recover", "plan", recovered]);
    assert!(
        expect_stdout(&refused, 1).contains("used by another process"),
        "{refused:?}"
    );
}

/// The other members join as the recovery plan says: with `member add` and an empty directory.
#[tokio::test]
async fn members_join_recovered_cluster_with_empty_directories() {
    let LostCluster {
        cluster,
        survivor,
        leader,
        acknowledged,
        revision,
        ..
    } = lose_two_of_three().await;
    let member = &cluster.members[survivor];
    let late = &cluster.members[leader];
    let to = cluster.dir().join("recovered");
    let peer = |member: &Member| format!("http://127.0.0.1:{}", member.peer_port);
    let name = format!("--name={}", member.name);
    let urls = format!("--initial-advertise-peer-urls={}", peer(member));
    let args = [
        "recover",
        "apply",
        "--from",
        path(&member.data_dir),
        "--data-dir",
        path(&to),
        &name,
        &urls,
        "-o",
        "ndjson",
    ];
    let made: Value = serde_json::from_str(&expect_stdout(&quorate(&args), 0)).unwrap();
    let alone = format!("{}={}", member.name, peer(member));
    let token = made["token"].as_str().unwrap();
    let flags = with_flags(
        member,
        &[
            ("data-dir", path(&to)),
            ("initial-cluster", alone.as_str()),
            ("initial-cluster-token", token),
        ],
    );
    let mut server = Server::start(&cluster.dir().join("recovered.log"), &flags);
    server.wait_for_log("ready to serve client requests").await;

    let endpoints = format!("--endpoints={}", member.endpoint());
    let late_urls = format!("--peer-urls={}", peer(late));
    let added = wait_for("the member is added", async || {
        let output = quorate(&[&endpoints, "member", "add", &late.name, &late_urls]);
        output
            .status
            .success()
            .then(|| String::from_utf8(output.stdout).unwrap())
    })
    .await;
    let list = added
        .lines()
        .find_map(|line| line.strip_prefix("ETCD_INITIAL_CLUSTER="))
        .unwrap()
        .trim_matches('"');
    let empty = cluster.dir().join("late");
    let joining = [
        ("data-dir", path(&empty)),
        ("initial-cluster", list),
        ("initial-cluster-state", "existing"),
    ];
    let mut joined = Server::start(&cluster.dir().join("late.log"), &with_flags(late, &joining));
    joined.wait_for_log("ready to serve client requests").await;

    let mut clients = Clients::to(&late.endpoint()).await;
    assert_has_all(&mut clients, &acknowledged).await;
    assert_old_revisions_are_compacted(&mut clients, revision).await;
    let revision = put(&mut clients, "after", "all").await;
    let mut hashes = Vec::new();
    for member in [member, late] {
        let mut clients = Clients::to(&member.endpoint()).await;
        let hash = wait_for("the member has the last write", async || {
            clients.hash_kv(revision).await.ok()
        })
        .await;
        hashes.push((
            hash.hash,
            hash.compact_revision,
            hash.header.unwrap().cluster_id,
        ));
    }
    assert_eq!(hashes[0], hashes[1]);
}

/// All members of the new cluster can be created from the same survivor, and start with the same
/// data.
#[tokio::test]
async fn three_members_are_recovered_from_one_survivor() {
    let LostCluster {
        cluster,
        survivor,
        acknowledged,
        ..
    } = lose_two_of_three().await;
    let from = cluster.members[survivor].data_dir.clone();
    let peer = |member: &Member| format!("http://127.0.0.1:{}", member.peer_port);
    let list: Vec<String> = cluster
        .members
        .iter()
        .map(|member| format!("{}={}", member.name, peer(member)))
        .collect();
    let list = list.join(",");
    let mut servers = Vec::new();
    for member in &cluster.members {
        let to = cluster.dir().join(format!("{}.new", member.name));
        let name = format!("--name={}", member.name);
        let urls = format!("--initial-advertise-peer-urls={}", peer(member));
        let initial = format!("--initial-cluster={list}");
        let args = [
            "recover",
            "apply",
            "--from",
            path(&from),
            "--data-dir",
            path(&to),
            &name,
            &urls,
            &initial,
        ];
        let made = expect_stdout(&quorate(&[&args[..], &["-o", "ndjson"]].concat()), 0);
        let made: Value = serde_json::from_str(&made).unwrap();
        let token = made["token"].as_str().unwrap().to_owned();
        let flags = with_flags(
            member,
            &[
                ("data-dir", path(&to)),
                ("initial-cluster-token", token.as_str()),
            ],
        );
        servers.push(Server::start(
            &cluster.dir().join(format!("{}.new.log", member.name)),
            &flags,
        ));
    }
    for server in &mut servers {
        server.wait_for_log("ready to serve client requests").await;
    }
    let mut clients = Clients::to(&cluster.members[0].endpoint()).await;
    assert_has_all(&mut clients, &acknowledged).await;
    let revision = put(&mut clients, "after", "all").await;
    let mut hashes = Vec::new();
    for member in &cluster.members {
        let mut clients = Clients::to(&member.endpoint()).await;
        let hash = wait_for("the member has the last write", async || {
            clients.hash_kv(revision).await.ok()
        })
        .await;
        hashes.push((
            hash.hash,
            hash.compact_revision,
            hash.header.unwrap().cluster_id,
        ));
    }
    assert!(
        hashes.iter().all(|hash| *hash == hashes[0]) && hashes[0].1 > 1_000_000_000,
        "{hashes:?}"
    );
}

#[tokio::test]
async fn force_new_cluster_keeps_ids_and_log() {
    let LostCluster {
        mut cluster,
        survivor,
        leader,
        acknowledged,
        cluster_id,
        revision,
    } = lose_two_of_three().await;
    let endpoint = cluster.members[survivor].endpoint();
    let flags = with_flags(&cluster.members[survivor], &[("force-new-cluster", "true")]);
    let members = async || {
        let mut members = ClusterClient::new(connect(&endpoint).await);
        members
            .member_list(MemberListRequest { linearizable: true })
            .await
            .unwrap()
            .into_inner()
            .members
    };
    let mut own = 0;
    for start in 0..3 {
        let mut server = Server::start(&cluster.dir().join(format!("forced{start}.log")), &flags);
        server.wait_for_log("ready to serve client requests").await;
        let mut clients = Clients::to(&endpoint).await;
        assert_has_all(&mut clients, &acknowledged).await;
        assert_eq!(cluster_id_of(&endpoint).await, cluster_id);
        let list = members().await;
        assert!(
            list.len() == 1 && (own == 0 || own == list[0].id),
            "{list:?}"
        );
        own = list[0].id;
        assert_old_revisions_are_compacted(&mut clients, revision).await;
        put(&mut clients, "after", format!("start {start}")).await;
        let log = fs::read_to_string(&server.log).unwrap();
        assert_eq!(
            log.contains("removed all other members from the configuration"),
            start == 0,
            "{log}"
        );
    }

    // The old leader starts again, learns of its removal and exits. The single member continues.
    let mut server = Server::start(
        &cluster.dir().join("forced.log"),
        &with_flags(&cluster.members[survivor], &[]),
    );
    server.wait_for_log("ready to serve client requests").await;
    cluster.members[leader].start();
    wait_until("the old leader exits", async || {
        cluster.members[leader].exited().is_some()
    })
    .await;
    let mut clients = Clients::to(&endpoint).await;
    put(&mut clients, "after", "the old leader").await;
    assert_eq!(members().await.len(), 1);
}

#[test]
fn invalid_recovery_arguments_are_refused() {
    let root = tempfile::tempdir().unwrap();
    let from = root.path().join("from");
    let to = root.path().join("to");
    let apply = |more: &[&str]| {
        let args = [
            &[
                "recover",
                "apply",
                "--from",
                path(&from),
                "--data-dir",
                path(&to),
            ],
            more,
        ]
        .concat();
        let output = quorate(&args);
        assert!(!output.status.success() && !to.exists());
        String::from_utf8(output.stderr).unwrap()
    };
    assert!(apply(&[]).contains("No such file"));
    assert!(apply(&["--mark-compacted=false"]).contains("--mark-compacted"));
    assert!(
        apply(&["--initial-advertise-peer-urls=here"])
            .contains("URL scheme must be http, https, unix, or unixs: here")
    );
    assert!(apply(&["--bump-revision=-1"]).contains("--bump-revision"));
    fs::create_dir_all(from.join("member/wal")).unwrap();
    fs::write(from.join("member/wal/0-0.wal"), "").unwrap();
    assert!(apply(&[]).contains("etcd member"));
}
