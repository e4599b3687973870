//! User commands: piped passwords, and precedence of credentials. Texts, exit codes and the order
//! of prompts are those of etcdctl.

use std::process::Stdio;

use tokio::{io::AsyncWriteExt, process::Command, time::timeout};

use crate::common::{
    Cluster, DEADLINE,
    command::{etcdctl, stdout},
};

/// Runs a command with `input`. Returns exit code, standard output and standard error.
async fn run_with_input(command: &mut Command, input: &str) -> (Option<i32>, String, String) {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the command starts");
    let mut stdin = child.stdin.take().expect("its input is a pipe");
    // The command may exit before it has read all input.
    let _ = stdin.write_all(input.as_bytes()).await;
    drop(stdin);
    let output = timeout(DEADLINE, child.wait_with_output())
        .await
        .expect("it ends in time")
        .expect("it can be waited for");
    let text = |bytes| String::from_utf8(bytes).expect("the output is text");
    (
        output.status.code(),
        text(output.stdout),
        text(output.stderr),
    )
}

fn expected(code: i32, stdout: &str, stderr: &str) -> (Option<i32>, String, String) {
    (Some(code), stdout.to_owned(), stderr.to_owned())
}

#[tokio::test]
async fn password_prompts_match_etcdctl() {
    let cluster = Cluster::start(1, &["--bcrypt-cost=4"]).await;
    let endpoints = cluster.endpoints();
    let new = "Password of ann: \nType password of ann again for confirmation: \n";
    let run = async |args: &[&str], input: &str| {
        run_with_input(&mut etcdctl(&endpoints, args), input).await
    };
    assert_eq!(
        run(&["user", "add", "ann"], "one\none\n").await,
        expected(0, &format!("{new}User ann created\n"), "")
    );
    let different = run(&["user", "passwd", "ann"], "one\ntwo\n").await;
    assert_eq!(
        different,
        expected(128, new, "Error: given passwords are different\n")
    );
    assert_eq!(
        run(&["user", "add", "eve"], "").await,
        expected(128, "Password of eve: \n", "Error: empty password\n")
    );
    let (code, out, warning) = run(
        &["user", "add", "eve", "--interactive=false"],
        "word more\n",
    )
    .await;
    assert_eq!((code, out.as_str()), (Some(0), "User eve created\n"));
    assert!(
        warning.starts_with("Warning: --interactive=false uses only the first word"),
        "{warning}"
    );
    // With `--no-password` the name may contain a colon.
    assert_eq!(
        run(&["user", "add", "a:b", "--no-password"], "").await,
        expected(0, "User a:b created\n", "")
    );
    assert_eq!(
        run(&["user", "add", ":b"], "").await,
        expected(128, "", "Error: empty user name is not allowed\n")
    );

    for args in [
        &["user", "add", "root:x"][..],
        &["role", "add", "root"],
        &["user", "grant-role", "root", "root"],
        &["auth", "enable"],
    ] {
        stdout(&mut etcdctl(&endpoints, args)).await;
    }
    // The new password is requested first, then the caller's own.
    let changed = run(&["--user=root", "user", "passwd", "ann"], "two\ntwo\nx\n").await;
    assert_eq!(
        changed,
        expected(0, &format!("{new}Password: \nPassword updated\n"), "")
    );
    assert_eq!(
        run(&["--user=ann", "get", "k"], "two\n").await.2,
        "Error: etcdserver: permission denied\n"
    );
    // Invalid arguments are reported before a password is requested.
    let nonsense = run(
        &["--user=root", "role", "grant-permission", "r", "reed", "k"],
        "",
    )
    .await;
    assert_eq!(
        nonsense,
        expected(128, "", "Error: invalid permission type: reed\n")
    );
}

#[tokio::test]
async fn token_takes_precedence_over_user() {
    let cluster = Cluster::start(1, &["--bcrypt-cost=4"]).await;
    let endpoints = cluster.endpoints();
    for args in [
        &["user", "add", "root:x"][..],
        &["role", "add", "root"],
        &["user", "grant-role", "root", "root"],
        &["auth", "enable"],
    ] {
        stdout(&mut etcdctl(&endpoints, args)).await;
    }
    let run = async |args: &[&str]| run_with_input(&mut etcdctl(&endpoints, args), "").await;
    let warning = "Warning: --user has no effect with --auth-jwt-token. Leave out one of them\n";
    let invalid = expected(
        1,
        "",
        &format!("{warning}Error: etcdserver: invalid auth token\n"),
    );
    assert_eq!(
        run(&["--user=root:x", "--auth-jwt-token=none", "get", "k"]).await,
        invalid
    );
    assert_eq!(
        run(&["--user=root:x", "put", "k", "v"]).await,
        expected(0, "OK\n", "")
    );
    let no_user = expected(1, "", "Error: etcdserver: user name is empty\n");
    assert_eq!(run(&["--user=root:", "get", "k"]).await, no_user);
    assert_eq!(run(&["--user=:x", "get", "k"]).await, no_user);
}

#[tokio::test]
async fn revoked_permission_is_printed_as_typed() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let run = async |args: &[&str]| run_with_input(&mut etcdctl(&endpoints, args), "").await;
    stdout(&mut etcdctl(&endpoints, &["role", "add", "r"])).await;
    let updated = expected(0, "Role r updated\n", "");
    assert_eq!(
        run(&["role", "grant-permission", "r", "read", "a", "c"]).await,
        updated
    );
    assert_eq!(
        run(&["role", "grant-permission", "r", "read", ""]).await,
        updated
    );
    assert_eq!(
        run(&["role", "grant-permission", "r", "read", "--prefix", ""]).await,
        updated
    );
    let revoke =
        async |args: &[&str]| run(&[&["role", "revoke-permission", "r"], args].concat()).await;
    assert_eq!(
        revoke(&["a", "c"]).await,
        expected(0, "Permission of range [a, c) is revoked from role r\n", "")
    );
    assert_eq!(
        revoke(&[""]).await,
        expected(0, "Permission of key  is revoked from role r\n", "")
    );
    assert_eq!(
        revoke(&["--prefix", ""]).await,
        expected(
            0,
            "Permission of range [, <open ended> is revoked from role r\n",
            ""
        )
    );
}
