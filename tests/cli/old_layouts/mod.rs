//! Opens the data of builds from before 0.1.0. Converted members run in `tests/external`, and
//! `tests/disk` cuts the power during a conversion.

mod engine_log;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use http_body_util::BodyExt;
use quorate_storage::data_dir::{StoredIdentity, read_identity, write_identity};

use crate::common::{
    Member,
    blocking::{make_dir, quorate},
    fixtures::{self, with_killed_directory},
    http,
    migration::text,
    old_layouts::{FIXTURES, ask, check_answers, check_keys, unpack, with_directories},
    remedies::{advised, refusal, refused_step},
    sites::Sites,
};

/// Returns the contents of all files below a folder.
fn files(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.insert(path.clone(), fs::read(path).unwrap());
        }
    }
    found
}

/// Checks that a start is refused and changes no file. Returns the error.
async fn refusal_without_change(member: &mut Member) -> String {
    let before = files(&member.data_dir);
    let error = refusal(member).await;
    assert!(files(&member.data_dir) == before, "{error}");
    error
}

/// Returns the keys of a directory or file, as JSON.
fn keys_of(source: &Path) -> String {
    let source = format!("--source={}", source.display());
    quorate(&["get", "--prefix", "/", "-w", "json", &source])
}

#[tokio::test]
async fn damaged_directory_of_layout_8_is_refused_and_left_unchanged() {
    let mut cluster = with_directories(&["killed/m1"]);
    let member = &mut cluster.members[0];
    let log = member.data_dir.join("member/wal/0000000000000001.raftlog");
    let state = member.data_dir.join("member/snap/db");
    let records = fs::read(&log).unwrap();
    let end = records.iter().rposition(|byte| *byte != 0).unwrap();
    let flipped = |at: usize| {
        let mut bytes = records.clone();
        bytes[at] ^= 1;
        bytes
    };
    for (path, bytes, reason) in [
        (&log, flipped(0), "is invalid at byte"),
        (&log, flipped(end / 2), "is invalid at byte"),
        (&log, flipped(end), "is invalid at byte"),
        (&log, records[..end / 2].to_vec(), "is invalid at byte"),
        (&state, Vec::new(), "is missing or empty"),
        (&state, vec![7; 9000], "is damaged"),
    ] {
        let original = fs::read(path).unwrap();
        fs::write(path, bytes).unwrap();
        let error = refusal_without_change(member).await;
        assert!(error.contains(reason), "{error}");
        assert!(error.contains("commit 7a36b9fb"), "{error}");
        fs::write(path, original).unwrap();
    }
}

#[tokio::test]
async fn commands_read_layout_8_without_a_change() {
    let mut cluster = unpack(1);
    let killed = cluster.dir().join("killed");
    let second = killed.join("m2");
    let before = files(&killed);

    check_keys(&cluster, &keys_of(&second));
    quorate(&["recover", "plan", text(&second)]);
    let exported = cluster.dir().join("etcd");
    let to = format!("--data-dir={}", exported.display());
    quorate(&["migrate", "export", text(&second), &to]);
    check_keys(&cluster, &keys_of(&exported));

    let alone = cluster.dir().join("alone.db");
    fs::copy(cluster.dir().join("stopped/m1/member/snap/db"), &alone).unwrap();
    check_keys(&cluster, &keys_of(&alone));

    let from = format!("--from={}", second.display());
    make_dir(&["recover", "apply", &from], &cluster.members[0]);
    cluster.members[0].restart().await;
    let member = &cluster.members[0];
    check_keys(&cluster, &ask(member, "get --prefix / -w json"));
    assert!(files(&killed) == before);
}

#[tokio::test]
async fn commands_that_change_layout_8_ask_for_a_start() {
    let cluster = unpack(1);
    let dir = cluster.dir().join("stopped/m1");
    let before = files(&dir);
    let defrag = ["etcdutl", "defrag", "--data-dir", text(&dir)];
    let export = ["migrate", "export", "--in-place", text(&dir)];
    for command in [defrag, export] {
        refused_step(&cluster, &command, "start its member once").await;
    }
    assert!(files(&dir) == before);
}

