//! How a member with a new data directory joins a cluster, and when it must refuse to start.
//!
//! A member finds its cluster through a discovery service, through DNS, or through members that
//! already run.

pub mod name_server;

use std::{
    fs,
    process::{Output, Stdio},
};

use quorate_proto::etcdserverpb::CompactionRequest;
use tokio::{process::Command, time::timeout};

use self::name_server::{NameServer, Records, local_srv};
use crate::common::{
    Clients, Cluster, DEADLINE, Member, ServerCommand, command::add_member, put, put_all, wait_for,
};

/// Builds a `quorate` client command for these endpoints.
fn quorate(endpoints: &[String], args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    for (name, _) in
        std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("ETCD"))
    {
        command.env_remove(name);
    }
    command
        .args(args)
        .arg(format!("--endpoints={}", endpoints.join(",")))
        .stdin(Stdio::null())
        .kill_on_drop(true);
    command
}

async fn output(mut command: Command) -> Output {
    timeout(DEADLINE, command.output())
        .await
        .expect("the command ends in time")
        .expect("the command can be run")
}

/// Runs a command that must succeed and returns its output.
async fn stdout(command: Command) -> String {
    let output = output(command).await;
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}

/// Starts a member that must refuse to start, and returns the last line of its log.
async fn expect_refusal(member: &mut Member) -> String {
    member.start();
    let status = wait_for("the member exits", async || member.exited()).await;
    let log = member.log_text();
    assert_eq!(status.code(), Some(1), "{log}");
    log.lines().last().unwrap_or_default().to_owned()
}

/// Checks that all members serve: a key written through the first is read through the last.
async fn assert_serves(cluster: &mut Cluster) {
    cluster.all_ready().await.unwrap();
    let mut first = cluster.clients().await;
    put(&mut first, "k", "v").await;
    let last = cluster.members.last().unwrap();
    let got = stdout(quorate(&[last.endpoint()], &["get", "k"])).await;
    assert_eq!(got, "k\nv\n");
}

async fn check_discovery(service: &ServerCommand) {
    let disco = Cluster::start_with(service, 1, &[]).await;
    let made = stdout(quorate(
        &disco.endpoints(),
        &["discovery", "new", "--size=3"],
    ))
    .await;
    let (token, flags) = made.trim_end().split_once('\n').unwrap();
    let flags: Vec<&str> = flags.split(' ').collect();
    let show = async || stdout(quorate(&disco.endpoints(), &["discovery", "show", token])).await;
    assert_eq!(show().await, "0 of 3 members have registered\n");

    let mut cluster = Cluster::unjoined(&ServerCommand::under_test(), 4, &flags);
    let mut late = cluster.members.pop().unwrap();
    let registered = async |count: usize| {
        let line = format!("{count} of 3 members have registered\n");
        wait_for(&line, async || {
            show().await.starts_with(&line).then_some(())
        })
        .await;
    };
    // A member that is killed after its registration registers again, and counts once.
    cluster.members[0].start();
    registered(1).await;
    cluster.members[0].kill();
    cluster.members.iter_mut().for_each(Member::start);
    assert_serves(&mut cluster).await;
    registered(3).await;
    assert_eq!(show().await.matches(", member\n").count(), 3);

    assert!(expect_refusal(&mut late).await.contains(&format!(
        "the cluster of the discovery token {token} is full"
    )));
    assert!(!late.data_dir.exists(), "a refused member writes nothing");

    // The members restart with the same flags while the discovery service is down.
    drop(disco);
    for member in &mut cluster.members {
        member.kill();
    }
    cluster.members.iter_mut().for_each(Member::start);
    assert_serves(&mut cluster).await;
}

#[tokio::test]
async fn members_join_through_a_discovery_service() {
    check_discovery(&ServerCommand::under_test()).await;
    if let Some(other) = ServerCommand::from_env("QUORATE_TEST_VS_SERVER") {
        check_discovery(&other).await;
    }
}

