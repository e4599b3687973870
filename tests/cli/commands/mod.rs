//! The commands as a user sees them: their output, help and completion, and the shell.
//!
//! Each file in `transcripts/` is run against a new server. A line after `$ ` is a command for bash.
//! Below it are its standard output, its standard error after `! `, and an exit code other than 0
//! after `? `. With `QUORATE_TEST_RECORD=1` the files are rewritten; review the difference.

mod interrupts;
mod shell;
mod terminal;

use std::{env, fs, path::Path, process::Stdio, time::Duration};

use tokio::{process::Command, time::timeout};

use crate::common::Cluster;

/// Limit of each wait. Only a failing test reaches it.
const WITHIN: Duration = Duration::from_secs(90);

macro_rules! transcripts {
    ($($name:ident),*) => {$(
        #[tokio::test]
        async fn $name() {
            replay(stringify!($name)).await;
        }
    )*};
}

transcripts!(
    alarm,
    auth,
    cas,
    compaction,
    completion,
    connecting,
    cp,
    defrag,
    del,
    diff,
    edit,
    elect,
    endpoint,
    export,
    get,
    help,
    import,
    install,
    lease,
    lock,
    log,
    ls,
    member,
    move_leader,
    mv,
    output,
    put,
    role,
    script,
    snapshot,
    tree,
    txn,
    user,
    wait,
    watch
);

/// Builds a bash command in the cluster's directory, in which `quorate` uses the cluster.
fn bash(cluster: &Cluster, line: &str) -> Command {
    let programs = Path::new(env!("CARGO_BIN_EXE_quorate")).parent().unwrap();
    let mut command = Command::new("bash");
    command.args(["--norc", "-o", "pipefail", "-c", line]).current_dir(cluster.dir()).stdin(Stdio::null()).kill_on_drop(true);
    command.env_clear().env("PATH", format!("{}:{}", programs.display(), env::var("PATH").unwrap()));
    command.env("HOME", cluster.dir()).env("TMPDIR", cluster.dir()).env("SOURCE", env!("CARGO_MANIFEST_DIR"));
    command.env("ETCDCTL_ENDPOINTS", &cluster.endpoints()[0]).env("ETCDCTL_COMMAND_TIMEOUT", "60s");
    command
}

/// Runs a line, and returns its results in the form of a transcript.
async fn run(cluster: &Cluster, line: &str) -> String {
    let output = timeout(WITHIN, bash(cluster, line).output()).await.expect(line).unwrap();
    let mut text = String::from_utf8_lossy(&output.stdout).into_owned();
    text.extend(String::from_utf8_lossy(&output.stderr).lines().map(|line| format!("! {line}\n")));
    if !output.status.success() {
        text += &format!("? {}\n", output.status.code().expect(line));
    }
    text
}

async fn replay(name: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/cli/commands/transcripts/{name}.txt"));
    let (cluster, expected, mut actual) = (Cluster::single().await, fs::read_to_string(&path).unwrap(), String::new());
    let random = regex::Regex::new(r"\b[0-9a-f]{13,16}\b|/\S+/quorate-edit-\w+|127.0.0.1:\d{5}").unwrap();
    for line in expected.lines().filter_map(|line| line.strip_prefix("$ ")) {
        actual += &format!("$ {line}\n{}", random.replace_all(&run(&cluster, line).await, "<random>"));
    }
    if env::var_os("QUORATE_TEST_RECORD").is_some() {
        return fs::write(path, actual).unwrap();
    }
    assert!(actual == expected, "{name}:\n{}", similar::TextDiff::from_lines(&expected, &actual).unified_diff());
}
