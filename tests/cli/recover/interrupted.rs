//! A recovery that is killed leaves nothing that a server would use, and can be repeated.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Instant, SystemTime},
};

use quorate_proto::etcdserverpb::RangeRequest;
use serde_json::Value;

use super::{Server, expect_stdout, path, quorate, with_flags};
use crate::common::{Clients, Cluster, DEADLINE, put, wait_for};

#[tokio::test]
async fn unfinished_recovery_is_not_served() {
    let root = tempfile::tempdir().unwrap();
    fs::create_dir(root.path().join("member")).unwrap();
    fs::write(root.path().join("member/unfinished"), "").unwrap();
    let flags = [
        format!("--data-dir={}", root.path().display()),
        "--listen-client-urls=http://127.0.0.1:0".into(),
        "--advertise-client-urls=http://127.0.0.1:2379".into(),
        "--listen-peer-urls=http://127.0.0.1:0".into(),
    ];
    let logs = tempfile::tempdir().unwrap();
    let mut server = Server::start(&logs.path().join("log"), &flags);
    let status = wait_for("the server exits", async || {
        server.child.try_wait().unwrap()
    })
    .await;
    let text = fs::read_to_string(&server.log).unwrap();
    assert!(
        status.code() == Some(1) && text.contains("is incomplete") && text.contains("Run it again"),
        "{text}"
    );
}

/// Whether a stage is reached, judged by the new data directory and its log directory.
type Stage = fn(data_dir: &Path, log: &Path) -> bool;

/// The stages of `recover apply`, in order.
const STAGES: [(&str, Stage); 5] = [
    ("begun", |to, _| to.join("member/unfinished").exists()),
    ("copying", |to, _| {
        to.join("member/snap/000001.mdb").exists()
    }),
    ("installed", |to, _| {
        to.join("member/snap/db")
            .metadata()
            .is_ok_and(|file| file.len() > 1 << 20)
    }),
    ("logging", |_, log| {
        fs::read_dir(log).is_ok_and(|mut files| files.next().is_some())
    }),
    ("identified", |to, _| to.join("member/identity").exists()),
];

/// Enough data that the copy can be interrupted.
const LARGE_VALUES: usize = 16;
const LARGE_VALUE_BYTES: usize = 512 << 10;

/// Returns every path below `root` with its modification time and content.
fn contents(root: &Path) -> BTreeMap<PathBuf, (SystemTime, Vec<u8>)> {
    let mut found = BTreeMap::new();
    let mut open = vec![root.to_path_buf()];
    while let Some(path) = open.pop() {
        let metadata = path.symlink_metadata().unwrap();
        if metadata.is_dir() {
            open.extend(
                fs::read_dir(&path)
                    .unwrap()
                    .map(|entry| entry.unwrap().path()),
            );
        }
        let bytes = if metadata.is_file() {
            fs::read(&path).unwrap()
        } else {
            Vec::new()
        };
        found.insert(path, (metadata.modified().unwrap(), bytes));
    }
    found
}

/// Runs a command and kills it when `is_reached` returns true. Returns false if the command
/// finished first.
fn kill_at(args: &[&str], is_reached: impl Fn() -> bool) -> bool {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let mut child = command
        .args(args)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let begun = Instant::now();
    // Poll without a pause: stages last only milliseconds.
    while !is_reached() {
        if let Some(status) = child.try_wait().unwrap() {
            assert!(status.success(), "{args:?}: {status}");
            return false;
        }
        assert!(begun.elapsed() < DEADLINE, "{args:?}");
        std::thread::yield_now();
    }
    child.kill().unwrap();
    child.wait().unwrap().code().is_none()
}

