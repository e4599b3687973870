//! `lock` and `elect`: order of waiters, output and exit codes. Texts and codes are those of
//! etcdctl.

use std::time::Duration;

use rustix::process::Signal;
use tokio::{io::AsyncReadExt, net::TcpListener, process::Command, time::timeout};

use crate::common::{
    Cluster, DEADLINE, Member, SHORT_TTL_SECS,
    command::{Running, etcdctl, output, quorate, stdout},
    http::metric,
    put, wait_until,
};

/// Runs a command until it exits. Returns exit code, standard output and standard error.
async fn run_to_end(command: &mut Command) -> (Option<i32>, String, String) {
    let output = output(command).await;
    let text = |bytes| String::from_utf8(bytes).expect("the output is text");
    (
        output.status.code(),
        text(output.stdout),
        text(output.stderr),
    )
}

/// Returns the keys with `prefix`.
async fn keys(endpoints: &[String], prefix: &str) -> Vec<String> {
    let found = stdout(&mut etcdctl(
        endpoints,
        &["get", "--prefix", "--keys-only", prefix],
    ))
    .await;
    found
        .lines()
        .filter(|line| !line.is_empty())
        .map(str::to_owned)
        .collect()
}

async fn wait_for_keys(endpoints: &[String], prefix: &str, count: usize) {
    wait_until(&format!("{count} keys below {prefix}"), async || {
        keys(endpoints, prefix).await.len() == count
    })
    .await;
}

/// Ends a command with a signal. Returns its exit code and standard error.
async fn finish_with_signal(mut running: Running, signal: Signal) -> (Option<i32>, String) {
    let mut stderr = running
        .child
        .stderr
        .take()
        .expect("standard error is a pipe");
    running.signal(signal);
    let (_, code) = running.finish().await;
    let mut stderr_text = String::new();
    stderr
        .read_to_string(&mut stderr_text)
        .await
        .expect("standard error is text");
    (code, stderr_text)
}

#[tokio::test]
async fn lock_runs_a_command_and_returns_its_exit_code() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    for (args, code, stderr_text) in [
        (&["lock", "a", "true"][..], 0, ""),
        (
            &["lock", "a", "sh", "--", "-c", "exit 3"],
            3,
            "Error: exit status 3\n",
        ),
        (
            &["lock", "a", "--", "sh", "-c", "kill -9 $$"],
            255,
            "Error: signal: killed\n",
        ),
        (
            &["lock", "a", "nope"],
            1,
            "Error: exec: \"nope\": executable file not found in $PATH\n",
        ),
        (
            &["lock", "a", "/no/such"],
            1,
            "Error: fork/exec /no/such: no such file or directory\n",
        ),
        (&["lock", "a", "--ttl", "0", "true"], 0, ""),
        (
            &["lock"],
            128,
            "Error: lock takes a lock name argument and an optional command to execute\n",
        ),
        (
            &["elect"],
            128,
            "Error: elect takes one election name argument and an optional proposal argument\n",
        ),
        (
            &["elect", "a", "b", "c"],
            128,
            "Error: elect takes one election name argument and an optional proposal argument\n",
        ),
        (
            &["elect", "a"],
            128,
            "Error: no proposal argument but -l not set\n",
        ),
        (
            &["elect", "-l", "a", "b"],
            128,
            "Error: proposal given but -l is set\n",
        ),
    ] {
        assert_eq!(
            run_to_end(&mut etcdctl(&endpoints, args)).await,
            (Some(code), String::new(), stderr_text.into()),
            "{args:?}"
        );
    }
    assert!(
        keys(&endpoints, "").await.is_empty(),
        "no lock is left behind"
    );
    let leases = stdout(&mut etcdctl(&endpoints, &["lease", "list"])).await;
    assert_eq!(leases, "found 0 leases\n");
}

#[tokio::test]
async fn command_receives_lock_key_and_revision() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let script = "echo $ETCD_LOCK_KEY; echo $ETCD_LOCK_REV; echo $QUORATE_LOCK_REVISION";
    let printed = stdout(
        etcdctl(&endpoints, &["lock", "a", "--", "sh", "-c", script]).env("ETCD_LOCK_KEY", "outer"),
    )
    .await;
    let [key, revision, ours] = printed.lines().collect::<Vec<_>>()[..] else {
        panic!("{printed}")
    };
    assert!(
        key.starts_with("a/") && i64::from_str_radix(&key[2..], 16).is_ok(),
        "{key}"
    );
    assert_eq!((revision, ours), ("2", ""));
}

