//! Names of the binary, environment variables, standard input and output.

use std::{os::unix::fs::symlink, process::Stdio};

use tokio::process::Command;

use crate::common::{
    Cluster,
    command::{etcdctl, output, quorate, stdout},
};

const QUORATE: &str = env!("CARGO_BIN_EXE_quorate");

#[tokio::test]
async fn binary_name_selects_the_program() {
    let dir = tempfile::tempdir().expect("a temporary directory can be made");
    let link = dir.path().join("etcdctl");
    symlink(QUORATE, &link).expect("a link can be made");
    let etcdctl = "etcdctl version: 3.7.5\nAPI version: 3.7\n";
    assert_eq!(stdout(Command::new(&link).arg("version")).await, etcdctl);
    assert_eq!(
        stdout(Command::new(QUORATE).args(["etcdctl", "version"])).await,
        etcdctl
    );
    assert!(
        stdout(Command::new(QUORATE).arg("version"))
            .await
            .starts_with("quorate version: ")
    );
    assert!(
        stdout(Command::new(QUORATE).arg("--version"))
            .await
            .starts_with("quorate version: ")
    );
}

#[tokio::test]
async fn unknown_flag_suggests_the_nearest_name() {
    let output = output(Command::new(QUORATE).args(["get", "k", "--prefx"])).await;
    assert_eq!((output.status.code(), output.stdout.len()), (Some(1), 0));
    assert_eq!(
        String::from_utf8_lossy(&output.stderr),
        "Error: unknown flag: --prefx\nDid you mean --prefix?\n"
    );
}

#[tokio::test]
async fn environment_variables_replace_flags() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    stdout(&mut etcdctl(&endpoints, &["put", "k", "v"])).await;
    let mut get = Command::new(QUORATE);
    get.args(["get", "k"])
        .env("ETCDCTL_ENDPOINTS", &endpoints[0])
        .env("ETCDCTL_HEX", "true");
    assert_eq!(stdout(&mut get).await, "\\x6b\n\\x76\n");

    get.env("ETCDCTL_ENDPOINTS", "127.0.0.1:1");
    let overridden = stdout(get.args(["--endpoints", &endpoints[0]])).await;
    assert_eq!(overridden, "\\x6b\n\\x76\n");

    let mut as_etcdctl = etcdctl(&endpoints, &["get", "k"]);
    let both = output(as_etcdctl.env("ETCDCTL_ENDPOINTS", &endpoints[0])).await;
    assert_eq!(both.status.code(), Some(1));
    assert!(
        String::from_utf8_lossy(&both.stderr).contains("ETCDCTL_ENDPOINTS"),
        "{both:?}"
    );
}

#[tokio::test]
async fn closed_output_pipe_prints_no_error() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    // More than the capacity of a pipe.
    let value = "x".repeat(100_000);
    for key in ["a", "b", "c"] {
        stdout(&mut etcdctl(&endpoints, &["put", key, &value])).await;
    }
    let mut get = etcdctl(&endpoints, &["get", "--prefix", ""]);
    let mut child = get
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the command starts");
    drop(child.stdout.take());
    let output = child
        .wait_with_output()
        .await
        .expect("it can be waited for");
    assert_eq!(
        (
            output.status.code(),
            String::from_utf8_lossy(&output.stderr).into_owned()
        ),
        (Some(141), String::new())
    );
}

#[tokio::test]
async fn put_reads_binary_values_from_stdin() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let bytes: Vec<u8> = (0..=255).collect();
    let mut put = etcdctl(&endpoints, &["put", "k"]);
    let mut child = put
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("the command starts");
    let mut input = child.stdin.take().expect("its input is a pipe");
    tokio::io::AsyncWriteExt::write_all(&mut input, &bytes)
        .await
        .expect("the command reads its input");
    drop(input);
    assert!(
        child
            .wait_with_output()
            .await
            .expect("it can be waited for")
            .status
            .success()
    );
    let output = output(&mut etcdctl(
        &endpoints,
        &["get", "k", "--print-value-only"],
    ))
    .await;
    assert_eq!(output.stdout, [&bytes[..], b"\n"].concat());
}

#[tokio::test]
async fn put_with_ttl_creates_a_lease() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let printed = stdout(&mut quorate(&endpoints, &["put", "k", "v", "--ttl", "600"])).await;
    let lease = printed
        .strip_prefix("lease ")
        .and_then(|rest| rest.strip_suffix(" granted with TTL(600s)\nOK\n"));
    let lease = lease.unwrap_or_else(|| panic!("{printed:?}"));
    let left = stdout(&mut quorate(
        &endpoints,
        &["lease", "timetolive", lease, "--keys"],
    ))
    .await;
    assert!(
        left.contains("granted with TTL(600s)") && left.ends_with("attached keys([k])\n"),
        "{left}"
    );
    stdout(&mut quorate(&endpoints, &["lease", "revoke", lease])).await;
    assert_eq!(stdout(&mut quorate(&endpoints, &["get", "k"])).await, "");
    // A refused put leaves neither a key nor a lease.
    let refused = output(&mut quorate(
        &endpoints,
        &["put", "k", "--ignore-value", "--ttl", "600"],
    ))
    .await;
    assert_eq!(refused.status.code(), Some(1));
    assert_eq!(
        stdout(&mut quorate(&endpoints, &["lease", "list"])).await,
        "found 0 leases\n"
    );
    for (args, expected) in [
        (
            &["put", "k", "v", "--ttl", "60", "--lease", "1"][..],
            "cannot be used with",
        ),
        (&["put", "k", "v", "--ttl", "soon"], "invalid argument"),
        (
            &["put", "k", "v", "--ttl", "9000000001"],
            "too large lease TTL",
        ),
    ] {
        let refused = output(&mut quorate(&endpoints, args)).await;
        let stderr = String::from_utf8_lossy(&refused.stderr).into_owned();
        assert!(
            !refused.status.success() && stderr.contains(expected),
            "{args:?}: {stderr}"
        );
    }
}