#[tokio::test]
async fn interrupted_recovery_can_be_repeated() {
    let mut cluster = Cluster::start(1, &[]).await;
    let mut clients = Clients::to(&cluster.members[0].endpoint()).await;
    let mut revision = 0;
    for at in 0..LARGE_VALUES {
        revision = put(
            &mut clients,
            format!("k{at:02}"),
            vec![u8::try_from(at).unwrap(); LARGE_VALUE_BYTES],
        )
        .await;
    }
    cluster.members[0].kill();
    let member = &cluster.members[0];
    let from = cluster.members[0].data_dir.clone();
    let before = contents(&from);
    let peer = format!("http://127.0.0.1:{}", member.peer_port);
    let name = format!("--name={}", member.name);
    let urls = format!("--initial-advertise-peer-urls={peer}");

    let mut recoveries = Vec::new();
    for (stage, is_reached) in STAGES {
        let to = cluster.dir().join(stage);
        let log = cluster.dir().join(format!("{stage}-log"));
        let dirs = [
            "--from",
            path(&from),
            "--data-dir",
            path(&to),
            "--wal-dir",
            path(&log),
        ];
        let args = [
            &["recover", "apply", &name, &urls, "-o", "ndjson"],
            &dirs[..],
        ]
        .concat();
        // The command can be faster than the kill. At least the first stage must be interrupted.
        let is_interrupted = wait_for("a recovery is interrupted", async || {
            let is_interrupted =
                kill_at(&args, || is_reached(&to, &log)) && !to.join("member/identity").exists();
            if is_interrupted || stage != STAGES[0].0 {
                return Some(is_interrupted);
            }
            [&to, &log]
                .into_iter()
                .for_each(|dir| fs::remove_dir_all(dir).unwrap());
            None
        })
        .await;
        if is_interrupted {
            let refused = quorate(&["recover", "plan", path(&to), "--wal-dir", path(&log)]);
            assert!(
                expect_stdout(&refused, 1).contains("is incomplete"),
                "{stage}: {refused:?}"
            );
        }
        let made: Value = serde_json::from_str(&expect_stdout(&quorate(&args), 0)).unwrap();
        assert!(
            made["revision"].as_i64() > Some(revision + 1_000_000_000),
            "{stage}: {made}"
        );
        assert!(!to.join("member/unfinished").exists(), "{stage}");
        assert!(
            contents(&from) == before,
            "{stage}: the survivor's directory has changed"
        );
        // The new directory is complete: its only voter is present, so `plan` exits with 3.
        let found: Value = serde_json::from_str(&expect_stdout(
            &quorate(&[
                "recover",
                "plan",
                path(&to),
                "--wal-dir",
                path(&log),
                "-o",
                "ndjson",
            ]),
            3,
        ))
        .unwrap();
        let facts = &found["directories"][0]["facts"];
        assert_eq!(
            (&facts["revision"], &facts["memberId"]),
            (&made["revision"], &made["memberId"]),
            "{stage}"
        );
        recoveries.push((stage, to, log, made));
    }

    let ids = |made: &Value| {
        (
            made["clusterId"].clone(),
            made["memberId"].clone(),
            made["token"].clone(),
        )
    };
    let (_, _, _, first) = &recoveries[0];
    assert!(
        recoveries
            .iter()
            .all(|(_, _, _, made)| ids(made) == ids(first)),
        "{recoveries:?}"
    );

    let (stage, to, log, made) = &recoveries[1];
    let alone = format!("{}={peer}", member.name);
    let token = made["token"].as_str().unwrap();
    let flags = with_flags(
        member,
        &[
            ("data-dir", path(to)),
            ("wal-dir", path(log)),
            ("initial-cluster", &alone),
            ("initial-cluster-token", token),
        ],
    );
    let mut server = Server::start(&cluster.dir().join("again.log"), &flags);
    server.wait_for_log("ready to serve client requests").await;
    let mut clients = Clients::to(&member.endpoint()).await;
    for at in 0..LARGE_VALUES {
        let range = RangeRequest {
            key: format!("k{at:02}").into(),
            ..RangeRequest::default()
        };
        let found = clients.kv.range(range).await.unwrap().into_inner().kvs;
        assert!(
            found.len() == 1
                && found[0].value == vec![u8::try_from(at).unwrap(); LARGE_VALUE_BYTES],
            "{stage}: k{at:02}"
        );
    }
}
