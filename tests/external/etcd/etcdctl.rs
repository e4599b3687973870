//! Comparisons with etcd's own programs, for what the recording of etcdctl does not cover.

use std::process::Output;

use quorate_proto::authpb::permission::Type;
use regex::Regex;
use tokio::process::Command;

use super::real_etcd;
use crate::{
    common::{
        Cluster, auth,
        command::{Running, etcdctl, output, quorate, stdout},
        proxy::{self, Proxy},
        put, range_all,
        tls::Kit,
        wait_for,
    },
    programs,
};

/// Returns a function that makes a command of a real program, from its name and arguments.
async fn real_programs() -> impl Fn(&[&str]) -> Command {
    let dir = programs::etcd().await;
    move |words| {
        let mut command = Command::new(dir.join(words[0]));
        command.args(&words[1..]).env_clear().kill_on_drop(true);
        command
    }
}

/// Returns what scripts depend on: exit code, output and error line.
fn outcome(output: Output) -> (Option<i32>, String, Option<String>) {
    let error = String::from_utf8_lossy(&output.stderr)
        .lines()
        .find(|line| line.starts_with("Error: "))
        .map(str::to_owned);
    (
        output.status.code(),
        String::from_utf8(output.stdout).unwrap(),
        error,
    )
}

#[tokio::test]
async fn every_command_and_flag_in_the_real_help_is_accepted() {
    let real = real_programs().await;
    let listed = Regex::new(r"(?m)^\t([a-z][a-z -]*)\t").unwrap();
    let flag = Regex::new(r"(?m)^ +(?:-\w, )?(--[a-z-]+)").unwrap();
    let help = stdout(&mut real(&["etcdctl", "--help"])).await;
    let mut commands: Vec<_> = listed
        .captures_iter(&help)
        .map(|found| format!("etcdctl {}", &found[1]))
        .collect();
    assert!(commands.len() > 40, "{help}");
    commands.retain(|command| command != "etcdctl help");
    commands.extend(
        [
            "etcd gateway start",
            "etcd grpc-proxy start",
            "etcdutl snapshot restore",
            "etcdutl defrag",
        ]
        .map(Into::into),
    );
    let mut refused = Vec::new();
    for command in commands {
        let words: Vec<_> = command.split(' ').chain(["--help"]).collect();
        let help = stdout(&mut real(&words)).await;
        let flags: Vec<_> = flag
            .captures_iter(&help)
            .map(|found| format!("{}=1", &found[1]))
            .collect();
        let (code, text, error) = outcome(output(quorate(&[], &words).args(flags)).await);
        if code != Some(0) || !text.contains(command.split_once(' ').unwrap().1) {
            refused.push((command, error));
        }
    }
    assert_eq!(refused, []);
}

#[tokio::test]
async fn real_client_gets_the_same_answers_from_both_proxies() {
    let real = real_programs().await;
    let (etcd, ours) = tokio::join!(real_etcd(), Cluster::single());
    let flags = ["--namespace=n/", "--advertise-client-url=127.0.0.1:1"];
    let proxies = [
        Proxy::start(
            real(&[
                "etcd",
                "grpc-proxy",
                "start",
                "--endpoints",
                &etcd.endpoints()[0],
            ])
            .args(flags),
        )
        .await,
        Proxy::start(&mut proxy::command("grpc-proxy", &ours.endpoints(), &flags)).await,
    ];
    let lines = "put a 1;put b 2;put a 3 --prev-kv;get a --consistency=s;put a 4;get a --consistency=s;get a c --order=DESCEND;\
                 get a --from-key --keys-only;get a --rev=2;get a --rev=99;del b --prev-kv;compaction 4;get a --rev=2;put  v;\
                 lease revoke 5;lease list;lock l true;member list;alarm list;role add r;role list";
    for line in lines.split(';') {
        let run = async |proxy: &Proxy| {
            outcome(
                output(real(&["etcdctl", "--endpoints", &proxy.address]).args(line.split(' ')))
                    .await,
            )
        };
        assert_eq!(run(&proxies[1]).await, run(&proxies[0]).await, "{line}");
    }
    let mut answers = Vec::new();
    for (proxy, cluster) in proxies.iter().zip([etcd, ours]) {
        let mut txn = Running::start(&mut real(&[
            "etcdctl",
            "--endpoints",
            &proxy.address,
            "txn",
        ]));
        txn.write_line("value(\"a\") = \"4\"\n\nput c 5\nget a z\ndel a --prev-kv\n\n")
            .await;
        answers.push((
            txn.finish().await,
            range_all(&mut cluster.clients().await).await.unwrap().kvs,
        ));
    }
    assert_eq!(answers[1], answers[0]);
}

