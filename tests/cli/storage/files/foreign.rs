//! The log of another member is neither applied nor changed.

use std::fs;

use super::{Harm, LOG, contents, first_values, outcome, put_back, remove, save, value};
use crate::common::{
    Cluster, Member, ServerCommand,
    blocking::{make_dir, quorate},
    migration::text,
    put,
    remedies::{attempt, refusal, step},
    wait_until,
};

/// Regression: the log of another member was applied, or emptied.
#[tokio::test]
async fn foreign_log_is_not_replaced_by_a_repair() {
    let (mut cluster, mut other) = tokio::join!(Cluster::single(), Cluster::single());
    let owner = &mut other.members[0];
    owner.kill();
    let before = contents(&owner.data_dir);
    let member = &mut cluster.members[0];
    member.kill();
    remove(&member.data_dir.join(LOG));
    fs::write(member.data_dir.join("member/damaged"), "a test").unwrap();
    let flag = format!("--wal-dir={}", owner.data_dir.join(LOG).display());
    member.add_flags(&[&flag, "--auto-repair"]);
    member.start();
    let refusal = outcome(member).await.unwrap_err();
    assert!(
        refusal.contains("is no part of this member's raft log"),
        "{refusal}"
    );
    assert!(contents(&owner.data_dir) == before);
}

/// Runbooks for etcd replace only the two folders that its restore makes.
#[tokio::test]
async fn restored_state_and_log_are_accepted_beside_the_old_identity() {
    let mut cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "0", value("own", 0)).await;
    let file = cluster.dir().join("backup.db");
    step(&cluster, &["snapshot", "save", text(&file)]).await;
    put(&mut clients, "1", value("own", 1)).await;
    let member = &mut cluster.members[0];
    member.kill();
    save(member, "before");
    remove(&member.data_dir);
    make_dir(&["snapshot", "restore", text(&file)], member);
    save(member, "restored");
    put_back(member, "before");
    for folder in ["member/snap", LOG] {
        Harm::TakeFrom("restored").apply(&member.data_dir, folder);
    }
    for _ in 0..2 {
        member.start();
        assert_eq!(outcome(member).await, Ok(first_values(1)));
        member.kill();
    }
}

/// Regression: the members kept the origin and the directories of the old cluster, and refused the
/// restored one. The last member gets a whole new directory.
#[tokio::test]
async fn three_members_accept_restored_states_and_logs() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 3, &[]);
    cluster.members.iter_mut().for_each(Member::start);
    cluster.all_ready().await.unwrap();
    put(&mut cluster.clients().await, "0", value("own", 0)).await;
    let file = cluster.dir().join("backup.db");
    let endpoint = format!("--endpoints={}", cluster.members[0].endpoint());
    quorate(&["snapshot", "save", text(&file), &endpoint]);
    cluster.members.iter_mut().for_each(Member::kill);

    for (at, member) in cluster.members.iter().enumerate() {
        let old = member.data_dir.with_extension("old");
        fs::rename(&member.data_dir, &old).unwrap();
        make_dir(&["snapshot", "restore", text(&file)], member);
        if at < 2 {
            for name in ["member/identity", "member/directories"] {
                fs::rename(old.join(name), member.data_dir.join(name)).unwrap();
            }
        }
    }
    cluster.members.iter_mut().for_each(Member::start);
    for member in &mut cluster.members {
        assert_eq!(outcome(member).await, Ok(first_values(1)));
    }
}

/// Regression: the owner of this log had not had a quorum yet, and a new member deleted the log.
#[tokio::test]
async fn first_entries_of_another_directory_are_not_replaced() {
    let mut waiting = Cluster::prepare(&ServerCommand::under_test(), 3, &[]);
    let owner = &mut waiting.members[0];
    owner.start();
    let is_open = async || owner.log_text().contains("opened data directory");
    wait_until("it has its first entries", is_open).await;
    owner.kill();
    let before = contents(&owner.data_dir);

    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let flag = format!("--wal-dir={}", text(&owner.data_dir.join(LOG)));
    cluster.members[0].add_flags(&[&flag]);
    for _ in 0..2 {
        refusal(&mut cluster.members[0]).await;
    }
    assert!(contents(&owner.data_dir) == before);
}

/// Regression: without an identity, any log was applied, and "nothing is lost" was printed.
#[tokio::test]
async fn salvage_without_an_identity_applies_no_foreign_log() {
    let (mut cluster, mut other) = tokio::join!(Cluster::single(), Cluster::single());
    for key in 0..20 {
        put(&mut other.clients().await, key.to_string(), "foreign").await;
    }
    other.members[0].kill();
    cluster.members[0].terminate().await;
    let data_dir = &cluster.members[0].data_dir;
    remove(&data_dir.join("member/identity"));
    let file = cluster.dir().join("salvaged.db");
    let log = other.members[0].data_dir.join(LOG);
    let folders = ["--data-dir", text(data_dir), "--wal-dir", text(&log)];
    let args = [&["recover", "salvage", text(&file)][..], &folders].concat();
    let (code, printed) = attempt(&cluster, &args).await;
    assert!(code == 3 && printed.contains("revision 1 "), "{printed}");
}
