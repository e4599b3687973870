//! `watch`: reconnecting, running a command, interactive mode, exit codes.

use rustix::process::Signal;
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    time::timeout,
};

use crate::common::{
    Cluster, DEADLINE,
    command::{Running, etcdctl, output, put_with_retries, stdout},
    http::enable_users,
};

#[tokio::test]
async fn watch_resumes_after_a_restart() {
    let mut cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let mut watch = Running::start(&mut etcdctl(&endpoints, &["watch", "k", "--rev=1"]));
    put_with_retries(&endpoints, "k", "one").await;
    assert_eq!(watch.lines(3).await, ["PUT", "k", "one"]);

    cluster.members[0].kill();
    cluster.members[0].restart().await;
    put_with_retries(&endpoints, "k", "two").await;
    put_with_retries(&endpoints, "k", "three").await;
    assert_eq!(
        watch.lines(6).await,
        ["PUT", "k", "two", "PUT", "k", "three"]
    );
}

#[tokio::test]
async fn watch_without_events_resumes_at_its_start_revision() {
    let mut cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    put_with_retries(&endpoints, "k", "old").await;
    // The progress response proves that the watch exists before the first event.
    let mut watch = Running::start(&mut etcdctl(&endpoints, &["watch", "-i"]));
    watch.write_line("watch k").await;
    watch.write_line("progress").await;
    assert_eq!(watch.lines(1).await, ["progress notify: 2"]);

    cluster.members[0].kill();
    cluster.members[0].restart().await;
    put_with_retries(&endpoints, "k", "new").await;
    assert_eq!(watch.lines(3).await, ["PUT", "k", "new"]);
}

#[tokio::test]
async fn watch_fails_over_to_another_endpoint() {
    let mut cluster = Cluster::start(3, &[]).await;
    let endpoints = cluster.endpoints();
    let mut watch = Running::start(&mut etcdctl(&endpoints, &["watch", "k", "--rev=1"]));
    put_with_retries(&endpoints, "k", "one").await;
    assert_eq!(watch.lines(3).await, ["PUT", "k", "one"]);

    // The watch is connected to the first endpoint that responded.
    cluster.members[0].kill();
    put_with_retries(&endpoints, "k", "two").await;
    assert_eq!(watch.lines(3).await, ["PUT", "k", "two"]);
}

#[tokio::test]
async fn watch_runs_a_command_for_each_event() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    stdout(&mut etcdctl(&endpoints, &["put", "k", "a\nb"])).await;
    stdout(&mut etcdctl(&endpoints, &["del", "k"])).await;
    let script = r#"printf '%s %s %s %s\n' "$ETCD_WATCH_REVISION" "$ETCD_WATCH_EVENT_TYPE" "$ETCD_WATCH_KEY" "$ETCD_WATCH_VALUE""#;
    let args = ["watch", "k", "--rev=2", "--", "sh", "-c", script];
    let mut watch = Running::start(&mut etcdctl(&endpoints, &args));
    let lines = watch.lines(9).await;
    assert!(
        lines.contains(&r#"3 "PUT" "k" "a\nb""#.to_owned()),
        "{lines:?}"
    );
    assert!(
        lines.contains(&r#"3 "DELETE" "k" """#.to_owned()),
        "{lines:?}"
    );
}

/// Regression: the command continued without the watch.
#[tokio::test]
async fn sigterm_ends_the_command_and_its_processes() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    stdout(&mut etcdctl(&endpoints, &["put", "k", "v"])).await;
    let waiting = "sh -c 'echo started; exec sleep 100'; echo survived";
    // With the second command, the watch gets the signal between two events or just before.
    for script in [waiting, "echo started"] {
        let args = ["watch", "k", "--rev=1", "--", "sh", "-c", script];
        let mut watch = Running::start(&mut etcdctl(&endpoints, &args));
        assert_eq!(watch.lines(4).await, ["PUT", "k", "v", "started"]);
        watch.signal(Signal::TERM);
        // The output ends when no process has it open.
        assert_eq!(watch.finish().await, (Vec::new(), None));
    }
}

#[tokio::test]
async fn failing_command_ends_the_watch() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    stdout(&mut etcdctl(&endpoints, &["put", "k", "v"])).await;
    let output = output(&mut etcdctl(
        &endpoints,
        &["watch", "k", "--rev=1", "--", "false"],
    ))
    .await;
    assert_eq!(output.status.code(), Some(1));
    assert!(
        String::from_utf8_lossy(&output.stderr).starts_with(r#"command ["false"] error"#),
        "{output:?}"
    );
}

