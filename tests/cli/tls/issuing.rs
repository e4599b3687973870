//! `quorate cert init` and `cert issue`.

use std::{fs, os::unix::fs::MetadataExt};

use crate::common::{
    ServerCommand,
    command::{etcdctl, output, quorate, stdout},
    installers::wait_for_log,
    issued::{self, cert},
};

#[tokio::test]
async fn printed_flags_work_and_keep_clients_off_the_peer_port() {
    let (cluster, client) = issued::cluster(&ServerCommand::under_test()).await;
    let first = &cluster.members[0];
    let get = |port| {
        etcdctl(
            &[format!("https://127.0.0.1:{port}")],
            &["get", "a", "--consistency=s"],
        )
    };
    stdout(get(first.client_port).args(&client)).await;
    let _stranger = get(first.peer_port)
        .args(&client)
        .stderr(std::process::Stdio::null())
        .spawn()
        .unwrap();
    wait_for_log(first, "rejected connection on peer endpoint").await;
}

#[tokio::test]
async fn keys_are_private_and_no_file_is_overwritten() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name);
    let refuses = async |args: &[&str], error| {
        let done = output(
            quorate(&[], &["cert"])
                .args(args)
                .arg("--dir")
                .arg(dir.path()),
        )
        .await;
        let stderr = String::from_utf8(done.stderr).unwrap();
        assert!(!done.status.success() && stderr.contains(error), "{stderr}");
    };
    refuses(&["init", "a", "b:2380"], "neither a host name").await;
    refuses(&["init", "a", "--client=../x"], "cannot name a client").await;
    refuses(
        &["init", "a", "--client=quorate-member"],
        "cannot name a client",
    )
    .await;
    assert_eq!(cert(dir.path(), &["init", "a,b", "::1"]).await.len(), 4);

    let keys = ["ca.key", "member-a.key", "client-root.key"].map(path);
    let read = || keys.each_ref().map(|key| fs::read(key).unwrap());
    let before = read();
    refuses(&["init", "a"], "is not overwritten").await;
    cert(dir.path(), &["issue", "a", "--client=root"]).await;
    assert_eq!(read(), before);
    for key in keys.iter().chain([&path("member-a+2.key")]) {
        assert_eq!(key.metadata().unwrap().mode() & 0o777, 0o600);
    }

    fs::copy(&keys[1], &keys[0]).unwrap();
    refuses(&["issue", "c"], "are not a pair").await;
}
