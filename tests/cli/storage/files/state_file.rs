//! The state file lags behind the log, or its last commit is damaged.

use std::{fs, os::unix::fs::PermissionsExt};

use quorate_core::offline::etcd_files::status;

use super::{
    FLAGS, Harm, SEGMENT, STATE, contents, copy, first_values, outcome, put_back, remove, salvage,
    save, value,
};
use crate::common::{
    Cluster,
    migration::text,
    put,
    remedies::{refused_step, step},
    storage::compact_all,
};

/// Regression: `snapshot status` showed an old revision without a word.
#[tokio::test]
async fn state_file_is_read_with_the_log_beside_it_or_with_a_warning() {
    let mut cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    let alone = cluster.dir().join("copy.db");
    let state = cluster.members[0].data_dir.join(STATE);
    compact_all(&mut clients).await;
    copy(&state, &alone);
    let revision = put(&mut clients, "key", "value").await;
    cluster.members[0].kill();
    copy(&alone, &state);
    assert_eq!(status(&state).unwrap().revision, revision);
    assert!(status(&alone).unwrap().revision < revision);

    let other = Cluster::single().await;
    let target = format!("--data-dir={}", other.dir().join("restored").display());
    let backup = other.dir().join("backup.db");
    step(&other, &["snapshot", "save", text(&backup)]).await;
    for (file, must_warn) in [(&backup, false), (&state, false), (&alone, true)] {
        let file = text(file);
        for command in [
            &["snapshot", "status", file][..],
            &["snapshot", "hashkv", file],
            &["snapshot", "restore", file, "--skip-hash-check", &target],
            &["diff", "--from-snapshot", file],
        ] {
            remove(&other.dir().join("restored"));
            let printed = step(&other, command).await;
            assert_eq!(
                printed.contains("without its raft log"),
                must_warn,
                "{printed}"
            );
        }
    }
}

/// Regression: with `--wal-dir`, a restore of the state file lost the writes of up to 31 s.
#[tokio::test]
async fn state_file_is_read_with_a_separate_log_unless_it_is_a_copy() {
    let log = tempfile::tempdir().unwrap();
    let flag = format!("--wal-dir={}", text(&log.path().join("wal")));
    let mut cluster = Cluster::start(1, &[&flag]).await;
    let mut clients = cluster.clients().await;
    let data_dir = cluster.members[0].data_dir.clone();
    let earlier = cluster.dir().join("earlier.db");
    compact_all(&mut clients).await;
    copy(&data_dir.join(STATE), &earlier);
    let revision = put(&mut clients, "key", "value").await;
    cluster.members[0].kill();
    copy(&earlier, &data_dir.join(STATE));
    assert_eq!(status(&data_dir.join(STATE)).unwrap().revision, revision);

    // Regression: a copy that was put back got the writes that it was meant to undo.
    let moved = cluster.dir().join("moved");
    fs::rename(&data_dir, &moved).unwrap();
    copy(&moved, &data_dir);
    assert!(status(&data_dir.join(STATE)).unwrap().revision < revision);
    assert_eq!(status(&moved.join(STATE)).unwrap().revision, revision);
}

/// Regression: a page with valid rows of an earlier commit made the member serve old values, or
/// apply entries twice.
#[tokio::test]
async fn lost_write_of_a_page_is_repaired() {
    let mut cluster = Cluster::start(1, FLAGS).await;
    let path = cluster.members[0].data_dir.join(STATE);
    let page_bytes = rustix::param::page_size();
    // LMDB gives a page the same role again only in some rounds.
    let mut rounds_left = 12;
    for round in 0..100 {
        let before = fs::read(&path).unwrap();
        let revision = put(&mut cluster.clients().await, "0", value("own", round)).await;
        cluster.members[0].terminate().await;
        save(&cluster.members[0], "whole");
        let after = fs::read(&path).unwrap();
        // A timer may have caused a further commit. The last commit shares the pages of that one, so
        // neither would be intact.
        if last_commit(&after) != last_commit(&before) + 1 {
            cluster.members[0].restart().await;
            continue;
        }

        for (number, old) in before.chunks(page_bytes).enumerate().skip(2) {
            let mut state = after.clone();
            state[number * page_bytes..][..page_bytes].copy_from_slice(old);
            if state == after {
                continue;
            }
            println!("round {round}, page {number}");
            fs::write(&path, state).unwrap();
            cluster.members[0].start();
            let values = outcome(&mut cluster.members[0]).await.unwrap();
            assert_eq!(values[&0], value("own", round));
            assert_eq!(
                put(&mut cluster.clients().await, "1", "").await,
                revision + 1
            );
            cluster.members[0].kill();
            put_back(&cluster.members[0], "whole");
        }
        rounds_left -= 1;
        if rounds_left == 0 {
            return;
        }
        cluster.members[0].restart().await;
    }
    panic!("too few rounds had a single commit");
}