/// Checks discovery with authentication, for one type of token.
async fn check_discovery_login(tokens: &str) {
    let disco = Cluster::start(1, &["--bcrypt-cost=4", tokens]).await;
    let made = stdout(quorate(
        &disco.endpoints(),
        &["discovery", "new", "--size=1", "--token=blue"],
    ))
    .await;
    let (_, flags) = made.trim_end().split_once('\n').unwrap();
    for line in [
        "user add root:p",
        "user grant-role root root",
        "user add joiner:secret:word",
        "user add stranger:p",
        "role add join",
        "role grant-permission join readwrite --prefix /_etcd/registry/blue/",
        "user grant-role joiner join",
        "auth enable",
    ] {
        stdout(quorate(
            &disco.endpoints(),
            &line.split(' ').collect::<Vec<_>>(),
        ))
        .await;
    }
    let flags: Vec<&str> = flags.split(' ').collect();
    let with = |more: &[&str]| {
        Cluster::unjoined(
            &ServerCommand::under_test(),
            1,
            &[&flags[..], more].concat(),
        )
    };
    let mut anonymous = with(&[]);
    let text = expect_refusal(&mut anonymous.members[0]).await;
    assert!(
        text.contains("refuses to read the size: etcdserver: user name is empty"),
        "{text}"
    );
    let mut wrong = with(&["--discovery-user=joiner", "--discovery-password=guess"]);
    let text = expect_refusal(&mut wrong.members[0]).await;
    assert!(
        text.contains("the user joiner can't log in: etcdserver: authentication failed"),
        "{text}"
    );
    let mut stranger = with(&["--discovery-user=stranger", "--discovery-password=p"]);
    let text = expect_refusal(&mut stranger.members[0]).await;
    assert!(text.contains("etcdserver: permission denied"), "{text}");
    let mut cluster = with(&[
        "--discovery-user=joiner",
        "--discovery-password=secret:word",
    ]);
    cluster.members[0].start();
    assert_serves(&mut cluster).await;
    assert!(!cluster.members[0].log_text().contains("secret:word"));
}

#[tokio::test]
async fn discovery_service_authenticates_members() {
    check_discovery_login("--auth-token=simple").await;
    let key = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/src/core/security/users/jwt/testdata/p256.pem"
    );
    check_discovery_login(&format!(
        "--auth-token=jwt,sign-method=ES256,priv-key={key}"
    ))
    .await;
}

#[tokio::test]
async fn discovery_token_is_required_and_unique() {
    let disco = Cluster::single().await;
    let endpoints = disco.endpoints();
    stdout(quorate(
        &endpoints,
        &["discovery", "new", "--size=2", "--token=blue"],
    ))
    .await;
    let again = output(quorate(
        &endpoints,
        &["discovery", "new", "--size=3", "--token=blue"],
    ))
    .await;
    assert_eq!(again.status.code(), Some(1));
    assert!(
        String::from_utf8_lossy(&again.stderr)
            .contains("the discovery token blue is in use already")
    );
    let none = output(quorate(&endpoints, &["discovery", "new"])).await;
    assert_eq!(none.status.code(), Some(128));
    stdout(quorate(
        &endpoints,
        &["discovery", "new", "--size=5", "--token=blue/sky"],
    ))
    .await;
    assert_eq!(
        stdout(quorate(&endpoints, &["discovery", "delete", "blue"])).await,
        "Discovery token blue deleted\n"
    );
    assert_eq!(
        output(quorate(&endpoints, &["discovery", "show", "blue"]))
            .await
            .status
            .code(),
        Some(1)
    );
    assert_eq!(
        output(quorate(&endpoints, &["discovery", "delete", "blue"]))
            .await
            .status
            .code(),
        Some(1)
    );
    let other = stdout(quorate(&endpoints, &["discovery", "show", "blue/sky"])).await;
    assert_eq!(
        other, "0 of 5 members have registered\n",
        "a token with the deleted token as prefix is kept"
    );

    let service = format!("--discovery-endpoints={}", endpoints[0]);
    let mut cluster = Cluster::unjoined(
        &ServerCommand::under_test(),
        1,
        &["--discovery-token=blue", &service],
    );
    let text = expect_refusal(&mut cluster.members[0]).await;
    assert!(
        text.contains("no size for the token blue; make one with `quorate discovery new --size=N`"),
        "{text}"
    );
    cluster.members[0].add_flags(&["--initial-cluster-state=existing"]);
    let text = expect_refusal(&mut cluster.members[0]).await;
    assert!(
        text.contains("a discovery service only knows how a cluster began"),
        "{text}"
    );
}