/// Scripts guard their writes with `create(KEY) = REV`. Source: etcdctl 3.7.5.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn free_lock_is_acquired_at_the_create_revision_of_its_key() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    let other_writes = tokio::spawn(async move {
        loop {
            put(&mut clients, "other", "").await;
        }
    });
    let script = "test $ETCD_LOCK_REV = $QUORATE_LOCK_REVISION";
    let args = ["lock", "--fenced", "a", "--", "sh", "-c", script];
    for _ in 0..10 {
        stdout(&mut quorate(&cluster.endpoints(), &args)).await;
    }
    other_writes.abort();
}

#[tokio::test]
async fn signal_passes_the_lock_to_the_next_waiter() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let mut first = Running::start(&mut etcdctl(&endpoints, &["lock", "a"]));
    let [key, value] = first.lines(2).await.try_into().unwrap();
    assert_eq!(
        (keys(&endpoints, "a/").await, value.as_str()),
        (vec![key.clone()], "")
    );

    let impatient = Running::start(&mut etcdctl(&endpoints, &["lock", "a"]));
    wait_for_keys(&endpoints, "a/", 2).await;
    assert_eq!(
        finish_with_signal(impatient, Signal::INT).await,
        (Some(1), "Error: context canceled\n".into())
    );
    assert_eq!(
        keys(&endpoints, "a/").await,
        [key],
        "the key of the canceled waiter is deleted"
    );

    let mut second = Running::start(&mut etcdctl(&endpoints, &["lock", "a", "-w", "json"]));
    wait_for_keys(&endpoints, "a/", 2).await;
    assert_eq!(
        finish_with_signal(first, Signal::TERM).await,
        (Some(0), String::new())
    );
    let printed: serde_json::Value = serde_json::from_str(&second.lines(1).await[0]).unwrap();
    assert_eq!(
        (&printed["count"], printed["kvs"].as_array().unwrap().len()),
        (&1.into(), 1)
    );
    assert_eq!(
        finish_with_signal(second, Signal::INT).await,
        (Some(0), String::new())
    );
    assert!(keys(&endpoints, "").await.is_empty());
}

#[tokio::test]
async fn lock_of_a_killed_holder_expires() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let mut killed = Running::start(&mut etcdctl(
        &endpoints,
        &["lock", "a", &format!("--ttl={SHORT_TTL_SECS}")],
    ));
    killed.lines(2).await;
    let mut next = Running::start(&mut etcdctl(&endpoints, &["lock", "a"]));
    wait_for_keys(&endpoints, "a/", 2).await;
    // Longer than the lease's TTL: the holder renews it.
    tokio::time::sleep(Duration::from_secs(SHORT_TTL_SECS as u64 + 2)).await;
    assert_eq!(keys(&endpoints, "a/").await.len(), 2);
    killed.signal(Signal::KILL);

    next.lines(2).await;

    assert_eq!(finish_with_signal(next, Signal::INT).await.0, Some(0));
}

#[tokio::test]
async fn lost_lease_is_reported_without_waiting_for_the_server() {
    let mut cluster = Cluster::single().await;
    let mut holder = Running::start(&mut etcdctl(
        &cluster.endpoints(),
        &[
            "lock",
            "a",
            &format!("--ttl={SHORT_TTL_SECS}"),
            "--command-timeout=1h",
        ],
    ));
    holder.lines(2).await;
    cluster.members[0].kill();
    assert_eq!(holder.finish().await.1, Some(1));
}

#[tokio::test]
async fn holder_exits_when_its_lease_is_revoked() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let mut holder = Running::start(&mut etcdctl(
        &endpoints,
        &["lock", "a", &format!("--ttl={SHORT_TTL_SECS}")],
    ));
    let key = holder.lines(2).await.remove(0);
    stdout(&mut etcdctl(&endpoints, &["lease", "revoke", &key[2..]])).await;
    let mut stderr = holder.child.stderr.take().unwrap();
    assert_eq!(holder.finish().await.1, Some(1));
    let mut stderr_text = String::new();
    stderr.read_to_string(&mut stderr_text).await.unwrap();
    assert_eq!(stderr_text, "Error: session expired\n");
}