/// Returns the number of the last commit of a state file.
fn last_commit(state: &[u8]) -> u64 {
    /// The place of that number in a meta page.
    const AT: usize = 144;
    let meta_pages = state.chunks(rustix::param::page_size()).take(2);
    let numbers = meta_pages.map(|page| u64::from_ne_bytes(page[AT..AT + 8].try_into().unwrap()));
    numbers.max().unwrap()
}

/// Regression: `recover plan` advised to look for a backup.
#[tokio::test]
async fn offline_commands_name_the_start_that_repairs_a_meta_page() {
    let mut cluster = Cluster::single().await;
    put(&mut cluster.clients().await, "0", value("own", 0)).await;
    cluster.members[0].terminate().await;
    let data_dir = cluster.members[0].data_dir.clone();
    let state = data_dir.join(STATE);
    Harm::ZeroFirstPage.apply(&data_dir, STATE);
    let new = cluster.dir().join("new");
    let status = ["snapshot", "status", text(&state)];
    let recover = [
        "recover",
        "apply",
        "--from",
        text(&data_dir),
        "--data-dir",
        text(&new),
    ];
    for command in [&status[..], &recover] {
        refused_step(&cluster, command, "start the member once").await;
    }

    cluster.members[0].restart().await;
    cluster.members[0].terminate().await;
    step(&cluster, &status).await;
    step(&cluster, &recover).await;
    for name in contents(&new).keys() {
        let mode = new.join(name).metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{name}");
    }
}

/// Regression: the file was extended to the damaged number of pages.
#[tokio::test]
async fn damaged_number_of_pages_is_repaired() {
    /// The fourth byte of that number in a meta page.
    const AT: usize = 139;
    let mut cluster = Cluster::single().await;
    put(&mut cluster.clients().await, "0", value("own", 0)).await;
    let member = &mut cluster.members[0];
    member.terminate().await;
    save(member, "whole");
    let path = member.data_dir.join(STATE);
    for meta_page in [0, rustix::param::page_size()] {
        put_back(member, "whole");
        let mut state = fs::read(&path).unwrap();
        state[meta_page + AT] ^= 1;
        fs::write(&path, state).unwrap();
        member.start();
        assert_eq!(outcome(member).await, Ok(first_values(1)));
        member.kill();
        assert!(path.metadata().unwrap().len() < 1 << 20);
    }
}

/// Regression: without a state file, salvage needed a log without any damage.
#[tokio::test]
async fn damaged_log_is_salvaged_without_a_state_file() {
    let mut cluster = Cluster::single().await;
    for key in 0..5 {
        put(
            &mut cluster.clients().await,
            key.to_string(),
            value("own", key),
        )
        .await;
    }
    let member = &mut cluster.members[0];
    member.kill();
    Harm::Flip(4).apply(&member.data_dir, SEGMENT);
    Harm::Remove.apply(&member.data_dir, STATE);
    member.start();
    let refusal = outcome(member).await.unwrap_err();
    let (values, losses) = salvage(&mut cluster, &refusal).await;
    assert_eq!(values, first_values(4));
    assert!(losses.contains("log: revisions 6 to"), "{losses}");
}