#[tokio::test]
async fn members_and_clients_use_srv_records() {
    let flags = ["--discovery-srv=example.test", "--discovery-srv-name=blue"];
    let mut cluster = Cluster::unjoined(&ServerCommand::under_test(), 3, &flags);
    let servers = cluster
        .members
        .iter()
        .map(|member| local_srv(0, member.peer_port))
        .collect();
    // The first client record leads to a port without a server.
    let clients = [
        local_srv(0, 1),
        local_srv(1, cluster.members[2].client_port),
    ]
    .into();
    let names: Records = [
        ("_etcd-server-blue._tcp.example.test", servers),
        ("_etcd-client-blue._tcp.example.test", clients),
    ]
    .into();
    let names = NameServer::start(names).await;
    for member in &mut cluster.members {
        member.wrap_command(vec!["env".into(), names.variable()]);
        member.start();
    }
    assert_serves(&mut cluster).await;

    let by_dns = |args: &[&str]| {
        let mut get = quorate(
            &["127.0.0.1:1".to_owned()],
            &["get", "k", "--discovery-srv=example.test"],
        );
        get.args(args)
            .env("QUORATE_RESOLVER", names.address.to_string());
        get
    };
    assert_eq!(
        stdout(by_dns(&["--discovery-srv-name=blue"])).await,
        "k\nv\n"
    );
    let none = output(by_dns(&[])).await;
    let text = String::from_utf8_lossy(&none.stderr).into_owned();
    assert_eq!(none.status.code(), Some(1));
    assert!(
        text.contains("DNS has no SRV records of _etcd-client-ssl._tcp.example.test or _etcd-client._tcp.example.test"),
        "{text}"
    );
    let insecure = by_dns(&[
        "--discovery-srv-name=blue",
        "--insecure-discovery=false",
        "--command-timeout=3s",
    ]);
    let text = String::from_utf8_lossy(&output(insecure).await.stderr).into_owned();
    assert!(
        text.contains("ignoring discovered insecure endpoint \"http://localhost:1\""),
        "{text}"
    );

    let mut stranger = Cluster::unjoined(&ServerCommand::under_test(), 1, &flags);
    stranger.members[0].wrap_command(vec!["env".into(), names.variable()]);
    let text = expect_refusal(&mut stranger.members[0]).await;
    assert!(
        text.contains(
            "no SRV record of _etcd-server-blue._tcp.example.test leads to this member's"
        ),
        "{text}"
    );
}

/// Waits until all members have the same hash at the same revision.
async fn wait_for_equal_hashes(cluster: &Cluster) {
    let endpoints = cluster.endpoints();
    wait_for("all hashes are equal", async || {
        let mut seen = Vec::new();
        for endpoint in &endpoints {
            let answer = Clients::to(endpoint).await.hash_kv(0).await.ok()?;
            seen.push((answer.hash, answer.hash_revision));
        }
        seen.windows(2).all(|pair| pair[0] == pair[1]).then_some(())
    })
    .await;
}

async fn cluster_with_added_member(flags: &[&str], puts: usize) -> Cluster {
    let mut cluster = Cluster::start(3, flags).await;
    let mut first = cluster.clients().await;
    put_all(
        &first,
        (0..puts).map(|i| (format!("key{i}"), "value".into())),
    )
    .await;
    // A physical compaction waits for a flush, after which the log is cut.
    first
        .kv
        .compact(CompactionRequest {
            revision: 2,
            physical: true,
        })
        .await
        .unwrap();
    let mut fourth = add_member(&cluster, "m4", false).await;
    fourth.start();
    cluster.members.push(fourth);
    assert_serves(&mut cluster).await;
    wait_for_equal_hashes(&cluster).await;
    put(
        &mut Clients::to(&cluster.members[3].endpoint()).await,
        "through",
        "m4",
    )
    .await;
    wait_for_equal_hashes(&cluster).await;
    cluster
}

#[tokio::test]
async fn added_member_restarts_with_the_same_flags() {
    let mut cluster = cluster_with_added_member(&[], 20).await;
    for member in &mut cluster.members {
        member.kill();
    }
    cluster.members.iter_mut().for_each(Member::start);
    assert_serves(&mut cluster).await;
    wait_for_equal_hashes(&cluster).await;

    // An operator may regenerate the flags of all members, with the current members and state
    // `new`.
    let list: Vec<String> = cluster
        .members
        .iter()
        .map(|member| format!("{}={}", member.name, member.peer_url()))
        .collect();
    let first = &mut cluster.members[0];
    first.kill();
    first.set_initial_cluster(&list.join(","), "new");
    first.start();
    assert_serves(&mut cluster).await;

    // The member has started before, so an empty disk under its name is refused.
    let fourth = &mut cluster.members[3];
    fourth.kill();
    fs::remove_dir_all(&fourth.data_dir).unwrap();
    let text = expect_refusal(fourth).await;
    assert!(
        text.contains("(m4) has already been bootstrapped"),
        "{text}"
    );
}