#[tokio::test]
async fn election_leaders_take_turns() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let mut listener = Running::start(&mut etcdctl(&endpoints, &["elect", "-l", "e"]));
    let mut first = Running::start(&mut etcdctl(&endpoints, &["elect", "e", "one"]));
    let led = first.lines(2).await;
    assert_eq!(
        (keys(&endpoints, "e/").await, led[1].as_str()),
        (vec![led[0].clone()], "one")
    );
    assert_eq!(listener.lines(2).await, led);
    let impatient = Running::start(&mut etcdctl(&endpoints, &["elect", "e", "zero"]));
    wait_for_keys(&endpoints, "e/", 2).await;
    assert_eq!(
        finish_with_signal(impatient, Signal::TERM).await,
        (Some(1), "Error: context canceled\n".into())
    );
    wait_for_keys(&endpoints, "e/", 1).await;
    let mut second = Running::start(&mut etcdctl(&endpoints, &["elect", "e", "two"]));
    wait_for_keys(&endpoints, "e/", 2).await;
    assert_eq!(
        finish_with_signal(first, Signal::INT).await,
        (Some(0), String::new())
    );
    let led = second.lines(2).await;
    assert_eq!(led[1], "two");
    assert_eq!(listener.lines(2).await, led);
    assert_eq!(
        finish_with_signal(listener, Signal::INT).await,
        (Some(0), String::new())
    );
    assert_eq!(
        finish_with_signal(second, Signal::TERM).await,
        (Some(0), String::new())
    );
    assert!(keys(&endpoints, "").await.is_empty());
}

/// A waiter and a listener continue at another member when theirs is killed.
#[tokio::test]
async fn waiters_and_listeners_fail_over() {
    let mut cluster = Cluster::start(3, &[]).await;
    // The waiter and the listener begin at the first endpoint, the holder at the last.
    let endpoints = cluster.endpoints();
    let mut holder = Running::start(&mut etcdctl(&endpoints[2..], &["elect", "e", "one"]));
    let led = holder.lines(2).await;
    let mut listener = Running::start(&mut etcdctl(&endpoints, &["elect", "-l", "e"]));
    assert_eq!(listener.lines(2).await, led);
    let mut waiter = Running::start(&mut etcdctl(&endpoints, &["elect", "e", "two"]));
    wait_for_keys(&endpoints[2..], "e/", 2).await;
    cluster.members[0].kill();
    cluster.leader().await;
    assert_eq!(
        finish_with_signal(holder, Signal::INT).await,
        (Some(0), String::new())
    );
    let led = timeout(DEADLINE, waiter.lines(2))
        .await
        .expect("the waiter becomes the leader");
    assert_eq!(led[1], "two");
    let mut seen = listener.lines(2).await;
    while seen != led {
        seen = listener.lines(2).await;
    }
    assert_eq!(finish_with_signal(waiter, Signal::INT).await.0, Some(0));
}

/// Regression: a waiter queued again under a new lease, behind those of other members.
#[tokio::test]
async fn waiter_keeps_its_place_when_its_member_fails() {
    for fail in [Member::kill, Member::pause] {
        let mut cluster = Cluster::start(3, &[]).await;
        let endpoints = cluster.endpoints();
        let healthy = &endpoints[1..];
        let lock = |endpoints| {
            let args = ["lock", "a", "--ttl=600", "--keepalive-time=0"];
            Running::start(&mut etcdctl(endpoints, &args))
        };
        let mut holder = lock(healthy);
        holder.lines(2).await;
        let mut early = lock(&endpoints);
        wait_for_keys(healthy, "a/", 2).await;
        let mut late = lock(healthy);
        wait_for_keys(healthy, "a/", 3).await;

        fail(&mut cluster.members[0]);
        finish_with_signal(holder, Signal::INT).await;

        let first = tokio::select! {
            _ = early.lines(2) => "early",
            _ = late.lines(2) => "late",
        };
        assert_eq!(first, "early");
    }
}

/// Regression: the waiter kept checking the member at which it had begun.
#[tokio::test]
async fn waiter_leaves_a_frozen_member_after_an_earlier_failover() {
    let mut cluster = Cluster::start(3, &[]).await;
    let endpoints = cluster.endpoints();
    let args = ["lock", "a", "--ttl=600", "--keepalive-time=0"];
    let mut holder = Running::start(&mut etcdctl(&endpoints[2..], &args));
    holder.lines(2).await;
    let mut waiter = Running::start(&mut etcdctl(&endpoints[..2], &args));
    wait_for_keys(&endpoints, "a/", 2).await;
    cluster.members[0].kill();
    wait_until("the waiter has moved", async || {
        metric(&endpoints[1], "etcd_debugging_mvcc_watcher_total").await > 0.0
    })
    .await;
    cluster.members[0].restart().await;

    cluster.members[1].pause();
    finish_with_signal(holder, Signal::INT).await;

    waiter.lines(2).await;
}

