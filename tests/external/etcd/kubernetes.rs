//! A real kube-apiserver keeps running while the etcd below it is swapped for Quorate, one member
//! at a time.

use std::{fs, path::Path, process::Stdio};

use serde_json::{Value, json};
use tokio::process::Command;

use super::mixed;
use crate::{
    common::{
        Cluster,
        blocking::run,
        command::{self, Running},
        free_ports,
        migration::text,
        wait_until,
    },
    programs::{self, ETCD_RELEASES},
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn objects_and_watches_of_an_apiserver_continue() {
    ["curl", "openssl"].into_iter().for_each(programs::require);
    let program = programs::kube_apiserver().await;
    let etcd = mixed::etcd(ETCD_RELEASES[1]).await;
    let mut cluster = Cluster::start_with(&etcd, 3, &[]).await;
    let dir = cluster.dir().to_owned();
    let port = free_ports(1)[0];
    run(
        Path::new("openssl"),
        &["genrsa", "-out", text(&dir.join("key")), "2048"],
    );
    fs::write(dir.join("tokens"), "token,admin,1,system:masters\n").unwrap();
    let flags = "--cert-dir=. --token-auth-file=tokens --bind-address=127.0.0.1 --advertise-address=127.0.0.1 \
                 --endpoint-reconciler-type=none --service-cluster-ip-range=10.0.0.0/24 --service-account-issuer=test \
                 --service-account-key-file=key --service-account-signing-key-file=key";
    let mut server = Command::new(program);
    server
        .args(flags.split_whitespace())
        .arg(format!("--secure-port={port}"))
        .current_dir(&dir);
    server.arg(format!(
        "--etcd-servers=http://{}",
        cluster.endpoints().join(",http://")
    ));
    let _server = server
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap();

    let curl = |query: &str| {
        let mut curl = Command::new("curl");
        curl.args([
            "-skN",
            "--noproxy",
            "*",
            "-H",
            "Authorization: Bearer token",
            "-H",
            "Content-Type: application/json",
        ]);
        curl.arg(format!(
            "https://127.0.0.1:{port}/api/v1/namespaces/default/configmaps{query}"
        ));
        curl.stdin(Stdio::null())
            .stdout(Stdio::piped())
            .kill_on_drop(true);
        curl
    };
    let ask = async |curl: &mut Command| {
        serde_json::from_slice::<Value>(&command::output(curl).await.stdout).unwrap_or_default()
    };
    // The apiserver needs a moment to start, and to connect again.
    let create = async |name: &str| {
        let object = json!({"metadata": {"name": name}}).to_string();
        wait_until("the object is created", async || {
            let answer = ask(curl("").args(["-d", &object])).await;
            answer["kind"] == "ConfigMap" || answer["reason"] == "AlreadyExists"
        })
        .await;
    };
    create("first").await;
    let mut objects = ask(&mut curl("")).await["items"]
        .as_array()
        .unwrap()
        .clone();
    let version = objects[0]["metadata"]["resourceVersion"].as_str().unwrap();
    wait_until("watches are served", async || {
        command::output(curl("?watch=1&timeoutSeconds=1").arg("--fail"))
            .await
            .status
            .success()
    })
    .await;
    let mut watch = Running::start(&mut curl(&format!("?watch=1&resourceVersion={version}")));

    mixed::replace_all(&mut cluster, async |step| {
        let name = format!("step-{step}");
        create(&name).await;
        let mut event: Value = serde_json::from_str(&watch.lines(1).await[0]).unwrap();
        assert_eq!(
            (&event["type"], &event["object"]["metadata"]["name"]),
            (&json!("ADDED"), &json!(name)),
            "{event}"
        );
        objects.push(json!({"metadata": event["object"]["metadata"].take()}));
        assert_eq!(ask(&mut curl("")).await["items"], json!(objects));
    })
    .await;
}