#[tokio::test]
async fn mirrors_write_the_same_keys_and_refuse_the_same_arguments() {
    let real = real_programs().await;
    let (source, destination) = tokio::join!(real_etcd(), Cluster::single());
    let from = source.endpoints();
    let to = destination.members[0].endpoint();
    let mut clients = destination.clients().await;
    put(&mut source.clients().await, "a/a/k", "v").await;
    let both = |args: &[&str]| {
        [
            etcdctl(&from, args),
            real(&[&["etcdctl", "--endpoints", &from[0]], args].concat()),
        ]
    };
    for (flag, key) in [
        ("--dest-prefix=", "a/a/k"),
        ("--dest-prefix=b", "ba/k"),
        ("--no-dest-prefix", "a/k"),
    ] {
        for mut command in both(&["make-mirror", &to, "--prefix=a/", flag]) {
            let _mirror = Running::start(&mut command);
            assert_eq!(
                wait_for(key, async || range_all(&mut clients)
                    .await
                    .unwrap()
                    .kvs
                    .pop())
                .await
                .key,
                key
            );
            stdout(&mut etcdctl(&destination.endpoints(), &["del", key])).await;
        }
    }
    for args in [
        &["make-mirror"][..],
        &["make-mirror", &to, "--dest-prefix=b", "--no-dest-prefix"],
    ] {
        let [mut ours, mut theirs] = both(args);
        assert_eq!(
            outcome(output(&mut ours).await),
            outcome(output(&mut theirs).await)
        );
    }
}

#[tokio::test]
async fn real_etcdctl_connects_with_tls() {
    let mut etcdctl = Command::new(programs::etcd().await.join("etcdctl"));
    let kit = Kit::new();
    let cluster = kit.serve(&[]).await;
    let endpoint = cluster.members[0].endpoint();
    etcdctl
        .env("ETCDCTL_API", "3")
        .arg(format!("--endpoints={endpoint}"))
        .args(kit.client_flags())
        .args(["put", "a", "b"]);
    assert_eq!(stdout(&mut etcdctl).await, "OK\n");
}

/// The proxy watches as the first of its clients, and passes the events to all of them.
#[tokio::test]
async fn real_proxy_tells_its_clients_when_the_shared_watch_loses_its_permission() {
    let real = real_programs().await;
    let cluster = auth::cluster(1, &[], &[(Type::Read, "k", "")]).await;
    let member = cluster.endpoints();
    let start = ["etcd", "grpc-proxy", "start", "--endpoints", &member[0]];
    let proxy = Proxy::start(&mut real(&start)).await;
    let as_user = |user: &str| format!("--user={user}:{}", auth::PASSWORD);
    let as_root = async |args: &[&str]| stdout(quorate(&member, args).arg(as_user("root"))).await;

    as_root(&["put", "k", "1"]).await;
    let watch = ["etcdctl", "--endpoints", &proxy.address, "watch", "k"];
    let mut watcher = Running::start(real(&watch).args(["--rev=1", &as_user("alice")]));
    assert_eq!(watcher.lines(3).await, ["PUT", "k", "1"]);

    as_root(&["user", "revoke-role", "alice", "r"]).await;
    as_root(&["put", "k", "2"]).await;
    // This is the exit code of a watch that the server has canceled.
    assert_eq!(watcher.finish().await, (Vec::new(), Some(5)));
}

/// The proxy adds its namespace to reads and watches, but not to `Observe`.
#[tokio::test]
async fn leader_is_observed_through_a_real_proxy_with_a_namespace() {
    let real = real_programs().await;
    let cluster = Cluster::single().await;
    let member = cluster.endpoints();
    let start = ["etcd", "grpc-proxy", "start", "--endpoints", &member[0]];
    let proxy = Proxy::start(real(&start).arg("--namespace=n/")).await;
    let through_proxy = [proxy.address.clone()];
    stdout(&mut etcdctl(&member, &["put", "e/1", "outside"])).await;

    let mut candidate = Running::start(&mut etcdctl(&through_proxy, &["elect", "e", "inside"]));
    let leader = candidate.lines(2).await;
    let mut observer = Running::start(&mut etcdctl(&through_proxy, &["elect", "-l", "e"]));

    assert_eq!(observer.lines(2).await, leader);
}
