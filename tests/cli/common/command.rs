//! Client commands, run as processes.

use std::process::{Output, Stdio};

use rustix::process::Signal;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines},
    process::{Child, ChildStdout, Command},
    time::timeout,
};

use super::{Cluster, DEADLINE, Member, signals, wait_for};

/// Builds a `quorate etcdctl` command, without environment variables that configure it.
pub fn etcdctl(endpoints: &[String], args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    // The default timeouts are too short for a busy machine. Flags in `args` replace these.
    command.args(["etcdctl", "--command-timeout=1m", "--dial-timeout=1m"]);
    command
        .arg(format!("--endpoints={}", endpoints.join(",")))
        .args(args);
    for (name, _) in
        std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("ETCD"))
    {
        command.env_remove(name);
    }
    command.kill_on_drop(true);
    command
}

/// Builds a `quorate` command with its own output and flags, not those of etcdctl.
pub fn quorate(endpoints: &[String], args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command
        .args(args)
        .env("ETCDCTL_ENDPOINTS", endpoints.join(","))
        .kill_on_drop(true);
    command
}

/// Runs a command until it exits.
pub async fn output(command: &mut Command) -> Output {
    let output = timeout(
        DEADLINE,
        command.stdin(Stdio::null()).kill_on_drop(true).output(),
    )
    .await;
    output
        .expect("the command ends in time")
        .expect("the command can be run")
}

/// Runs a command that must succeed, and returns its output.
pub async fn stdout(command: &mut Command) -> String {
    let output = output(command).await;
    assert!(
        output.status.success(),
        "{command:?}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).expect("the output is text")
}

/// A command that keeps running, with its output lines.
pub struct Running {
    pub child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Running {
    pub fn start(command: &mut Command) -> Self {
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the command starts");
        let lines = BufReader::new(child.stdout.take().expect("its output is a pipe")).lines();
        Self { child, lines }
    }

    /// Reads the next `count` lines.
    pub async fn lines(&mut self, count: usize) -> Vec<String> {
        let mut lines = Vec::new();
        while lines.len() < count {
            let line = timeout(DEADLINE, self.lines.next_line()).await;
            let line = line
                .unwrap_or_else(|_| panic!("only {lines:?}"))
                .expect("its output is text");
            lines.push(line.unwrap_or_else(|| panic!("the output ended after {lines:?}")));
        }
        lines
    }

    /// Writes a line to standard input.
    pub async fn write_line(&mut self, line: &str) {
        let input = self.child.stdin.as_mut().expect("its input is a pipe");
        input
            .write_all(format!("{line}\n").as_bytes())
            .await
            .expect("the command reads its input");
    }

    /// Sends a signal.
    pub fn signal(&self, signal: Signal) {
        signals::send(self.child.id().expect("it still runs"), signal);
    }

    /// Waits until the command exits. Returns its remaining lines and its exit code.
    pub async fn finish(mut self) -> (Vec<String>, Option<i32>) {
        let mut rest = Vec::new();
        while let Some(line) = timeout(DEADLINE, self.lines.next_line())
            .await
            .expect("it ends")
            .expect("its output is text")
        {
            rest.push(line);
        }
        let status = timeout(DEADLINE, self.child.wait())
            .await
            .expect("it ends")
            .expect("it can be waited for");
        (rest, status.code())
    }
}

/// Puts a key, and retries until a leader accepts it.
pub async fn put_with_retries(endpoints: &[String], key: &str, value: &str) {
    wait_for("a put succeeds", async || {
        output(&mut etcdctl(endpoints, &["put", key, value]))
            .await
            .status
            .success()
            .then_some(())
    })
    .await;
}

/// Adds a member with `quorate member add`, and configures it with the printed settings.
pub async fn add_member(cluster: &Cluster, name: &str, learner: bool) -> Member {
    let mut member = cluster.extra_member(name);
    let url = format!("--peer-urls={}", member.peer_url());
    let mut args = vec!["member", "add", name, &url];
    args.extend(learner.then_some("--learner"));
    // The cluster refuses a new member until its members have been connected long enough.
    let printed = wait_for("the member is added", async || {
        let output = output(&mut quorate(&cluster.endpoints(), &args)).await;
        output
            .status
            .success()
            .then(|| String::from_utf8(output.stdout).unwrap())
    })
    .await;
    let setting = |variable: &str| {
        let line = printed
            .lines()
            .find_map(|line| line.strip_prefix(variable))
            .unwrap_or_else(|| panic!("no {variable} in {printed}"));
        line.trim_matches('"').to_owned()
    };
    member.set_initial_cluster(
        &setting("ETCD_INITIAL_CLUSTER="),
        &setting("ETCD_INITIAL_CLUSTER_STATE="),
    );
    member
}
