//! Conformance with etcdctl 3.7.5: recorded command lines must give the same output with this
//! binary.
//!
//! Each line of `data/cli/etcdctl-3.7.5.jsonl` is one command line with its expected standard
//! output, its exit code, and whether it writes to standard error. All run in order against one new
//! server. In a command line, ` <<< text` is standard input and `$L1` is the first granted lease.
//!
//! Ids, addresses, durations, sizes and Raft positions differ between runs. They are replaced by
//! placeholders on both sides.

use std::{
    ffi::OsString,
    path::Path,
    process::{Output, Stdio},
    sync::LazyLock,
};

use prost::Message;
use quorate_proto::etcdserverpb::RangeResponse;
use regex::Regex;
use serde::Deserialize;
use tokio::{io::AsyncWriteExt, process::Command, time::timeout};

use crate::common::{Cluster, DEADLINE};

const RECORDING: &str = include_str!("data/cli/etcdctl-3.7.5.jsonl");

/// Cases in which etcdctl ignores input silently. We give its output and exit code, and a warning.
const WARNED: [&str; 3] = [
    "put a b c",
    "get a/ --prefix --print-value-only --keys-only",
    "get foo --rev=-1",
];

#[derive(Debug, Deserialize, PartialEq, Eq)]
struct Case {
    case: String,
    stdout: String,
    stderr: String,
    exit: i32,
}

#[tokio::test]
async fn etcdctl_output_matches_the_recording() {
    let cluster = Cluster::start(1, &["--bcrypt-cost=4"]).await;
    let client = Path::new(env!("CARGO_BIN_EXE_quorate"));
    let differences = replay(client, &cluster.members[0].endpoint()).await;
    assert!(
        differences.is_empty(),
        "{} cases differ:\n{}",
        differences.len(),
        differences.join("\n")
    );
}

/// Runs every case with `client etcdctl`. Returns a text for each difference from the recording.
async fn replay(client: &Path, endpoint: &str) -> Vec<String> {
    let mut lease = None;
    let mut differences = Vec::new();
    for line in RECORDING.lines() {
        let case: Case = serde_json::from_str(line).expect("a recorded case is JSON");
        let output = run(
            client,
            endpoint,
            &case.case,
            lease.as_deref().unwrap_or("0"),
        )
        .await;
        let stdout = String::from_utf8_lossy(&output.stdout);
        if lease.is_none() {
            lease = GRANTED.captures(&stdout).map(|found| found[1].to_owned());
        }
        differences.extend(compare(&case, &output));
    }
    differences
}

fn compare(case: &Case, output: &Output) -> Option<String> {
    let stdout = if case.case.ends_with("-w protobuf") {
        let expected =
            RangeResponse::decode(&*unescape(&case.stdout)).expect("the recorded reply is a range");
        let same = RangeResponse::decode(&*output.stdout)
            .is_ok_and(|reply| without_ids(reply) == without_ids(expected));
        if same {
            case.stdout.clone()
        } else {
            format!("{:?}", output.stdout)
        }
    } else {
        normalize(&String::from_utf8_lossy(&output.stdout), &case.case)
    };
    let expected = normalize(&case.stdout, &case.case);
    let exit = output.status.code();
    let stderr = String::from_utf8_lossy(&output.stderr);
    let mut lines = Vec::new();
    if stdout != expected && stdout != case.stdout {
        lines.push(format!(
            "  stdout is       {stdout:?}\n  stdout expected {expected:?}"
        ));
    }
    if exit != Some(case.exit) {
        lines.push(format!("  exit code is {exit:?}, expected {}", case.exit));
    }
    let is_warned = WARNED.contains(&case.case.as_str());
    let is_expected = if is_warned {
        stderr.starts_with("Warning: ")
    } else {
        stderr.is_empty() == case.stderr.is_empty()
    };
    if !is_expected {
        lines.push(format!(
            "  stderr is {stderr:?}, expected {:?}",
            case.stderr
        ));
    }
    (!lines.is_empty()).then(|| format!("{}\n{}", case.case, lines.join("\n")))
}

/// Runs one command line, without environment variables that configure the client.
async fn run(client: &Path, endpoint: &str, case: &str, lease: &str) -> Output {
    let (command, stdin) = case.split_once(" <<< ").unwrap_or((case, ""));
    let mut words = words(&command.replace("$L1", lease));
    if !words.iter().any(|word| word.starts_with("--endpoints")) {
        words.splice(
            0..0,
            [
                "--command-timeout=1m",
                "--dial-timeout=1m",
                "--endpoints",
                endpoint,
            ]
            .map(str::to_owned),
        );
    }
    let configuring = |name: &OsString| name.to_string_lossy().starts_with("ETCD");
    let environment = std::env::vars_os().filter(|(name, _)| !configuring(name));
    let mut child = Command::new(client)
        .arg("etcdctl")
        .args(words)
        .env_clear()
        .envs(environment)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .expect("the client starts");
    let mut input = child.stdin.take().expect("standard input is a pipe");
    // The client may exit before it has read its input.
    let _ = input.write_all(stdin.replace("\\n", "\n").as_bytes()).await;
    drop(input);
    let output = timeout(DEADLINE, child.wait_with_output()).await;
    output
        .unwrap_or_else(|_| panic!("not finished within {DEADLINE:?}: {case}"))
        .expect("its output can be read")
}