#[tokio::test]
async fn member_joins_by_snapshot_after_log_truncation() {
    let cluster = cluster_with_added_member(&["--snapshot-catchup-entries=5"], 600).await;
    let log = cluster.members[3].log_text();
    assert!(log.contains("snapshot"), "no snapshot was sent:\n{log}");
}

#[tokio::test]
async fn learner_joins_and_is_promoted() {
    let mut cluster = Cluster::start(1, &[]).await;
    let mut learner = add_member(&cluster, "m2", true).await;
    learner.restart().await;
    cluster.members.push(learner);
    let listed = stdout(quorate(
        &[cluster.members[0].endpoint()],
        &["member", "list"],
    ))
    .await;
    let line = listed
        .lines()
        .find(|line| line.contains(", m2, "))
        .unwrap()
        .to_owned();
    assert!(line.ends_with(", true"), "{line}");
    let id = line.split(',').next().unwrap();
    wait_for("the learner is promoted", async || {
        let promoted = output(quorate(
            &[cluster.members[0].endpoint()],
            &["member", "promote", id],
        ))
        .await;
        promoted.status.success().then_some(())
    })
    .await;
    assert_serves(&mut cluster).await;
    wait_for_equal_hashes(&cluster).await;
}

/// The member's log does not name its peers yet. The peers it received at first were only in
/// memory.
#[tokio::test]
async fn member_killed_while_joining_joins_after_restart() {
    let mut cluster = Cluster::start(3, &[]).await;
    let mut fourth = add_member(&cluster, "m4", false).await;
    let leader = cluster.leader().await;
    let answering = (leader + 1) % 3;
    let endpoint = cluster.members[answering].endpoint();
    wait_for("the follower lists the fourth member", async || {
        let listed = stdout(quorate(
            std::slice::from_ref(&endpoint),
            &["member", "list", "--consistency=s"],
        ))
        .await;
        (listed.lines().count() == 4).then_some(())
    })
    .await;
    for other in (0..3).filter(|other| *other != answering) {
        cluster.members[other].pause();
    }
    fourth.start();
    wait_for("the member has opened its data directory", async || {
        fourth
            .log_text()
            .contains("opened data directory")
            .then_some(())
    })
    .await;
    fourth.kill();
    assert!(
        !fourth.log_text().contains("ready to serve"),
        "the member was ready without a leader"
    );
    for other in (0..3).filter(|other| *other != answering) {
        cluster.members[other].resume();
    }
    fourth.start();
    cluster.members.push(fourth);
    assert_serves(&mut cluster).await;
    wait_for_equal_hashes(&cluster).await;
}

#[tokio::test]
async fn member_without_its_data_is_refused() {
    let mut cluster = Cluster::start(3, &[]).await;
    assert_serves(&mut cluster).await;
    let moved = cluster.dir().join("moved");
    let lost = &mut cluster.members[2];
    lost.kill();
    fs::rename(&lost.data_dir, &moved).unwrap();
    for state in ["new", "existing"] {
        lost.add_flags(&[&format!("--initial-cluster-state={state}")]);
        let text = expect_refusal(lost).await;
        assert!(
            text.contains("(m3) has already been bootstrapped")
                && text.contains("quorate member replace"),
            "{state}: {text}"
        );
        assert!(!lost.data_dir.exists(), "a refused member writes nothing");
    }
    fs::rename(&moved, &lost.data_dir).unwrap();
    lost.start();
    assert_serves(&mut cluster).await;
}

#[tokio::test]
async fn refused_join_names_the_remedy() {
    let cluster = Cluster::start(1, &[]).await;
    let joining = |other: &str| {
        let mut cluster = Cluster::unjoined(&ServerCommand::under_test(), 1, &[]);
        let list = format!("m1={},{other}", cluster.members[0].peer_url());
        cluster.members[0].set_initial_cluster(&list, "existing");
        cluster
    };
    let mut stranger = joining(&format!("a={}", cluster.members[0].peer_url()));
    let text = expect_refusal(&mut stranger.members[0]).await;
    let url = stranger.members[0].peer_url();
    assert!(
        text.contains(&format!(
            "add it first: quorate member add m1 --peer-urls={url}"
        )),
        "{text}"
    );
    let mut unreachable = joining("b=http://127.0.0.1:1");
    let text = expect_refusal(&mut unreachable.members[0]).await;
    assert!(
        text.contains("no member of the cluster to join can be reached: http://127.0.0.1:1: "),
        "{text}"
    );
    let mut alone = joining("");
    assert!(
        expect_refusal(&mut alone.members[0])
            .await
            .contains("names no other member than this one, m1")
    );
}
