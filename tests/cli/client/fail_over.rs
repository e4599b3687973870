//! Commands with several endpoints, some of which do not respond.

use std::{net::TcpListener, time::Instant};

use tokio::process::Command;

use crate::common::{
    Cluster, auth,
    command::{Running, etcdctl, output, quorate, stdout},
    free_ports,
    http::metric,
    wait_until,
};

#[tokio::test]
async fn dead_endpoint_is_skipped() {
    let cluster = Cluster::single().await;
    let mut endpoints = vec![format!("127.0.0.1:{}", free_ports(1)[0])];
    endpoints.extend(cluster.endpoints());
    assert_eq!(
        stdout(&mut etcdctl(&endpoints, &["put", "k", "v"])).await,
        "OK\n"
    );
    assert_eq!(
        stdout(&mut etcdctl(&endpoints, &["get", "k"])).await,
        "k\nv\n"
    );
}

/// Source: etcdctl 3.7.5 works with each of these lists.
#[tokio::test]
async fn list_of_endpoints_may_be_untidy() {
    let cluster = Cluster::single().await;
    for form in ["@,", ",@", "@, @", "@\r", "@\n@", "\"@\""] {
        let list = [form.replace('@', &cluster.endpoints()[0])];
        stdout(&mut etcdctl(&list, &["put", "k", "v"])).await;
        stdout(&mut quorate(&list, &["put", "k", "v"])).await;
    }
    let with_gap = [cluster.endpoints().remove(0), String::new()];
    for line in [
        "endpoint health",
        "endpoint status",
        "endpoint hashkv",
        "defrag",
    ] {
        let ended = output(etcdctl(&with_gap, &[]).args(line.split(' '))).await;
        assert_eq!(ended.status.code(), Some(1), "{line}");
        let served = String::from_utf8(ended.stdout).unwrap();
        assert!(served.contains(&with_gap[0]), "{line}: {served}");
    }
}

/// A container's script starts a server, and adds users at once.
#[tokio::test]
async fn commands_without_a_timeout_in_etcdctl_wait_for_their_server() {
    let mut cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let dir = cluster.dir().to_owned();
    let with_defaults = |line: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.args(["etcdctl", "--endpoints", &endpoints[0]]);
        command.args(line.split(' ')).current_dir(&dir);
        command.kill_on_drop(true);
        command
    };
    stdout(&mut etcdctl(&endpoints, &["put", "e/1", "first"])).await;
    let mut observer = Running::start(&mut quorate(&endpoints, &["elect", "-l", "e"]));
    assert_eq!(observer.lines(2).await, ["e/1", "first"]);
    cluster.members[0].kill();

    let lines = [
        "user add u:pw",
        "role list",
        "lease list",
        "lock l true",
        "snapshot save db",
    ];
    let waiting = lines.map(|line| Running::start(&mut with_defaults(line)));
    // This command has a timeout, and it outlasts the default one.
    let limited = output(&mut with_defaults("get k --command-timeout=7s")).await;
    assert_eq!(limited.status.code(), Some(1));

    cluster.members[0].restart().await;
    for (line, command) in lines.into_iter().zip(waiting) {
        assert_eq!(command.finish().await.1, Some(0), "{line}");
    }
    stdout(&mut etcdctl(&endpoints, &["put", "e/1", "second"])).await;
    assert_eq!(observer.lines(2).await, ["e/1", "second"]);
}

#[tokio::test]
async fn write_without_a_timeout_in_etcdctl_waits_for_a_quorum() {
    let mut cluster = Cluster::start(2, &[]).await;
    let endpoints = [cluster.members[0].endpoint()];
    cluster.members[1].kill();
    let mut clients = cluster.clients().await;
    wait_until("the leader is lost", async || {
        clients.status().await.unwrap().leader == 0
    })
    .await;
    let waiting = Running::start(&mut etcdctl(&endpoints, &["role", "add", "r"]));
    // This outlasts the server's own timeout of 7 s.
    let limited = output(&mut etcdctl(
        &endpoints,
        &["get", "k", "--command-timeout=9s"],
    ))
    .await;
    assert_eq!(limited.status.code(), Some(1));
    cluster.members[1].restart().await;
    let created = vec!["Role r created".to_owned()];
    assert_eq!(waiting.finish().await, (created, Some(0)));
}

/// Regression: it connected 35 times a second.
#[tokio::test]
async fn watch_does_not_flood_a_member_without_a_leader() {
    let mut cluster = Cluster::start(2, &[]).await;
    let endpoints = [cluster.members[0].endpoint()];
    cluster.members[1].kill();
    let began = Instant::now();
    let _watch = Running::start(&mut etcdctl(&endpoints, &["watch", "k"]));
    let read = ["get", "k", "--command-timeout=8s"];
    assert!(
        !output(&mut etcdctl(&endpoints, &read))
            .await
            .status
            .success()
    );

    let labels = r#"grpc_method="Watch",grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream""#;
    let name = format!("grpc_server_started_total{{{labels}}}");
    let calls = metric(&endpoints[0], &name).await;
    assert!(
        calls < 10.0 + 2.0 * began.elapsed().as_secs_f64(),
        "{calls}"
    );
}

