//! The disk cannot read one page in the middle of a large value.

use std::{fs, os::unix::fs::MetadataExt};

use super::{
    mirror::{mirrored_folder, mount},
    noise,
};
use crate::common::{
    Clients, Cluster, Member, ServerCommand, faults::mounts::Mounts, forbid_core_dumps,
    migration::text, put, range_all, storage::compact_all, wait_for,
};

/// Regression: the member crashed without a word after each start.
///
/// It must not wait for a repair either. After an outage of shared storage, no member would be left
/// from which to repair the others.
#[tokio::test]
async fn member_names_the_fault_and_returns_when_the_disk_recovers() {
    forbid_core_dumps();
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 3, &[]);
    let mounts = Mounts::privileged();
    let disk = cluster.dir().join("disk");
    let _server = mount(&mounts, &disk, "").await;
    cluster.members[0].add_flags(&[&format!("--data-dir={}", text(&disk))]);
    cluster.members[0].wrap_command(mounts.command_prefix());
    cluster.members.iter_mut().for_each(Member::start);
    let member = &mut cluster.members[0];
    member.ready().await.unwrap();
    let mut clients = Clients::to(&member.endpoint()).await;
    let value = noise(1, 1 << 20);
    put(&mut clients, "key", value.clone()).await;
    compact_all(&mut clients).await;
    assert!(member.terminate().await.success());

    let state = mirrored_folder(&disk).join("member/snap/db");
    let middle = &value[500_000..][..16];
    let bytes = fs::read(&state).unwrap();
    let at = bytes.windows(middle.len()).position(|it| it == middle);
    let fault = mirrored_folder(&disk).join("unreadable");
    let inode = state.metadata().unwrap().ino();
    fs::write(&fault, format!("{inode} {}", at.unwrap())).unwrap();

    // A start verifies the last record.
    for last_words in ["crashed with SIGBUS", "`quorate member replace`"] {
        member.start();
        wait_for("the member has ended", async || member.exited()).await;
        let log = member.log_of_this_run();
        assert!(log.lines().last().unwrap().contains(last_words), "{log}");
    }

    fs::remove_file(&fault).unwrap();
    member.restart().await;
    let mut clients = Clients::to(&member.endpoint()).await;
    assert!(range_all(&mut clients).await.unwrap().kvs[0].value == value);
}