/// Its reads of the queue time out meanwhile.
#[tokio::test]
async fn waiter_outlasts_a_lost_quorum() {
    let mut cluster = Cluster::start(2, &[]).await;
    let endpoints = cluster.endpoints();
    let args = ["lock", "a", "--ttl=600", "--command-timeout=2s"];
    let mut holder = Running::start(&mut etcdctl(&endpoints, &args[..3]));
    let held = holder.lines(2).await.remove(0);
    let mut waiter = Running::start(&mut quorate(&endpoints, &args));
    wait_for_keys(&endpoints, "a/", 2).await;
    let mut queue = keys(&endpoints, "a/").await;
    queue.retain(|key| *key != held);

    cluster.members[1].kill();
    let read = ["get", "a", "--command-timeout=6s"];
    let refused = output(&mut etcdctl(&endpoints, &read)).await;
    assert!(!refused.status.success());
    cluster.members[1].restart().await;
    finish_with_signal(holder, Signal::INT).await;

    assert_eq!(waiter.lines(1).await, queue);
}

#[tokio::test]
async fn waiter_whose_key_is_deleted_never_gets_the_lock() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let mut holder = Running::start(&mut etcdctl(&endpoints, &["lock", "a"]));
    let held = holder.lines(2).await.remove(0);
    let waiter = Running::start(&mut etcdctl(&endpoints, &["lock", "a", "echo", "ran"]));
    wait_for_keys(&endpoints, "a/", 2).await;
    let mut queue = keys(&endpoints, "a/").await;
    queue.retain(|key| *key != held);

    stdout(&mut etcdctl(&endpoints, &["del", &queue[0]])).await;
    finish_with_signal(holder, Signal::INT).await;

    assert_eq!(waiter.finish().await, (Vec::new(), Some(1)));
}

#[tokio::test]
async fn fenced_lock_refuses_writes_after_it_is_lost() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let dir = tempfile::tempdir().unwrap();
    let started_file = dir.path().join("began");
    let continue_file = dir.path().join("continue");
    let write = format!(
        "printf '%s\\n\\nput state %s\\n\\n\\n' \"$QUORATE_LOCK_GUARD\" $1 | {} txn",
        env!("CARGO_BIN_EXE_quorate")
    );
    let script = format!(
        "trap '' TERM; set -- before; {write}; echo $QUORATE_LOCK_REVISION; touch {}; while [ ! -e {} ]; do sleep 0.02; done; set -- after; {write}",
        started_file.display(),
        continue_file.display()
    );
    let mut command = quorate(
        &endpoints,
        &[
            "lock", "--fenced", "--ttl", "600", "a", "--", "sh", "-c", &script,
        ],
    );
    let mut holder = Running::start(&mut command);
    wait_until("the command writes", async || started_file.exists()).await;
    let key = keys(&endpoints, "a/").await.remove(0);
    // Simulates a holder that was paused for longer than its lease. The command ignores the signal
    // that tells it of the loss.
    stdout(&mut etcdctl(&endpoints, &["lease", "revoke", &key[2..]])).await;
    let mut next = Running::start(&mut quorate(&endpoints, &["lock", "--fenced", "a"]));
    let printed = next.lines(3).await;
    assert_eq!(
        printed[2],
        format!("create(\"{}\") = \"5\"", printed[0]),
        "a later holder has a greater revision"
    );
    std::fs::write(&continue_file, "").unwrap();
    let mut stderr = holder.child.stderr.take().unwrap();
    let (lines, code) = holder.finish().await;
    assert_eq!(
        (lines, code),
        (
            ["SUCCESS", "", "OK", "2", "FAILURE"]
                .map(str::to_owned)
                .into(),
            Some(1)
        )
    );
    let mut stderr_text = String::new();
    stderr.read_to_string(&mut stderr_text).await.unwrap();
    assert!(stderr_text.ends_with("Error: the lock was lost while the command ran\n"));
    assert_eq!(
        stdout(&mut etcdctl(&endpoints, &["get", "state"])).await,
        "state\nbefore\n"
    );
    assert_eq!(
        finish_with_signal(next, Signal::INT).await,
        (Some(0), String::new())
    );
    let unknown = run_to_end(&mut etcdctl(&endpoints, &["lock", "--help"]))
        .await
        .1;
    assert!(
        !unknown.contains("fenced"),
        "etcdctl does not show it: {unknown}"
    );
}

