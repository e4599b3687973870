//! Lines for bash, in which `quorate` uses a cluster.

use std::{env, path::Path, process::Stdio};

use tokio::{process::Command, time::timeout};

use super::{Cluster, DEADLINE};

/// Builds a bash command in the cluster's directory, in which `quorate` uses the cluster.
pub fn bash(cluster: &Cluster, line: &str) -> Command {
    let programs = Path::new(env!("CARGO_BIN_EXE_quorate")).parent().unwrap();
    let mut command = Command::new("bash");
    command
        .args(["--norc", "-o", "pipefail", "-c", line])
        .current_dir(cluster.dir())
        .stdin(Stdio::null())
        .kill_on_drop(true);
    command.env_clear().env(
        "PATH",
        format!("{}:{}", programs.display(), env::var("PATH").unwrap()),
    );
    command
        .env("HOME", cluster.dir())
        .env("TMPDIR", cluster.dir())
        .env("SOURCE", env!("CARGO_MANIFEST_DIR"));
    command
        .env("ETCDCTL_ENDPOINTS", &cluster.endpoints()[0])
        .env("ETCDCTL_COMMAND_TIMEOUT", "60s");
    command
}

/// Runs a line, and returns its results in the form of a transcript.
pub async fn run(cluster: &Cluster, line: &str) -> String {
    let output = timeout(DEADLINE, bash(cluster, line).output())
        .await
        .expect(line)
        .unwrap();
    let mut text = String::from_utf8_lossy(&output.stdout).into_owned();
    text.extend(
        String::from_utf8_lossy(&output.stderr)
            .lines()
            .map(|line| format!("! {line}\n")),
    );
    if !output.status.success() {
        text += &format!("? {}\n", output.status.code().expect(line));
    }
    text
}

/// A line that writes 300 keys to the file `in`, for `quorate import`.
pub const WRITE_INPUT: &str = r#"printf '{"key":"k%s","value":"v"}\n' {100..399} >in"#;
