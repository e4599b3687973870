//! `member restart`. Its command asks the test to restart a member, and waits for the answer.

use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines},
    process::{Child, ChildStderr},
};

use super::status_of;
use crate::common::{
    Cluster,
    command::quorate,
    remedies::{refused_step, step},
    sites::Sites,
};

const ASK: &str = r#"echo "restart $MEMBER_NAME $MEMBER_KIND $MEMBER_HOST" && read -r _"#;

struct Restart {
    child: Child,
    lines: Lines<BufReader<ChildStderr>>,
    printed: String,
}

impl Restart {
    fn begin(cluster: &Cluster, flags: &[&str]) -> Self {
        let args = [
            "member",
            "restart",
            "--pause=0s",
            "--timeout=100s",
            "--stop-timeout=100s",
            "--command-timeout=20s",
        ];
        let mut command = quorate(&cluster.endpoints(), &args);
        command
            .args(flags)
            .args(["--", "sh", "-c", ASK])
            .kill_on_drop(true);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stderr.take().unwrap()).lines();
        let printed = String::new();
        Self {
            child,
            lines,
            printed,
        }
    }

    /// Returns the position and the kind of the next member, or `None` after a successful end.
    async fn next(&mut self) -> Option<(usize, String)> {
        while let Some(line) = self.lines.next_line().await.unwrap() {
            self.printed += &format!("{line}\n");
            if let Some(request) = line.strip_prefix("restart m") {
                let (number, kind) = request.strip_suffix(" 127.0.0.1")?.split_once(' ')?;
                return Some((number.parse::<usize>().unwrap() - 1, kind.to_owned()));
            }
        }
        assert!(
            self.child.wait().await.unwrap().success(),
            "{}",
            self.printed
        );
        None
    }

    /// Lets the command succeed.
    async fn answer(&mut self) {
        let stdin = self.child.stdin.as_mut().unwrap();
        stdin.write_all(b"\n").await.unwrap();
    }
}

/// Restarts members as a supervisor does, whose command ends before the member stops. Returns their
/// positions and kinds.
async fn restart_in_background(sites: &mut Sites, flags: &[&str]) -> Vec<(usize, String)> {
    step(&sites.cluster, &["status", "--wait=100s"]).await;
    let mut restart = Restart::begin(&sites.cluster, flags);
    let mut order = Vec::new();
    while let Some((at, kind)) = restart.next().await {
        restart.answer().await;
        sites.at(at).terminate().await;
        sites.launch(at);
        order.push((at, kind));
    }
    step(&sites.cluster, &["status", "--wait=100s"]).await;
    order
}

#[tokio::test]
async fn witness_is_restarted_too() {
    let mut sites = Sites::start(2, "--witness").await;
    let mut order = restart_in_background(&mut sites, &[]).await;
    order.sort_unstable();
    let expected = [(0, "full"), (1, "full"), (2, "witness")];
    assert_eq!(order, expected.map(|(at, kind)| (at, kind.to_owned())));
}

#[tokio::test]
async fn standby_is_restarted_beside_the_only_voter() {
    let mut sites = Sites::start(1, "--standby").await;
    let order = restart_in_background(&mut sites, &["--only=m2"]).await;
    assert_eq!(order, [(1, "standby".to_owned())]);
}

#[tokio::test]
async fn first_trouble_ends_the_run_and_its_drain() {
    let sites = Sites::start(2, "--witness").await;
    for (member, program, trouble) in [
        ("m1", "false", "has failed: exit status: 1"),
        ("m1", "/no/such/program", "No such file"),
        ("m2", "true", "has not restarted that member"),
        ("m3", "true", "has not restarted that member"),
    ] {
        let args = [
            "member",
            "restart",
            "--stop-timeout=0s",
            "--only",
            member,
            "--",
            program,
        ];
        refused_step(&sites.cluster, &args, trouble).await;
        assert_ne!(status_of(&sites.cluster, member).await["drained"], true);
    }
}

#[tokio::test]
async fn trouble_keeps_the_drain_of_the_operator() {
    let cluster = Cluster::stable(3, &[]).await;
    step(&cluster, &["status", "--wait=100s"]).await;
    step(&cluster, &["member", "drain", "m1"]).await;
    let args = ["member", "restart", "--only=m1", "--", "false"];
    refused_step(&cluster, &args, "has failed").await;
    assert_eq!(status_of(&cluster, "m1").await["drained"], true);
}

#[tokio::test]
async fn drain_stays_while_the_command_of_a_stopped_run_continues() {
    let cluster = Cluster::stable(3, &[]).await;
    step(&cluster, &["status", "--wait=100s"]).await;
    let mut stopped = Restart::begin(&cluster, &[]);
    let (first, _) = stopped.next().await.unwrap();
    // Waiting would close this pipe, and so end the command.
    let _input = stopped.child.stdin.take();
    let id = Pid::from_raw(stopped.child.id().unwrap().cast_signed()).unwrap();
    kill_process(id, Signal::TERM).unwrap();
    assert!(!stopped.child.wait().await.unwrap().success());
    let name = &cluster.members[first].name;
    assert_eq!(status_of(&cluster, name).await["drained"], true);

    let only = format!("--only={}", cluster.members[(first + 1) % 3].name);
    let args = ["member", "restart", &only, "--timeout=3s", "--", "false"];
    refused_step(&cluster, &args, "may be about to stop").await;
}

/// A witness has no drain that could show it.
#[tokio::test]
async fn member_whose_command_may_continue_is_the_next_to_stop() {
    let mut sites = Sites::start(2, "--witness").await;
    let lost = [
        "member",
        "restart",
        "--only=m3",
        "--",
        "sh",
        "-c",
        "exit 255",
    ];
    refused_step(&sites.cluster, &lost, "exit status: 255").await;
    let mut other = Restart::begin(&sites.cluster, &["--only=m2"]);
    let waiting = other.lines.next_line().await.unwrap().unwrap();
    assert!(waiting.contains("may be about to stop"), "{waiting}");
    drop(other);
    assert_eq!(restart_in_background(&mut sites, &[]).await[0].0, 2);
}

#[tokio::test]
async fn killed_run_is_finished_by_the_next_one() {
    let mut cluster = Cluster::stable(3, &[]).await;
    step(&cluster, &["status", "--wait=100s"]).await;
    let leader = cluster.leader().await;
    let mut killed = Restart::begin(&cluster, &[]);
    let (first, _) = killed.next().await.unwrap();
    drop(killed);
    let name = cluster.members[first].name.clone();
    assert_eq!(status_of(&cluster, &name).await["drained"], true);

    // The next run is killed between the stop and the start.
    let mut killed = Restart::begin(&cluster, &[]);
    assert_eq!(killed.next().await.unwrap().0, first);
    cluster.members[first].terminate().await;
    drop(killed);

    let mut restart = Restart::begin(&cluster, &[]);
    let mut order = Vec::new();
    while let Some((at, _)) = restart.next().await {
        if cluster.members[at].is_running() {
            cluster.members[at].terminate().await;
        }
        cluster.members[at].restart().await;
        restart.answer().await;
        order.push(at);
    }
    assert_eq!(order, [first, 3 - first - leader, leader]);
    step(&cluster, &["status", "--wait=100s"]).await;
}
