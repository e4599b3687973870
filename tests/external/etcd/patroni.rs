//! Two real nodes of Patroni with PostgreSQL keep their roles while etcd is swapped for Quorate.

use std::fs;

use serde_json::json;
use tokio::process::Command;

use super::mixed;
use crate::{
    common::{Clients, Cluster, auth::range, free_ports, http, wait_for, wait_until},
    programs::{self, ETCD_RELEASES},
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn patroni_does_not_fail_over() {
    programs::require("unshare");
    let (patroni, programs) = programs::patroni().await;
    let mut cluster = Cluster::start_with(&mixed::etcd(ETCD_RELEASES[0]).await, 3, &[]).await;
    let dir = cluster.dir().to_owned();
    let endpoints = cluster.endpoints();
    let value_of = async |key: &str| {
        let found = Clients::to(&endpoints[0])
            .await
            .kv
            .range(range(&format!("/service/pg/{key}"), ""))
            .await;
        found.ok()?.into_inner().kvs.pop()
    };
    let mut nodes = Vec::new();
    for (name, role) in [("one", "primary"), ("two", "replica")] {
        let [api, database] = [0, 1].map(|_| format!("127.0.0.1:{}", free_ports(1)[0]));
        let parameters = json!({"unix_socket_directories": "", "dynamic_shared_memory_type": "mmap", "shared_buffers": "16MB"});
        let settings = json!({
            "scope": "pg", "name": name,
            "restapi": {"listen": api, "connect_address": api},
            "etcd3": {"hosts": endpoints},
            "bootstrap": {"dcs": {"loop_wait": 1}},
            "postgresql": {
                "listen": database, "connect_address": database, "bin_dir": programs, "parameters": parameters,
                "data_dir": dir.join(name), "pgpass": dir.join(format!("{name}.pass")),
                "pg_hba": ["host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"],
                "authentication": {"superuser": {"username": "admin"}, "replication": {"username": "copy"}},
            },
        });
        let file = dir.join(format!("{name}.yml"));
        let log = dir.join(format!("{name}.log"));
        fs::write(&file, settings.to_string()).unwrap();
        // PostgreSQL does not run as root. Its processes end with the namespace.
        let mut node = Command::new("unshare");
        node.args([
            "--map-user=65534",
            "--map-group=65534",
            "--pid",
            "--ipc",
            "--mount-proc",
            "--kill-child",
        ]);
        let output = fs::File::create(&log).unwrap();
        node.arg(&patroni)
            .arg(file)
            .stdout(output.try_clone().unwrap())
            .stderr(output);
        let node = node.kill_on_drop(true).spawn().unwrap();
        wait_until("the node has joined", async || {
            value_of(&format!("members/{name}")).await.is_some()
        })
        .await;
        wait_until("the node has its role", async || {
            http::get(&api, &format!("/{role}")).await.0 == 200
        })
        .await;
        nodes.push((node, log));
    }
    let elected = wait_for("there is a leader", async || value_of("leader").await).await;
    mixed::replace_all(&mut cluster, async |_| {
        // Each node notes the result of every round.
        for ((_, log), result) in nodes.iter().zip([
            "the leader with the lock",
            "a secondary, and following a leader",
        ]) {
            let rounds = || fs::read_to_string(log).unwrap().matches(result).count();
            let before = rounds();
            wait_until("the node completes two rounds", async || {
                rounds() >= before + 2
            })
            .await;
        }
        assert_eq!(value_of("leader").await.as_ref(), Some(&elected));
    })
    .await;
    let log = fs::read_to_string(&nodes[0].1).unwrap();
    assert!(!log.to_lowercase().contains("demot"), "{log}");
}