#[tokio::test]
async fn backup_of_layout_8_is_restored() {
    let mut cluster = unpack(1);
    let backup = cluster.dir().join("backup");
    let restore = ["backup", "restore", text(&backup), "--keep-revision"];
    make_dir(&restore, &cluster.members[0]);
    cluster.members[0].restart().await;
    check_answers(&cluster, &cluster.members[0]);
}

/// The snapshot is from the build that the refusal names, which was started on that directory.
#[tokio::test]
async fn older_layouts_are_refused_and_restored_from_a_snapshot() {
    let paths = fs::read_dir(FIXTURES).unwrap().map(|it| it.unwrap().path());
    let with_snapshot: Vec<_> = paths
        .filter(|it| it.is_dir() && !it.ends_with("9"))
        .collect();
    assert!(!with_snapshot.is_empty());
    for fixture in with_snapshot {
        let mut cluster = with_killed_directory(&fixture);
        let dir = cluster.dir().to_owned();
        let member = &mut cluster.members[0];
        let error = refusal_without_change(member).await;
        assert!(
            error.contains("`git checkout 53c63525 && cargo build --release`"),
            "{error}"
        );
        assert!(error.contains("quorate snapshot save old.db`"), "{error}");
        assert_eq!(
            error.contains("raised the format"),
            fixture.ends_with("3"),
            "{error}"
        );

        fs::remove_dir_all(&member.data_dir).unwrap();
        let mut restore = advised(&error, "snapshot restore");
        restore[2] = dir.join(&restore[2]).display().to_string();
        let restore: Vec<_> = restore.iter().map(String::as_str).collect();
        make_dir(&restore, member);
        member.restart().await;
        fixtures::check_answers(&fixture, member);
        // The build of layout 3 would have saved this directory of the HTTP keys API as a key.
        let request = ::http::Request::get("/v2/keys/tree/directory")
            .header("host", "localhost")
            .header("authorization", "Basic cm9vdDpmaXh0dXJl") // root:fixture
            .body(String::new());
        let response = http::send(&member.endpoint(), request.unwrap()).await;
        let node = response.into_body().collect().await.unwrap().to_bytes();
        let node = String::from_utf8_lossy(&node);
        assert!(node.contains(r#""dir":true"#), "{node}");
    }
}

/// Release 0.1.0 runs on such a directory, and keeps its layout until a defragmentation.
#[tokio::test]
async fn killed_directory_of_layout_9_is_converted() {
    let fixture = Path::new(FIXTURES).join("9");
    let mut cluster = with_killed_directory(&fixture);
    cluster.members[0].restart().await;
    fixtures::check_answers(&fixture, &cluster.members[0]);
}

#[tokio::test]
async fn witness_of_layout_9_is_converted() {
    let mut sites = Sites::start(2, "--witness").await;
    let witness = &mut sites.remote;
    witness.kill();
    let identity = read_identity(&witness.data_dir).unwrap().unwrap();
    let old = StoredIdentity {
        layout: 9,
        ..identity.clone()
    };
    write_identity(&witness.data_dir, &old).unwrap();
    sites.restart([2]).await;
    let converted = read_identity(&sites.remote.data_dir).unwrap();
    assert_eq!(converted, Some(identity));
}

/// The directories have only an identity, in the place where their layout had it.
#[tokio::test]
async fn refusal_names_the_commit_for_its_layout() {
    let mut cluster = unpack(1);
    let member = &mut cluster.members[0];
    for (layout, folder, commit) in [(3, "", "53c63525"), (7, "member", "af4e4de6")] {
        let checksum = crc32c::crc32c(format!("{layout} 1 2 m1").as_bytes());
        let identity = serde_json::json!({
            "layout": layout, "cluster_id": 1, "member_id": 2, "name": "m1", "checksum": checksum
        });
        let folder = member.data_dir.join(folder);
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("identity"), identity.to_string()).unwrap();
        let error = refusal_without_change(member).await;
        assert!(error.contains(&format!("git checkout {commit}")), "{error}");
        assert_eq!(error.contains("raised the format"), layout == 3, "{error}");
        fs::remove_dir_all(&member.data_dir).unwrap();
    }
}