/// Source: etcdctl 3.7.5, which creates no client then.
#[tokio::test]
async fn unanswered_login_ends_each_command_of_etcdctl_with_code_2() {
    let endpoints = [format!("127.0.0.1:{}", free_ports(1)[0])];
    for line in [
        "get k",
        "watch k",
        "watch -i",
        "lease keep-alive 1f",
        "user list",
    ] {
        let mut command = etcdctl(&endpoints, &["--user=a:b", "--dial-timeout=200ms"]);
        let ended = output(command.args(line.split(' '))).await;
        assert_eq!(ended.status.code(), Some(2), "{line}");
        assert_eq!(
            ended.stderr, b"Error: context deadline exceeded\n",
            "{line}"
        );
    }
}

/// A suspended process accepts connections. A write is sent only once, so it must go to another
/// endpoint.
#[tokio::test]
async fn write_skips_an_unresponsive_endpoint() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let leader = cluster.leader().await;
    let follower = (leader + 1) % 3;
    cluster.members[follower].pause();
    let endpoints = [follower, leader].map(|at| cluster.members[at].endpoint());
    let args = ["put", "k", "v"];
    assert_eq!(stdout(&mut etcdctl(&endpoints, &args)).await, "OK\n");
}

#[tokio::test]
async fn write_skips_silent_endpoints_and_members_without_a_leader() {
    let (mut broken, healthy) = tokio::join!(Cluster::start(2, &[]), Cluster::single());
    broken.members[1].kill();
    let mut clients = broken.clients().await;
    wait_until("the leader is lost", async || {
        clients.status().await.unwrap().leader == 0
    })
    .await;
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoints = [
        silent.local_addr().unwrap().to_string(),
        broken.members[0].endpoint(),
        healthy.members[0].endpoint(),
    ];
    assert_eq!(
        stdout(&mut etcdctl(
            &endpoints,
            &["put", "k", "v", "--dial-timeout=1h"]
        ))
        .await,
        "OK\n"
    );
    // A member without a leader is better than none.
    assert_eq!(
        stdout(&mut etcdctl(
            &endpoints[..2],
            &["get", "k", "--consistency=s", "--dial-timeout=1s"]
        ))
        .await,
        ""
    );
}

#[tokio::test]
async fn timeout_reports_the_last_connection_error() {
    let endpoint = format!("127.0.0.1:{}", free_ports(1)[0]);
    let start = Instant::now();
    let output = output(&mut etcdctl(
        std::slice::from_ref(&endpoint),
        &["get", "k", "--command-timeout=300ms"],
    ))
    .await;
    assert_eq!(output.status.code(), Some(1));
    assert!(start.elapsed().as_millis() >= 300, "{:?}", start.elapsed());
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        stderr.starts_with("Error: context deadline exceeded\nLast connection error: "),
        "{stderr}"
    );
    assert!(stderr.contains(&endpoint), "{stderr}");
}

#[tokio::test]
async fn health_is_reported_for_each_endpoint() {
    let mut cluster = Cluster::stable(3, &[]).await;
    // A follower is killed. An election could take longer than the timeout.
    let leader = cluster.leader().await;
    cluster.members.swap(0, leader);
    let endpoints = cluster.endpoints();
    cluster.members[2].kill();
    let output = output(&mut etcdctl(
        &endpoints,
        &["endpoint", "health", "--command-timeout=5s", "-w", "json"],
    ))
    .await;
    assert_eq!(output.status.code(), Some(1));
    let list: serde_json::Value =
        serde_json::from_slice(&output.stdout).expect("the output is JSON");
    let list = list.as_array().expect("a list").iter();
    let health: Vec<_> = list
        .map(|entry| (entry["endpoint"].as_str(), entry["health"].as_bool()))
        .collect();
    let expected: Vec<_> = endpoints
        .iter()
        .map(|endpoint| Some(endpoint.as_str()))
        .zip([true, true, false].map(Some))
        .collect();
    assert_eq!(health, expected);
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("Error: unhealthy cluster"),
        "{output:?}"
    );
}

/// Regression: a command continued in the other cluster, and mixed their keys.
#[tokio::test]
async fn endpoints_of_two_clusters_are_not_mixed() {
    let secured = || Box::pin(auth::cluster(1, &[], &[]));
    let user = format!("--user=root:{}", auth::PASSWORD);
    let plain = tokio::join!(Cluster::single(), Cluster::single());
    let secured = tokio::join!(secured(), secured());
    tokio::join!(
        check_not_mixed(plain.into(), "--debug=false"),
        check_not_mixed(secured.into(), &user)
    );
}

async fn check_not_mixed(mut clusters: [Cluster; 2], flag: &str) {
    let endpoints = clusters
        .each_ref()
        .map(|cluster| cluster.members[0].endpoint());
    let status = output(&mut quorate(&endpoints, &["status", flag])).await;
    assert!(
        String::from_utf8_lossy(&status.stderr).contains("another cluster"),
        "{status:?}"
    );
    let mut shell = Running::start(&mut quorate(
        &endpoints,
        &["shell", flag, "--command-timeout=5s"],
    ));
    shell.write_line("member list").await;
    let used = usize::from(shell.lines(1).await[0].contains(&endpoints[1]));
    clusters[used].members[0].kill();
    shell.write_line("get k --count-only").await;
    assert_eq!(shell.finish().await, (vec![], Some(1)));
}
