//! The files that a build of commit 7a36b9fb has written, with layout 8.
//!
//! | in the archive | contents |
//! |---|---|
//! | `killed/m1` to `m3` | a cluster after SIGKILL; each log ends at entry 45, in term 2 |
//! | `stopped/m1` to `m3` | the same cluster after another start, and SIGTERM |
//! | `snapshot.db`, `backup/` | a snapshot and a continuous backup |
//! | `answers` | what that build has printed about the data |
//!
//! The peer URLs are `http://127.0.0.1:12380`, `:22380` and `:32380`. So a member that opens one of
//! the directories needs a network namespace.

use std::{fs, path::Path};

use serde_json::Value;

use super::{Cluster, Member, ServerCommand, blocking, migration::text};

/// The [fixtures](super::fixtures) of other layouts, each in a folder with its number.
pub const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cli/data/old-layouts");

const ARCHIVE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/cli/data/layout-8.tar.gz"
);

/// Prepares members with empty directories, and unpacks the archive into the cluster's folder.
pub fn unpack(size: usize) -> Cluster {
    let cluster = Cluster::prepare(&ServerCommand::under_test(), size, &[]);
    let args = ["-xzf", ARCHIVE, "-C", text(cluster.dir())];
    blocking::run(Path::new("tar"), &args);
    cluster
}

/// Like [`unpack`], and gives each member one of these directories of the archive.
pub fn with_directories(directories: &[&str]) -> Cluster {
    let cluster = unpack(directories.len());
    for (member, directory) in cluster.members.iter().zip(directories) {
        fs::rename(cluster.dir().join(directory), &member.data_dir).unwrap();
    }
    cluster
}

/// Runs a command as the user root. Returns its output.
pub fn ask(member: &Member, line: &str) -> String {
    let endpoints = format!("--endpoints={}", member.endpoint());
    let mut words = vec![endpoints.as_str(), "--user=root:secret"];
    words.extend(["--dial-timeout=60s", "--command-timeout=60s"]);
    words.extend(line.split(' '));
    blocking::quorate(&words)
}

/// Checks the output of `get --prefix / -w json` against the answers in the cluster's folder.
/// Returns the other answers.
pub fn check_keys(cluster: &Cluster, printed: &str) -> String {
    let mut found: Value = serde_json::from_str(printed).unwrap();
    let answers = fs::read_to_string(cluster.dir().join("answers")).unwrap();
    let mut lines = answers.lines();
    for kv in found["kvs"].as_array_mut().unwrap() {
        let mut recorded: Value = serde_json::from_str(lines.next().unwrap()).unwrap();
        // The recording has rounded the id of the lease.
        let lease = |kv: &mut Value| kv["lease"].take().as_f64().map(f64::to_bits);
        assert_eq!(lease(kv), lease(&mut recorded));
        assert_eq!(*kv, recorded);
    }
    let rest = lines.collect::<Vec<_>>().join("\n");
    assert!(rest.starts_with("/app/deleted"), "keys are missing: {rest}");
    rest
}

/// Checks the keys, their history, the leases, the users and the quota.
pub fn check_answers(cluster: &Cluster, member: &Member) {
    let rest = check_keys(cluster, &ask(member, "get --prefix / -w json"));
    let lines = [
        "get /app/deleted --rev=5",
        "lease list",
        "user list",
        "user get reader",
        "role get app",
        "get /app/changed",
    ];
    let found = lines.map(|line| ask(member, line)).concat();
    assert!(rest.starts_with(&found), "{found}");
    assert!(ask(member, "quota list").starts_with("/app/\t62\t1000000"));
}
