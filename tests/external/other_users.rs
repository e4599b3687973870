//! Offline tools that run as another user than the member, or in a locked-down container.
//!
//! These tests need root.

use std::{
    fs,
    os::unix::{fs::MetadataExt, process::CommandExt},
    path::PathBuf,
    process::Command,
};

use crate::common::{
    Cluster,
    blocking::{copy_program, run},
    migration::text,
    put, range_all,
};

const OWNER: u32 = 4321;
const OTHER: u32 = 4322;

/// Returns a stopped member with one key, and the path of its state file.
async fn stopped_member() -> (Cluster, PathBuf) {
    let mut cluster = Cluster::single().await;
    put(&mut cluster.clients().await, "k", "v").await;
    cluster.members[0].terminate().await;
    let state_file = cluster.members[0].data_dir.join("member/snap/db");
    (cluster, state_file)
}

/// Returns `etcdutl defrag`, from a copy of the program that every user can run.
fn defrag(cluster: &Cluster) -> Command {
    let program = cluster.dir().join("etcdutl");
    copy_program(&program);
    let mut command = Command::new(program);
    command.args(["defrag", "--data-dir", text(&cluster.members[0].data_dir)]);
    command
}

fn give_to_owner(cluster: &Cluster) {
    let owner = format!("{OWNER}:{OWNER}");
    run("chown".as_ref(), &["-R", &owner, text(cluster.dir())]);
}

fn succeeds(command: &mut Command) {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test]
async fn defragmentation_by_root_leaves_all_files_to_their_owner() {
    let (mut cluster, _) = stopped_member().await;
    let mut defrag = defrag(&cluster);
    give_to_owner(&cluster);
    // The command must create this file too.
    fs::remove_file(cluster.members[0].data_dir.join("member/LOCK")).unwrap();

    succeeds(&mut defrag);

    let mut find = Command::new("find");
    find.arg(&cluster.members[0].data_dir);
    let of_root = find
        .args(["-uid", "0", "-o", "-gid", "0"])
        .output()
        .unwrap();
    assert_eq!(String::from_utf8_lossy(&of_root.stdout), "");
    cluster.members[0].restart().await;
    let stored = range_all(&mut cluster.clients().await).await.unwrap();
    assert_eq!(stored.count, 1);
}

/// The volumes of containers are in a folder of their host that only root may enter.
#[tokio::test]
async fn defragmentation_names_the_owner_who_cannot_reach_the_directory() {
    let (cluster, _) = stopped_member().await;
    let mut defrag = defrag(&cluster);
    give_to_owner(&cluster);
    let data_dir = text(&cluster.members[0].data_dir);
    run("chown".as_ref(), &["0:0", data_dir]);
    run("chmod".as_ref(), &["700", data_dir]);

    let of_root = String::from_utf8(defrag.output().unwrap().stderr).unwrap();
    assert!(of_root.contains("give that user access"), "{of_root}");
    let of_owner = String::from_utf8(defrag.uid(OWNER).output().unwrap().stderr).unwrap();
    assert!(of_owner.contains("Permission denied"), "{of_owner}");
}

/// Regression: the import advised to replace a member whose files it was not allowed to read.
#[tokio::test]
async fn import_does_not_take_unreadable_files_for_lost_ones() {
    for locked in ["member", "member/wal"] {
        let (cluster, _) = stopped_member().await;
        let program = cluster.dir().join("quorate");
        copy_program(&program);
        give_to_owner(&cluster);
        let source = &cluster.members[0].data_dir;
        run("chmod".as_ref(), &["0", text(&source.join(locked))]);

        let mut import = Command::new(program);
        import.args(["migrate", "import", text(source), "--data-dir", "new"]);
        let refusal = import.current_dir(cluster.dir()).uid(OWNER).output();

        let refusal = String::from_utf8(refusal.unwrap().stderr).unwrap();
        assert!(refusal.contains("Permission denied"), "{refusal}");
    }
}

/// Kubernetes prepares a volume in this way for a pod with `fsGroup`.
#[tokio::test]
async fn defragmentation_in_a_shared_volume_keeps_the_access_of_the_group() {
    let (cluster, state_file) = stopped_member().await;
    let mut defrag = defrag(&cluster);
    defrag.uid(OTHER).gid(OWNER);
    give_to_owner(&cluster);
    run("chmod".as_ref(), &["-R", "g+rwX", text(cluster.dir())]);
    let refusal = String::from_utf8(defrag.output().unwrap().stderr).unwrap();
    assert!(refusal.contains("the files belong to user"), "{refusal}");

    let folder = state_file.parent().unwrap();
    run("chmod".as_ref(), &["g+s", text(folder)]);
    for _ in 0..2 {
        succeeds(&mut defrag);
        let file = state_file.metadata().unwrap();
        let access = (file.uid(), file.gid(), file.mode() & 0o777);
        assert_eq!(access, (OTHER, OWNER, 0o660));
    }
}

#[tokio::test]
async fn copy_of_a_state_file_is_read_without_a_writable_folder() {
    let (cluster, state_file) = stopped_member().await;
    let program = PathBuf::from(defrag(&cluster).get_program());
    let copy = cluster.dir().join("copy");
    fs::copy(state_file, &copy).unwrap();
    run(
        "chmod".as_ref(),
        &["a+rX", text(cluster.dir()), text(&copy)],
    );

    let mut status = Command::new(program);
    status.args(["snapshot", "status", text(&copy)]);
    succeeds(status.uid(OTHER).env("TMPDIR", "/"));
}