/// Splits a command line into words, with a shell's quoting rules.
fn words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    for c in line.chars() {
        match (quote, c) {
            (Some(open), c) if c == open => quote = None,
            (None, '"' | '\'') => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (None, c) if c.is_whitespace() => words.extend(word.take()),
            (_, c) => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    words
}

static GRANTED: LazyLock<Regex> = LazyLock::new(|| pattern("lease ([0-9a-f]{15,16}) granted"));
static HASH: LazyLock<Regex> = LazyLock::new(|| pattern(r"\b\d{6,10}\b"));
static PORT: LazyLock<Regex> = LazyLock::new(|| pattern(r"127\.0\.0\.1:(\d+|PORT)"));
static PERCENT: LazyLock<Regex> = LazyLock::new(|| pattern(r"\b\d+%"));
static POSITION: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"(\b2( *[,│] *))\d+ *[,│] *\d+ *[,│] *"));
static RULES: LazyLock<Vec<(Regex, &str)>> = LazyLock::new(|| {
    let numbers = "cluster_id|member_id|leader|ID|raftIndex|raftAppliedIndex|dbSize|dbSizeInUse|raft_term|raftTerm|ClusterID|\
                   MemberID|RaftIndex|RaftTerm|RaftAppliedIndex|DBSize|DBSizeInUse|Leader|hash|Hash";
    vec![
        // On a busy machine, a command may take seconds: `1.5s`.
        (
            pattern(r"took = [0-9.]+[µmn]?s|\b[0-9]+\.[0-9]+s\b|[0-9.]+[µmn]s\b"),
            "DURATION",
        ),
        (pattern(r#""took":"[^"]*""#), r#""took":"DURATION""#),
        // Ids are random. One of 256 has fewer than 15 hexadecimal digits.
        (pattern(r"\b[0-9a-f]{12,16}\b"), "ID"),
        (pattern(r"\b\d{12,20}\b"), "ID"),
        (pattern(&format!(r#"("(?:{numbers})" ?: ?)-?\d+"#)), "${1}N"),
        (pattern(r"remaining\(\d+s\)"), "remaining(Ns)"),
        (pattern(r#"("ttl"|"TTL") ?: ?49\d\d"#), "${1}: N"),
        (pattern(r"\b\d+(\.\d+)? [kMG]?B\b"), "SIZE"),
    ]
});

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is well formed")
}

/// Replaces everything that may differ between two runs.
fn normalize(text: &str, case: &str) -> String {
    let mut text = text.to_owned();
    if case.starts_with("endpoint hashkv") {
        // The hash covers a lease id that the server chose.
        text = HASH.replace_all(&text, "HASH").into_owned();
    }
    text = PORT
        .replace_all(&text, |found: &regex::Captures<'_>| {
            if &found[1] == "1" {
                found[0].to_owned()
            } else {
                "127.0.0.1:PORT".into()
            }
        })
        .into_owned();
    for (rule, replacement) in &*RULES {
        text = rule.replace_all(&text, *replacement).into_owned();
    }
    if case.starts_with("endpoint status") {
        // Raft positions and file usage depend on the storage format.
        text = PERCENT.replace_all(&text, "PERCENT").into_owned();
        text = POSITION
            .replace_all(&text, "${1}POSITION${2}POSITION${2}")
            .into_owned();
    }
    if case.ends_with("-w table") {
        // The width of columns depends on the replaced values.
        let line = text
            .split('─')
            .filter(|part| !part.is_empty())
            .collect::<Vec<_>>()
            .join("─");
        text = line
            .split(' ')
            .filter(|part| !part.is_empty())
            .collect::<Vec<_>>()
            .join(" ");
    }
    text
}

/// Decodes a recorded text, in which bytes outside UTF-8 are written as `\xNN`.
fn unescape(text: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut rest = text;
    while let Some(at) = rest.find("\\x") {
        bytes.extend_from_slice(&rest.as_bytes()[..at]);
        bytes.push(u8::from_str_radix(&rest[at + 2..at + 4], 16).expect("two hexadecimal digits"));
        rest = &rest[at + 4..];
    }
    bytes.extend_from_slice(rest.as_bytes());
    bytes
}

fn without_ids(mut reply: RangeResponse) -> RangeResponse {
    if let Some(header) = &mut reply.header {
        header.cluster_id = 0;
        header.member_id = 0;
        header.raft_term = 0;
    }
    reply
}