#[tokio::test]
async fn locks_and_elections_need_write_permission() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    for args in [
        &["user", "add", "root:x"][..],
        &["role", "add", "root"],
        &["user", "grant-role", "root", "root"],
        &["user", "add", "ann:x"],
        &["role", "add", "a"],
        &[
            "role",
            "grant-permission",
            "a",
            "readwrite",
            "--prefix",
            "a/",
        ],
        &["user", "grant-role", "ann", "a"],
        &["auth", "enable"],
    ] {
        stdout(&mut etcdctl(&endpoints, args)).await;
    }
    let denied = (
        Some(1),
        String::new(),
        "Error: etcdserver: permission denied\n".to_owned(),
    );
    assert_eq!(
        run_to_end(&mut etcdctl(
            &endpoints,
            &["--user=ann:x", "lock", "a", "true"]
        ))
        .await
        .0,
        Some(0)
    );
    assert_eq!(
        run_to_end(&mut etcdctl(
            &endpoints,
            &["--user=ann:x", "lock", "b", "true"]
        ))
        .await,
        denied
    );
    assert_eq!(
        run_to_end(&mut etcdctl(
            &endpoints,
            &["--user=ann:x", "elect", "b", "v"]
        ))
        .await,
        denied
    );
    let lost = (
        Some(1),
        String::new(),
        "Error: elect: observer lost\n".to_owned(),
    );
    assert_eq!(
        run_to_end(&mut etcdctl(
            &endpoints,
            &["--user=ann:x", "elect", "-l", "b"]
        ))
        .await,
        lost
    );
}

/// The endpoint accepts connections and sends no response.
#[tokio::test]
async fn signal_cancels_a_pending_lease_grant() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoints = [silent.local_addr().unwrap().to_string()];
    for args in [&["lock", "a"][..], &["elect", "e", "v"]] {
        let running = Running::start(&mut etcdctl(
            &endpoints,
            &[&["--command-timeout=1h"], args].concat(),
        ));
        // The command handles signals before it connects.
        let connection = timeout(DEADLINE, silent.accept())
            .await
            .expect("the command connects")
            .unwrap();

        assert_eq!(
            finish_with_signal(running, Signal::INT).await,
            (Some(1), "Error: context canceled\n".to_owned())
        );

        drop(connection);
    }
}

/// Regression: renewals waited for the silent member until the lease had expired.
#[tokio::test]
async fn renewals_and_reads_leave_a_silent_member() {
    let mut cluster = Cluster::start(3, &[]).await;
    let leader = cluster.leader().await;
    cluster.members.swap(1, leader);
    let granted = stdout(&mut etcdctl(
        &cluster.endpoints(),
        &["lease", "grant", "15"],
    ))
    .await;
    let mut renewals = Running::start(&mut etcdctl(
        &cluster.endpoints(),
        &["lease", "keep-alive", granted.split(' ').nth(1).unwrap()],
    ));
    let mut shell = Running::start(&mut quorate(
        &cluster.endpoints(),
        &["shell", "--command-timeout=15s"],
    ));
    shell.write_line("put k v").await;
    let (renewed, _) = tokio::join!(renewals.lines(1), shell.lines(1));
    cluster.members[0].pause();
    shell.write_line("get k").await;
    assert_eq!(shell.lines(2).await, ["k", "v"]);
    assert_eq!(renewals.lines(1).await, renewed);
}

#[tokio::test]
async fn command_that_loses_its_lock_fails_only_under_our_name() {
    let cluster = Cluster::single().await;
    let script = format!(
        "ETCDCTL_ENDPOINTS={} \"$0\" lease revoke ${{ETCD_LOCK_KEY#a/}}",
        cluster.endpoints()[0]
    );
    let args = [
        "lock",
        "a",
        "--",
        "sh",
        "-c",
        &script,
        env!("CARGO_BIN_EXE_quorate"),
    ];
    assert_eq!(
        run_to_end(&mut etcdctl(&cluster.endpoints(), &args))
            .await
            .0,
        Some(0)
    );
    let (code, _, errors) = run_to_end(&mut quorate(&cluster.endpoints(), &args)).await;
    assert!(
        code == Some(1) && errors.ends_with("the lock was lost while the command ran\n"),
        "{errors}"
    );
}

#[tokio::test]
async fn etcdctl_warns_when_the_lock_is_lost() {
    let cluster = Cluster::single().await;
    let script = "quorate lease revoke ${ETCD_LOCK_KEY#a/} >/dev/null; until [ -s warning ] || [ ! -e warning ]; do sleep 0.02; done";
    let line =
        format!("quorate etcdctl lock --ttl 3 a -- sh -c '{script}' 2>warning && cat warning");
    assert_eq!(
        crate::common::shell::run(&cluster, &line).await,
        "Warning: the lock is lost, and the command still runs\n"
    );
}
