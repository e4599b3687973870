//! Long-running commands whose output is not read.

use std::io::{Write, pipe};

use crate::common::{
    Cluster,
    command::{Running, etcdctl, stdout},
    http::metric,
    put, wait_until,
};

/// The capacity of a pipe on Linux.
const PIPE_BYTES: usize = 64 * 1024;

/// Runs a command with a full pipe as its output, until it has renewed a lease three times.
async fn renews_with_blocked_output(args: &[&str]) {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let granted = stdout(&mut etcdctl(&endpoints, &["lease", "grant", "6"])).await;
    let id = granted.split(' ').nth(1).unwrap();
    let args: Vec<_> = args.iter().map(|arg| arg.replace("ID", id)).collect();

    let (_reader, mut writer) = pipe().unwrap();
    writer.write_all(&vec![0; PIPE_BYTES]).unwrap();
    let mut command = etcdctl(&endpoints, &[]);
    let _running = command.args(args).stdout(writer).spawn().unwrap();
    wait_until("the lease is renewed", async || {
        metric(&endpoints[0], "etcd_debugging_lease_renewed_total").await >= 3.0
    })
    .await;
}

#[tokio::test]
async fn keep_alive_continues_while_its_output_is_blocked() {
    renews_with_blocked_output(&["lease", "keep-alive", "ID"]).await;
}

#[tokio::test]
async fn lock_is_kept_while_its_output_is_blocked() {
    renews_with_blocked_output(&["lock", "--ttl=6", "l"]).await;
}

#[tokio::test]
async fn compaction_does_not_overtake_the_slow_reader_of_a_watch() {
    const PUTS: usize = 200;
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let mut watch = Running::start(&mut etcdctl(&endpoints, &["watch", "k", "--rev=1"]));
    let mut interactive = Running::start(&mut etcdctl(&endpoints, &["watch", "-i"]));
    interactive.write_line("watch k --rev=1").await;
    let value = "v".repeat(100_000);
    let mut clients = cluster.clients().await;
    for _ in 0..PUTS {
        put(&mut clients, "k", value.as_str()).await;
    }
    wait_until("the commands have taken all events", async || {
        let sent = metric(&endpoints[0], "etcd_network_client_grpc_sent_bytes_total").await;
        sent >= (2 * PUTS * value.len()) as f64
    })
    .await;
    stdout(&mut etcdctl(&endpoints, &["compaction", &PUTS.to_string()])).await;
    for command in [&mut watch, &mut interactive] {
        let lines = command.lines(3 * PUTS).await;
        assert_eq!(lines.iter().filter(|line| **line == value).count(), PUTS);
    }
}