#[tokio::test]
async fn watch_below_the_compact_revision_exits_with_5() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    for value in ["1", "2", "3"] {
        stdout(&mut etcdctl(&endpoints, &["put", "k", value])).await;
    }
    stdout(&mut etcdctl(&endpoints, &["compaction", "3"])).await;
    let output = output(&mut etcdctl(&endpoints, &["watch", "k", "--rev=1"])).await;
    assert_eq!((output.status.code(), output.stdout.len()), (Some(5), 0));
    let stderr = String::from_utf8_lossy(&output.stderr);
    let expected = "watch was canceled (etcdserver: mvcc: required revision has been compacted)\n\
                    Error: watch is canceled by the server\n";
    assert_eq!(stderr, expected);
}

#[tokio::test]
async fn interactive_watches_end_with_their_input() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let mut watch = Running::start(&mut etcdctl(&endpoints, &["watch", "-i"]));
    watch.write_line("nonsense").await;
    watch.write_line("watch --prefix a/").await;
    watch.write_line("watch 'b' -- echo ran").await;
    watch.write_line("progress").await;
    assert_eq!(
        watch.lines(2).await,
        ["progress notify: 1", "progress notify: 1"]
    );
    stdout(&mut etcdctl(&endpoints, &["put", "a/1", "x"])).await;
    assert_eq!(watch.lines(3).await, ["PUT", "a/1", "x"]);
    stdout(&mut etcdctl(&endpoints, &["put", "b", "y"])).await;
    assert_eq!(watch.lines(4).await, ["PUT", "b", "y", "ran"]);
    drop(watch.child.stdin.take());
    assert_eq!(watch.finish().await, (Vec::new(), Some(3)));
}

#[tokio::test]
async fn watch_waits_for_a_server() {
    let mut cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    cluster.members[0].kill();
    let mut watch = Running::start(&mut etcdctl(
        &endpoints,
        &["watch", "k", "--rev=1", "--dial-timeout=200ms"],
    ));
    let mut stderr =
        BufReader::new(watch.child.stderr.take().expect("standard error is a pipe")).lines();
    let line = timeout(DEADLINE, stderr.next_line())
        .await
        .expect("the command prints a line")
        .expect("it is text")
        .expect("a line");
    assert!(line.starts_with("Waiting for a connection: "), "{line}");
    cluster.members[0].restart().await;
    put_with_retries(&endpoints, "k", "v").await;
    assert_eq!(watch.lines(3).await, ["PUT", "k", "v"]);
}

#[tokio::test]
async fn command_of_a_watch_does_not_read_standard_input() {
    let cluster = Cluster::single().await;
    stdout(&mut etcdctl(&cluster.endpoints(), &["put", "k", "v"])).await;
    let mut watch = Running::start(&mut etcdctl(
        &cluster.endpoints(),
        &["watch", "k", "--rev=1", "--", "sh", "-c", "cat; echo end"],
    ));
    watch.write_line("for the loop around the watch").await;
    assert_eq!(watch.lines(4).await, ["PUT", "k", "v", "end"]);
}

#[tokio::test]
async fn wrong_password_ends_a_watch_with_exit_code_2() {
    let cluster = Cluster::single().await;
    enable_users(&cluster.endpoints()[0]).await;
    let watch = Running::start(&mut etcdctl(
        &cluster.endpoints(),
        &["watch", "k", "--user=root:wrong"],
    ));
    assert_eq!(watch.finish().await, (Vec::new(), Some(2)));
}

#[tokio::test]
async fn progress_is_reported_after_another_watch_was_compacted() {
    let cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    for line in [
        &["put", "a", "1"][..],
        &["put", "a", "2"],
        &["compaction", "3"],
    ] {
        stdout(&mut etcdctl(&endpoints, line)).await;
    }
    let mut watch = Running::start(&mut etcdctl(&endpoints, &["watch", "-i"]));
    let mut errors = BufReader::new(watch.child.stderr.take().unwrap()).lines();
    watch.write_line("watch b").await;
    watch.write_line("watch a --rev=1").await;
    let note = timeout(DEADLINE, errors.next_line()).await.unwrap();
    assert!(note.unwrap().unwrap().contains("compacted"));
    watch.write_line("progress").await;
    assert_eq!(watch.lines(1).await, ["progress notify: 3"]);
}
